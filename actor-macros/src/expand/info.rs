//! Expands the description of a method.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{Attribute, LitStr, Meta};

use super::{
    common::{Common, Names},
    reply::written_result,
};
use crate::{
    attr,
    model::{Method, Receiver},
    tokens::{plain_name, text},
};

/// Generates the method's `MethodInfo`, and its entry in the process-wide registry. Neither contains generic
/// parameters.
pub(crate) fn expand(common: &Common<'_>, position: &TokenStream, method: &Method) -> TokenStream {
    let Common { support, actor, .. } = common;
    let (condition, Names { info, .. }) = (&method.condition, Names::of(method));
    let (actor_name, method_name) = (plain_name(&actor.ident), method.name());
    let name = match (&method.options.name, &actor.options.name) {
        (Some(whole), _) => quote!(#whole),
        (None, Some(prefix)) => {
            let name = format!("{}::{method_name}", prefix.value());
            quote!(#name)
        }
        (None, None) => {
            let rest = format!("::{actor_name}::{method_name}");
            quote!(::core::concat!(::core::module_path!(), #rest))
        }
    };
    let parameters = method.parameters().map(|parameter| {
        let (name, ty) = (plain_name(&parameter.name), text(&parameter.ty));
        quote!(#support::Parameter { name: #name, ty: #ty })
    });
    let result = method.result.as_ref().map_or_else(|| "()".to_owned(), text);
    let error = match method.result.as_ref().and_then(written_result) {
        Some((_, error)) => {
            let error = text(error);
            quote!(::core::option::Option::Some(#error))
        }
        None => quote!(::core::option::Option::None),
    };
    let types: Vec<_> = method.parameters().map(|parameter| text(&parameter.ty)).collect();
    let signature = format!("({}) -> {result}", types.join(", "));
    let docs = docs(&method.attributes);
    // The call is not over when a method has returned that delegates its reply. Cancelling the call ends what waits
    // for the reply, and not the method.
    let is_async = method.asynchronous.is_some() || method.delegates;
    let of_block = actor.options.cancellation.as_ref().filter(|_| !method.options.spawn);
    let chosen = method.options.cancellation.as_ref().or(of_block).map(|choice| choice.completes);
    let (completes, is_urgent) = (chosen.unwrap_or(method.delegates), method.options.urgent);
    let cancellable = (chosen == Some(false)).then(|| quote!(.cancellable()));
    let uses_context = method.uses_context();
    let constructs = method.options.spawn;
    let is_exclusive = matches!(method.receiver, Receiver::Exclusive);
    let of_protocol = actor.is_protocol;
    quote! {
        #condition
        static #info: #support::MethodInfo = #support::MethodInfo::new(#support::MethodParts {
            name: #name,
            module: ::core::module_path!(),
            actor: #actor_name,
            method: #method_name,
            parameters: &[#(#parameters),*],
            result: #result,
            error: #error,
            docs: #docs,
            signature: #signature,
            is_async: #is_async,
            uses_context: #uses_context,
            completes: #completes,
            is_urgent: #is_urgent,
            constructs: #constructs,
            is_exclusive: #is_exclusive,
            of_protocol: #of_protocol,
            position: #position,
        }) #cancellable;

        #condition
        #support::inventory::submit! { #support::Registered(&#info) }
    }
}

/// Returns the position of a method in the table, without counting methods that `#[cfg]` removes.
pub(crate) fn position(common: &Common<'_>, index: usize) -> TokenStream {
    let before = || common.actor.methods.iter().take(index).map(|method| method.condition.as_ref());
    let always = before().filter(Option::is_none).count();
    let sometimes = before().flatten().map(|condition| {
        let predicate = &condition.0;
        quote!(+ ::core::cfg!(#predicate) as ::core::primitive::usize)
    });
    quote!(#always #(#sometimes)*)
}

/// Returns the doc comment, without the space at the start of each line.
fn docs(attributes: &[Attribute]) -> TokenStream {
    let mut lines = Vec::new();
    for attribute in attributes.iter().filter(|attribute| attr::is(attribute, "doc")) {
        if let Meta::NameValue(meta) = &attribute.meta
            && let Ok(line) = syn::parse2::<LitStr>(meta.value.to_token_stream())
        {
            lines.extend(line.value().split('\n').map(|line| line.strip_prefix(' ').unwrap_or(line).to_owned()));
        }
    }
    let docs = lines.join("\n");
    let docs = docs.trim();
    quote!(#docs)
}
