//! Expands what a generic method or constructor needs beyond an ordinary one.
//!
//! Its marker has the method's generic parameters, and one generic impl runs it. So a caller's types are inferred as for the
//! method itself. Each list becomes a trait that only its types implement, and that selects the instance's description.
//! The tables have one entry for each instance. A local method without lists has one entry, which runs nothing.

use std::borrow::Cow;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::{Generics, Ident, WherePredicate, parse_quote};

use super::{
    common::{Common, MethodNames, without_self},
    named_list,
    reply::{self, ReturnKind},
};
use crate::{
    editor,
    method_generics::{ListName, TypeList},
    model::Method,
    tokens,
};

/// Returns the [`Common`] for the code of one method, in which its own parameters count as generic.
pub(crate) fn within<'c, 'a>(common: &'c Common<'a>, method: &Method) -> Cow<'c, Common<'a>> {
    let mut common = Cow::Borrowed(common);
    if method.is_generic() {
        common.to_mut().parameters.extend(method.generics.names());
    }
    common
}

/// Returns `outer` with the method's own parameters, and with the bounds that calling the user's function needs.
pub(crate) fn declared(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    if !method.is_generic() {
        return outer.clone();
    }
    let mut generics = without_self(&method.generics.declared, &common.ty);
    generics.params.extend(outer.params.iter().cloned());
    let predicates = &mut generics.make_where_clause().predicates;
    predicates.extend(outer.where_clause.iter().flat_map(|clause| clause.predicates.clone()));
    for syn::TypeParam { ident, .. } in method.generics.declared.type_params() {
        predicates.push(parse_quote!(#ident: ::core::marker::Send + 'static));
    }
    for ty in copied_types(common, method) {
        predicates.push(parse_quote!(#ty: ::core::clone::Clone));
    }
    predicates.extend(shared_across_awaits(common, method));
    generics
}

/// Returns the bounds with which the future of a method can hold references to its generic arguments.
pub(crate) fn shared_across_awaits(common: &Common<'_>, method: &Method) -> Vec<WherePredicate> {
    if method.asynchronous.is_none() || !method.is_generic() {
        return Vec::new();
    }
    copied_types(common, method)
        .iter()
        .map(|ty| parse_quote!(#ty: ::core::marker::Send + ::core::marker::Sync))
        .collect()
}

/// Returns the generic types that the method borrows, and of which a call makes a copy.
fn copied_types(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let own = method.generics.names();
    let copied = method.parameters().flat_map(|parameter| parameter.shape.copied_types());
    copied.filter(|ty| tokens::mentions(ty, &own)).map(|ty| common.spelled_out(ty)).collect()
}

/// Returns the [`declared`] generics, with the bounds that the types are listed, and that all values of a call can travel.
pub(crate) fn bounded(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    let mut generics = declared(common, outer, method);
    if !method.is_generic() {
        return generics;
    }
    let Common { support, system, .. } = common;
    let predicates = &mut generics.make_where_clause().predicates;
    for list in &method.options.lists {
        let parameter = &list.parameter;
        let name = list.name().cloned().unwrap_or_else(|| unnamed_trait(method, list));
        predicates.push(parse_quote!(#parameter: #name));
    }
    for ty in carried_types(common, method) {
        predicates.push(parse_quote!(#ty: ::core::marker::Send + 'static));
        if !method.options.local {
            predicates.push(parse_quote!(#support::RequirementIn<#system>: #support::Codec<#ty>));
        }
    }
    // A generic caller has these bounds for its own `T`. rustc would infer that `T` from them, even for a call with another type.
    let needed = predicates.iter().filter(|predicate| !named_list::implies(common, method, predicate));
    *predicates = needed.cloned().collect();
    generics
}

/// Returns the [`bounded`] generics for a function that makes a call. It also has the parameters whose arguments it converts.
pub(crate) fn of_proxy(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    let mut generics = bounded(common, outer, method);
    if method.is_generic() {
        let of_callers = without_self(&method.generics.of_callers, &common.ty);
        // The method's parameters come first, so that they keep their places in a caller's turbofish.
        generics.params = of_callers.params.into_iter().chain(outer.params.iter().cloned()).collect();
        let predicates = &mut generics.make_where_clause().predicates;
        for predicate in of_callers.where_clause.into_iter().flat_map(|clause| clause.predicates) {
            // rustc refuses a second `?Sized`.
            if predicates.iter().all(|known| tokens::text(known) != tokens::text(&predicate)) {
                predicates.push(predicate);
            }
        }
    }
    generics
}

/// Returns the types of the arguments and results that depend on generic parameters. `assertions.rs` checks the others.
pub(crate) fn carried_types(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let support = &common.support;
    let mut types: Vec<_> = method.parameters().map(|parameter| common.spelled_out(&parameter.ty)).collect();
    let (value, error) = value_and_error(common, method);
    if method.options.spawn {
        let system = &common.system;
        types.push(quote!(<#system as #support::ActorSystem>::ActorId));
    } else {
        types.push(value);
    }
    if matches!(reply::kind(common, method), ReturnKind::Result(_)) || !method.options.spawn {
        types.push(error);
    }
    types.retain(|ty| !common.is_concrete(ty));
    types
}

/// Returns the types in which a method's value and its error travel.
fn value_and_error(common: &Common<'_>, method: &Method) -> (TokenStream, TokenStream) {
    let support = &common.support;
    let declared = reply::declared(common, method);
    let carried = |is_result: TokenStream, form: TokenStream| {
        let reply = quote!(<#support::ReplyOf<#declared, #is_result, #form> as #support::Carried>);
        (quote!(#reply::Value), quote!(#reply::Error))
    };
    if !method.has_named_list() {
        let MethodNames { is_result, form, .. } = MethodNames::of(method);
        return carried(editor::const_argument(&is_result), editor::const_argument(&form));
    }
    // A named trait cannot see those constants. It also needs each type with no more parameters than that depends on.
    let form = reply::form(common, method);
    let (value, error) = carried(reply::is_result(common, method), quote!({ #form }));
    match reply::kind(common, method) {
        ReturnKind::Value => (declared.clone(), declared),
        ReturnKind::Result(Some((value, _))) if reply::may_convert(common, method) => {
            (common.spelled_out(value), error)
        }
        ReturnKind::Result(Some((value, error))) => (common.spelled_out(value), common.spelled_out(error)),
        ReturnKind::Result(None) | ReturnKind::Probed => (value, error),
    }
}

/// Returns the `impl Method` behind which a proxy hides the marker of a generic method.
///
/// rustc forgets all lifetimes when it checks that a caller's future is `Send`. It could then not prove the bounds of the marker's
/// impl for a type such as `&'static str`. A protocol has a lifetime itself, so there the opaque type would fail that check.
pub(crate) fn opaque_marker(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let Common { support, ty, actor, .. } = common;
    if !method.is_generic() || actor.is_protocol {
        return None;
    }
    // `use<..>` has to name all parameters.
    if method.parameters().any(|parameter| tokens::mentions(&parameter.declared, &[format_ident!("impl")])) {
        return None;
    }
    let parameters = [&common.generics, &method.generics.of_callers].map(tokens::parameter_names).concat();
    let arguments = common.arguments(method);
    let reply = reply::reply(common, method);
    let of_view = if actor.options.extend.is_some() { quote!(__Rest) } else { TokenStream::new() };
    Some(quote!(impl #support::Method<#ty, Args = #arguments, Reply = #reply> + use<#(#parameters,)* #of_view>))
}

/// Generates the trait of each list without a name, and its impls. `named_list.rs` has the others.
pub(crate) fn list_traits(common: &Common<'_>, method: &Method) -> TokenStream {
    let mut traits = TokenStream::new();
    for list in method.options.lists.iter().filter(|list| list.name.is_none()) {
        let name = unnamed_trait(method, list);
        let diagnostic = diagnostic(method, list);
        let impls = index_impls(common, method, list);
        traits.extend(quote! {
            #[doc(hidden)]
            #diagnostic
            pub trait #name {
                const __INDEX: ::core::primitive::usize;
            }
            #(#impls)*
        });
    }
    traits
}

/// Generates the attribute with the error for a type that is not in the list.
pub(crate) fn diagnostic(method: &Method, list: &TypeList) -> TokenStream {
    let parameter = &list.parameter;
    let listed: Vec<_> = list.types.iter().map(tokens::text).collect();
    // The texts are format strings.
    let listed = listed.join(", ").replace('{', "{{").replace('}', "}}");
    let option = format!("for {parameter} in [{listed}]");
    let message = format!("`{{Self}}` is not in the list of `{}`: `{option}`", method.name());
    let note = match &list.name {
        Some(ListName::Chosen(name)) => format!("a type parameter needs the bound `{name}`"),
        _ => format!(
            "to pass on a type parameter, name the list, as in `{option} as Value`, and add the bound `Value` in place of the hidden trait"
        ),
    };
    quote! {
        #[diagnostic::on_unimplemented(message = #message, label = "use a listed type, or add this one to the list", note = #note)]
    }
}

/// Generates the impls that give each type of a list its index.
pub(crate) fn index_impls(common: &Common<'_>, method: &Method, list: &TypeList) -> Vec<TokenStream> {
    let name = index_trait(method, list);
    let each = |(index, ty)| {
        let ty = common.spelled_out(ty);
        quote!(#[automatically_derived] impl #name for #ty { const __INDEX: ::core::primitive::usize = #index; })
    };
    list.types.iter().enumerate().map(each).collect()
}

fn index_trait(method: &Method, list: &TypeList) -> TokenStream {
    match list.name() {
        Some(name) => named_list::index_trait(name),
        None => unnamed_trait(method, list).into_token_stream(),
    }
}

fn unnamed_trait(method: &Method, list: &TypeList) -> Ident {
    let parameter = tokens::plain_name(&list.parameter);
    tokens::ident(&format!("__Listed{parameter}_{}", method.name()), list.parameter.span())
}

/// Generates the reference to the description of the instance that the generic parameters stand for.
pub(crate) fn info(method: &Method) -> TokenStream {
    let infos = method.instances().into_iter().map(|instance| MethodNames::info(method, &instance));
    if !method.has_lists() {
        return quote!(#(&#infos)*);
    }
    let index = index(method);
    quote!([#(&#infos),*][#index])
}

/// Generates the position of that instance among those of the method.
pub(crate) fn index(method: &Method) -> TokenStream {
    let mut index = quote!(0);
    for list in &method.options.lists {
        let parameter = &list.parameter;
        let name = index_trait(method, list);
        let length = list.types.len();
        index = quote!((#index) * #length + <#parameter as #name>::__INDEX);
    }
    index
}
