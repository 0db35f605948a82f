//! Expands the option `reference = Name` of a protocol: a trait with the protocol's methods, for each reference to one of its actors.
//!
//! Its methods return the same `Call` as the reference's own. A hidden supertrait names their markers, and has two impls: one for
//! references to actors, and one for references to protocols.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Generics, Ident, Visibility, parse_quote};

use super::{
    borrowing,
    common::{Common, MethodNames, allow},
    generic_method, reply,
};
use crate::{attr, model::Method, tokens};

/// Generates the trait and its hidden supertrait. They stand beside the protocol, so that users can name the trait.
pub(crate) fn declaration(common: &Common<'_>, visibility: &Visibility) -> TokenStream {
    let Common { support, system, actor, codec_generics, .. } = common;
    let Some(name) = &actor.options.reference else { return TokenStream::new() };
    let condition = &actor.condition;
    let allow = allow();
    let markers = markers_trait(common, name);
    let (_, arguments, bounds) = codec_generics.split_for_impl();
    let mut supertraits = quote! {
        #support::Reference<__System = #system> + #markers
            + ::core::clone::Clone + ::core::fmt::Debug + ::core::cmp::Eq + ::core::hash::Hash
            + ::core::marker::Send + ::core::marker::Sync + 'static
    };
    if let Some(codec) = &common.codec {
        supertraits.extend(quote!(+ #support::Implies<#support::RequirementIn<#system>, __Type: #codec #arguments>));
    }
    let methods = actor.methods.iter().map(|method| self::method(common, method, &markers));
    let hidden = markers_declaration(common, name, visibility);

    let protocol = &actor.ident;
    let doc = format!(" A reference to an actor that implements `{protocol}`. It has the methods of that protocol.");
    let message = format!("`{{Self}}` is not a reference to an actor that implements the protocol `{protocol}`");
    let label =
        format!("needs an `ActorRef` to `dyn {protocol}`, or to an actor with an impl under `#[distributed_actor]`");

    let mut blanket = common.bounded.clone();
    blanket.params = codec_generics.params.clone();
    blanket.params.push(parse_quote!(__Reference));
    blanket.make_where_clause().predicates.push(parse_quote!(Self: #supertraits));
    let (declared, _, blanket_bounds) = blanket.split_for_impl();
    quote! {
        #hidden

        #[doc = #doc]
        #condition
        #allow
        #[diagnostic::on_unimplemented(message = #message, label = #label)]
        #visibility trait #name #codec_generics: #supertraits #bounds {
            #(#methods)*
        }

        #condition
        #allow
        #[automatically_derived]
        #[diagnostic::do_not_recommend]
        impl #declared #name #arguments for __Reference #blanket_bounds {}
    }
}

/// Generates the impl of the hidden supertrait for the references to `called.ty`, which is any implementor or any trait object.
pub(crate) fn implementation(called: &Common<'_>) -> TokenStream {
    let Common { support, ty, actor, .. } = called;
    let Some(name) = &actor.options.reference else { return TokenStream::new() };
    let markers = markers_trait(called, name);
    let mut generics = called.bounded.clone();
    let mut context = called.context.clone();
    if called.is_object {
        // With the `'static` of `ProtocolContext`, rustc would not find that a caller's future is `Send`.
        generics.params.insert(0, parse_quote!('__context));
        context = quote!(dyn ::core::any::Any + ::core::marker::Send + ::core::marker::Sync + '__context);
    }
    let (declared, _, bounds) = generics.split_for_impl();
    let types = actor.methods.iter().map(|method| {
        let called = &*generic_method::within(called, method);
        let condition = &method.condition;
        let name = MethodNames::of(method).marker;
        let generics = generic_method::bounded(called, &Generics::default(), method);
        let (declared, _, bounds) = generics.split_for_impl();
        let marker = called.marker(method);
        quote!(#condition type #name #declared = #marker #bounds;)
    });
    quote! {
        #[automatically_derived]
        impl #declared #markers for #support::ActorRef<#ty, #context> #bounds {
            #(#types)*
        }
    }
}

/// Generates the hidden supertrait, and the constants that the types of its replies depend on.
fn markers_declaration(common: &Common<'_>, name: &Ident, visibility: &Visibility) -> TokenStream {
    let Common { support, system, actor, .. } = common;
    let of_protocol = &actor.condition;
    let allow = allow();
    let trait_name = markers_name(name);
    let mut constants = TokenStream::new();
    let mut types = TokenStream::new();
    for method in &actor.methods {
        let common = &*generic_method::within(common, method);
        let condition = &method.condition;
        let constant = |what| tokens::ident(&format!("{trait_name}_{}_{what}", method.name()), method.ident.span());
        let is_result = constant("is_result");
        let is_result_value = reply::is_result(common, method);
        let form = constant("error_form");
        let form_value = reply::form(common, method);
        constants.extend(quote! {
            #of_protocol #condition #allow const #is_result: ::core::primitive::bool = #is_result_value;
            #of_protocol #condition #allow const #form: ::core::primitive::u8 = #form_value;
        });

        let marker = MethodNames::of(method).marker;
        let generics = generic_method::bounded(common, &Generics::default(), method);
        let (declared, _, bounds) = generics.split_for_impl();
        let parameters = method.parameters().map(|parameter| &parameter.ty);
        let arguments = common.arguments_type(method, quote!((#(#parameters,)*)));
        let reply = reply::reply_with(common, method, &is_result, &form);
        types.extend(quote! {
            #condition
            type #marker #declared:
                #support::Method<<Self as #support::Reference>::__Actor, Args = #arguments, Reply = #reply> #bounds;
        });
    }
    let (declared, _, bounds) = common.codec_generics.split_for_impl();
    quote! {
        #constants

        #[doc(hidden)]
        #of_protocol
        #allow
        #visibility trait #trait_name #declared: #support::Reference<__System = #system> #bounds {
            #types
        }
    }
}

/// Generates one method of the trait.
fn method(common: &Common<'_>, method: &Method, markers: &TokenStream) -> TokenStream {
    let common = &*generic_method::within(common, method);
    let support = &common.support;
    let condition = &method.condition;
    let attributes = attr::repeated(&method.attributes);
    let ident = tokens::repeated_ident(&method.ident);
    let (lifetimes, parameters, tuple) = borrowing::caller_side(common, method);
    let arguments = common.arguments_value(method, tuple);
    let generics = generic_method::of_proxy(common, &lifetimes, method);
    let (generics, _, bounds) = generics.split_for_impl();
    let marker = MethodNames::of(method).marker;
    let own = method.generics.names();
    let marker = quote!(<Self as #markers>::#marker<#(#own),*>);
    let reference = quote!(<Self as #support::Reference>);
    quote! {
        #attributes
        #condition
        fn #ident #generics(&self, #parameters) -> #support::Call<'_, #marker, #reference::__Actor> #bounds {
            #reference::__target(self).call::<#marker>(#arguments)
        }
    }
}

/// Returns the hidden supertrait with its arguments.
fn markers_trait(common: &Common<'_>, name: &Ident) -> TokenStream {
    let name = markers_name(name);
    let (_, arguments, _) = common.codec_generics.split_for_impl();
    quote!(#name #arguments)
}

fn markers_name(name: &Ident) -> Ident {
    tokens::ident(&format!("__{}Markers", tokens::plain_name(name)), name.span())
}
