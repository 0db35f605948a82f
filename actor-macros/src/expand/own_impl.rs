//! Expands what makes an impl the actor's own: its checks, and what the actor's other impls need to know of it.
//!
//! A second impl without `extend` is a mistake, and would conflict with the first in each of its traits. To get one
//! clear error instead, an impl that [may be a second one](Common::may_be_second_impl) implements them only if
//! `__IS_ONLY` holds, that is, if the compiler finds that the earlier impls were for other types.
//!
//! A check is a constant that has no value if it fails. `__IS_PLACED` checks that this is the only own impl.
//! `__IS_SOUND` checks that, and that the state is `Send`.

use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};

use super::{
    common::{Common, allow},
    info,
    numbers::{self, ImplSeries},
};
use crate::tokens;

/// Generates the checks, and the items that [`Common::checked`] and [`Common::implementor`] refer to.
pub(crate) fn checks(common: &Common<'_>) -> TokenStream {
    let Some(number) = common.number else { return TokenStream::new() };
    let Common { support, ty, actor, .. } = common;
    let at = actor.ident.span();
    let here = tokens::located(support.clone(), at);
    let state = tokens::located(ty.clone(), at);
    let mut is_only = None;
    let mut choice = None;
    if common.may_be_second_impl() {
        let earlier = numbers::earlier(support, ty, &quote!(IS_OWN_IMPL), number);
        let flag = tokens::ident("__IS_ONLY", at);
        let declaration = numbers::choice(support, ty);
        let check = quote_spanned!(at=> #here::assert_only_impl::<#state, #here::Flag<#flag>>());
        is_only = Some(quote!(let _: [(); __IS_PLACED as ::core::primitive::usize];));
        let failed_part = failed_part(common);
        choice = Some(quote! {
            const __IS_ONLY: ::core::primitive::bool = #earlier == 0;
            const __IS_PLACED: ::core::primitive::bool = { #check; true };
            #declaration
            #failed_part
        });
    }
    let is_send = quote_spanned!(at=> let _ = #here::assert_state::<#state>(););
    let info = own_impl_info(common);
    quote! {
        const __IS_SOUND: ::core::primitive::bool = { #is_send #is_only true };
        const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
        type __Checked = #support::Checked<#ty, __IS_SOUND>;
        #choice

        #[automatically_derived]
        impl #support::NumberedOwnImpl<#number> for #ty {}
        #info
    }
}

/// Generates a part of the actor's chain that exists only if this impl is a second one. Its type is the reported error,
/// so rustc does not also report each call of this impl's methods.
fn failed_part(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, actor, .. } = common;
    if tokens::has_arguments(&actor.ty) {
        return TokenStream::new();
    }
    let number = numbers::number(&actor.ident, ImplSeries::Parts, "");
    let index = numbers::earlier(support, ty, &quote!(IS_PART), number);
    let second = numbers::chosen(support, &quote!(!__IS_ONLY));
    quote! {
        const __INDEX: ::core::primitive::usize = #index;

        #[automatically_derived]
        impl #support::NumberedPart<#number> for #second {}

        #[automatically_derived]
        impl #support::Part<__INDEX> for #second {
            type View = #support::Failed<#support::Checked<(), __IS_PLACED>>;
            type Next = ();
            const IS_REENTRANT: ::core::primitive::bool = false;
            const IS_EXCLUSIVE: ::core::primitive::bool = false;
        }
    }
}

/// Generates the constant that the actor's other impls read. A type with generic arguments has none.
fn own_impl_info(common: &Common<'_>) -> TokenStream {
    let Common { support, ty, actor, .. } = common;
    if tokens::has_arguments(&actor.ty) {
        return TokenStream::new();
    }
    let name = tokens::plain_name(&actor.ident);
    let prefix = info::prefix(actor);
    let length = info::count(&actor.methods);
    let completes = match actor.options.cancellation.as_ref().map(|choice| choice.completes) {
        Some(completes) => quote!(::core::option::Option::Some(#completes)),
        None => quote!(::core::option::Option::None),
    };
    // Two inherent constants of one name would be a further error, so that of a second impl gets a bound that fails.
    let mut holds = TokenStream::new();
    let mut bound = TokenStream::new();
    if common.may_be_second_impl() {
        holds = quote!(trait __Holds {} impl __Holds for #support::Flag<true> {});
        bound = quote!(where for<'__any> #support::Flag<__IS_ONLY>: __Holds);
    }
    quote! {
        #holds
        #[automatically_derived]
        impl #ty #bound {
            pub(crate) const __OWN_IMPL: #support::OwnImplInfo = #support::OwnImplInfo {
                actor: #name,
                module: ::core::module_path!(),
                prefix: #prefix,
                length: #length,
                completes: #completes,
            };
        }
    }
}

/// Generates items that collide if another impl of the same generic actor defines them again. Their name says what to
/// do. rustc reports the type first, and the constant in whichever module the other impl is.
pub(crate) fn one_generic_impl(common: &Common<'_>) -> TokenStream {
    if common.number.is_some() {
        return TokenStream::new();
    }
    let name = format!("__put_all_distributed_methods_of_{}_into_one_impl", tokens::plain_name(&common.actor.ident));
    let name = tokens::ident(&name, Span::call_site());
    let (declared, _, bounds) = common.generics.split_for_impl();
    let ty = &common.ty;
    let condition = &common.actor.condition;
    let allow = allow();
    quote! {
        #condition
        #allow
        type #name = ();

        #condition
        #allow
        #[automatically_derived]
        impl #declared #ty #bounds {
            const #name: () = ();
        }
    }
}
