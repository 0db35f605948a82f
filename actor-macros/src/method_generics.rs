//! The generic parameters of a method, and the types that `for T in [..]` lists for them.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{
    GenericParam, Generics, Ident, Signature, Type, WherePredicate, parse_quote,
    visit_mut::{self, VisitMut},
};

use crate::{
    shape::{has_known_types, with_impl_traits},
    tokens,
};

/// The type and const parameters of a method.
#[derive(Default)]
pub(crate) struct MethodGenerics {
    /// The parameters on which the type of a call depends, with their bounds.
    pub(crate) declared: Generics,
    /// The parameters of the proxy's function, which also has those like `S: Into<String>`.
    pub(crate) of_callers: Generics,
    /// The generic arguments with which the user's function is called, such as `::<T, _>`.
    pub(crate) turbofish: TokenStream,
}

impl MethodGenerics {
    /// Takes the generics as the user has `written` them, and those of the two [`Signatures`].
    pub(crate) fn of(written: &Generics, signatures: &Signatures) -> Self {
        let declared = without_lifetimes(&signatures.of_call.generics);
        let of_callers = without_lifetimes(&signatures.of_callers.generics);
        let names = tokens::parameter_names(&declared);
        let argument = |name: Ident| if names.contains(&name) { quote!(#name) } else { quote!(_) };
        let arguments = tokens::parameter_names(written).into_iter().map(argument);
        let turbofish = if names.is_empty() { TokenStream::new() } else { quote!(::<#(#arguments),*>) };
        Self { declared, of_callers, turbofish }
    }

    pub(crate) fn names(&self) -> Vec<Ident> {
        tokens::parameter_names(&self.declared)
    }
}

pub(crate) fn without_lifetimes(all: &Generics) -> Generics {
    let mut generics = Generics::default();
    generics
        .params
        .extend(all.params.iter().filter(|parameter| !matches!(parameter, GenericParam::Lifetime(_))).cloned());
    for predicate in all.where_clause.iter().flat_map(|clause| &clause.predicates) {
        if matches!(predicate, WherePredicate::Type(_)) {
            generics.make_where_clause().predicates.push(predicate.clone());
        }
    }
    generics
}

/// The option `for T in [..]`.
pub(crate) struct TypeList {
    pub(crate) parameter: Ident,
    pub(crate) types: Vec<Type>,
    /// The trait of these types, if code beside the impl has to name it.
    pub(crate) name: Option<ListName>,
}

/// The name of a list's trait.
pub(crate) enum ListName {
    /// The user has written `as Name`.
    Chosen(Ident),
    /// Only the trait of the option `reference` needs a name.
    Hidden(Ident),
}

impl TypeList {
    pub(crate) fn name(&self) -> Option<&Ident> {
        let (ListName::Chosen(name) | ListName::Hidden(name)) = self.name.as_ref()?;
        Some(name)
    }
}

/// One type from each list of a method.
pub(crate) struct ListedInstance<'a> {
    /// Its position among the instances of the method.
    pub(crate) index: usize,
    types: Vec<(&'a Ident, &'a Type)>,
}

impl<'a> ListedInstance<'a> {
    /// Returns all combinations. The type from the last list changes fastest.
    pub(crate) fn all(lists: &'a [TypeList]) -> Vec<Self> {
        let mut instances = vec![Self { index: 0, types: Vec::new() }];
        for list in lists {
            let mut longer = Vec::new();
            for instance in &instances {
                for ty in &list.types {
                    let mut types = instance.types.clone();
                    types.push((&list.parameter, ty));
                    longer.push(Self { index: longer.len(), types });
                }
            }
            instances = longer;
        }
        instances
    }

    /// Returns `generic` with this instance's types in place of their parameters.
    pub(crate) fn apply(&self, generic: impl ToTokens) -> TokenStream {
        let mut applied = generic.into_token_stream();
        for (parameter, ty) in &self.types {
            applied = tokens::with_argument(applied, parameter, ty);
        }
        applied
    }

    /// Returns what follows the method's name in its id, such as `<u32,String>`.
    pub(crate) fn suffix(&self) -> String {
        if self.types.is_empty() {
            return String::new();
        }
        let names: Vec<_> = self.types.iter().map(|(_, ty)| name_in_id(ty)).collect();
        format!("<{}>", names.join(","))
    }
}

/// Returns a listed type as it stands in an id. Posts are stored with these ids, so the form must not change.
///
/// As in the ids of generic protocols, paths have dots, so that the last `::` of an id comes before the method's name.
pub(crate) fn name_in_id(ty: &Type) -> String {
    let mut ty = ty.clone();
    WithoutStandardModules.visit_type_mut(&mut ty);
    tokens::text(ty).replace("::", ".").replace(", ", ",").replace("; ", ";")
}

/// Shortens `std::string::String` to `String`.
struct WithoutStandardModules;

impl VisitMut for WithoutStandardModules {
    fn visit_type_path_mut(&mut self, ty: &mut syn::TypePath) {
        visit_mut::visit_type_path_mut(self, ty);
        if ty.qself.is_some() {
            return;
        }
        let path = &mut ty.path;
        path.leading_colon = None;
        let is_standard =
            path.segments.first().is_some_and(|root| ["std", "core", "alloc"].iter().any(|name| root.ident == name));
        if is_standard {
            path.segments = path.segments.last().cloned().into_iter().collect();
        }
    }
}

/// The spellings of a signature that the checks and the model see. The user's function stays as it was written.
pub(crate) struct Signatures {
    /// Has an `impl Trait` wherever one known type can stand for a parameter, and a named parameter elsewhere.
    pub(crate) of_call: Signature,
    /// Has the parameters of the proxy's function.
    pub(crate) of_callers: Signature,
}

impl Signatures {
    /// Reads the signature of a method whose generic parameters need lists.
    pub(crate) fn with_lists(written: Signature, lists: &[TypeList]) -> Self {
        let listed: Vec<_> = lists.iter().map(|list| &list.parameter).collect();
        let of_call = with_impl_traits(&written, &listed);
        let of_callers = if tokens::parameter_names(&of_call.generics).is_empty() && lists.is_empty() {
            of_call.clone()
        } else {
            written
        };
        Self { of_call, of_callers }
    }

    /// Reads the signature of a local method that may take any types. The type of its call has to name each of them.
    pub(crate) fn with_any_types(mut written: Signature) -> Self {
        let plain = Self::with_lists(written.clone(), &[]);
        if tokens::parameter_names(&plain.of_call.generics).is_empty() && has_known_types(&plain.of_call) {
            return plain;
        }
        for input in &mut written.inputs {
            NameImplTraits(&mut written.generics).visit_fn_arg_mut(input);
        }
        Self::with_lists(written, &[])
    }
}

/// Turns each `impl Trait` into a generic parameter.
struct NameImplTraits<'a>(&'a mut Generics);

impl VisitMut for NameImplTraits<'_> {
    fn visit_type_mut(&mut self, ty: &mut Type) {
        // It goes before those in its own bounds, so that `with_impl_traits` can convert them after it.
        let position = self.0.params.len();
        visit_mut::visit_type_mut(self, ty);
        if let Type::ImplTrait(unnamed) = &*ty {
            let name = tokens::ident(&format!("__Impl{}", self.0.params.len()), unnamed.impl_token.span);
            let bounds = &unnamed.bounds;
            self.0.params.insert(position, parse_quote!(#name: #bounds));
            *ty = parse_quote!(#name);
        }
    }
}
