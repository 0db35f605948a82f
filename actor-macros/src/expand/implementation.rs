//! Expands the impl of a protocol: the entry through which calls from other nodes find it, and what makes its type an
//! actor if nothing else does. `bare.rs` of `actor-core` explains the latter.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ItemImpl;

use super::common::{allow, support, system};
use crate::{model::Implementation, tokens};

pub(crate) fn expand(item: &ItemImpl, implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, ident, generics, options, condition } = implementation;
    if !generics.params.is_empty() {
        return generic(item, implementation);
    }
    let (support, allow, user) = (support(options), allow(), ident.span());
    let system = system(options, &support);
    let state = {
        let (support, ty) = (tokens::located(support.clone(), user), tokens::located(quote!(#ty), user));
        quote_spanned!(user=> #support::assert_state::<#ty>())
    };
    let number = number(implementation);
    let earlier = 0..number;
    quote! {
        #item

        #condition
        #allow
        const _: () = {
            const _: [(); #state] = [];

            #[automatically_derived]
            impl #support::Implements<#protocol> for #ty {}

            static __IMPLEMENTATION: #support::Implementation<#ty> = #support::Implementation::of::<#protocol>();
            #support::inventory::submit! { #support::RegisteredImplementation(&__IMPLEMENTATION) }

            use #support::NotMarked as _;
            const __HAS_OWN_IMPL: ::core::primitive::bool = <#support::Marked<#ty, #support::OwnImpl>>::IS_SET;
            const __IS_DONE: ::core::primitive::bool = __HAS_OWN_IMPL
                #(|| <#support::Marked<#ty, #support::ProtocolImpl<#earlier>>>::IS_SET)*;

            enum __Nobody {}
            trait __Choice:
                ::core::ops::FnOnce(#support::Flag<false>) -> #ty + ::core::ops::FnOnce(#support::Flag<true>) -> __Nobody
            {}

            #[automatically_derived]
            impl #support::Mark<#support::ProtocolImpl<#number>>
                for #support::Select<dyn __Choice, #support::Flag<{ __HAS_OWN_IMPL }>> {}

            #[automatically_derived]
            impl #support::BareActor for #support::Select<dyn __Choice, #support::Flag<{ __IS_DONE }>> {
                type System = #system;
            }
        };
    }
}

/// Expands an impl with generic parameters. It fills a slot, in which the actor's own impl finds it.
fn generic(item: &ItemImpl, implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, generics, options, condition, .. } = implementation;
    let (support, allow, number) = (support(options), allow(), number(implementation));
    let (declared, _, bounds) = generics.split_for_impl();
    quote! {
        #item

        #condition
        #allow
        const _: () = {
            #[automatically_derived]
            impl #declared #support::Implements<#protocol> for #ty #bounds {}

            #[automatically_derived]
            impl #declared #support::ProtocolSlot<#protocol, #number> for #ty #bounds {}
        };
    }
}

/// Returns the number of this impl among those of protocols for actors of this name, in the order of their expansion.
///
/// Only the first one makes a type an actor. Each impl asks the compiler about the marks of the ones before it, so two
/// types of the same name do not disturb each other. Generic impls are counted by themselves.
fn number(implementation: &Implementation) -> usize {
    static PROTOCOLS: Mutex<BTreeMap<(String, bool), Vec<String>>> = Mutex::new(BTreeMap::new());
    let (actor, protocol) = (tokens::plain_name(&implementation.ident), tokens::text(&implementation.protocol));
    let mut protocols = PROTOCOLS.lock().unwrap_or_else(PoisonError::into_inner);
    let known = protocols.entry((actor, implementation.generics.params.is_empty())).or_default();
    known.iter().position(|other| *other == protocol).unwrap_or_else(|| {
        known.push(protocol);
        known.len() - 1
    })
}
