//! Expands one constructor: its marker, the code that runs it, the entry through which other nodes find it, and the
//! function that returns it as a `Spawn`.

use proc_macro2::TokenStream;
use quote::quote;

use super::{
    assertions, borrowing,
    common::{Common, Names, declare_marker, future},
    info, method, reply,
};
use crate::{attr, model::Method, tokens};

pub(crate) fn expand(common: &Common<'_>, constructor: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let condition = &constructor.condition;
    let declaration = declare_marker(common, constructor);
    let Names { marker, info: info_name, .. } = Names::of(constructor);
    let info = info::expand(common, &quote!(0), constructor);
    let is_result_constant = assertions::expand(common, constructor);
    let arguments = common.arguments(constructor);
    let reply = reply::reply(common, constructor);
    let made = quote!(<#reply as #support::Constructed<#ty>>);
    let construct = construct(common, constructor, &made);
    let registration = registration(common, constructor);
    let value = value(common, constructor);
    quote! {
        #declaration
        #info
        #is_result_constant

        #[automatically_derived]
        #condition
        impl #support::Constructor<#ty> for #marker {
            type Args = #arguments;
            type Error = #made::Error;
            type Answer = #made::Answer;
            const INFO: &'static #support::MethodInfo = &#info_name;
            #construct
        }

        #registration
        #value
    }
}

fn construct(common: &Common<'_>, constructor: &Method, made: &TokenStream) -> TokenStream {
    let Common { support, ty, .. } = common;
    let user = constructor.ident.span();
    let output = quote!(::core::result::Result<#ty, Self::Error>);
    let future = future(&output, constructor.asynchronous.unwrap_or(user), user);
    let body = method::run(common, constructor, &quote!(#made::split));
    quote! {
        fn construct<'__call>(
            __context: &'__call #support::Context<#ty>,
            __arguments: Self::Args,
        ) -> #future {
            #body
        }
    }
}

/// Generates the entry in the process-wide registry.
fn registration(common: &Common<'_>, constructor: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let condition = &constructor.condition;
    let name = constructor.name();
    let Names { marker, .. } = Names::of(constructor);
    let entry = tokens::ident(&format!("__{name}_entry"), constructor.ident.span());
    quote! {
        #condition
        static #entry: #support::ConstructorEntry<<#ty as #support::Callable>::System> =
            #support::ConstructorEntry::of::<#ty, #marker>();

        #condition
        #support::inventory::submit! { #support::RegisteredConstructor(&#entry) }
    }
}

/// Generates `Actor::spawn_name(..)`.
fn value(common: &Common<'_>, constructor: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let Method { visibility, attributes, condition, .. } = constructor;
    let attributes = attr::repeated(attributes);
    let Names { marker, .. } = Names::of(constructor);
    let function = tokens::ident(&format!("spawn_{}", constructor.name()), constructor.ident.span());
    let (generics, parameters, arguments) = borrowing::taken(common, constructor);
    quote! {
        #condition
        impl #ty {
            #attributes
            #visibility fn #function #generics(
                #parameters
            ) -> #support::Spawn<#ty, <#marker as #support::Constructor<#ty>>::Error> {
                #support::Spawn::of::<#marker>(#arguments)
            }
        }
    }
}
