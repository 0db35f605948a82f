//! Expands the trait of a list with a name, as in `for T in [u32, String] as Value`.
//!
//! The bound `T: Value` has to be all that a generic caller writes. So each bound of a call that depends on `T` alone becomes a
//! supertrait: see `system/bounds.rs` of `actor-core`. Lists with the same name have one trait, with the bounds of all their methods.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{Generics, Ident, PredicateType, Type, TypeParamBound, Visibility, WherePredicate, parse_quote};

use super::{
    common::{Common, allow},
    generic_method,
};
use crate::{
    editor,
    method_generics::{ListName, TypeList},
    model::Method,
    tokens,
};

/// Generates the traits of all named lists. They stand beside the user's item, so that users can name them.
pub(crate) fn traits(common: &Common<'_>) -> TokenStream {
    let mut named: Vec<(&Ident, Vec<(&Method, &TypeList)>)> = Vec::new();
    for method in common.actor.methods.iter().chain(&common.actor.constructors) {
        for list in &method.options.lists {
            let Some(name) = list.name() else { continue };
            match named.iter_mut().find(|(known, _)| *known == name) {
                Some((_, uses)) => uses.push((method, list)),
                None => named.push((name, vec![(method, list)])),
            }
        }
    }
    named.iter().map(|(name, uses)| declaration(common, name, uses)).collect()
}

