//! Numbers the impls for types of one name, in the order of their expansion.
//!
//! The macro sees one impl at a time, and cannot tell `a::Shop` from `b::Shop`. So an impl leaves a *mark* on its type:
//! it implements a trait with its number, such as `NumberedPart<2>`. It then asks the compiler which of the earlier
//! marks that type has. Their count is its index among the impls of that very type. The traits are in `system/bare.rs`
//! of `actor-core`.
//!
//! # Assumptions
//! rustc promises none of these. `tests/macro-errors/tests/rustc_assumptions.rs` has a test for each.
//!
//! - One process, with one load of the macro, expands all impls of a crate, and takes none from a cache. Otherwise two
//!   impls of an actor get one number, and conflict.
//! - That load serves no other crate. Otherwise a generic actor of another crate counts as one of this crate.
//! - Attributes are expanded in the order of the source. Otherwise the reference to a generic actor lacks the methods
//!   of its protocols, and of two methods with one name, a reference may call the other.
//! - The `Debug` text of [`Span::call_site`] differs between expansions, even at one position in a `macro_rules!`.
//!   Otherwise such impls get one number, and conflict.
//!
//! rust-analyzer needs only the first: see `editor.rs`.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use proc_macro2::{Ident, Span, TokenStream};
use quote::quote;

use crate::{editor, tokens};

/// The impls that are counted together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ImplSeries {
    /// Impls without generic parameters and without `extend`.
    OwnImpls,
    /// Impls under `extend`.
    Extensions,
    /// Impls of protocols without generic parameters, and impls under `extend`.
    Parts,
    /// Impls of protocols with generic parameters.
    GenericProtocols,
    /// Own impls of types with generic arguments.
    OwnImplsOfInstances,
    /// Impls of protocols for such types, after an own impl.
    PartsOfInstances,
}

/// The impls that have a number, which is their index here. The compiler loads the macro once, so this outlives each
/// expansion.
static IMPLS: Mutex<BTreeMap<(String, ImplSeries), Vec<String>>> = Mutex::new(BTreeMap::new());

/// Returns the number of the impl that is being expanded.
///
/// An editor expands an impl again and again, at changing positions. There, `label` alone identifies the impl, and has
/// to differ between the impls of one type. Types of one name may share a number, since each has its own marks.
pub(crate) fn number(actor: &Ident, series: ImplSeries, label: &str) -> usize {
    let this = if editor::is_active() { label.to_owned() } else { format!("{label} {:?}", Span::call_site()) };
    with(actor, series, |known| {
        if let Some(number) = known.iter().position(|other| *other == this) {
            return number;
        }
        known.push(this);
        known.len() - 1
    })
}

/// Returns how many impls have a number so far.
pub(crate) fn count(actor: &Ident, series: ImplSeries) -> usize {
    with(actor, series, |known| known.len())
}

fn with<T>(actor: &Ident, series: ImplSeries, run: impl FnOnce(&mut Vec<String>) -> T) -> T {
    let mut impls = IMPLS.lock().unwrap_or_else(PoisonError::into_inner);
    run(impls.entry((tokens::plain_name(actor), series)).or_default())
}

/// Generates the number of marks below `number` that `ty` has. `mark` is the constant that reads them.
pub(crate) fn earlier(support: &TokenStream, ty: &TokenStream, mark: &TokenStream, number: usize) -> TokenStream {
    if number == 0 {
        return quote!(0);
    }
    let numbers = 0..number;
    quote!({
        use #support::NotMarked as _;
        0 #(+ <#support::Numbered<#ty, #numbers>>::#mark as ::core::primitive::usize)*
    })
}

/// Declares `__Choice`, a function on types that maps `true` to `ty` and `false` to an unused type. [`chosen`] applies
/// it. It is an `FnOnce` because the compiler looks through that trait when other crates check impls for overlap.
pub(crate) fn choice(support: &TokenStream, ty: &TokenStream) -> TokenStream {
    quote! {
        enum __Nobody {}
        trait __Choice:
            ::core::ops::FnOnce(#support::Flag<true>) -> #ty + ::core::ops::FnOnce(#support::Flag<false>) -> __Nobody
        {}
    }
}

/// Returns the type to implement a trait for: the actor if `condition` holds, and else a type that nothing uses.
pub(crate) fn chosen(support: &TokenStream, condition: &TokenStream) -> TokenStream {
    quote!(#support::Select<dyn __Choice, #support::Flag<{ #condition }>>)
}

/// Returns the declaration of the type `name`, and a path through it that stands for `ty`. A public impl can use that
/// path even if `ty` is private.
pub(crate) fn public_name(support: &TokenStream, name: &TokenStream, ty: &TokenStream) -> (TokenStream, TokenStream) {
    let declaration = quote! {
        pub enum #name {}
        impl<__Type: ?::core::marker::Sized> #support::Names for #name
        where
            ::core::marker::PhantomData<#ty>: #support::Names<Type = __Type>,
        {
            type Type = __Type;
        }
    };
    (declaration, quote!(<#name as #support::Names>::Type))
}
