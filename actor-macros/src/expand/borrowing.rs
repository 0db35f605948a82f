//! Converts between the types that a method declares and the owned ones that travel.
//!
//! Borrowed arguments exist only at the two ends of a call. The proxy makes them owned ([`caller_side`]), and the thunk
//! lends them to the method again ([`lend`]).

use proc_macro2::{Ident, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::{GenericParam, Generics, LifetimeParam, Path};

use super::common::Common;
use crate::{
    model::Method,
    shape::{self, BorrowShape},
    tokens,
};

/// Generates three pieces of a function that takes the arguments of `method` from a caller: its lifetimes, its
/// parameters, and the tuple of their owned forms.
pub(crate) fn caller_side(common: &Common<'_>, method: &Method) -> (Generics, TokenStream, TokenStream) {
    let mut generics = Generics::default();
    generics.params.extend(method.lifetimes.iter().cloned().map(LifetimeParam::new).map(GenericParam::Lifetime));
    let parameters = method.parameters().map(|parameter| {
        let name = &parameter.name;
        let ty = common.spelled_out(&parameter.declared);
        quote!(#name: #ty)
    });
    let owned = method.parameters().map(|parameter| {
        let name = &parameter.name;
        own(common, &parameter.shape, &quote!(#name), Held::ByValue)
    });
    (generics, quote!(#(#parameters),*), quote!((#(#owned,)*)))
}

/// Generates the owned form of what `method` has returned.
pub(crate) fn returned(common: &Common<'_>, method: &Method, value: &TokenStream) -> TokenStream {
    method.returned.as_ref().map_or_else(|| value.clone(), |shape| own(common, shape, value, Held::ByValue))
}

/// Generates the statements that shadow the owned `variable` with the argument that the method gets.
///
/// A reference needs a place to point to. So `&[&str]` takes two steps: first a `Vec<&str>`, and then the slice.
pub(crate) fn lend(common: &Common<'_>, shape: &BorrowShape, variable: &Ident) -> TokenStream {
    let steps = (1..=shape.depth()).map(|level| lend_step(common, shape, level, &quote!((&#variable))));
    quote!(#(let #variable = #steps;)*)
}

/// Whether an expression is a value of its shape, which can be moved, or a reference to one, which has to be cloned.
#[derive(Clone, Copy, PartialEq)]
enum Held {
    ByValue,
    ByReference,
}

/// Generates the owned form of `value`.
fn own(common: &Common<'_>, shape: &BorrowShape, value: &TokenStream, held: Held) -> TokenStream {
    let inner = |shape: &BorrowShape, value: &TokenStream| own(common, shape, value, held);
    let item = quote!(__item);
    let support = &common.support;
    let is_reference = held == Held::ByReference;
    let moved = if is_reference { quote!(#support::copied(#value)) } else { value.clone() };
    let pointee = if is_reference { quote!((*#value)) } else { value.clone() };
    match shape {
        BorrowShape::Owned(ty) if is_reference => copy(common, "copied", ty, value),
        BorrowShape::Owned(_) => moved,
        BorrowShape::Reference(shape) => own(common, shape, &pointee, Held::ByReference),
        BorrowShape::Text(..) => quote!(::std::borrow::ToOwned::to_owned(#pointee)),
        BorrowShape::Slice(shape) => match &**shape {
            BorrowShape::Owned(ty) => copy(common, "copied_slice", ty, &pointee),
            shape => collect(&vec(), 1, &pointee, &item, &own(common, shape, &item, Held::ByReference)),
        },
        // `into_owned` would leave the inner references, as in `Cow<[&str]>`.
        BorrowShape::Cow(shape) if shape.depth() > 1 => {
            own(common, shape, &quote!(::core::ops::Deref::deref(&#moved)), Held::ByValue)
        }
        BorrowShape::Cow(_) => quote!(::std::borrow::Cow::into_owned(#moved)),
        BorrowShape::Into(ty) => {
            let ty = common.spelled_out(ty);
            quote!(::core::convert::Into::<#ty>::into(#moved))
        }
        BorrowShape::AsRef(ty, shape) => {
            let ty = common.spelled_out(ty);
            own(common, shape, &quote!(::core::convert::AsRef::<#ty>::as_ref(&#value)), Held::ByValue)
        }
        BorrowShape::Items(shape) => collect(&vec(), 1, &moved, &item, &own(common, shape, &item, Held::ByValue)),
        BorrowShape::Result(_, parts) => {
            let mut result = moved;
            for (map, part) in [quote!(map), quote!(map_err)].into_iter().zip(parts) {
                if !part.is_owned() {
                    let owned = own(common, part, &item, Held::ByValue);
                    result = quote!(::core::result::Result::#map(#result, |#item| #owned));
                }
            }
            result
        }
        _ => map_parts(shape, value, held, &inner),
    }
}

/// Generates one step of [`lend`], which makes the references of one `level`. The innermost have level 1. `value` is a
/// reference to the result of the step before.
fn lend_step(common: &Common<'_>, shape: &BorrowShape, level: usize, value: &TokenStream) -> TokenStream {
    let inner = |shape: &BorrowShape, value: &TokenStream| lend_step(common, shape, level, value);
    let item = quote!(__item);
    let support = &common.support;
    let is_now = shape.depth() == level;
    match shape {
        BorrowShape::Owned(ty) => copy(common, "copied", ty, value),
        // An earlier step has finished this part.
        _ if shape.depth() < level => quote!(#support::copied(#value)),
        BorrowShape::Reference(_) if is_now => value.clone(),
        BorrowShape::Reference(shape) => inner(shape, value),
        BorrowShape::Text(ty, _) => quote!(::core::borrow::Borrow::<#ty>::borrow(#value)),
        BorrowShape::Slice(_) if is_now => quote!(::std::vec::Vec::as_slice(#value)),
        BorrowShape::Slice(shape) => collect(&vec(), 1, value, &item, &inner(shape, &item)),
        BorrowShape::Cow(shape) if is_now => {
            let borrowed = inner(shape, value);
            quote!(::std::borrow::Cow::Borrowed(#borrowed))
        }
        BorrowShape::Cow(shape) => inner(shape, value),
        _ => map_parts(shape, value, Held::ByReference, &inner),
    }
}

/// Generates an option, a collection, a tuple or an array, with each part of `value` converted.
fn map_parts(
    shape: &BorrowShape,
    value: &TokenStream,
    held: Held,
    convert: &dyn Fn(&BorrowShape, &TokenStream) -> TokenStream,
) -> TokenStream {
    let item = quote!(__item);
    let is_reference = held == Held::ByReference;
    let tuple = |parts: &[BorrowShape]| {
        let names: Vec<_> = (0..parts.len()).map(|index| format_ident!("__part{index}")).collect();
        let converted = parts.iter().zip(&names).map(|(part, name)| convert(part, &quote!(#name)));
        (quote!((#(#names,)*)), quote!((#(#converted,)*)))
    };
    match shape {
        BorrowShape::Option(_, inner) => {
            let converted = convert(inner, &item);
            let as_ref = is_reference.then(|| quote!(.as_ref()));
            quote!(#value #as_ref.map(|#item| #converted))
        }
        BorrowShape::Array(inner, _) => {
            let converted = convert(inner, &item);
            let each_ref = is_reference.then(|| quote!(.each_ref()));
            quote!(#value #each_ref.map(|#item| #converted))
        }
        BorrowShape::Collection(path, parts) => {
            let (pattern, converted) = match &parts[..] {
                [only] => (item.clone(), convert(only, &item)),
                parts => tuple(parts),
            };
            collect(path, parts.len(), value, &pattern, &converted)
        }
        BorrowShape::Tuple(parts) => {
            let (pattern, converted) = tuple(parts);
            quote!((match #value { #pattern => #converted }))
        }
        _ => value.clone(),
    }
}

/// Generates a collection of type `into`, which has that many type `arguments`. Each of the `items` is bound to
/// `pattern`, and becomes `item`.
fn collect(
    into: &Path,
    arguments: usize,
    items: &TokenStream,
    pattern: &TokenStream,
    item: &TokenStream,
) -> TokenStream {
    let arguments = std::iter::repeat_n(quote!(_), arguments);
    quote!(::core::iter::IntoIterator::into_iter(#items).map(|#pattern| #item).collect::<#into<#(#arguments),*>>())
}

/// Generates the call of a function that clones. If `ty` is not `Clone`, rustc points at it.
fn copy(common: &Common<'_>, function: &str, ty: &syn::Type, value: &TokenStream) -> TokenStream {
    let at = shape::position(ty);
    let support = tokens::located(common.support.clone(), at);
    let function = Ident::new(function, at);
    let ty = common.spelled_out(ty);
    quote_spanned!(at=> #support::#function::<#ty>(#value))
}

fn vec() -> Path {
    syn::parse_quote!(::std::vec::Vec)
}
