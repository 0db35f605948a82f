//! Expands one constructor: its marker, the code that runs it, the entry through which other nodes find it, and the
//! function that returns it as a `Spawn`.

use proc_macro2::TokenStream;
use quote::quote;

use super::{
    assertions, borrowing,
    common::{Common, declare_marker, future},
    generic_method, info, method, reply,
};
use crate::{attr, editor, method_generics::ListedInstance, model::Method, tokens};

pub(crate) fn expand(common: &Common<'_>, constructor: &Method) -> TokenStream {
    let common = &*generic_method::within(common, constructor);
    let Common { support, ty, .. } = common;
    let condition = &constructor.condition;
    let declaration = declare_marker(common, constructor);
    let marker = common.marker(constructor);
    let own_info = generic_method::info(constructor);
    let generics = generic_method::bounded(common, &common.bounded, constructor);
    let (declared, _, bounds) = generics.split_for_impl();
    // A constructor is in no dispatch table, so its position has no meaning.
    let info = info::expand(common, &quote!(0), constructor);
    let is_result_constant = assertions::expand(common, constructor);
    let arguments = common.arguments(constructor);
    let reply = reply::reply(common, constructor);
    let constructed = quote!(<#reply as #support::Constructed<#ty>>);
    let construct = construct(common, constructor, &constructed);
    let registrations =
        constructor.instances().into_iter().map(|instance| registration(common, constructor, &instance));
    let spawn_function = spawn_function(common, constructor);
    quote! {
        #declaration
        #info
        #is_result_constant

        #[automatically_derived]
        #condition
        impl #declared #support::Constructor<#ty> for #marker #bounds {
            type Args = #arguments;
            type Error = #constructed::Error;
            type Answer = #constructed::Answer;
            const INFO: &'static #support::MethodInfo = #own_info;
            #construct
        }

        #(#registrations)*
        #spawn_function
    }
}

/// Generates `Constructor::construct`, which runs the user's constructor. `constructed` is the impl that splits what
/// the constructor returns into an actor or an error.
fn construct(common: &Common<'_>, constructor: &Method, constructed: &TokenStream) -> TokenStream {
    let Common { support, ty, .. } = common;
    let user_span = constructor.ident.span();
    let output = quote!(::core::result::Result<#ty, Self::Error>);
    let future = future(&output, constructor.asynchronous.unwrap_or(user_span), user_span);
    let body = method::run(common, constructor, &quote!(#constructed::split));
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
fn registration(common: &Common<'_>, constructor: &Method, instance: &ListedInstance<'_>) -> TokenStream {
    let support = &common.support;
    let condition = &constructor.condition;
    let ty = instance.apply(&common.ty);
    let marker = common.marker_in_table(constructor, instance);
    let entry = tokens::ident(&format!("__{}_entry{}", constructor.name(), instance.index), constructor.ident.span());
    let registration = editor::only_for_rustc(quote! {
        #condition
        #support::inventory::submit! { #support::RegisteredConstructor(&#entry) }
    });
    quote! {
        #condition
        static #entry: #support::ConstructorEntry<<#ty as #support::Callable>::System> =
            #support::ConstructorEntry::of::<#ty, #marker>();

        #registration
    }
}

/// Generates `Actor::spawn_name(..)`.
fn spawn_function(common: &Common<'_>, constructor: &Method) -> TokenStream {
    let Common { support, ty, .. } = common;
    let Method { visibility, attributes, condition, .. } = constructor;
    let attributes = attr::repeated(attributes);
    let marker = common.marker(constructor);
    let function = tokens::ident(&format!("spawn_{}", constructor.name()), constructor.ident.span());
    let (lifetimes, parameters, arguments) = borrowing::caller_side(common, constructor);
    let generics = generic_method::of_proxy(common, &lifetimes, constructor);
    let (generics, _, bounds) = generics.split_for_impl();
    let (of_impl, _, bounds_of_impl) = common.bounded.split_for_impl();
    quote! {
        #condition
        impl #of_impl #ty #bounds_of_impl {
            #attributes
            #visibility fn #function #generics(
                #parameters
            ) -> #support::Spawn<#ty, <#marker as #support::Constructor<#ty>>::Error> #bounds {
                #support::Spawn::of::<#marker>(#arguments)
            }
        }
    }
}
