//! Expands the impl of a protocol: the entry through which calls from other nodes find it, and its part in the actor's
//! chain.
//!
//! A *bare* actor has no own impl, so the first of its impls of protocols makes it an actor: see `system/bare.rs` of
//! `actor-core`.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote, quote_spanned};
use syn::ItemImpl;

use super::{
    answer, chain,
    common::{allow, support, system},
    editor_chain,
    numbers::{self, ImplSeries},
    table,
};
use crate::{editor, model::Implementation, tokens};

pub(crate) fn expand(mut item: ItemImpl, implementation: &Implementation) -> TokenStream {
    // The protocol decides which methods are `async`.
    item.attrs.push(syn::parse_quote!(#[allow(clippy::unused_async_trait_impl)]));
    answer::adapt(&mut item, implementation);
    let condition = &implementation.condition;
    let allow = allow();
    let implements = implements(implementation);
    let registration = if editor::is_active() {
        editor_chain::implementation(implementation)
    } else if implementation.generics.params.is_empty() {
        concrete(implementation)
    } else {
        generic(implementation)
    };
    quote! {
        #item

        #condition
        #allow
        const _: () = {
            #registration
            #implements
        };
    }
}

/// Generates the impl of `Implements`. Under `reentrant`, it says how the actor's state is shared.
fn implements(implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, generics, options, .. } = implementation;
    let support = support(options);
    let (declared, _, bounds) = generics.split_for_impl();
    let sharing = options.reentrant.map(|at| {
        let here = tokens::located(support.clone(), at);
        let ty = tokens::located(quote!(#ty), at);
        let sharing = quote_spanned!(at=> #here::sharing::<#ty>());
        quote!(const SHARING: ::core::option::Option<#support::Sharing<Self>> = ::core::option::Option::Some(#sharing);)
    });
    quote! {
        #[automatically_derived]
        impl #declared #support::Implements<#protocol> for #ty #bounds { #sharing }
    }
}

/// Expands an impl without generic parameters: registers it for calls from other nodes, and adds it to the actor's
/// chain. The macro cannot see whether the actor has an own impl, so generated constants let the compiler decide.
fn concrete(implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, ident, generics, options, .. } = implementation;
    let support = support(options);
    let user_span = ident.span();
    let ty = ty.to_token_stream();
    // rustc takes the impl for the chosen type to be public, and a system of the user's may be private.
    let (system_name, system) = match &options.system {
        Some(own) => numbers::public_name(&support, &quote!(__System), &own.to_token_stream()),
        None => (TokenStream::new(), system(options, &support)),
    };
    let state = {
        let support = tokens::located(support.clone(), user_span);
        let ty = tokens::located(ty.clone(), user_span);
        quote_spanned!(user_span=> #support::assert_state::<#ty>())
    };
    let number = numbers::number(ident, ImplSeries::Parts, &tokens::text(protocol));
    let earlier = numbers::earlier(&support, &ty, &quote!(IS_PART), number);
    // An impl cannot join the chain of an actor of another crate, which is complete. Nor can it if it calls the type by
    // another name than the own impl does, because impls are numbered by that name.
    let index_in_instance = index_in_instance(implementation);
    let is_chained = if index_in_instance.is_some() {
        quote!(true)
    } else {
        let own_impl = chain::own_impl(&support, &ty);
        let name = tokens::plain_name(ident);
        quote!((#own_impl).is_of(#name))
    };
    let index = match index_in_instance {
        Some(index) => quote!(if __HAS_OWN_IMPL { #index } else { __EARLIER }),
        None => quote!(__EARLIER),
    };
    let choice = numbers::choice(&support, &ty);
    // Each of these two is the actor if its condition holds. Otherwise the impls for it have no effect.
    let in_chain = numbers::chosen(&support, &quote!(__IS_PART));
    let bare = numbers::chosen(&support, &quote!(!__HAS_OWN_IMPL && __EARLIER == 0));
    let part = chain::part(&support, generics, &in_chain, &ty, &quote!(#protocol), facts(implementation));
    let is_reentrant = chain::is_reentrant_from(&support, &ty, &quote!(0));
    let stored = table::stored(&support, &quote!(STORED), &ty);
    let is_exclusive = chain::is_exclusive_from(&support, &ty, &quote!(0));
    quote! {
        const _: [(); #state] = [];

        static __IMPLEMENTATION: #support::AnyImplementation<<#ty as #support::Callable>::System> =
            #support::Implementation::<#ty>::of::<#protocol>();
        #support::inventory::submit! { #support::RegisteredImplementation::of::<#ty>(&__IMPLEMENTATION) }

        const __HAS_OWN_IMPL: ::core::primitive::bool = {
            use #support::NotMarked as _;
            <#support::Marked<#ty, #support::OwnImpl>>::IS_SET
        };
        const __EARLIER: ::core::primitive::usize = #earlier;
        const __IS_PART: ::core::primitive::bool = !__HAS_OWN_IMPL || #is_chained;
        const __INDEX: ::core::primitive::usize = #index;
        #choice

        #[automatically_derived]
        impl #support::NumberedPart<#number> for #in_chain {}
        #part
        #system_name

        #[automatically_derived]
        impl #support::BareActor for #bare {
            type System = #system;
            type IsExclusive = #support::Flag<#is_exclusive>;
            const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = #is_reentrant;
            #stored
        }
    }
}

/// Expands an impl with generic parameters. It fills a slot, in which the actor's own impl finds it.
fn generic(implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, ident, generics, options, .. } = implementation;
    let support = support(options);
    let ty = ty.to_token_stream();
    let (declared, _, bounds) = generics.split_for_impl();
    if implementation.is_open {
        // The impl covers many instances of a generic protocol, as in `impl<E> Sink<E> for Log`.
        // No slot can name all instances, so each is added when a reference is converted. This slot is never read: it
        // only demands an impl of the actor's own.
        let entry = if tokens::has_arguments(&implementation.ty) {
            TokenStream::new()
        } else {
            let is_exclusive = implementation.is_exclusive;
            quote!(#support::inventory::submit! { #support::RegisteredImplementation::open::<#ty>(#is_exclusive) })
        };
        return quote! {
            #[automatically_derived]
            impl #declared #support::ProtocolSlot<#protocol, { ::core::primitive::usize::MAX }> for #ty #bounds {}
            #entry
        };
    }
    let number = numbers::number(ident, ImplSeries::GenericProtocols, &tokens::text(protocol));
    let part = index_in_instance(implementation).map(|index| {
        let part = chain::part(&support, generics, &ty, &ty, &quote!(#protocol), facts(implementation));
        quote!(const __INDEX: ::core::primitive::usize = #index; #part)
    });
    quote! {
        #[automatically_derived]
        impl #declared #support::ProtocolSlot<#protocol, #number> for #ty #bounds {}
        #part
    }
}

fn facts(implementation: &Implementation) -> chain::PartFacts {
    chain::PartFacts {
        is_reentrant: implementation.options.reentrant.is_some(),
        is_exclusive: implementation.is_exclusive,
    }
}

/// Returns the index of the impl in the chain of a type with generic arguments.
///
/// A constant cannot ask about such a type. So the impl has an index only if the actor's own impl has come before it,
/// which shows that the type belongs to this crate.
fn index_in_instance(implementation: &Implementation) -> Option<usize> {
    let Implementation { protocol, ty, ident, .. } = implementation;
    let is_known = tokens::has_arguments(ty) && numbers::count(ident, ImplSeries::OwnImplsOfInstances) > 0;
    if !is_known {
        return None;
    }
    Some(numbers::number(ident, ImplSeries::PartsOfInstances, &tokens::text(protocol)))
}
