//! Expands what tells the instances of a generic protocol apart, such as `Subscriber<Price>` and `Subscriber<Trade>`.
//!
//! The type `__Instance` has the protocol's generic arguments, without its actor system. The markers of the methods
//! carry it, so one actor can implement several instances.
//!
//! A `static` cannot be generic, so the methods of an instance get their names when it is first used: see
//! `system/instance.rs` of `actor-core`.

use proc_macro2::TokenStream;
use quote::quote;

use super::{
    common::{Common, unbounded},
    generic_method, table,
};
use crate::model::Method;

/// Generates the type, and the list of the descriptions that all instances start from.
pub(crate) fn declaration(common: &Common<'_>) -> TokenStream {
    if common.instance.is_none() {
        return TokenStream::new();
    }
    let support = &common.support;
    let called = table::called(common);
    let generics = unbounded(&common.actor.instance_generics());
    let types = generics.type_params().map(|parameter| &parameter.ident);
    quote! {
        pub struct __Instance #generics (#(::core::marker::PhantomData<fn(&#types)>),*);
        const __GENERIC: &[&#support::MethodInfo] = #called;
    }
}

/// Generates the item of the `Callable` impl that lists the methods of the instance.
pub(crate) fn of_protocol(common: &Common<'_>) -> Option<TokenStream> {
    let support = &common.support;
    let instance = common.instance.as_ref()?;
    Some(quote! {
        const __INSTANCE: ::core::option::Option<fn() -> &'static [&'static #support::MethodInfo]> =
            ::core::option::Option::Some(|| #support::instance::<#instance>(__GENERIC));
    })
}

/// Generates the item of the `Method` impl that describes the method in the instance.
pub(crate) fn of_method(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let support = &common.support;
    let instance = common.instance.as_ref()?;
    let info = generic_method::info(method);
    Some(quote! {
        const INSTANCE: ::core::option::Option<#support::Instance> =
            ::core::option::Option::Some(|| #support::instance::<#instance>(__GENERIC)[#support::MethodInfo::position(#info)]);
    })
}
