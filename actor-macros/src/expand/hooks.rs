//! Expands hooks into items of the `DistributedActor` impl.

use proc_macro2::TokenStream;
use quote::quote;

use super::common::{Common, future};
use crate::{
    model::{Hook, HookArgument, HookEvent},
    tokens,
};

/// Generates the items of all hooks.
pub(crate) fn items(common: &Common<'_>) -> TokenStream {
    common.actor.hooks.iter().map(|hook| item(common, hook)).collect()
}

/// Generates the marker impls of an actor with `#[on_terminated]` or `#[on_reminder]`, beside the `DistributedActor` impl.
pub(crate) fn handler_impls(common: &Common<'_>) -> TokenStream {
    let Common { support, implementor, bounded, actor, .. } = common;
    let (declared, _, bounds) = bounded.split_for_impl();
    let handlers = actor.hooks.iter().filter_map(|hook| match hook.event {
        HookEvent::Terminated => Some(quote!(TerminationHandler)),
        HookEvent::Reminder => Some(quote!(ReminderHandler)),
        HookEvent::Start | HookEvent::Stop => None,
    });
    quote! {
        #(
            #[automatically_derived]
            impl #declared #support::#handlers for #implementor #bounds {}
        )*
    }
}

/// Generates the function that calls one hook, and the constants that tell the runtime that it exists.
fn item(common: &Common<'_>, hook: &Hook) -> TokenStream {
    let Common { support, .. } = common;
    let user_span = hook.ident.span();
    let mut call = call(common, hook);
    if hook.asynchronous {
        call = quote!(#call.await);
    }
    let name = match hook.event {
        HookEvent::Start => quote!(__on_start),
        HookEvent::Stop => quote!(__on_stop),
        HookEvent::Terminated => quote!(__on_terminated),
        HookEvent::Reminder => quote!(__on_reminder),
    };
    let parameters = match hook.event {
        HookEvent::Start => quote!(),
        HookEvent::Stop => quote!(, __reason: &'__call #support::ExitReason,),
        HookEvent::Terminated => quote!(, __who: #support::IdOf<Self>, __how: #support::Terminated,),
        HookEvent::Reminder => quote!(, __name: &'__call ::core::primitive::str,),
    };
    let flags = match hook.event {
        HookEvent::Start => vec![quote!(HAS_ON_START)],
        HookEvent::Stop => vec![quote!(HAS_ON_STOP)],
        HookEvent::Terminated => Vec::new(),
        HookEvent::Reminder => vec![quote!(HAS_ON_REMINDER)],
    };
    let form = if hook.event == HookEvent::Stop { stop_hook_form(common, hook) } else { TokenStream::new() };
    let mut output = quote!(());
    if hook.event == HookEvent::Start {
        let outcome = tokens::located(quote!(#support::StartOutcome::outcome), user_span);
        output = quote!(::core::result::Result<(), #support::ExitReason>);
        call = quote!(#outcome(#call));
    }
    let future = future(&output, user_span, user_span);
    quote! {
        #(const #flags: ::core::primitive::bool = true;)*
        #form
        fn #name<'__call>(&'__call mut self, __context: &'__call #support::Context<Self> #parameters) -> #future {
            async move { #call }
        }
    }
}

fn stop_hook_form(common: &Common<'_>, hook: &Hook) -> TokenStream {
    let Common { support, .. } = common;
    let Hook { is_always, asynchronous, is_exclusive, .. } = hook;
    quote! {
        const STOP_HOOK: #support::StopHookForm =
            #support::StopHookForm { is_always: #is_always, is_async: #asynchronous, is_exclusive: #is_exclusive };
    }
}

/// Generates the call of the user's hook, with the arguments that it takes.
fn call(common: &Common<'_>, hook: &Hook) -> TokenStream {
    // In a second own impl, `Self` is not the actor. With the checked type, rustc does not report that, too.
    let common = &Common { ty: common.checked.clone(), ..common.clone() };
    let ty = &common.ty;
    let ident = &hook.ident;
    let values = hook.arguments.iter().filter(|argument| matches!(argument, HookArgument::Value)).count();
    // The parameters of the generated function that the hook takes. It may take fewer than there are.
    let names = match (hook.event, values) {
        (HookEvent::Terminated, 2) => vec![quote!(__who), quote!(__how)],
        (HookEvent::Terminated, _) => vec![quote!(__how)],
        (HookEvent::Reminder, _) => vec![quote!(__name)],
        _ => vec![quote!(__reason)],
    };
    let mut names = names.into_iter();
    let arguments = hook.arguments.iter().map(|argument| match argument {
        HookArgument::Context(context) => common.context_argument(context),
        HookArgument::Value => names.next().unwrap_or_default(),
    });
    quote!(<#ty>::#ident(self #(, #arguments)*))
}
