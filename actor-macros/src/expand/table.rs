//! Expands the impl of `DistributedActor`, and the actor's three tables, which list its methods in the same order:
//!
//! - `METHODS` is the dispatch table, which runs a call on the actor.
//! - `FORWARDS` passes a call on to an actor on another node.
//! - `CALLED` has the descriptions of the methods.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote, quote_spanned};

use super::{
    chain,
    common::{Common, MethodNames},
    hooks, info, on_reply,
};
use crate::{editor, method_generics::ListedInstance, model::Method, tokens};

pub(crate) fn expand(common: &Common<'_>) -> TokenStream {
    let Common { support, implementor, bounded, generics, first_part, .. } = common;
    let bounded = common.with_state(bounded);
    let (declared, _, bounds) = bounded.split_for_impl();
    // Without the codec bounds: to check them, rustc would have to know whether a protocol makes the type an actor, which
    // depends on this mark.
    let (marked, _, own_bounds) = generics.split_for_impl();
    let entries = entries(common);
    let later = later(common, &quote!(1));
    let is_reentrant = chain::is_reentrant_from(support, &quote!(Self), &quote!(#first_part));
    let is_exclusive = is_exclusive(common);
    let names = names_are_new(common);
    let method_list = method_list(common);
    let hooks = hooks::items(common);
    let handler_impls = hooks::handler_impls(common);
    let actor_constants = actor_constants(common);
    let stored = stored(support, &quote!(__STORED), &common.ty);
    let reply_methods = on_reply::table(common);
    quote! {
        #later

        #[automatically_derived]
        impl #declared #support::DistributedActor for #implementor #bounds {
            type __IsExclusive = #support::Flag<#is_exclusive>;
            const METHODS: &'static [#support::Entry<Self>] = #entries;
            const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = #is_reentrant;
            #actor_constants
            #stored
            #hooks
            #reply_methods
        }
        #[automatically_derived]
        impl #marked #support::Mark<#support::OwnImpl> for #implementor #own_bounds {}
        #method_list
        #handler_impls
        #names
    }
}

/// Generates the constant that says whether a method of any of the actor's impls takes `&mut self`.
///
/// A constant in a type cannot name generic parameters, so the other impls of a generic actor are checked at its spawn.
fn is_exclusive(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, actor, first_part, .. } = common;
    if actor.is_exclusive() || !actor.generics.params.is_empty() || editor::is_active() {
        return actor.is_exclusive().to_token_stream();
    }
    chain::is_exclusive_from(support, ty, &quote!(#first_part))
}

/// Generates the constant with this `name` that says how `actor` is stored, if it can be an entity.
pub(crate) fn stored(support: &TokenStream, name: &TokenStream, actor: &TokenStream) -> TokenStream {
    // The compiler chooses the constant without looking at lifetimes, and would then reject a type that borrows.
    if tokens::text(actor).contains('\'') {
        return TokenStream::new();
    }
    editor::only_for_rustc(quote! {
        const #name: ::core::option::Option<#support::StoredType> = {
            use #support::NotStored as _;
            <#support::MaybeStored<#actor>>::STORED
        };
    })
}

/// Generates the actor's name, its choice for cancellation and, if its type has generic arguments, the search for its generic impls of protocols.
fn actor_constants(common: &Common<'_>) -> TokenStream {
    let Common { support, actor, .. } = common;
    let name = actor.options.name.as_ref().map_or_else(|| tokens::plain_name(&actor.ident), syn::LitStr::value);
    let completes = actor.options.cancellation.as_ref().map(|choice| {
        let completes = choice.completes;
        quote! {
            const __COMPLETES: ::core::option::Option<::core::primitive::bool> = ::core::option::Option::Some(#completes);
        }
    });
    let name = quote! {
        #completes
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(#name);
    };
    if !tokens::has_arguments(&actor.ty) {
        return name;
    }
    let is_generic = common.codec.is_some();
    quote! {
        #name
        const __IS_GENERIC: ::core::primitive::bool = #is_generic;
        const __FIND_PROTOCOLS: ::core::option::Option<#support::FindProtocols> =
            ::core::option::Option::Some(#support::find_protocols!(Self));
    }
}

/// Declares the types by which the tables of an impl get the methods of the further impls, from the index `next` on.
pub(crate) fn later(common: &Common<'_>, next: &TokenStream) -> TokenStream {
    let Common { support, checked, actor, .. } = common;
    if !is_extensible(common) {
        return TokenStream::new();
    }
    let length = info::count(&actor.methods);
    quote! {
        use #support::NoExtension as _;
        type __LaterImpls = #support::Extended<#checked, #next>;
        type __JoinedTable<__Item> = #support::Joined<__Item, { #length + __LaterImpls::FROM }>;
    }
}

/// Returns `true` if further impls can add to the actor's tables. The editor reads no table.
fn is_extensible(common: &Common<'_>) -> bool {
    !editor::is_active() && !common.actor.is_protocol && !tokens::has_arguments(&common.actor.ty)
}

/// Generates the table `METHODS`.
pub(crate) fn entries(common: &Common<'_>) -> TokenStream {
    let Common { support, checked, .. } = common;
    joined(common, &quote!(METHODS), |method, instance| {
        let marker = common.marker_in_table(method, instance);
        let create = if method.takes_any_types() { quote!(of_stand_in) } else { quote!(of) };
        quote!(#support::Entry::<#checked>::#create::<#marker>())
    })
}

/// Generates the table `FORWARDS`.
pub(crate) fn forwards(common: &Common<'_>) -> TokenStream {
    let Common { support, checked, .. } = common;
    let actor = if common.is_object { &quote!(Self) } else { checked };
    joined(common, &quote!(FORWARDS), |method, instance| {
        let marker = common.marker_in_table(method, instance);
        quote!(#support::Forward::<#actor>::of::<#marker>())
    })
}

/// Generates the table `CALLED`.
pub(crate) fn called(common: &Common<'_>) -> TokenStream {
    joined(common, &quote!(CALLED), |method, instance| {
        let info = MethodNames::info(method, instance);
        quote!(&#info)
    })
}

/// Generates a table with one `item` for each method, followed by the `table` of that name of the [`later`] impls.
fn joined(
    common: &Common<'_>,
    table: &TokenStream,
    item: impl Fn(&Method, &ListedInstance<'_>) -> TokenStream,
) -> TokenStream {
    let items = rows(common).map(|(method, instance)| {
        let condition = &method.condition;
        let item = item(method, &instance);
        quote!(#condition #item)
    });
    let own = quote!(&[#(#items),*]);
    if is_extensible(common) { quote!(const { &__JoinedTable::new(#own, __LaterImpls::#table) }.items()) } else { own }
}

/// Returns each instance of each method, in the order of the tables.
fn rows<'a>(common: &Common<'a>) -> impl Iterator<Item = (&'a Method, ListedInstance<'a>)> {
    common
        .actor
        .methods
        .iter()
        .flat_map(|method| method.instances().into_iter().map(move |instance| (method, instance)))
}

/// Generates the list by which calls are passed on to an actor on another node, without its type.
pub(crate) fn method_list(common: &Common<'_>) -> TokenStream {
    let Common { support, implementor, bounded, .. } = common;
    let bounded = common.with_state(bounded);
    let (declared, _, bounds) = bounded.split_for_impl();
    let mut header = quote!(impl #declared #support::MethodList for #implementor #bounds);
    if common.is_object {
        // References are to `dyn Protocol + 'static`, so the impl needs no parameter for the object's lifetime.
        let protocol = common.protocol();
        let (declared, ..) = common.codec_generics.split_for_impl();
        header = quote!(impl #declared #support::MethodList for dyn #protocol #bounds);
    }
    let forwards = forwards(common);
    quote! {
        #[automatically_derived]
        #header {
            const FORWARDS: &'static [#support::Forward<Self>] = #forwards;
        }
    }
}

/// Generates one assertion for each method but the first, so that rustc reports a duplicate name at the method that
/// repeats it.
pub(crate) fn names_are_new(common: &Common<'_>) -> TokenStream {
    let support = &common.support;
    if rows(common).count() < 2 {
        return TokenStream::new();
    }
    let hashes = rows(common).map(|(method, instance)| {
        let condition = &method.condition;
        let info = MethodNames::info(method, &instance);
        quote!(#condition #info.hash())
    });
    let assertions = rows(common).skip(1).map(|(method, instance)| {
        let condition = &method.condition;
        let mut info = MethodNames::info(method, &instance);
        let user_span = method.options.name.as_ref().map_or_else(|| method.ident.span(), syn::LitStr::span);
        info.set_span(user_span);
        let support = tokens::located(support.clone(), user_span);
        let assertion = quote_spanned!(user_span=> #support::assert_new_name(__hashes, #info.position()));
        quote!(#condition const _: () = #assertion;)
    });
    quote! {
        const __hashes: &[::core::primitive::u64] = &[#(#hashes),*];
        #(#assertions)*
    }
}
