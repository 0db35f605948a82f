//! Expands a protocol: the trait that actors implement, and the code that calls it on an actor of any type.
//!
//! An `async fn` cannot be called on a trait object. So the trait gets a hidden supertrait with a method for each of its
//! own that can, and every actor that implements the protocol gets that supertrait, too.

use proc_macro2::{Ident, TokenStream};
use quote::{quote, quote_spanned};
use syn::{ItemTrait, ReturnType, TraitItem, TraitItemFn, parse_quote};

use super::{
    common::{Common, Names, allow},
    generic, method, proxy, reply, table,
};
use crate::{
    model::{Actor, Method},
    tokens,
};

pub(crate) fn expand(mut item: ItemTrait, protocol: &Actor) -> TokenStream {
    let common = Common::new(protocol);
    let (support, object) = (&common.support, object_trait(protocol));
    let (of_object, arguments, object_bounds) = common.of_codec.split_for_impl();
    item.colon_token.get_or_insert_default();
    item.supertraits.push(parse_quote!(#object #arguments));
    for (function, method) in functions(&mut item).zip(&protocol.methods) {
        declare(function, method, &common);
    }
    let (condition, allow) = (&protocol.condition, allow());
    let (declaration, implementation) = (proxy::declaration(&common), proxy::implementation(&common));
    let implementor = implementor(&common);
    let methods = protocol.methods.iter().enumerate().map(|(index, method)| method::expand(&common, index, method));
    let on_actors = protocol.methods.iter().map(|method| method::implementation(&implementor, method));
    let object_signatures = protocol.methods.iter().map(|method| object_signature(&common, method));
    let object_methods = protocol.methods.iter().map(|method| object_method(&implementor, method));
    let codec = generic::codec_trait(&common);
    let (ident, actor, names) = (common.protocol(), &implementor.ty, table::names_are_new(&common));
    let (entries, list) = (table::entries(&common), table::list(&common));
    let (declared, _, bounds) = implementor.bounded.split_for_impl();
    let without_codecs = &implementor.generics.where_clause;
    quote! {
        #item

        #condition
        #allow
        #declaration

        #codec

        #[doc(hidden)]
        #condition
        #allow
        pub trait #object #of_object: ::core::marker::Send #object_bounds {
            #(#object_signatures;)*
        }

        #condition
        #allow
        const _: () = {
            #implementation
            #(#methods)*
            #(#on_actors)*
            #names
            #list

            #[automatically_derived]
            impl #declared #object #arguments for #actor #without_codecs {
                #(#object_methods)*
            }

            #[automatically_derived]
            impl #declared #support::Protocol<#actor> for dyn #ident #bounds {
                const METHODS: &'static [#support::Entry<#actor>] = &[#entries];
                fn of(__actor: &mut #actor) -> &mut Self {
                    __actor
                }
            }
        };
    }
}

fn functions(item: &mut ItemTrait) -> impl Iterator<Item = &mut TraitItemFn> {
    item.items.iter_mut().filter_map(|item| match item {
        TraitItem::Fn(function) => Some(function),
        _ => None,
    })
}

/// Rewrites the user's declaration: the future of an `async fn` has to be `Send`, and trait objects lack the method.
fn declare(function: &mut TraitItemFn, method: &Method, common: &Common<'_>) {
    let Common { support, system, .. } = common;
    let signature = &mut function.sig;
    if let Some(keyword) = signature.asyncness.take() {
        let output = match &signature.output {
            ReturnType::Default => quote!(()),
            ReturnType::Type(_, ty) => quote!(#ty),
        };
        let future = quote_spanned! {keyword.span=>
            -> impl ::core::future::Future<Output = #output> + ::core::marker::Send
        };
        signature.output = parse_quote!(#future);
        if let Some(body) = &mut function.default {
            *body = parse_quote!({ async move #body });
        }
    }
    let bound = match (method.uses_context(), &common.codec) {
        (false, _) => quote!(::core::marker::Sized),
        (true, None) => quote!(#support::DistributedActor),
        (true, Some(_)) => quote!(#support::DistributedActor<System = #system>),
    };
    signature.generics.make_where_clause().predicates.push(parse_quote!(Self: #bound));
}

/// Returns the view of any actor that implements the protocol.
fn implementor<'a>(common: &Common<'a>) -> Common<'a> {
    let Common { support, system, .. } = common;
    let (ty, ident) = (quote!(__Actor), common.protocol());
    let mut generics = common.of_codec.clone();
    generics.params.push(parse_quote!(#ty));
    generics.make_where_clause().predicates.push(parse_quote! {
        #ty: #ident + #support::DistributedActor<System = #system> + #support::Implements<dyn #ident>
    });
    let context = quote!(#support::Context<#ty>);
    let mut bounded = generics.clone();
    bounded.make_where_clause().predicates.extend(common.bound(&ty));
    Common { ty, is_object: false, context, bounded, generics, ..common.clone() }
}

/// Returns the name of the hidden supertrait.
fn object_trait(protocol: &Actor) -> Ident {
    tokens::ident(&format!("__{}Object", tokens::plain_name(&protocol.ident)), protocol.ident.span())
}

/// Generates the signature of a method that can be called on a trait object.
fn object_signature(common: &Common<'_>, method: &Method) -> TokenStream {
    let (support, condition, name) = (&common.support, &method.condition, Names::of(method).marker);
    let arguments = method.parameters().enumerate().map(|(index, parameter)| {
        let (name, ty) = (method::argument(index), &parameter.ty);
        quote!(#name: #ty)
    });
    let mut result = reply::declared(common, method);
    if method.delegates {
        result = quote!(#support::Delegated<#result>);
    }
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

fn object_method(implementor: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, ty, .. } = implementor;
    let (signature, call) = (object_signature(implementor, method), method::call(implementor, method));
    let context = method.uses_context().then(|| quote!(let __context = #support::own_context::<#ty>(__context);));
    let run = if method.asynchronous.is_some() { quote!(::std::boxed::Box::pin(#call)) } else { call };
    quote! {
        #signature {
            let __actor = self;
            #context
            #run
        }
    }
}
