//! Decides the conditions that this macro's own attributes depend on, as in `#[cfg_attr(unix, distributed)]`.
//!
//! A macro cannot evaluate a predicate. So it emits the item twice, for both values, each under `#[cfg]` and under this
//! macro again. The compiler removes one of them before it expands the other, so each predicate costs one expansion.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, ImplItem, Item, Meta, Signature, TraitItem, parse_quote};

use crate::attr;

/// Returns the item for both values of its first open predicate, or `None` if it has none. `attribute` is the invocation
/// of this macro.
pub(crate) fn split(item: &mut Item, attribute: &TokenStream) -> Option<TokenStream> {
    let predicate = first_open_predicate(item)?;
    let mut with = item.clone();
    Decision { predicate: predicate.to_string(), is_met: true }.apply_to_item(&mut with);
    let mut without = item.clone();
    Decision { predicate: predicate.to_string(), is_met: false }.apply_to_item(&mut without);
    Some(quote!(#[cfg(#predicate)] #attribute #with #[cfg(not(#predicate))] #attribute #without))
}

/// Returns the first predicate on which it depends whether a function is distributed, is a hook, or takes the context.
fn first_open_predicate(item: &mut Item) -> Option<TokenStream> {
    for (attributes, signature) in functions(item) {
        if let Some(predicate) = predicate_of_own_attribute(attributes, signature) {
            return Some(predicate);
        }
        if let Some(predicate) = condition_to_decide(attributes) {
            return Some(predicate);
        }
    }
    None
}

fn functions(item: &mut Item) -> Vec<(&mut Vec<Attribute>, &mut Signature)> {
    let mut functions = Vec::new();
    match item {
        Item::Impl(item) => functions.extend(item.items.iter_mut().filter_map(|item| match item {
            ImplItem::Fn(function) => Some((&mut function.attrs, &mut function.sig)),
            _ => None,
        })),
        Item::Trait(item) => functions.extend(item.items.iter_mut().filter_map(|item| match item {
            TraitItem::Fn(function) => Some((&mut function.attrs, &mut function.sig)),
            _ => None,
        })),
        _ => {}
    }
    functions
}

/// Returns the predicate of the first `#[cfg_attr(..)]` around an attribute of this macro, on a function or its inputs.
fn predicate_of_own_attribute(attributes: &[Attribute], signature: &mut Signature) -> Option<TokenStream> {
    let first = |attributes: &[Attribute]| {
        let mut conditional = attributes.iter().filter_map(|attribute| attr::conditional(&attribute.meta));
        conditional.find(|(_, inner)| inner.iter().any(is_own)).map(|(predicate, _)| predicate)
    };
    first(attributes).or_else(|| attr::of_inputs(signature).find_map(|attributes| first(attributes)))
}

/// Returns `true` for an attribute of this macro, also within `#[cfg_attr(..)]`.
fn is_own(meta: &Meta) -> bool {
    let is_named = |name: &str| attr::has_name(meta.path(), name);
    attr::OF_METHODS.into_iter().chain([attr::CTX]).any(is_named)
        || attr::conditional(meta).is_some_and(|(_, inner)| inner.iter().any(is_own))
}

/// Returns the `#[cfg]` of a hook, of a method under `#[on_reply]`, or of one that lists types. That of any other
/// distributed method need not be decided: the generated code repeats it.
fn condition_to_decide(attributes: &[Attribute]) -> Option<TokenStream> {
    let is_hook =
        |attribute| !attr::is_mark(attribute) && attr::OF_METHODS.iter().any(|name| attr::is(attribute, name));
    if !attributes.iter().any(is_hook) && !attributes.iter().any(attr::has_list) {
        return None;
    }
    attr::condition(attributes).map(|condition| condition.0)
}

/// The value that one predicate is assumed to have. Predicates are compared by their text.
struct Decision {
    predicate: String,
    is_met: bool,
}

impl Decision {
    /// Rewrites the item for this value of the predicate: removes the functions that do not exist then, and resolves each
    /// `#[cfg_attr(..)]` with the predicate, on functions and on their inputs.
    fn apply_to_item(&self, item: &mut Item) {
        if let Item::Impl(item) = item {
            item.items.retain_mut(|item| match item {
                ImplItem::Fn(function) => self.keeps(&mut function.attrs),
                _ => true,
            });
        } else if let Item::Trait(item) = item {
            item.items.retain_mut(|item| match item {
                TraitItem::Fn(function) => self.keeps(&mut function.attrs),
                _ => true,
            });
        }
        // The methods of a protocol and of its impls are distributed without a mark.
        let has_marks = matches!(item, Item::Impl(item) if item.trait_.is_none());
        for (attributes, signature) in functions(item) {
            let is_marked = |attributes: &[Attribute]| attributes.iter().any(|attribute| is_own(&attribute.meta));
            let was_marked = is_marked(attributes);
            self.apply_to_attributes(attributes);
            for of_input in attr::of_inputs(signature) {
                self.apply_to_attributes(of_input);
                // The function is an ordinary one in this build, and its context an ordinary parameter.
                if has_marks && was_marked && !is_marked(attributes) {
                    of_input.retain(|attribute| !is_own(&attribute.meta));
                }
            }
        }
    }

    /// Returns `false` for a function whose `#[cfg]` is this predicate, if that is not met. If it is met, removes the
    /// `#[cfg]`, so that the next expansion does not split the item for it again.
    fn keeps(&self, attributes: &mut Vec<Attribute>) -> bool {
        if condition_to_decide(attributes).is_none_or(|predicate| predicate.to_string() != self.predicate) {
            return true;
        }
        let is_condition = |meta: &Meta| meta.path().is_ident("cfg");
        for mut attribute in std::mem::take(attributes) {
            if let Some((predicate, mut inner)) = attr::conditional(&attribute.meta) {
                inner.retain(|meta| !is_condition(meta));
                attribute = parse_quote!(#[cfg_attr(#predicate, #(#inner),*)]);
            }
            if !is_condition(&attribute.meta) {
                attributes.push(attribute);
            }
        }
        self.is_met
    }

    /// Replaces each `#[cfg_attr(..)]` with this predicate by the attributes within it, or by nothing.
    fn apply_to_attributes(&self, attributes: &mut Vec<Attribute>) {
        for attribute in std::mem::take(attributes) {
            match attr::conditional(&attribute.meta) {
                Some((predicate, inner)) if predicate.to_string() == self.predicate => {
                    if self.is_met {
                        attributes.extend(inner.into_iter().map(|meta| Attribute { meta, ..attribute.clone() }));
                    }
                }
                _ => attributes.push(attribute),
            }
        }
    }
}
