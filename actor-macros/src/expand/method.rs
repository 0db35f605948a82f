//! Expands one method: its marker, and the code that runs it.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};

use super::{
    assertions,
    common::{Common, Names, declare_marker, future},
    info, message, reply,
};
use crate::model::{Argument, Method, Receiver};

pub(crate) fn expand(common: &Common<'_>, index: usize, method: &Method) -> TokenStream {
    let info = info::expand(common, &info::position(common, index), method);
    [declare_marker(method), info, assertions::expand(common, method), implementation(common, method)]
        .into_iter()
        .collect()
}

/// Generates the code that runs the method on `common.ty`.
pub(crate) fn implementation(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, bounded, .. } = common;
    let (condition, Names { marker, info, is_result, .. }) = (&method.condition, Names::of(method));
    let (declared, _, bounds) = bounded.split_for_impl();
    let types = method.parameters().map(|parameter| common.spelled_out(&parameter.ty));
    let reply = reply::reply(common, method);
    let pack = message::pack(common, method);
    let ready = method.options.when.as_ref().map(|ready| {
        quote! {
            const READY: ::core::option::Option<fn(&#ty) -> ::core::primitive::bool> =
                ::core::option::Option::Some(<#ty>::#ready);
        }
    });
    let follow = follow(common, method);
    let invoke = match (common.actor.options.reentrant, method.receiver) {
        (Some(_), Receiver::Shared(_)) => interleave(common, method),
        _ if method.delegates => delegate(common, method),
        _ => invoke(common, method),
    };
    quote! {
        #[automatically_derived]
        #condition
        impl #declared #support::Method<#ty> for #marker #bounds {
            type Args = #support::Checked<(#(#types,)*), { #is_result }>;
            type Reply = #reply;
            const INFO: &'static #support::MethodInfo = &#info;
            #ready
            #follow
            #invoke
            #pack
        }
    }
}

/// Generates the code that runs a method of a reentrant actor, alone or while others are pending.
fn interleave(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let lend = assertions::reentrant_state(common);
    let alone = header(common, method, &quote!(invoke), &quote!(&'__call mut #ty));
    let (shared, body) = (header(common, method, &quote!(invoke_shared), &quote!(&'__call #ty)), body(common, method));
    quote! {
        const INTERLEAVES: ::core::primitive::bool = true;

        fn lend() -> ::core::option::Option<#support::LendOf<#ty>> {
            let __lend = #lend;
            ::core::option::Option::Some(__lend())
        }

        #alone { <Self as #support::Method<#ty>>::invoke_shared(__actor, __context, __arguments) }
        #shared { #body }
    }
}

/// Generates the code that resumes the stream of a method which reads a log from a cursor. The names of types only make
/// the method a candidate; the compiler checks the types themselves.
fn follow(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let Common { support, ty, .. } = common;
    let is_cursor = |ty: &syn::Type| ty.to_token_stream().to_string().trim_end_matches([' ', '>']).ends_with("Cursor");
    let mut cursors = method.parameters().enumerate().filter(|(_, parameter)| is_cursor(&parameter.ty));
    let (Some((position, cursor)), None, Receiver::Shared(_)) = (cursors.next(), cursors.next(), method.receiver)
    else {
        return None;
    };
    let (position, cursor) = (syn::Index::from(position), common.spelled_out(&cursor.ty));
    Some(quote! {
        const FOLLOWS: ::core::primitive::bool = true;

        fn follow(__call: #support::Unopened<'_, #ty, Self::Args>) -> #support::Resumed<Self, #ty> {
            #[allow(unused_imports)]
            use #support::NotFollowing as _;
            <#support::Following<Self, #ty, #cursor>>::follow(__call, |__arguments| &mut __arguments.#position)
        }
    })
}

fn invoke(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let (header, body) = (header(common, method, &quote!(invoke), &quote!(&'__call mut #ty)), body(common, method));
    quote!(#header { #body })
}

/// Generates the code that runs a method which returns its reply in a `Delegated<..>`.
fn delegate(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let actor = quote!(&'__call mut #ty);
    let invoke = header(common, method, &quote!(invoke), &actor);
    let output = quote!(#support::Delegated<#support::DeclaredOf<Self, #ty>>);
    let delegate = header_of(common, method, &quote!(delegate), &actor, &output);
    let body = run(common, method, &quote!(::core::convert::identity));
    quote! {
        const DELEGATES: ::core::primitive::bool = true;
        #invoke { ::core::future::pending() }
        #delegate { #body }
    }
}

fn header(common: &Common<'_>, method: &Method, name: &TokenStream, actor: &TokenStream) -> TokenStream {
    let Common { support, ty, .. } = common;
    header_of(common, method, name, actor, &quote!(#support::Returned<Self, #ty>))
}

fn header_of(
    common: &Common<'_>,
    method: &Method,
    name: &TokenStream,
    actor: &TokenStream,
    output: &TokenStream,
) -> TokenStream {
    let context = &common.context;
    let user = method.ident.span();
    let future = future(output, method.asynchronous.unwrap_or(user), user);
    quote! {
        fn #name<'__call>(
            __actor: #actor,
            __context: &'__call #context,
            __arguments: Self::Args,
        ) -> #future
    }
}

fn body(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let split = quote!(<Self::Reply as #support::Reply<#support::RequirementOf<#ty>>>::split);
    run(common, method, &split)
}

/// Generates code that unpacks the arguments, calls the user's function, and passes the returned value to `split`.
pub(crate) fn run(common: &Common<'_>, method: &Method, split: &TokenStream) -> TokenStream {
    let call = call(common, method);
    let (conversion, wait) = (reply::conversion(common, method), method.asynchronous.map(|_| quote!(.await)));
    let convert = if method.delegates { quote!(delegated) } else { quote!(returned) };
    let result = quote!(#split(#conversion::#convert(#call #wait)));
    let shared_state = if common.codec.is_some() && !common.actor.is_protocol {
        assertions::shared_state(common, method)
    } else {
        TokenStream::new()
    };
    let names = method.parameters().enumerate().map(|(index, _)| argument(index));
    let run = match method.asynchronous {
        Some(_) => quote!(async move { #result }),
        None => quote!(::core::future::ready(#result)),
    };
    quote! {
        #shared_state
        let (#(#names,)*) = __arguments;
        #run
    }
}

/// Generates the call of the user's method, in a form that the user's own names cannot interfere with.
pub(crate) fn call(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    if common.is_object {
        let (name, arguments) = (Names::of(method).marker, (0..method.parameters().count()).map(argument));
        return quote!(<#ty>::#name(__actor, __context #(, #arguments)*));
    }
    let ident = &method.ident;
    let mut index = 0;
    let actor = match method.receiver {
        Receiver::None => None,
        Receiver::Shared(_) | Receiver::Exclusive => Some(quote!(__actor)),
    };
    let arguments = method.arguments.iter().map(|each| match each {
        Argument::Context(context) => common.context_argument(context),
        Argument::Value(_) => {
            let name = argument(index);
            index += 1;
            name.into_token_stream()
        }
    });
    let arguments = actor.into_iter().chain(arguments);
    quote!(<#ty>::#ident(#(#arguments),*))
}

pub(crate) fn argument(index: usize) -> proc_macro2::Ident {
    quote::format_ident!("__argument{index}")
}