/// Returns the supertrait with the index of each type. It is in a private module, so that no other type gets an impl.
pub(crate) fn index_trait(name: &Ident) -> TokenStream {
    let module = module(name);
    quote!(#module::Listed)
}

/// Returns `true` if the trait of a named list implies a predicate of `method`.
///
/// A predicate on the parameter itself does not count. Paths such as `T::Output` need it.
pub(crate) fn implies(common: &Common<'_>, method: &Method, predicate: &WherePredicate) -> bool {
    let WherePredicate::Type(predicate) = predicate else { return false };
    if predicate.lifetimes.is_some() {
        return false;
    }
    let mut named = method.options.lists.iter().filter(|list| list.name.is_some());
    named.any(|list| depends_only_on(common, list, predicate) && !is_parameter(&predicate.bounded_ty, list))
}

/// Generates one trait, and its impls. All lists in `uses` have the same types.
fn declaration(common: &Common<'_>, name: &Ident, uses: &[(&Method, &TypeList)]) -> TokenStream {
    let [(method, list), ..] = *uses else { return TokenStream::new() };
    let condition = &common.actor.condition;
    let allow = allow();
    let mut supertraits = Supertraits::default();
    for (method, list) in uses {
        supertraits.add_bounds_of_call(&generic_method::within(common, method), method, list);
    }
    let mut serde_probe = TokenStream::new();
    if supertraits.needs_serde && supertraits.is_sized {
        let support = &common.support;
        let constant = tokens::ident(&format!("{}_IS_SERDE", module(name)), name.span());
        let value = is_serde(common, list);
        serde_probe = quote!(#condition #allow const #constant: ::core::primitive::bool = #value;);
        let constant = editor::const_argument(&constant);
        supertraits.add(quote!(#support::Implies<#support::OrUnit<Self, #constant>, __Type: #support::Serde>));
    }
    let supertraits = supertraits.bounds;
    let module = module(name);
    let index_trait = index_trait(name);
    let index_impls = generic_method::index_impls(common, method, list);
    let diagnostic = generic_method::diagnostic(method, list);
    let doc = doc(common, list, uses);
    let visibility = uses.iter().map(|(method, _)| &method.visibility).max_by_key(|visibility| reach(visibility));
    let types = list.types.iter().map(|ty| common.spelled_out(ty));
    quote! {
        #condition
        #allow
        mod #module {
            #diagnostic
            pub trait Listed {
                const __INDEX: ::core::primitive::usize;
            }
        }

        #serde_probe

        #doc
        #condition
        #allow
        #diagnostic
        #visibility trait #name: #index_trait #(+ #supertraits)* {}

        #condition
        #allow
        const _: () = {
            #(#index_impls)*
            #(#[automatically_derived] impl #name for #types {})*
        };
    }
}

/// The supertraits of a list's trait.
#[derive(Default)]
struct Supertraits {
    bounds: Vec<TokenStream>,
    is_sized: bool,
    /// `true` if the parameter travels in a type, or in a system, that depends on another parameter. No supertrait can name that.
    needs_serde: bool,
}

impl Supertraits {
    /// Adds what a call of `method` demands of the parameter of `list`.
    fn add_bounds_of_call(&mut self, common: &Common<'_>, method: &Method, list: &TypeList) {
        let Common { support, system, .. } = common;
        // Only a constructor lists the parameters of its impl.
        let outer = if method.options.spawn { common.bounded.clone() } else { Generics::default() };
        let mut is_sized = true;
        for predicate in predicates(&generic_method::declared(common, &outer, method)) {
            for bound in &predicate.bounds {
                let ty = &predicate.bounded_ty;
                if !depends_only_on(common, list, quote!(#ty #bound)) {
                    continue;
                }
                if tokens::text(bound).starts_with('?') {
                    is_sized = false;
                } else {
                    self.add_predicate(common, list, &predicate, bound);
                }
            }
        }
        if is_sized {
            self.is_sized = true;
            self.add(quote!(::core::marker::Sized));
        }
        for ty in generic_method::carried_types(common, method) {
            let own = with_self(&ty, list);
            if depends_only_on(common, list, &ty) {
                self.add(quote!(#support::Implies<#own, __Type: ::core::marker::Send + 'static>));
            }
            if method.options.local {
                continue;
            }
            if depends_only_on(common, list, quote!(#system #ty)) {
                let system = with_self(system, list);
                self.add(quote!(#support::ImpliesCodec<#support::RequirementIn<#system>, #own>));
            } else if tokens::mentions(&ty, std::slice::from_ref(&list.parameter)) {
                self.needs_serde = true;
            }
        }
    }

    /// Adds one `bound` of a predicate.
    fn add_predicate(
        &mut self,
        common: &Common<'_>,
        list: &TypeList,
        predicate: &PredicateType,
        bound: &TypeParamBound,
    ) {
        let support = &common.support;
        let binder = &predicate.lifetimes;
        let own = with_self(bound, list);
        if !is_parameter(&predicate.bounded_ty, list) {
            // rustc finds such a supertrait ambiguous under a `for<'a>`, so a caller has to repeat that predicate.
            if binder.is_none() {
                let ty = with_self(&predicate.bounded_ty, list);
                self.add(quote!(#support::Implies<#ty, __Type: #own>));
            }
            return;
        }
        // The method may have the trait as a bound itself.
        let is_itself = matches!(bound, TypeParamBound::Trait(bound) if bound.path.get_ident() == list.name());
        if !is_itself {
            self.add(quote!(#binder #own));
        }
    }

    fn add(&mut self, bound: TokenStream) {
        if self.bounds.iter().all(|known| tokens::text(known) != tokens::text(&bound)) {
            self.bounds.push(bound);
        }
    }
}

/// Returns the bounds of the type parameters and of the `where` clause, all as predicates.
fn predicates(generics: &Generics) -> Vec<PredicateType> {
    let inline = generics.type_params().map(|syn::TypeParam { ident, bounds, .. }| parse_quote!(#ident: #bounds));
    let in_clause = generics.where_clause.iter().flat_map(|clause| clause.predicates.clone());
    let of_type = |predicate| match predicate {
        WherePredicate::Type(predicate) => Some(predicate),
        _ => None,
    };
    inline.chain(in_clause).filter_map(of_type).collect()
}

/// Returns `true` if `tokens` mention the parameter of `list`, and no other generic parameter.
fn depends_only_on(common: &Common<'_>, list: &TypeList, tokens: impl ToTokens) -> bool {
    let others: Vec<_> = common.parameters.iter().filter(|name| **name != list.parameter).cloned().collect();
    tokens::mentions(&tokens, std::slice::from_ref(&list.parameter)) && !tokens::mentions(&tokens, &others)
}

fn is_parameter(ty: &Type, list: &TypeList) -> bool {
    matches!(tokens::peeled(ty), Type::Path(ty) if ty.qself.is_none() && ty.path.is_ident(&list.parameter))
}

/// Returns `tokens` with `Self` in place of the parameter of `list`.
fn with_self(tokens: impl ToTokens, list: &TypeList) -> TokenStream {
    tokens::with_argument(tokens.into_token_stream(), &list.parameter, &parse_quote!(Self))
}

/// Generates a block that is `true` if all types of the list support serde.
fn is_serde(common: &Common<'_>, list: &TypeList) -> TokenStream {
    let support = &common.support;
    let types = list.types.iter().map(|ty| common.spelled_out(ty));
    quote!({
        use #support::NoForm as _;
        true #(&& <#support::Forms<#support::Postcard, ::core::result::Result<(), #types>>>::ENCODED.is_some())*
    })
}

fn module(name: &Ident) -> Ident {
    tokens::ident(&format!("__{}List", tokens::plain_name(name)), name.span())
}

fn doc(common: &Common<'_>, list: &TypeList, uses: &[(&Method, &TypeList)]) -> TokenStream {
    if matches!(list.name, Some(ListName::Hidden(_))) {
        return quote!(#[doc(hidden)]);
    }
    let mut methods: Vec<_> =
        uses.iter().map(|(method, _)| format!("`{}::{}`", common.actor.ident, method.name())).collect();
    methods.dedup();
    let types: Vec<_> = list.types.iter().map(|ty| format!("`{}`", tokens::text(ty))).collect();
    let doc = format!(" A type in the list of {}: {}.", methods.join(" and "), types.join(", "));
    quote!(#[doc = #doc])
}

/// Orders visibilities from the narrowest to the widest.
fn reach(visibility: &Visibility) -> u8 {
    match visibility {
        Visibility::Inherited => 0,
        Visibility::Restricted(scope) if scope.path.is_ident("crate") => 2,
        Visibility::Restricted(_) => 1,
        Visibility::Public(_) => 3,
    }
}
