//! Expands one method: its marker, and its *thunk*, the function `invoke` that unpacks the arguments and calls it.
//!
//! A method that may interleave also gets `invoke_shared`, which takes the actor by `&`. A method that returns
//! `Delegated<..>` gets `delegate` and `delegate_shared` instead.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};

use super::{
    assertions, borrowing,
    common::{Common, MethodNames, declare_marker, future},
    generic_method, info, instance, message, reply, twins,
};
use crate::model::{Argument, Method, SelfParameter};

pub(crate) fn expand(common: &Common<'_>, index: usize, method: &Method) -> TokenStream {
    let description = description(common, index, method);
    let implementation = implementation(common, method);
    let stand_in = if method.takes_any_types() { stand_in(common, method) } else { TokenStream::new() };
    quote!(#description #implementation #stand_in)
}

/// Generates the method's marker, its `MethodInfo` and its checks.
pub(crate) fn description(common: &Common<'_>, index: usize, method: &Method) -> TokenStream {
    let common = &*generic_method::within(common, method);
    let info = info::expand(common, &info::position(common, index), method);
    let marker = declare_marker(common, method);
    let checks = assertions::expand(common, method);
    quote!(#marker #info #checks)
}

/// Generates the code that runs the method on `common.ty`. A protocol's method has one `description`, but needs this
/// twice: for actors of a known type, and for the trait object (`common.is_object`).
pub(crate) fn implementation(common: &Common<'_>, method: &Method) -> TokenStream {
    let common = &*generic_method::within(common, method);
    let Common { support, ty, bounded, .. } = common;
    let condition = &method.condition;
    let info = generic_method::info(method);
    let marker = common.marker(method);
    let mut bounded = generic_method::bounded(common, &common.with_state(bounded), method);
    if common.is_object && method.is_generic() && !method.has_named_list() {
        let twin = common.twin_trait(method);
        bounded.make_where_clause().predicates.push(syn::parse_quote!(#ty: #twin));
    }
    let (declared, _, bounds) = bounded.split_for_impl();
    let arguments = common.arguments(method);
    let reply = reply::reply(common, method);
    let pack = message::pack(common, method);
    let ready = ready(common, method);
    // An `async fn` without an await runs like a `fn`: see `awaits.rs`.
    let mut never_waits = TokenStream::new();
    if method.asynchronous.is_some() && !method.may_await && !method.delegates {
        never_waits = quote! { const CAN_WAIT: ::core::primitive::bool = false; };
    }
    let follow = follow(common, method);
    let instance = instance::of_method(common, method);
    let invoke = match (common.actor.options.reentrant, method.receiver) {
        (Some(_), SelfParameter::Shared(_)) => interleave(common, method),
        (_, SelfParameter::Shared(_)) if common.actor.is_protocol && !common.is_object => {
            may_interleave(common, method)
        }
        _ => invoke(common, method),
    };
    quote! {
        #[automatically_derived]
        #condition
        impl #declared #support::Method<#ty> for #marker #bounds {
            type Args = #arguments;
            type Reply = #reply;
            const INFO: &'static #support::MethodInfo = #info;
            #instance
            #never_waits
            #ready
            #follow
            #invoke
            #pack
        }
    }
}

/// Generates the method that stands in the tables for one that takes any types. It says how calls are scheduled, and never runs.
fn stand_in(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, bounded, .. } = common;
    let condition = &method.condition;
    let marker = MethodNames::stand_in(method);
    let bounded = common.with_state(bounded);
    let (declared, _, bounds) = bounded.split_for_impl();
    let info = generic_method::info(method);
    let ready = ready(common, method);
    let lending = if common.actor.interleaves(method) { lending(common) } else { TokenStream::new() };
    let invoke = signature(common, method, &quote!(invoke), &quote!(&'__call mut #ty));
    quote! {
        #condition
        enum #marker {}

        #[automatically_derived]
        #condition
        impl #declared #support::Method<#ty> for #marker #bounds {
            type Args = #support::LocalArguments<#support::Never>;
            type Reply = #support::LocalReply<(), false>;
            const INFO: &'static #support::MethodInfo = #info;
            #ready
            #lending
            #invoke { ::core::future::pending() }
        }
    }
}

/// Generates the item with the method's `when` condition.
fn ready(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let ty = &common.ty;
    let ready = method.options.when.as_ref()?;
    Some(quote! {
        const READY: ::core::option::Option<fn(&#ty) -> ::core::primitive::bool> =
            ::core::option::Option::Some(<#ty>::#ready);
    })
}

/// Generates the items that say that a method of a reentrant actor interleaves.
fn lending(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, .. } = common;
    let lend = assertions::reentrant_state(common);
    quote! {
        const INTERLEAVES: ::core::primitive::bool = true;

        fn lend() -> ::core::option::Option<#support::LendOf<#ty>> {
            let __lend = #lend;
            ::core::option::Option::Some(__lend())
        }
    }
}

/// Generates the code that runs a method of a reentrant actor, alone or while others are pending.
fn interleave(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let lending = lending(common);
    let invoke = signature(common, method, &quote!(invoke), &quote!(&'__call mut #ty));
    let alone = if method.delegates {
        never_invoked(common, method)
    } else {
        quote!(#invoke { <Self as #support::Method<#ty>>::invoke_shared(__actor, __context, __arguments) })
    };
    let shared = shared_signature(common, method);
    let body = body(common, method);
    quote! {
        #lending
        #alone
        #shared { #body }
    }
}

/// Generates the code that runs a method of a protocol, which interleaves if the actor's impl is reentrant.
fn may_interleave(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let protocol = common.protocol();
    let alone = invoke(common, method);
    let shared = shared_signature(common, method);
    let mut body = body(common, method);
    if method.asynchronous.is_some() {
        // The future cannot hold a reference to a state that is not known to be `Sync`.
        let call = call(common, method);
        let result = converted(common, method, &split(common, method), &quote!(__method.await));
        let unpack = unpack(common, method);
        let lent = lent(common, method);
        body = quote! {
            #unpack
            let __shared = #support::share::<#ty, dyn #protocol>(__actor);
            async move {
                #lent
                let __method = {
                    let __actor = ::core::borrow::Borrow::<#ty>::borrow(__shared);
                    #call
                };
                #result
            }
        };
    }
    quote! {
        const INTERLEAVES: ::core::primitive::bool = #support::interleaves::<#ty, dyn #protocol>();

        fn lend() -> ::core::option::Option<#support::LendOf<#ty>> {
            #support::lend_for::<#ty, dyn #protocol>()
        }

        #alone
        #shared { #body }
    }
}

/// Generates the code that resumes the stream of a method which reads a log from a cursor. The names of types only make
/// the method a candidate; the compiler checks the types themselves.
fn follow(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let Common { support, ty, .. } = common;
    // Also matches `Option<Cursor>`.
    let is_cursor = |ty: &syn::Type| ty.to_token_stream().to_string().trim_end_matches([' ', '>']).ends_with("Cursor");
    if method.options.local || !matches!(method.receiver, SelfParameter::Shared(_)) {
        return None;
    }
    let cursors: Vec<_> = method.parameters().enumerate().filter(|(_, parameter)| is_cursor(&parameter.ty)).collect();
    let [(position, cursor)] = cursors[..] else { return None };
    let position = syn::Index::from(position);
    let cursor = common.spelled_out(&cursor.ty);
    Some(quote! {
        const FOLLOWS: ::core::primitive::bool = true;

        fn follow(__call: #support::Unopened<'_, #ty, Self::Args>) -> #support::Resumed<Self, #ty> {
            #[allow(unused_imports)]
            use #support::NotFollowing as _;
            <#support::Following<Self, #ty, #cursor>>::follow(__call, |__arguments| &mut __arguments.#position)
        }
    })
}

/// Generates the code that runs a method which has the actor to itself.
fn invoke(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let body = body(common, method);
    let actor = quote!(&'__call mut #ty);
    if method.delegates {
        let invoke = never_invoked(common, method);
        let delegate = delegating_signature(common, method, &quote!(delegate), &actor);
        return quote!(#invoke #delegate { #body });
    }
    let signature = signature(common, method, &quote!(invoke), &actor);
    quote!(#signature { #body })
}

/// Generates the items that say that a method returns its reply in a `Delegated<..>`. The trait requires `invoke`, but
/// the runtime calls `delegate` in its place.
fn never_invoked(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let invoke = signature(common, method, &quote!(invoke), &quote!(&'__call mut #ty));
    quote! {
        const DELEGATES: ::core::primitive::bool = true;
        #invoke { ::core::future::pending() }
    }
}

fn shared_signature(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let actor = quote!(&'__call #ty);
    if method.delegates {
        delegating_signature(common, method, &quote!(delegate_shared), &actor)
    } else {
        signature(common, method, &quote!(invoke_shared), &actor)
    }
}

/// Generates the signature of a thunk whose future returns a `Delegated<..>`.
fn delegating_signature(common: &Common<'_>, method: &Method, name: &TokenStream, actor: &TokenStream) -> TokenStream {
    let Common { support, ty, .. } = common;
    signature_with_output(common, method, name, actor, &quote!(#support::Delegated<#support::DeclaredOf<Self, #ty>>))
}

fn signature(common: &Common<'_>, method: &Method, name: &TokenStream, actor: &TokenStream) -> TokenStream {
    let Common { support, ty, .. } = common;
    signature_with_output(common, method, name, actor, &quote!(#support::Returned<Self, #ty>))
}

/// Generates the signature of the thunk `name`. It takes the actor as the type `actor`, and its future returns
/// `output`.
fn signature_with_output(
    common: &Common<'_>,
    method: &Method,
    name: &TokenStream,
    actor: &TokenStream,
    output: &TokenStream,
) -> TokenStream {
    let context = &common.context;
    let user_span = method.ident.span();
    let future = future(output, method.asynchronous.unwrap_or(user_span), user_span);
    quote! {
        fn #name<'__call>(
            __actor: #actor,
            __context: &'__call #context,
            __arguments: Self::Args,
        ) -> #future
    }
}

fn body(common: &Common<'_>, method: &Method) -> TokenStream {
    run(common, method, &split(common, method))
}

/// Returns the function that splits what the method has returned into a value or an error.
fn split(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    if method.delegates {
        return quote!(::core::convert::identity);
    }
    quote!(<Self::Reply as #support::Reply<#support::RequirementOf<#ty>>>::split)
}

/// Generates code that unpacks the arguments, calls the user's function, and passes the returned value to `split`.
pub(crate) fn run(common: &Common<'_>, method: &Method, split: &TokenStream) -> TokenStream {
    let call = call(common, method);
    let wait = wait(method);
    let lent = lent(common, method);
    let result = converted(common, method, split, &quote!(#call #wait));
    // `assertions.rs` checks in a constant that the state can be shared between threads. A constant cannot name a
    // generic state, so the thunk of a generic impl (one with a `codec`) has that check instead.
    let shared_state = if common.codec.is_some() && !common.actor.is_protocol {
        assertions::shared_state(common, method)
    } else {
        TokenStream::new()
    };
    let unpack = unpack(common, method);
    let run = match method.asynchronous {
        Some(_) => quote!(async move { #lent #result }),
        None => quote!(#lent ::core::future::ready(#result)),
    };
    quote! {
        #shared_state
        #unpack
        #run
    }
}

/// Generates `.await` for an `async fn`, and nothing for a `fn`.
pub(crate) fn wait(method: &Method) -> TokenStream {
    if method.asynchronous.is_some() { quote!(.await) } else { TokenStream::new() }
}

fn unpack(common: &Common<'_>, method: &Method) -> TokenStream {
    let names = (0..method.parameters().count()).map(argument);
    let pattern = common.arguments_value(method, quote!((#(#names,)*)));
    quote!(let #pattern = __arguments;)
}

/// Generates the reply for what the user's function has `returned`: makes it owned, converts its error, and splits it.
fn converted(common: &Common<'_>, method: &Method, split: &TokenStream, returned: &TokenStream) -> TokenStream {
    // The methods of a trait object already return owned values.
    let owned = if common.is_object { returned.clone() } else { borrowing::returned(common, method, returned) };
    if !reply::may_convert(common, method) {
        return quote!(#split(#owned));
    }
    let conversion = reply::conversion(common, method);
    let convert = if method.delegates { quote!(delegated) } else { quote!(returned) };
    quote!(#split(#conversion::#convert(#owned)))
}

/// Generates the statements that turn the owned arguments into those which the user's function takes. The methods of a
/// trait object take them owned.
pub(crate) fn lent(common: &Common<'_>, method: &Method) -> TokenStream {
    if common.is_object {
        return TokenStream::new();
    }
    let parameters = method.parameters().enumerate();
    parameters.map(|(index, parameter)| borrowing::lend(common, &parameter.shape, &argument(index))).collect()
}

/// Generates the call of the user's method, in a form that the user's own names cannot interfere with.
pub(crate) fn call(common: &Common<'_>, method: &Method) -> TokenStream {
    let ty = &common.ty;
    let ident = &method.ident;
    if common.is_object && method.has_named_list() {
        return twins::call_of_instance(common, method);
    }
    if common.is_object {
        let name = MethodNames::of(method).marker;
        let arguments = (0..method.parameters().count()).map(argument);
        let object = common.twin_trait(method);
        return quote!(<#ty as #object>::#name(__actor, __context #(, #arguments)*));
    }
    let actor = match method.receiver {
        SelfParameter::None => None,
        SelfParameter::Shared(_) | SelfParameter::Exclusive => Some(quote!(__actor)),
    };
    let arguments = actor.into_iter().chain(arguments(common, method));
    let turbofish = &method.generics.turbofish;
    if common.actor.is_protocol {
        let protocol = common.protocol();
        quote!(<#ty as #protocol>::#ident #turbofish(#(#arguments),*))
    } else {
        quote!(<#ty>::#ident #turbofish(#(#arguments),*))
    }
}

/// Returns what the user's method gets after `self`.
pub(crate) fn arguments(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let mut values = (0..).map(argument);
    let each = |each: &Argument| match each {
        Argument::Context(context) => common.context_argument(context),
        Argument::Value(_) => values.next().into_token_stream(),
    };
    method.arguments.iter().map(each).collect()
}

/// Returns the name of the variable that holds an argument in generated code.
pub(crate) fn argument(index: usize) -> proc_macro2::Ident {
    quote::format_ident!("__argument{index}")
}
