//! Expands a further impl of an actor, under `extend`.
//!
//! Such an impl has two indexes: `__INDEX` among the parts of the actor's chain, and `__EXTENSION` among its further
//! impls. Its tables end with those of the next further impl, and the own impl appends those of the first. That happens
//! at compile time, so the runtime sees one table: see `call/extension.rs` of `actor-core`. `__START` is the position
//! of this impl's first method in that table.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};

use super::{
    chain,
    common::{Common, allow},
    constructor, editor_chain, info, method, named_list,
    numbers::{self, ImplSeries},
    proxy, table,
};
use crate::{editor, model::Actor, tokens};

pub(crate) fn expand(actor: &Actor) -> TokenStream {
    let common = Common::new(actor);
    let condition = &actor.condition;
    let allow = allow();
    let view = view(&common);
    let place = if editor::is_active() { editor_chain::extension(actor, &view) } else { place(&common, &view) };
    let methods = actor.methods.iter().enumerate().map(|(index, method)| method::expand(&common, index, method));
    let constructors = actor.constructors.iter().map(|each| constructor::expand(&common, each));
    // The alias by which the other code names the system is not in scope beside the impl.
    let Common { support, ty, .. } = &common;
    let lists = named_list::traits(&Common { system: quote!(<#ty as #support::Callable>::System), ..common.clone() });
    quote! {
        #lists

        #condition
        #allow
        const _: () = {
            #place
            #(#methods)*
            #(#constructors)*
        };
    }
}

/// Generates the impl's checks, and adds its `view` to the actor's chain and its methods to the tables.
fn place(common: &Common<'_>, view: &TokenStream) -> TokenStream {
    let Common { support, ty, actor, .. } = common;
    let name = tokens::plain_name(&actor.ident);
    let part = numbers::number(&actor.ident, ImplSeries::Parts, "");
    let extension = numbers::number(&actor.ident, ImplSeries::Extensions, "");
    let parts_before = numbers::earlier(support, ty, &quote!(IS_PART), part);
    let extensions_before = numbers::earlier(support, ty, &quote!(IS_EXTENSION), extension);
    let own_impl = chain::own_impl(support, ty);
    let has_own_impl = has_own_impl(common);
    let length = info::count(&actor.methods);
    let later = table::later(common, &quote!({ __EXTENSION + 1 }));
    let entries = table::entries(common);
    let forwards = table::forwards(common);
    let called = table::called(common);
    let facts = chain::PartFacts { is_reentrant: false, is_exclusive: actor.is_exclusive() };
    let part_impl = chain::part(support, &actor.generics, ty, ty, &quote!(__Extension), facts);
    quote! {
        const __OWN_IMPL: #support::OwnImplInfo = #own_impl;
        const __IS_PLACED: ::core::primitive::bool = {
            const __HAS_OWN_IMPL: ::core::primitive::bool = __OWN_IMPL.is_of(#name);
            #has_own_impl;
            true
        };
        const _: [(); __IS_PLACED as ::core::primitive::usize] = [()];
        type __Checked = #support::Checked<#ty, __IS_PLACED>;

        const __INDEX: ::core::primitive::usize = #parts_before;
        const __EXTENSION: ::core::primitive::usize = 1 + #extensions_before;
        const __BEFORE: ::core::primitive::usize = <#support::Extended<__Checked, { __EXTENSION - 1 }>>::UP_TO;
        const __START: ::core::primitive::usize = __OWN_IMPL.length + __BEFORE;
        #later

        #[automatically_derived]
        impl #support::NumberedPart<#part> for #ty {}
        #[automatically_derived]
        impl #support::NumberedExtension<#extension> for #ty {}

        #[automatically_derived]
        impl #support::ExtensionLength<__EXTENSION> for #ty {
            const UP_TO: ::core::primitive::usize = __BEFORE + #length;
            const FROM: ::core::primitive::usize = #length + __LaterImpls::FROM;
        }

        #[automatically_derived]
        impl #support::Extension<__EXTENSION> for #ty {
            const METHODS: &'static [#support::Entry<Self>] = #entries;
            const FORWARDS: &'static [#support::Forward<Self>] = #forwards;
            const CALLED: &'static [&'static #support::MethodInfo] = #called;
        }

        const _: () = #support::assert_extends::<__Checked, { __START + #length }>(
            <__Checked as #support::DistributedActor>::METHODS,
            __START,
        );

        #view
        #part_impl
    }
}

/// Generates the check that the actor has an own impl. rustc reports a failure at the actor's name.
fn has_own_impl(common: &Common<'_>) -> TokenStream {
    let at = common.actor.ident.span();
    let support = tokens::located(common.support.clone(), at);
    let ty = tokens::located(common.ty.clone(), at);
    let flag = tokens::ident("__HAS_OWN_IMPL", at);
    quote_spanned!(at=> #support::assert_own_impl::<#ty, #support::Flag<#flag>>())
}

/// Generates the view with the methods of this impl.
fn view(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, actor, .. } = common;
    let items = chain::view(common, &quote!(__Extension), &quote!(__Rest)).items;
    let view = quote!(dyn __View<#ty, __Rest>);
    let target = quote!(#support::Viewed::__target(self));
    let methods = actor.methods.iter().map(|method| proxy::method(common, method, &target, None));
    let stand_ins = proxy::stand_ins(common, &syn::parse_quote!(<__Rest>), &view);
    quote! {
        pub enum __Extension {}
        #items
        impl<__Rest> #view {
            #(#methods)*
        }
        #stand_ins
    }
}
