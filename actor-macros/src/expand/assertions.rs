//! Compile-time checks of one method. They are written so that rustc reports a failure at the user's own token and
//! names the method.
//!
//! The checks are in the body of a constant that the method's types depend on. If one fails, the constant has no value.
//! rustc then treats those types as errors that it has already reported, and reports no errors that follow from them.

use proc_macro2::{Ident, Span, TokenStream};
use quote::{ToTokens, quote, quote_spanned};

use super::{
    common::{Common, MethodNames},
    reply,
};
use crate::{
    editor,
    model::{Method, SelfParameter},
    tokens,
};

/// Generates three items for a method. The constant `is_result` says whether it returns a `Result`, and contains the
/// checks. The alias `checked` makes a type depend on that constant. The constant `form` says how its error travels.
pub(crate) fn expand(common: &Common<'_>, method: &Method) -> TokenStream {
    let condition = &method.condition;
    let MethodNames { is_result, checked, form, .. } = MethodNames::of(method);
    let returns_result = reply::is_result(common, method);
    let sent_types = if method.options.spawn {
        sent_types_of_constructor(common, method)
    } else {
        sent_types_of_method(common, method)
    };
    let sendable = sendable(common, method, sent_types);
    // A constant cannot name a generic state, so `method::run` checks that one. The impl of a protocol needs no check:
    // its `async fn` has to return a future that is `Send`.
    let is_state_known = common.codec.is_none() && !common.actor.is_protocol;
    let state = if is_state_known { shared_state(common, method) } else { TokenStream::new() };
    // `__IS_PLACED` has no value in a second own impl, or in a further impl without an own one. The method's types
    // depend on that check, but not on the one that the state is `Send`: the state may hold the actor's own mailbox.
    let may_be_misplaced = common.may_be_second_impl() || common.actor.options.extend.is_some();
    let is_placed = may_be_misplaced.then(|| quote!(let _: [(); __IS_PLACED as ::core::primitive::usize];));
    let body = if sendable.is_empty() && state.is_empty() && is_placed.is_none() {
        returns_result
    } else {
        quote!({
            const __IS_RESULT: ::core::primitive::bool = #returns_result;
            #is_placed
            #sendable
            #state
            __IS_RESULT
        })
    };
    let support = &common.support;
    let argument = editor::const_argument(&is_result);
    let form_number = reply::form(common, method);
    quote! {
        #condition const #is_result: ::core::primitive::bool = #body;
        #condition type #checked<__Type> = #support::Checked<__Type, #argument>;
        #condition const #form: ::core::primitive::u8 = #form_number;
    }
}

/// Checks that the parameters and the `sent_types` of the result meet the serialization requirement. Those of a local
/// method need only be `Send`.
///
/// Each check names an empty function with that bound. The function has the method's name, so that the error shows it.
fn sendable(common: &Common<'_>, method: &Method, sent_types: Vec<TokenStream>) -> TokenStream {
    let mut checks = Vec::new();
    let name = &method.ident;
    for parameter in method.parameters() {
        let ty = common.spelled_out(&parameter.ty);
        if common.is_concrete(&ty) {
            checks.push(check(name, &ty, tokens::ends(&ty)));
        }
    }
    checks.extend(sent_types.iter().map(|sent| check(name, sent, result_ends(method))));
    if checks.is_empty() {
        return TokenStream::new();
    }
    let user_span = method.ident.span();
    let system = &common.system;
    let support = tokens::located(common.support.clone(), user_span);
    let function = if method.options.local {
        quote_spanned!(user_span=> fn #name<__T: #support::LocalValue>() {})
    } else {
        quote_spanned! {user_span=>
            fn #name<__T: ::core::marker::Send + 'static>()
            where
                #support::RequirementIn<#system>: #support::Codec<__T>
            {}
        }
    };
    quote!(#function #(#checks)*)
}

/// Names the function `name` with a type. rustc reports some failures at the whole path, so that spans what the user has written.
fn check(name: &Ident, ty: &impl ToTokens, (first, last): (Span, Span)) -> TokenStream {
    let mut name = name.clone();
    name.set_span(name.span().located_at(first));
    let end = quote_spanned!(last=> >);
    quote_spanned!(first=> let _ = #name::<#ty #end;)
}

/// Returns the types that a method's result is sent as: its value and its error.
fn sent_types_of_method(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let declared = reply::declared(common, method);
    let is_local_without_result = method.options.local && method.result.is_none() && !method.options.result;
    if !common.is_concrete(&declared) || is_local_without_result {
        return Vec::new();
    }
    let (first, last) = result_ends(method);
    let support = tokens::located(common.support.clone(), first);
    let form = MethodNames::of(method).form;
    let reply = quote_spanned!(first=> <#support::ReplyOf<#declared, __IS_RESULT, #form> as #support::Carried>);
    let sent = |name| {
        let name = Ident::new(name, last);
        quote_spanned!(first=> #reply::#name)
    };
    vec![sent("Value"), sent("Error")]
}

/// Returns the type that a constructor's result is sent as: the id of its actor, or its error.
fn sent_types_of_constructor(common: &Common<'_>, constructor: &Method) -> Vec<TokenStream> {
    let declared = reply::declared(common, constructor);
    let ty = &common.ty;
    if !common.is_concrete(quote!(#ty #declared)) {
        return Vec::new();
    }
    let (first, last) = result_ends(constructor);
    let support = tokens::located(common.support.clone(), first);
    let sent = Ident::new("Sent", last);
    let form = MethodNames::of(constructor).form;
    vec![
        quote_spanned!(first=> <#support::ReplyOf<#declared, __IS_RESULT, #form> as #support::Constructed<#ty>>::#sent),
    ]
}

/// Returns the spans between which an error about the result is reported: the return type, or else the method's name.
fn result_ends(method: &Method) -> (Span, Span) {
    method.result.as_ref().map_or_else(|| tokens::ends(&method.ident), tokens::ends)
}

/// Checks that the state can be shared between threads, if the method takes `&self` and needs that.
pub(crate) fn shared_state(common: &Common<'_>, method: &Method) -> TokenStream {
    let SelfParameter::Shared(receiver) = method.receiver else { return TokenStream::new() };
    if common.actor.options.reentrant.is_some() {
        let lend = reentrant_state(common);
        return quote!(let _ = #lend;);
    }
    if method.asynchronous.is_none() {
        return TokenStream::new();
    }
    let name = &method.ident;
    let user_span = method.ident.span();
    let support = tokens::located(common.support.clone(), user_span);
    let actor = common.checked_at(receiver);
    let function = quote_spanned!(user_span=> fn #name<__State: #support::SharedState>() {});
    let check = quote_spanned!(receiver=> let _ = #name::<#actor>;);
    quote!({ #function #check })
}

/// Returns the function that lends the state of a reentrant actor. Each use is the same check at the same position, so
/// that rustc reports a failure only once.
pub(crate) fn reentrant_state(common: &Common<'_>) -> TokenStream {
    let at = common.actor.options.reentrant.unwrap_or_else(Span::call_site);
    let support = tokens::located(common.support.clone(), at);
    let actor = common.checked_at(at);
    quote_spanned!(at=> #support::lend::<#actor>)
}
