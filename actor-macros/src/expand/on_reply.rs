//! Expands a method under `#[on_reply]`: its marker, the code that runs it, and the function that names it in a post.

use proc_macro2::TokenStream;
use quote::quote;

use super::{
    assertions, borrowing,
    common::{Common, MethodNames, declare_marker},
    generic_method, info, method, reply,
};
use crate::{attr, model::Method, tokens};

pub(crate) fn expand(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, bounded, .. } = common;
    let Method { visibility, attributes, condition, .. } = method;
    let attributes = attr::repeated(attributes);
    let MethodNames { marker, .. } = MethodNames::of(method);
    let own_info = generic_method::info(method);
    let (declared, _, bounds) = bounded.split_for_impl();
    // Such a method is in no dispatch table, so its position has no meaning.
    let info = info::expand(common, &quote!(0), method);
    let checks = assertions::expand(common, method);
    let types = common.arguments(method);
    let (generics, parameters, arguments) = borrowing::caller_side(common, method);
    let reply = reply::reply(common, method);
    let result = reply::declared(common, method);
    let body = body(common, method);
    let function = tokens::ident(&format!("reply_{}", method.name()), method.ident.span());
    let declaration = declare_marker(common, method);
    quote! {
        #declaration
        #info
        #checks

        #[automatically_derived]
        #condition
        impl #declared #support::ReplyMethod<#ty> for #marker #bounds {
            type Args = #types;
            type Reply = #reply;
            const INFO: &'static #support::MethodInfo = #own_info;

            fn invoke<'__call>(
                __actor: &'__call mut #ty,
                __context: &'__call #support::Context<#ty>,
                __arguments: Self::Args,
                __result: #result,
            ) -> #support::BoxFuture<'__call, ()> {
                #body
            }
        }

        #condition
        impl #declared #ty #bounds {
            #attributes
            #visibility fn #function #generics(#parameters) -> #support::OnReply<#ty, #result> {
                #support::OnReply::of::<#marker>(#arguments)
            }
        }
    }
}

/// Generates the item of the `DistributedActor` impl that lists these methods.
pub(crate) fn table(common: &Common<'_>) -> TokenStream {
    let Common { support, checked, actor, .. } = common;
    if actor.reply_methods.is_empty() {
        return TokenStream::new();
    }
    let entries = actor.reply_methods.iter().map(|method| {
        let condition = &method.condition;
        let MethodNames { marker, .. } = MethodNames::of(method);
        quote!(#condition &const { #support::ReplyEntry::<#checked>::of::<#marker>() })
    });
    quote! {
        fn __replies() -> &'static [#support::AnyReplyEntry] {
            const { &[#(#entries),*] }
        }
    }
}

/// Generates the body of `invoke`, which calls the method with its stored arguments and then the result of the post.
fn body(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let ident = &method.ident;
    let names: Vec<_> = (0..method.parameters().count()).map(method::argument).collect();
    let arguments = method::arguments(common, method);
    let lent = method::lent(common, method);
    let wait = method::wait(method);
    quote! {
        let (#(#names,)*) = __arguments;
        ::std::boxed::Box::pin(async move { #lent <#ty>::#ident(__actor #(, #arguments)*, __result) #wait })
    }
}
