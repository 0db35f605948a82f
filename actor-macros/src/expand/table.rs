//! Expands the dispatch table.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};

use super::{
    common::{Common, Names},
    hooks, on_reply,
};
use crate::tokens;

pub(crate) fn expand(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, bounded, generics, .. } = common;
    let (declared, _, bounds) = bounded.split_for_impl();
    // Without the codec bounds: to check them, rustc would have to know whether a protocol makes the type an actor, which
    // depends on this mark.
    let (marked, _, own_bounds) = generics.split_for_impl();
    let entries = entries(common);
    let (names, list) = (names_are_new(common), list(common));
    let (hooks, marks, about) = (hooks::items(common), hooks::marks(common), about(common));
    let replies = on_reply::table(common);
    quote! {
        #[automatically_derived]
        impl #declared #support::DistributedActor for #ty #bounds {
            const METHODS: &'static [#support::Entry<Self>] = &[#entries];
            #about
            #hooks
            #replies
        }
        #[automatically_derived]
        impl #marked #support::Mark<#support::OwnImpl> for #ty #own_bounds {}
        #list
        #marks
        #names
    }
}

/// Generates the actor's name, its choice for cancellation and, if its type has generic arguments, the search for its generic impls of protocols.
fn about(common: &Common<'_>) -> TokenStream {
    let Common { support, actor, .. } = common;
    let name = actor.options.name.as_ref().map_or_else(|| tokens::plain_name(&actor.ident), syn::LitStr::value);
    let completes = actor.options.cancellation.iter().map(|choice| choice.completes);
    let name = quote! {
        #(const __COMPLETES: ::core::option::Option<::core::primitive::bool> = ::core::option::Option::Some(#completes);)*
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(#name);
    };
    if tokens::last_segment(&actor.ty).is_none_or(|segment| segment.arguments.is_none()) {
        return name;
    }
    let is_generic = common.codec.is_some();
    quote! {
        #name
        const __IS_GENERIC: ::core::primitive::bool = #is_generic;
        const __FIND_PROTOCOLS: ::core::option::Option<#support::FindProtocols> =
            ::core::option::Option::Some(#support::find_protocols!(Self));
    }
}

/// Generates the entries of all methods.
pub(crate) fn entries(common: &Common<'_>) -> TokenStream {
    let Common { support, actor, .. } = common;
    let entries = actor.methods.iter().map(|method| {
        let (condition, Names { marker, .. }) = (&method.condition, Names::of(method));
        quote!(#condition #support::Entry::of::<#marker>())
    });
    quote!(#(#entries),*)
}

/// Generates the list by which calls are passed on to an actor on another node, without its type.
pub(crate) fn list(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, bounded, actor, .. } = common;
    let (declared, _, bounds) = bounded.split_for_impl();
    let mut header = quote!(impl #declared #support::MethodList for #ty #bounds);
    if common.is_object {
        // References outlive all lifetimes that a protocol's object could have.
        let (protocol, (declared, ..)) = (common.protocol(), common.of_codec.split_for_impl());
        header = quote!(impl #declared #support::MethodList for dyn #protocol #bounds);
    }
    let entries = actor.methods.iter().map(|method| {
        let (condition, Names { marker, .. }) = (&method.condition, Names::of(method));
        quote!(#condition #support::Forward::of::<#marker>())
    });
    quote! {
        #[automatically_derived]
        #header {
            const FORWARDS: &'static [#support::Forward<Self>] = &[#(#entries),*];
        }
    }
}

/// Generates one assertion for each method but the first, so that rustc reports a duplicate name at the method that
/// repeats it.
pub(crate) fn names_are_new(common: &Common<'_>) -> TokenStream {
    let Common { support, actor, .. } = common;
    if actor.methods.len() < 2 {
        return TokenStream::new();
    }
    let hashes = actor.methods.iter().map(|method| {
        let (condition, Names { info, .. }) = (&method.condition, Names::of(method));
        quote!(#condition #info.hash())
    });
    let assertions = actor.methods.iter().skip(1).map(|method| {
        let (condition, Names { mut info, .. }) = (&method.condition, Names::of(method));
        let user = method.options.name.as_ref().map_or_else(|| method.ident.span(), syn::LitStr::span);
        info.set_span(user);
        let support = tokens::located(support.clone(), user);
        let assertion = quote_spanned!(user=> #support::assert_new_name(__hashes, #info.position()));
        quote!(#condition const _: () = #assertion;)
    });
    quote! {
        const __hashes: &[::core::primitive::u64] = &[#(#hashes),*];
        #(#assertions)*
    }
}
