//! Expands the hidden supertraits of a protocol, with the twins of its methods that can be called on a trait object.

use proc_macro2::TokenStream;
use quote::quote;
use syn::parse_quote;

use super::{
    borrowing,
    common::{Common, MethodNames, allow},
    generic_method, method, reply,
};
use crate::model::Method;

/// Generates the supertrait, and [one trait](Common::twin_trait) for each generic method.
pub(crate) fn traits(common: &Common<'_>) -> TokenStream {
    let condition = &common.actor.condition;
    let allow = allow();
    let attributes = quote!(#[doc(hidden)] #condition #allow);
    let mut signatures = Vec::new();
    let mut supertraits = Vec::new();
    let mut generic_traits = TokenStream::new();
    for method in &common.actor.methods {
        let signature = object_signature(common, method);
        if !method.is_generic() {
            signatures.push(signature);
            continue;
        }
        let name = common.twin_trait_name(method);
        let generics = generic_method::declared(common, &common.codec_generics, method);
        let (declared, _, bounds) = generics.split_for_impl();
        generic_traits
            .extend(quote!(#attributes pub trait #name #declared: ::core::marker::Send #bounds { #signature; }));
        supertraits.extend(method.instances().iter().map(|instance| instance.apply(common.twin_trait(method))));
    }
    let name = common.object_name();
    let (declared, _, bounds) = common.codec_generics.split_for_impl();
    quote! {
        #generic_traits

        #attributes
        pub trait #name #declared: ::core::marker::Send #(+ #supertraits)* #bounds {
            #(#signatures;)*
        }
    }
}

/// Generates the impls of these traits. They ask no more of a type than the methods need, so that a type that is
/// no actor can implement the protocol like any other trait.
pub(crate) fn impls(implementor: &Common<'_>) -> TokenStream {
    let Common { support, ty, system, actor, .. } = implementor;
    let protocol = implementor.protocol();
    let object = implementor.object_trait();
    let uses_context = actor.methods.iter().any(Method::uses_context);
    let is_actor = uses_context.then(|| quote!(+ #support::DistributedActor<System = #system>));
    let mut generics = implementor.codec_generics.clone();
    generics.params.push(parse_quote!(#ty: #protocol #is_actor));
    let (declared, _, bounds) = generics.split_for_impl();
    let (generic, plain): (Vec<_>, Vec<_>) = actor.methods.iter().partition(|method| method.is_generic());
    let methods = plain.iter().map(|method| object_method(implementor, method));
    let generic_impls = generic.iter().map(|method| {
        let generics = generic_method::declared(implementor, &generics, method);
        let (declared, _, bounds) = generics.split_for_impl();
        let name = implementor.twin_trait(method);
        let twin = object_method(implementor, method);
        quote!(#[automatically_derived] #[diagnostic::do_not_recommend] impl #declared #name for #ty #bounds { #twin })
    });
    quote! {
        #(#generic_impls)*

        #[automatically_derived]
        impl #declared #object for #ty #bounds {
            #(#methods)*
        }
    }
}

/// Generates the signature of a method that can be called on a trait object.
fn object_signature(common: &Common<'_>, method: &Method) -> TokenStream {
    let support = &common.support;
    let condition = &method.condition;
    let name = MethodNames::of(method).marker;
    let arguments = method.parameters().enumerate().map(|(index, parameter)| {
        let name = method::argument(index);
        let ty = &parameter.ty;
        quote!(#name: #ty)
    });
    let mut result = output(common, method);
    if method.asynchronous.is_some() {
        result = quote!(#support::BoxFuture<'__call, #result>);
    }
    quote! {
        #condition
        fn #name<'__call>(
            &'__call mut self,
            __context: &'__call #support::ProtocolContext
            #(, #arguments)*
        ) -> #result
    }
}

/// Returns what a twin returns, or what its future does.
fn output(common: &Common<'_>, method: &Method) -> TokenStream {
    let support = &common.support;
    let declared = reply::declared(common, method);
    if method.delegates { quote!(#support::Delegated<#declared>) } else { declared }
}

/// Generates the call of a generic method's twin on a trait object, for a caller that knows only that its types are listed.
///
/// The trait object has a twin for each instance, but no bound can say "for each listed type". So the index selects one.
pub(crate) fn call_of_instance(object: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = object;
    let name = MethodNames::of(method).marker;
    let index = generic_method::index(method);
    let output = output(object, method);
    let wait = method::wait(method);
    let branches = method.instances().into_iter().map(|instance| {
        let number = instance.index;
        let twin = instance.apply(object.twin_trait(method));
        let arguments = (0..method.parameters().count()).map(method::argument);
        let call = quote!(<#ty as #twin>::#name(__actor, __context #(, #support::same_type(#arguments))*));
        quote!(if const { #index == #number } { #support::same_type::<_, #output>(#call #wait) })
    });
    let call = quote!(#(#branches else)* { ::core::unreachable!() });
    if method.asynchronous.is_some() { quote!(async move { #call }) } else { call }
}

/// Generates the twin of a method in the hidden supertrait, which lends the arguments and calls the method.
fn object_method(implementor: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = implementor;
    let signature = object_signature(implementor, method);
    let call = method::call(implementor, method);
    let context = method.uses_context().then(|| quote!(let __context = #support::own_context::<#ty>(__context);));
    let lent = method::lent(implementor, method);
    let wait = method::wait(method);
    let returned = borrowing::returned(implementor, method, &quote!(#call #wait));
    let run = match method.asynchronous {
        None => quote!(#lent #returned),
        Some(_) if lent.is_empty() && method.returned.is_none() => quote!(::std::boxed::Box::pin(#call)),
        Some(_) => quote!(::std::boxed::Box::pin(async move { #lent #returned })),
    };
    quote! {
        #signature {
            let __actor = self;
            #context
            #run
        }
    }
}
