//! Expands the chain through which a reference has the methods of further impls, of protocols and of supertraits.
//!
//! The macro sees one impl at a time, and cannot add methods to a proxy that another impl has declared. So each further
//! impl and each impl of a protocol is a numbered *part* of its actor, and has a *view*: a trait object with its
//! methods. The proxy dereferences to the first view, and each view to the next. The traits are in `system/chain.rs` of
//! `actor-core`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Generics, WherePredicate, parse_quote};

use super::common::Common;

/// Generates the impl by which `ty` dereferences to the chain `rest` of `actor`. `target` is the expression that gets
/// the reference's `Target` from `self`.
pub(crate) fn deref(
    common: &Common<'_>,
    generics: &Generics,
    ty: &TokenStream,
    actor: &TokenStream,
    rest: &TokenStream,
    target: &TokenStream,
) -> TokenStream {
    let support = &common.support;
    let mut generics = generics.clone();
    generics.params.push(parse_quote!(__Next: ?::core::marker::Sized));
    // Where the chain ends, this bound does not hold. rustc would reject such a bound, unless it has a `for<..>`.
    let bound: WherePredicate = parse_quote!(for<'__any> #rest: #support::Chain<#actor, Methods = __Next>);
    generics.make_where_clause().predicates.push(bound);
    let (declared, _, bounds) = generics.split_for_impl();
    quote! {
        #[doc(hidden)]
        #[automatically_derived]
        impl #declared ::core::ops::Deref for #ty #bounds {
            type Target = __Next;
            #[inline]
            fn deref(&self) -> &__Next {
                <#rest as #support::Chain<#actor>>::methods(#target)
            }
        }
    }
}

/// A view that is being generated. It is generic over the actor `__Called`, and over the rest of its chain `__Rest`.
pub(crate) struct GeneratedView {
    /// The trait object that has the methods.
    pub(crate) ty: TokenStream,
    pub(crate) generics: Generics,
    /// Its declaration and its impls.
    pub(crate) items: TokenStream,
}

/// Generates the view of `viewed`, a protocol or the marker of a further impl. The view dereferences to `rest`.
pub(crate) fn view(common: &Common<'_>, viewed: &TokenStream, rest: &TokenStream) -> GeneratedView {
    let support = &common.support;
    let mut generics = if common.instance.is_some() { Generics::default() } else { common.codec_generics.clone() };
    let mut of_viewed = common.codec_generics.clone();
    for generics in [&mut generics, &mut of_viewed] {
        generics.params.push(parse_quote!(__Called: ?::core::marker::Sized + #support::Callable + 'static));
        generics.params.push(parse_quote!(__Rest));
    }
    let (declared, arguments, bounds) = generics.split_for_impl();
    let (of_viewed, _, viewed_bounds) = of_viewed.split_for_impl();
    let ty = quote!(dyn __View #arguments);
    // All instances of a generic protocol have one view, so their supertraits become a part of its `__Rest`.
    let methods = if common.instance.is_some() { quote!(dyn __View<__Called, #rest>) } else { ty.clone() };
    let rest = if common.instance.is_some() { &quote!(__Rest) } else { rest };
    let deref = deref(common, &generics, &ty, &quote!(__Called), rest, &quote!(#support::Viewed::__target(self)));
    let items = quote! {
        pub trait __View #declared: #support::Viewed<__Called> #bounds {}

        #[automatically_derived]
        impl #declared __View #arguments for #support::Target<__Called> #bounds {}

        #[automatically_derived]
        impl #of_viewed #support::View<__Called, __Rest> for #viewed #viewed_bounds {
            type Methods = #methods;
            #[inline]
            fn methods(__target: &#support::Target<__Called>) -> &Self::Methods {
                __target
            }
        }

        #deref
    };
    GeneratedView { ty, generics, items }
}

/// What the chain records of one impl.
#[derive(Clone, Copy)]
pub(crate) struct PartFacts {
    /// `true` for the reentrant impl of a protocol. The entries of a further impl say that themselves.
    pub(crate) is_reentrant: bool,
    /// `true` if a method takes `&mut self`.
    pub(crate) is_exclusive: bool,
}

/// Generates the impl that puts `view` in the chain of `ty`, at the constant `__INDEX`, which the surrounding code
/// declares. `actor` is the type that `ty` stands for.
pub(crate) fn part(
    support: &TokenStream,
    generics: &Generics,
    ty: &TokenStream,
    actor: &TokenStream,
    view: &TokenStream,
    facts: PartFacts,
) -> TokenStream {
    let mut generics = generics.clone();
    generics.params.push(parse_quote!(__Viewed: ?::core::marker::Sized));
    // The view may be a private trait, which a `where` clause can mention, but `type View = ..` cannot.
    let named = parse_quote!(::core::marker::PhantomData<#view>: #support::Names<Type = __Viewed>);
    generics.make_where_clause().predicates.push(named);
    let (declared, _, bounds) = generics.split_for_impl();
    let PartFacts { is_reentrant, is_exclusive } = facts;
    let next = quote!({ __INDEX + 1 });
    let is_later_reentrant = is_reentrant_from(support, actor, &next);
    let is_later_exclusive = is_exclusive_from(support, actor, &next);
    quote! {
        #[automatically_derived]
        impl #declared #support::Part<__INDEX> for #ty #bounds {
            type View = __Viewed;
            type Next = #support::Slot<{ __INDEX + 1 }>;
            const IS_REENTRANT: ::core::primitive::bool = #is_reentrant || #is_later_reentrant;
            const IS_EXCLUSIVE: ::core::primitive::bool = #is_exclusive || #is_later_exclusive;
        }
    }
}

/// Generates a block that is `true` if one of the actor's parts from `index` on is the reentrant impl of a protocol.
pub(crate) fn is_reentrant_from(support: &TokenStream, actor: &TokenStream, index: &TokenStream) -> TokenStream {
    quote!({ use #support::NoParts as _; <#support::Parts<#actor, #index>>::IS_REENTRANT })
}

/// Generates a block that is `true` if one of the actor's parts from `index` on has a method with `&mut self`.
pub(crate) fn is_exclusive_from(support: &TokenStream, actor: &TokenStream, index: &TokenStream) -> TokenStream {
    quote!({ use #support::NoParts as _; <#support::Parts<#actor, #index>>::IS_EXCLUSIVE })
}

/// Generates a block with the `OwnImplInfo` of `ty`, which is empty if `ty` has no own impl in this crate.
pub(crate) fn own_impl(support: &TokenStream, ty: &TokenStream) -> TokenStream {
    quote!({ use #support::NoOwnImpl as _; <#ty>::__OWN_IMPL })
}
