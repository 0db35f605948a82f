//! Expands the parts of an actor's chain for rust-analyzer, in the forms that it can evaluate: see `editor.rs`.
//!
//! Each const argument is a name, and a `where` clause decides whether an impl applies. rustc would reject this code.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{Generics, Type, WherePredicate, parse_quote};

use super::{
    chain,
    common::{support, system, unbounded},
    numbers::{self, ImplSeries},
};
use crate::{
    model::{Actor, Implementation},
    tokens,
};

/// Generates what the methods of a further impl refer to, and adds its view to the actor's chain.
pub(crate) fn extension(actor: &Actor, view: &TokenStream) -> TokenStream {
    let Actor { ty, ident, generics, options, methods, .. } = actor;
    let support = support(options);
    let own_impl = chain::own_impl(&support, &quote!(#ty));
    // No other impl of the actor has this method under this condition.
    let part = methods.first().map(|first| {
        let condition = tokens::text(&first.condition);
        let label = format!("{condition} {}", first.ident);
        let number = numbers::number(ident, ImplSeries::Parts, &label);
        part(&support, generics, ty, &quote!(__Extension), number)
    });
    quote! {
        const __OWN_IMPL: #support::OwnImplInfo = #own_impl;
        const __IS_PLACED: ::core::primitive::bool = true;
        const __IS_PART: ::core::primitive::bool = true;
        const __START: ::core::primitive::usize = 0;
        type __Checked = #ty;
        #view
        #part
    }
}

/// Adds the impl of a protocol to the actor's chain. The first such impl makes a type without an own impl an actor.
pub(crate) fn implementation(implementation: &Implementation) -> TokenStream {
    let Implementation { protocol, ty, ident, generics, options, is_open, .. } = implementation;
    if *is_open {
        return TokenStream::new();
    }
    let support = support(options);
    let number = numbers::number(ident, ImplSeries::Parts, &tokens::text(protocol));
    let part = part(&support, generics, ty, &quote!(#protocol), number);
    if !generics.params.is_empty() {
        return quote!(const __IS_PART: ::core::primitive::bool = true; #part);
    }
    // As under rustc, an impl stays out of the chain of another crate's actor, and if it gives the type another name.
    let own_impl = chain::own_impl(&support, &quote!(#ty));
    let name = tokens::plain_name(ident);
    let is_chained = if tokens::has_arguments(ty) { quote!(true) } else { quote!((#own_impl).is_of(#name)) };
    let system = system(options, &support);
    quote! {
        const __HAS_OWN_IMPL: ::core::primitive::bool = {
            use #support::NotMarked as _;
            <#support::Marked<#ty, #support::OwnImpl>>::IS_SET
        };
        const __IS_PART: ::core::primitive::bool = !__HAS_OWN_IMPL || #is_chained;
        const __IS_BARE: ::core::primitive::bool = !__HAS_OWN_IMPL && __INDEX == 0;
        #part

        impl #support::BareActor for #ty where #support::Flag<__IS_BARE>: __Holds {
            type System = #system;
            type IsExclusive = #support::Flag<false>;
            const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = false;
        }
    }
}

/// Puts `view` in the chain of `ty`, after the parts with a lower number, if the surrounding code's `__IS_PART` holds.
/// Declares `__INDEX`, and the trait `__Holds` of a flag that is set.
fn part(support: &TokenStream, generics: &Generics, ty: &Type, view: &TokenStream, number: usize) -> TokenStream {
    let index = numbers::earlier(support, &any_instance(generics, ty), &quote!(IS_PART), number);
    let unbounded = unbounded(generics);
    let is_part: WherePredicate = parse_quote!(#support::Flag<__IS_PART>: __Holds);
    let mut generics = generics.clone();
    generics.make_where_clause().predicates.push(is_part.clone());
    let (declared, _, bounds) = generics.split_for_impl();
    quote! {
        const __INDEX: ::core::primitive::usize = #index;
        const __NEXT: ::core::primitive::usize = __INDEX + 1;

        trait __Holds {}
        impl __Holds for #support::Flag<true> {}

        impl #unbounded #support::NumberedPart<#number> for #ty where #is_part {}

        impl #declared #support::Part<__INDEX> for #ty #bounds {
            type View = #view;
            type Next = #support::Slot<__NEXT>;
            const IS_REENTRANT: ::core::primitive::bool = false;
            const IS_EXCLUSIVE: ::core::primitive::bool = false;
        }
    }
}

/// Returns `ty` with stand-ins for its parameters, which a constant cannot name. The editor checks no bounds on them.
fn any_instance(generics: &Generics, ty: &Type) -> TokenStream {
    let mut instance = ty.to_token_stream();
    for parameter in generics.type_params() {
        instance = tokens::with_argument(instance, &parameter.ident, &parse_quote!(()));
    }
    for parameter in generics.const_params() {
        let value = match tokens::text(&parameter.ty).as_str() {
            "bool" => quote!(false),
            "char" => quote!('a'),
            _ => quote!(0),
        };
        instance = tokens::with_argument(instance, &parameter.ident, &Type::Verbatim(value));
    }
    instance
}
