//! Expands actors with generic parameters: the bounds of all their methods become one trait, `<Actor>Codec`.
//!
//! A trait bound implies its supertraits, so this one bound stands for all of them. It is used on the user's own impl,
//! on the generated impls, and on functions that call the actor.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{Ident, Type, parse_quote};

use super::{
    common::{Common, allow},
    generic_method,
    reply::{self, ReturnKind},
};
use crate::{
    model::{CfgCondition, Method},
    tokens,
};

/// Generates the trait, or nothing if the actor is not generic.
pub(crate) fn codec_trait(common: &Common<'_>) -> TokenStream {
    let Some(codec) = &common.codec else { return TokenStream::new() };
    let of_impl = common.actor.condition.as_ref();
    let mut bounds = Vec::new();
    let mut conditional_traits = Vec::new();
    for method in common.actor.methods.iter().chain(&common.actor.reply_methods) {
        match &method.condition {
            None => add(&mut bounds, of_method(common, method)),
            Some(condition) => {
                // A supertrait cannot have a `#[cfg]`, so the bounds of this method get a trait of their own.
                let name = tokens::ident(&format!("__{codec}_{}", method.name()), method.ident.span());
                let (_, arguments, _) = common.codec_generics.split_for_impl();
                add(&mut bounds, vec![quote!(#name #arguments)]);
                conditional_traits.push(conditional(common, &name, method, condition));
            }
        }
    }
    let doc = format!(" The codecs that a system must have to run `{}`.", common.actor.ident);
    let own = declaration(common, codec, &bounds, &quote!(#of_impl));
    quote!(#[doc = #doc] #own #(#conditional_traits)*)
}

/// Generates a trait with the bounds of a method under `#[cfg]`, and one without bounds for builds without the method.
fn conditional(
    common: &Common<'_>,
    name: &Ident,
    method: &Method,
    CfgCondition(predicate): &CfgCondition,
) -> TokenStream {
    let of_impl = common.actor.condition.as_ref();
    let with = declaration(common, name, &of_method(common, method), &quote!(#of_impl #[cfg(#predicate)]));
    let without = declaration(common, name, &[], &quote!(#of_impl #[cfg(not(#predicate))]));
    quote!(#[doc(hidden)] #with #[doc(hidden)] #without)
}

/// Generates the trait, and its impl for every requirement that meets `bounds`.
fn declaration(common: &Common<'_>, name: &Ident, bounds: &[TokenStream], condition: &TokenStream) -> TokenStream {
    let allow = allow();
    let (declared, arguments, clause) = common.codec_generics.split_for_impl();
    let mut generics = common.codec_generics.clone();
    generics.params.push(parse_quote!(__Requirement));
    if !bounds.is_empty() {
        generics.make_where_clause().predicates.push(parse_quote!(__Requirement: #(#bounds)+*));
    }
    let (blanket, _, blanket_clause) = generics.split_for_impl();
    quote! {
        #condition
        #allow
        pub trait #name #declared: #(#bounds)+* #clause {}

        #condition
        #allow
        #[automatically_derived]
        impl #blanket #name #arguments for __Requirement #blanket_clause {}
    }
}

/// Returns the bounds of one method. Types that do not depend on the impl's generics need none: they are checked where
/// they are written.
fn of_method(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let generic = of_signature(&generic_method::within(common, method), method);
    if !method.has_lists() {
        return generic;
    }
    let mut bounds = Vec::new();
    for instance in method.instances() {
        let of_instance = generic.iter().map(|bound| instance.apply(bound));
        add(&mut bounds, of_instance.filter(|bound| !common.is_concrete(bound)).collect());
    }
    bounds
}

/// Returns the bounds of a method in terms of its own generic parameters.
fn of_signature(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let mut bounds = Vec::new();
    if method.options.local {
        return bounds;
    }
    for parameter in method.parameters() {
        if !common.is_concrete(common.spelled_out(&parameter.ty)) {
            add(&mut bounds, vec![codec_of(common, &parameter.ty)]);
        }
    }
    let result = reply::declared(common, method);
    if !common.is_concrete(&result) {
        let of_reply = match (reply::kind(common, method), &method.result) {
            (ReturnKind::Value, Some(value)) => vec![codec_of(common, value)],
            (ReturnKind::Result(Some((value, error))), _) if !reply::may_convert(common, method) => {
                vec![codec_of(common, value), codec_of(common, error)]
            }
            (ReturnKind::Result(_), _) => vec![codec_of_reply(common, method, &result, &quote!(true))],
            (ReturnKind::Probed | ReturnKind::Value, _) => {
                let probe = reply::probe(common, &result);
                vec![codec_of_reply(common, method, &result, &probe)]
            }
        };
        add(&mut bounds, of_reply);
    }
    bounds
}

/// Returns the bound for a type, with the span of that type, so that rustc can show where the bound comes from.
fn codec_of(common: &Common<'_>, ty: &Type) -> TokenStream {
    let ty = common.spelled_out(ty);
    let (first, last) = tokens::ends(&ty);
    let support = tokens::located(common.support.clone(), first);
    let open = quote_spanned!(first=> #support::Codec<);
    let close = quote_spanned!(last=> >);
    quote!(#open #ty #close)
}

/// Returns the bound for a whole return type, for when only the compiler can split it into a value and an error.
fn codec_of_reply(common: &Common<'_>, method: &Method, result: &TokenStream, is_result: &TokenStream) -> TokenStream {
    let (first, last) = method.result.as_ref().map_or_else(|| tokens::ends(&method.ident), tokens::ends);
    let support = tokens::located(common.support.clone(), first);
    let open = quote_spanned!(first=> #support::CodecOf<#support::ReplyOf<);
    let close = quote_spanned!(last=> >>);
    let form = reply::form(common, method);
    quote!(#open #result, #is_result, { #form } #close)
}

/// Adds the bounds that are not there yet.
fn add(bounds: &mut Vec<TokenStream>, more: Vec<TokenStream>) {
    for bound in more {
        if bounds.iter().all(|known| known.to_string() != bound.to_string()) {
            bounds.push(bound);
        }
    }
}
