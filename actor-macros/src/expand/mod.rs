//! Generates code from the model.
//!
//! `actor.rs`, `extension.rs`, `protocol.rs` and `implementation.rs` each expand one kind of item. The other files
//! generate pieces for them. In generated code, `#support` is the module `__macro` of `actor-core`, which has all that
//! the code uses.
//!
//! A macro sees no types, so the generated code asks the compiler. A *probe* such as `<Probe<T>>::IS_RESULT` has an
//! inherent constant that exists only if `T` meets a bound. Otherwise the constant of a trait applies, which the code
//! imports with `use .. as _`. A probe works only on a type without generic parameters.
//!
//! | topic | files |
//! |---|---|
//! | the methods of further impls and of protocols on one reference | `chain.rs`, `numbers.rs` |
//! | one dispatch table from several impls | `table.rs`, `extension.rs` |
//! | protocols, and the instances of generic ones | `protocol.rs`, `instance.rs` |
//! | generic methods | `../method_generics.rs`, `generic_method.rs`, `twins.rs` |
//! | the bounds that users name for generic callers | `named_list.rs`, `reference.rs` |
//! | a `fn` for a protocol's `async fn` | `answer.rs` |
//! | borrowed arguments | `../shape.rs`, `borrowing.rs` |
//! | errors that cannot be encoded, and the codes of errors | `reply.rs` |
//! | methods under `#[local]` | `info.rs` |
//! | the expansion for rust-analyzer | `../editor.rs`, `editor_chain.rs` |
//! | items from `macro_rules!`, and attributes in `#[cfg_attr]` | `../fragments.rs`, `../conditional.rs` |

mod actor;
mod answer;
mod assertions;
mod borrowing;
mod chain;
mod common;
mod constructor;
mod editor_chain;
mod extension;
mod generic;
mod generic_method;
mod hooks;
mod implementation;
mod info;
mod instance;
mod message;
mod method;
mod named_list;
mod numbers;
mod on_reply;
mod own_impl;
mod protocol;
mod proxy;
mod reference;
mod reply;
mod table;
mod twins;

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, quote};
use syn::{Attribute, Ident, ImplItemFn, Item, ItemImpl, TraitItemFn, visit_mut::VisitMut};

use crate::{attr, conditional, diagnostics::Errors, fragments, model::ActorOptions, parse};

/// Expands `#[distributed_actor(options)] item`.
pub(crate) fn distributed_actor(written: TokenStream, item: TokenStream) -> TokenStream {
    let mut errors = Errors::default();
    let options = attr::actor_options(written.clone(), &mut errors);
    let support = common::support(&options);
    let mut parsed = fragments::parse_item(item.clone());
    // Errors in the options are dropped here. The expansion of the item that remains reports them.
    if let Ok(item) = &mut parsed
        && let Some(both) = conditional::split(item, &quote!(#[#support::distributed_actor(#written)]))
    {
        return both;
    }
    let expansion = match parsed {
        Ok(Item::Impl(item)) if item.trait_.is_none() => inherent(item, options, &mut errors),
        Ok(Item::Impl(mut item)) => match parse::implementation(&mut item, options, &mut errors) {
            Some(implementation) => implementation::expand(item, &implementation),
            None => item.into_token_stream(),
        },
        Ok(Item::Trait(mut item)) => match parse::protocol(&mut item, options, &mut errors) {
            Some(protocol) => protocol::expand(item, &protocol),
            None => item.into_token_stream(),
        },
        Ok(mut other) => {
            not_an_actor(&other, &mut errors);
            RemoveOwnAttributes.visit_item_mut(&mut other);
            other.into_token_stream()
        }
        Err(error) => {
            errors.add(error);
            item
        }
    };
    let errors = errors.into_tokens();
    quote!(#expansion #errors)
}

/// Expands a `#[distributed]` that no `#[distributed_actor]` has removed: an error.
pub(crate) fn misplaced(item: TokenStream) -> TokenStream {
    let message = "`#[distributed]` is for the methods of an `impl` under `#[distributed_actor]`";
    let error = syn::Error::new(Span::call_site(), message).to_compile_error();
    let item = match syn::parse2::<ImplItemFn>(item.clone()) {
        Ok(mut function) => {
            RemoveOwnAttributes.visit_impl_item_fn_mut(&mut function);
            function.into_token_stream()
        }
        Err(_) => item,
    };
    quote!(#error #item)
}

/// Returns the user's impl and the code generated for it. Invalid parts are left out, so that rustc does not report
/// them a second time.
fn inherent(mut item: ItemImpl, options: ActorOptions, errors: &mut Errors) -> TokenStream {
    let Some(actor) = parse::actor(&mut item, options, errors) else { return item.into_token_stream() };
    if actor.options.extend.is_some() {
        let expansion = extension::expand(&actor);
        return quote!(#item #expansion);
    }
    let (bound, expansion) = actor::expand(&actor);
    if let Some(bound) = bound {
        item.generics.make_where_clause().predicates.push(bound);
    }
    quote!(#item #expansion)
}

/// Reports that the attribute is on an item that is neither an impl nor a trait.
fn not_an_actor(item: &Item, errors: &mut Errors) {
    let on_the_type = |errors: &mut Errors, name: &Ident| {
        errors.at(name, format!("put `#[distributed_actor]` on `impl {name} {{ .. }}`, not on the type"));
    };
    match item {
        Item::Struct(item) => on_the_type(errors, &item.ident),
        Item::Enum(item) => on_the_type(errors, &item.ident),
        Item::Union(item) => on_the_type(errors, &item.ident),
        _ => errors.add(syn::Error::new(Span::call_site(), "put `#[distributed_actor]` on the `impl` of an actor")),
    }
}

/// Removes this macro's attributes from methods, so that rustc does not report them as unknown.
struct RemoveOwnAttributes;

impl RemoveOwnAttributes {
    fn method(attributes: &mut Vec<Attribute>, signature: &mut syn::Signature) {
        for name in attr::OF_METHODS {
            attr::take(attributes, name);
        }
        attr::take_contexts(signature);
    }
}

impl VisitMut for RemoveOwnAttributes {
    fn visit_impl_item_fn_mut(&mut self, function: &mut ImplItemFn) {
        Self::method(&mut function.attrs, &mut function.sig);
    }

    fn visit_trait_item_fn_mut(&mut self, function: &mut TraitItemFn) {
        Self::method(&mut function.attrs, &mut function.sig);
    }
}
