//! Checks the generic parameters of a method, and their lists.

use std::collections::BTreeSet;

use syn::{GenericParam, Generics, Ident, Signature, Type, WherePredicate};

use crate::{
    diagnostics::Errors,
    method_generics::{TypeList, name_in_id, without_lifetimes},
    model::{Method, MethodOptions},
    tokens::{mentions, parameter_names, peeled},
};

/// Checks that each bound of a method is about its own or its listed parameters, and lets them outlive the caller.
pub(super) fn bounds(signature: &Signature, lists: &[TypeList], kind: &str, errors: &mut Errors) {
    let generics = &signature.generics;
    let mut own = parameter_names(generics);
    own.extend(lists.iter().map(|list| list.parameter.clone()));
    let is_allowed =
        |predicate: &WherePredicate| matches!(predicate, WherePredicate::Lifetime(_)) || mentions(predicate, &own);
    if let Some(clause) = &generics.where_clause
        && !clause.predicates.iter().all(is_allowed)
    {
        errors.at(clause, format!("a {kind} method cannot have bounds of its own: put them on the impl"));
    }
    let declared = without_lifetimes(generics);
    for parameter in generics.lifetimes() {
        let lifetime = &parameter.lifetime;
        let name = std::slice::from_ref(&lifetime.ident);
        if mentions(&declared, name) || mentions(&declared.where_clause, name) {
            errors.at(
                lifetime,
                format!("a call owns its arguments, so their bounds cannot name `{lifetime}`: remove it"),
            );
        }
    }
}

/// Checks that each generic parameter has one valid list. `outer` has the generics of the impl or the protocol.
pub(crate) fn lists(signature: &Signature, options: &MethodOptions, outer: &Generics, errors: &mut Errors) {
    let mut parameters: Vec<_> = signature.generics.params.iter().collect();
    // A constructor is found by its name alone, so that has to say which type of actor it makes.
    if options.spawn {
        parameters.extend(&outer.params);
    }
    let own = parameter_names(&signature.generics);
    let place = |name: &Ident| if own.contains(name) { name.clone() } else { signature.ident.clone() };
    let mut listable = Vec::new();
    for parameter in parameters {
        match parameter {
            GenericParam::Lifetime(_) => {}
            GenericParam::Type(syn::TypeParam { ident, .. }) => {
                listable.push(ident);
                if !options.lists.iter().any(|list| list.parameter == *ident) {
                    errors.at(place(ident), missing_list(ident, options));
                }
            }
            GenericParam::Const(syn::ConstParam { ident, .. }) => {
                errors.at(place(ident), format!("only types can be listed: write a value instead of `{ident}`"));
            }
        }
    }
    let mut generic = parameter_names(outer);
    if !generic.is_empty() {
        generic.push(Ident::new("Self", signature.ident.span()));
    }
    generic.extend(own);
    for (index, list) in options.lists.iter().enumerate() {
        let name = &list.parameter;
        if !listable.contains(&name) {
            errors.at(name, format!("`{name}` is not a type parameter of `{}`: remove this list", signature.ident));
        } else if options.lists[..index].iter().any(|earlier| earlier.parameter == *name) {
            errors.at(name, format!("`{name}` has two lists: put all types into one"));
        }
        listed_types(list, &generic, errors);
    }
}

/// Checks that the lists with one name have the same types, and gives them one order. A list that differs loses its name.
pub(crate) fn shared_names<'a>(methods: impl Iterator<Item = &'a mut Method>, errors: &mut Errors) {
    let ids = |list: &TypeList| list.types.iter().map(name_in_id).collect::<BTreeSet<_>>();
    let mut firsts: Vec<&TypeList> = Vec::new();
    for list in methods.flat_map(|method| &mut method.options.lists) {
        let Some(name) = list.name() else { continue };
        match firsts.iter().find(|first| first.name() == Some(name)) {
            None => firsts.push(list),
            Some(first) if ids(first) == ids(list) => {
                let order: Vec<_> = first.types.iter().map(name_in_id).collect();
                list.types.sort_by_key(|ty| order.iter().position(|id| *id == name_in_id(ty)));
            }
            Some(_) => {
                errors.at(
                    name,
                    format!("`{name}` already names another list: list the same types, or choose another name"),
                );
                list.name = None;
            }
        }
    }
}

fn missing_list(name: &Ident, options: &MethodOptions) -> String {
    let list = format!("for {name} in [u32, String]");
    if options.spawn {
        format!("another node must know the types for `{name}`: list them, as in `#[distributed(spawn, {list})]`")
    } else if !options.local {
        format!("another node must know the types for `{name}`: list them, as in `#[distributed({list})]`")
    } else if options.lists.is_empty() {
        format!("a protocol must know the types for `{name}`: list them, as in `#[local({list})]`")
    } else {
        format!("`{name}` has no list: a local method lists the types of all its parameters, or of none")
    }
}

/// Checks that the types of a list differ, and mention nothing that is `generic`.
fn listed_types(list: &TypeList, generic: &[Ident], errors: &mut Errors) {
    if list.types.is_empty() {
        errors.at(&list.parameter, "the list is empty, so no call would compile: add a type");
    }
    let mut names = Vec::new();
    for ty in &list.types {
        let name = name_in_id(ty);
        if mentions(ty, generic) || matches!(peeled(ty), Type::Infer(_) | Type::ImplTrait(_)) {
            errors.at(ty, "a listed type becomes a part of the method's id, so it cannot be generic: write it out");
        } else if matches!(peeled(ty), Type::Reference(_)) {
            errors.at(ty, "a listed type cannot borrow: list the owned type, such as `String` for `&str`");
        } else if names.contains(&name) {
            errors.at(ty, format!("`{name}` is listed twice: remove one, or give another type of that name an alias"));
        }
        names.push(name);
    }
}
