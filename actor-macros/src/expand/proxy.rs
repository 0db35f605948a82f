//! Expands the proxy: the type that an `ActorRef` derefs to.

use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::{Generics, WherePredicate, parse_quote};

use super::{
    borrowing, chain,
    common::{Common, allow},
    generic_method, instance, message, numbers, table,
};
use crate::{attr, model::Method, tokens};

/// Generates the proxy's type. It stands beside the user's item, so that users can name it.
pub(crate) fn declaration(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, proxy, generics, actor, .. } = common;
    let (declared, _, bounds) = generics.split_for_impl();
    let doc = format!(" The distributed methods of `{}`, which are called through its references.", actor.ident);
    let condition = &actor.condition;
    let allow = allow();
    let Some(module) = module(common) else {
        return quote! {
            #condition
            #allow
            #[doc = #doc]
            pub struct #proxy #declared (#support::Target<#ty>) #bounds;
        };
    };
    quote! {
        #condition
        #allow
        mod #module {
            #[doc = #doc]
            pub struct #proxy(pub(super) <() as __Field>::Type);
            pub(super) trait __Field {
                type Type;
            }
        }

        #condition
        #allow
        pub use #module::*;
    }
}

/// Returns the name of a module for the proxy, if an earlier impl was for a type of the same name. The proxy is
/// imported from there by a glob, so that its name does not collide with the proxy of the earlier impl.
fn module(common: &Common<'_>) -> Option<Ident> {
    let number = common.number.filter(|number| *number > 0)?;
    Some(tokens::ident(&format!("__{}{number}", common.proxy), common.proxy.span()))
}

/// Generates the proxy's impls and methods, and the impl of `Callable` that names it.
pub(crate) fn implementation(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, checked, proxy, generics, bounded, actor, .. } = common;
    let (declared, arguments, bounds) = generics.split_for_impl();
    let (_, _, codec_bounds) = bounded.split_for_impl();
    let methods = actor.methods.iter().map(|method| self::method(common, method, &quote!(self.0), None));
    let module = module(common);
    // The proxy's module cannot name the actor's type, so the type of its field is filled in from here.
    let field =
        module.as_ref().map(|module| quote!(impl #module::__Field for () { type Type = #support::Target<#ty>; }));
    let proxy = match &module {
        Some(module) => quote!(#module::#proxy),
        None => quote!(#proxy #arguments),
    };
    let callable = callable(common, &proxy);
    let stand_ins = stand_ins(common, generics, &proxy);
    let deref = chain::deref(common, generics, &proxy, ty, &common.chain, &quote!(&self.0));
    quote! {
        #field
        #callable

        #[automatically_derived]
        impl #declared #support::Proxy<#checked> for #proxy #bounds {
            fn new(target: #support::Target<#ty>) -> Self {
                Self(target)
            }
            fn target(&self) -> &#support::Target<#ty> {
                &self.0
            }
        }

        #deref

        impl #declared #proxy #codec_bounds {
            #(#methods)*
        }

        #stand_ins
    }
}

/// Generates the impl of `Callable`, which names the type's system, proxy, message, context and called methods.
fn callable(common: &Common<'_>, proxy: &TokenStream) -> TokenStream {
    let Common { support, implementor, generics, .. } = common;
    let (declared, _, bounds) = generics.split_for_impl();
    let message = message::name(common);
    let called = table::called(common);
    let instance = instance::of_protocol(common);
    let mut names = TokenStream::new();
    let mut system = common.system.clone();
    let mut context = common.context.clone();
    // rustc takes an impl for the chosen type to be public, and the actor or its system may be private. Only they get such a
    // name: one for the whole context overflows (E0275) in an impl for `ActorRef<Actor>` that has an `async fn`.
    if common.may_be_second_impl() {
        let (declaration, actor) = numbers::public_name(support, &quote!(__Owner), implementor);
        names.extend(declaration);
        context = quote!(#support::Context<#actor>);
        if common.actor.options.system.is_some() {
            let (declaration, name) = numbers::public_name(support, &quote!(__System), &system);
            names.extend(declaration);
            system = name;
        }
    }
    quote! {
        #names

        #[automatically_derived]
        impl #declared #support::Callable for #implementor #bounds {
            type System = #system;
            type Methods = #proxy;
            type Message = #message;
            type Context = #context;
            const CALLED: &'static [&'static #support::MethodInfo] = #called;
            #instance
        }
    }
}

/// Generates the function that calls `method` on `target`. In the view of a protocol, `called` is the generic parameter
/// for the type that is called. Elsewhere that type is `common.ty`.
///
/// In the view of a generic protocol, the function has the protocol's parameters. So a call selects one of the actor's
/// instances by its arguments.
pub(crate) fn method(
    common: &Common<'_>,
    method: &Method,
    target: &TokenStream,
    called: Option<&TokenStream>,
) -> TokenStream {
    let common = &*generic_method::within(common, method);
    let support = &common.support;
    let Method { visibility, attributes, condition, .. } = method;
    let attributes = attr::repeated(attributes);
    let ident = tokens::repeated_ident(&method.ident);
    let (lifetimes, parameters, tuple) = borrowing::caller_side(common, method);
    let arguments = common.arguments_value(method, tuple);
    let ty = called.unwrap_or(&common.ty);
    let marker = match called {
        None => common.marker(method),
        Some(called) => common.marker_of(method, &quote!(#support::KindOf<#called>)),
    };
    let mut generics = Generics::default();
    let mut predicates: Vec<WherePredicate> = Vec::new();
    if called.is_some() || (common.is_object && method.is_generic()) {
        let types = method.parameters().map(|parameter| &parameter.ty);
        let types = common.arguments_type(method, quote!((#(#types,)*)));
        predicates.push(parse_quote!(#marker: #support::Method<#ty, Args = #types>));
    }
    if called.is_some() && common.instance.is_some() {
        let system = &common.system;
        generics = common.codec_generics.clone();
        predicates.push(parse_quote!(#ty: #support::Callable<System = #system>));
    }
    generics.params.extend(lifetimes.params);
    let mut generics = generic_method::of_proxy(common, &generics, method);
    generics.make_where_clause().predicates.extend(predicates);
    let (generics, _, bounds) = generics.split_for_impl();
    let returned = generic_method::opaque_marker(common, method).unwrap_or_else(|| marker.clone());
    quote! {
        #attributes
        #condition
        #visibility fn #ident #generics(&self, #parameters) -> #support::Call<'_, #returned, #ty> #bounds {
            #target.call::<#marker>(#arguments)
        }
    }
}

/// Generates stand-ins for the methods that are not distributed. Their bound never holds, and its error tells the
/// caller to add `#[distributed]`.
pub(crate) fn stand_ins(common: &Common<'_>, generics: &Generics, proxy: &TokenStream) -> TokenStream {
    let Common { support, ty, actor, .. } = common;
    if actor.undistributed.is_empty() {
        return TokenStream::new();
    }
    let mut generics = generics.clone();
    let bound = parse_quote!(for<'__any> #support::ActorRef<#ty>: #support::PutDistributedOnTheMethod<#ty>);
    generics.make_where_clause().predicates.push(bound);
    let (declared, _, bounds) = generics.split_for_impl();
    let names = actor.undistributed.iter().map(tokens::repeated_ident);
    quote! {
        #[doc(hidden)]
        impl #declared #proxy #bounds {
            #(#[inline] pub fn #names(&self) {})*
        }
    }
}
