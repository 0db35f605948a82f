//! Expands hooks into items of the `DistributedActor` impl.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};

use super::common::Common;
use crate::{
    model::{Hook, HookArgument, When},
    tokens,
};

/// Generates the items of all hooks.
pub(crate) fn items(common: &Common<'_>) -> TokenStream {
    common.actor.hooks.iter().map(|hook| item(common, hook)).collect()
}

/// Generates the marker impls of an actor with `#[on_terminated]` or `#[on_reminder]`, beside the `DistributedActor` impl.
pub(crate) fn marks(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, bounded, actor, .. } = common;
    let (declared, _, bounds) = bounded.split_for_impl();
    let marks = actor.hooks.iter().filter_map(|hook| match hook.when {
        When::Terminated => Some(quote!(TerminationHandler)),
        When::Reminder => Some(quote!(ReminderHandler)),
        When::Start | When::Stop => None,
    });
    quote! {
        #(
            #[automatically_derived]
            impl #declared #support::#marks for #ty #bounds {}
        )*
    }
}

fn item(common: &Common<'_>, hook: &Hook) -> TokenStream {
    let Common { support, .. } = common;
    let user = hook.ident.span();
    let call = call(common, hook);
    let call = if hook.asynchronous { quote!(#call.await) } else { call };
    let context = quote!(__context: &'__call #support::Context<Self>);
    let future = |output| {
        quote_spanned! {user=>
            impl ::core::future::Future<Output = #output> + ::core::marker::Send + '__call
        }
    };
    match hook.when {
        When::Start => {
            let future = future(quote!(::core::result::Result<(), #support::ExitReason>));
            let outcome = tokens::located(quote!(#support::StartOutcome::outcome), user);
            quote! {
                const HAS_ON_START: ::core::primitive::bool = true;
                fn __on_start<'__call>(&'__call mut self, #context) -> #future {
                    async move { #outcome(#call) }
                }
            }
        }
        When::Stop => {
            let future = future(quote!(()));
            quote! {
                const HAS_ON_STOP: ::core::primitive::bool = true;
                fn __on_stop<'__call>(
                    &'__call mut self,
                    #context,
                    __reason: &'__call #support::ExitReason,
                ) -> #future {
                    async move { #call }
                }
            }
        }
        When::Terminated => {
            let future = future(quote!(()));
            quote! {
                fn __on_terminated<'__call>(
                    &'__call mut self,
                    #context,
                    __who: #support::IdOf<Self>,
                    __how: #support::Terminated,
                ) -> #future {
                    async move { #call }
                }
            }
        }
        When::Reminder => {
            let future = future(quote!(()));
            quote! {
                const HAS_ON_REMINDER: ::core::primitive::bool = true;
                fn __on_reminder<'__call>(
                    &'__call mut self,
                    #context,
                    __name: &'__call ::core::primitive::str,
                ) -> #future {
                    async move { #call }
                }
            }
        }
    }
}

fn call(common: &Common<'_>, hook: &Hook) -> TokenStream {
    let (ty, ident) = (&common.ty, &hook.ident);
    let values = hook.arguments.iter().filter(|argument| matches!(argument, HookArgument::Value)).count();
    let mut names = match (hook.when, values) {
        (When::Terminated, 2) => vec![quote!(__who), quote!(__how)],
        (When::Terminated, _) => vec![quote!(__how)],
        (When::Reminder, _) => vec![quote!(__name)],
        _ => vec![quote!(__reason)],
    }
    .into_iter();
    let arguments = hook.arguments.iter().map(|argument| match argument {
        HookArgument::Context(context) => common.context_argument(context),
        HookArgument::Value => names.next().unwrap_or_default(),
    });
    quote!(<#ty>::#ident(self #(, #arguments)*))
}
