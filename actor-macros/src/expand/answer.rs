//! Lets the impl of a protocol write `fn` for an `async fn`: see `answer.rs` of `actor-core`.

use proc_macro2::{Ident, Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::{ImplItem, ImplItemFn, ItemImpl, ItemTrait, ReturnType, TraitItem, Type, parse_quote, spanned::Spanned};

use super::{
    common::{Common, support},
    instance,
};
use crate::{attr, check, fragments, model::Implementation, tokens};

/// Attributes that mean the same on a rewritten function. Any other one may be a macro that reads the signature.
const PLAIN_ATTRIBUTES: [&str; 9] = ["allow", "cfg", "cold", "deny", "doc", "expect", "inline", "skip", "warn"];

/// Generates the impls that say which methods of a protocol return futures. Takes the trait after its `async fn`s were rewritten.
pub(crate) fn declarations(item: &ItemTrait, common: &Common<'_>) -> TokenStream {
    let (support, protocol, generics) = (&common.support, common.protocol(), instance::unbounded(&common.of_codec));
    let declarations = item.items.iter().filter_map(|item| {
        let TraitItem::Fn(function) = item else { return None };
        let (condition, hash) = (attr::condition(&function.attrs), hash(&function.sig.ident));
        let is_async = matches!(&function.sig.output, ReturnType::Type(_, ty) if is_impl_future(ty));
        Some(quote! {
            #condition
            #[automatically_derived]
            impl #generics #support::Declares<#hash> for dyn #protocol {
                type IsAsync = #support::Flag<#is_async>;
            }
        })
    });
    declarations.collect()
}

fn is_impl_future(ty: &Type) -> bool {
    matches!(tokens::peeled(ty), Type::ImplTrait(future) if check::output_of_future(future).is_some())
}

/// Lets each `fn` of an impl return a future if its protocol wants one.
pub(crate) fn adapt(item: &mut ItemImpl, implementation: &Implementation) {
    for item in &mut item.items {
        if let ImplItem::Fn(function) = item
            && may_adapt(function)
        {
            adapt_function(function, implementation);
        }
    }
}

fn may_adapt(ImplItemFn { attrs, sig, .. }: &ImplItemFn) -> bool {
    let is_plain = |name: &syn::PathSegment| PLAIN_ATTRIBUTES.iter().any(|plain| name.ident == plain);
    sig.asyncness.is_none()
        && !tokens::mentions(&sig.output, &[Ident::new("impl", Span::call_site())])
        && attrs.iter().all(|attribute| attribute.path().segments.last().is_some_and(is_plain))
}

fn adapt_function(function: &mut ImplItemFn, Implementation { protocol, generics, options, .. }: &Implementation) {
    let (support, signature) = (support(options), &mut function.sig);
    let (result, at) = match &signature.output {
        ReturnType::Default => (parse_quote!(()), signature.ident.span()),
        ReturnType::Type(_, ty) => ((**ty).clone(), ty.span()),
    };
    let mut generic = vec![format_ident!("Self")];
    for generics in [generics, &signature.generics] {
        generic.extend(tokens::parameter_names(generics));
        generic.extend(generics.lifetimes().map(|parameter| parameter.lifetime.ident.clone()));
    }
    // Errors point to the user's type, and lints still know that a macro has written the rest.
    let (at, hash, body) = (Span::call_site().located_at(at), hash(&signature.ident), &function.block);
    let (here, is_future) = (tokens::located(support.clone(), at), is_future(&result, &generic, &support));
    let output = quote_spanned!(at=> -> #here::Answer<#protocol, #hash, #is_future, #result>);
    signature.output = parse_quote!(#output);
    function.block = fragments::block(body.brace_token, quote_spanned!(at=> #here::answer(move || -> #result #body)));
}

/// Generates a constant that says whether `ty` is a future. A constant cannot name what is `generic`, so the name of such a
/// type has to tell.
fn is_future(ty: &Type, generic: &[Ident], support: &TokenStream) -> TokenStream {
    let name = tokens::last_segment(ty).map(|segment| segment.ident.to_string());
    match name {
        Some(name) if tokens::mentions(ty, generic) => {
            let is_future = name.contains("Fut") || ["JoinHandle", "Pending", "Pin", "Ready"].contains(&&*name);
            quote!(#is_future)
        }
        None if !matches!(tokens::peeled(ty), Type::Macro(_)) || tokens::mentions(ty, generic) => quote!(false),
        _ => quote!({ #[allow(unused_imports)] use #support::NotFuture as _; <#support::MaybeFuture<#ty>>::IS_FUTURE }),
    }
}

/// Returns the FNV-1a hash of a method's name.
fn hash(method: &Ident) -> u64 {
    let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    tokens::plain_name(method).bytes().fold(0xcbf2_9ce4_8422_2325, add)
}
