//! Expands the one-way messages of an actor into one enum, so that its mailbox holds them without a box.
//!
//! The enum, and with it each place in a mailbox, is as large as its largest variant. So the variant of a method with
//! long arguments holds them in a box: see `Packed` in `actor-core`.

use proc_macro2::TokenStream;
use quote::quote;

use super::common::{Common, MethodNames};
use crate::model::Method;

/// Generates the enum, or nothing if no method has a variant.
pub(crate) fn expand(common: &Common<'_>) -> TokenStream {
    let Common { support, checked, .. } = common;
    let methods: Vec<_> = common.actor.methods.iter().filter(|method| has_variant(common, method)).collect();
    if methods.is_empty() {
        return TokenStream::new();
    }
    let conditions: Vec<_> = methods.iter().map(|method| &method.condition).collect();
    let markers: Vec<_> = methods.iter().map(|method| MethodNames::of(method).marker).collect();
    let arguments: Vec<_> = methods.iter().map(|method| common.arguments(method)).collect();
    // `repr(usize)`: a message is copied in whole words just after it was written, and a shorter discriminant would
    // stall the processor there.
    // `__Impossible`: an enum with a `repr` needs a variant even if `#[cfg]` removes all methods.
    quote! {
        #[doc(hidden)]
        #[repr(usize)]
        pub enum __Message {
            #(#conditions #markers(#support::Packed<#arguments, { #support::is_short::<#arguments>() }>),)*
            __Impossible(#support::Never),
        }

        #[automatically_derived]
        impl #support::Message<#checked> for __Message {
            #[inline]
            fn open<__Open: #support::Open<#checked>>(self, __open: __Open) -> __Open::Output {
                match self {
                    #(#conditions __Message::#markers(__packed) => {
                        __open.with::<#markers>(#support::Packing::unpack(__packed))
                    })*
                    __Message::__Impossible(__never) => match __never {},
                }
            }
        }
    }
}

/// Returns the type for `Callable::Message`.
pub(crate) fn name(common: &Common<'_>) -> TokenStream {
    let support = &common.support;
    if common.actor.methods.iter().any(|method| has_variant(common, method)) {
        quote!(__Message)
    } else {
        quote!(#support::Never)
    }
}

/// Generates the function that turns the arguments of a method into a message.
pub(crate) fn pack(common: &Common<'_>, method: &Method) -> TokenStream {
    if !has_variant(common, method) {
        return TokenStream::new();
    }
    let Common { support, ty, .. } = common;
    let MethodNames { marker, checked, .. } = MethodNames::of(method);
    // In a second own impl, `__Message` is not the actor's type of messages. The checked alias hides that further error.
    quote! {
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(<#ty as #support::Callable>::Message) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: #checked<__Message> = __Message::#marker(#support::Packing::pack(__arguments));
            ::core::result::Result::Ok(__send(__message))
        }
    }
}

/// Returns `true` if a message for this method is a variant of the enum. Only an own impl without generic parameters
/// has the enum.
fn has_variant(common: &Common<'_>, method: &Method) -> bool {
    common.number.is_some() && !common.actor.interleaves(method) && !method.delegates && !method.is_generic()
}
