//! Lets the impl of a protocol write `fn` for an `async fn`.
//!
//! The macro does not see the trait when it expands the impl. So the protocol declares which of its methods return
//! futures, each `fn` of the impl gets a return type that depends on that, and the compiler chooses: see
//! `system/answer.rs` of `actor-core`.

use std::mem;

use proc_macro2::{Ident, Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::{
    Attribute, FnArg, ImplItem, ImplItemFn, ItemImpl, ItemTrait, Pat, PatParen, PathSegment, ReturnType, Signature,
    TraitItem, Type, parse_quote, spanned::Spanned,
};

use super::{
    common::{Common, support, unbounded},
    method,
};
use crate::{attr, check, fragments, model::Implementation, tokens};

/// Attributes that mean the same on a rewritten function. Any other one may be a macro that reads the signature.
const PLAIN_ATTRIBUTES: [&str; 9] = ["allow", "cfg", "cold", "deny", "doc", "expect", "inline", "skip", "warn"];

/// Types that are no futures, whatever their arguments are.
const PLAIN_TYPES: [&str; 13] = [
    "ActorRef",
    "Arc",
    "BTreeMap",
    "BTreeSet",
    "Delegated",
    "HashMap",
    "HashSet",
    "Option",
    "Result",
    "Streaming",
    "String",
    "Vec",
    "VecDeque",
];

/// Generates the impls that say which methods of a protocol return futures. Takes the trait after its `async fn`s were rewritten.
pub(crate) fn declarations(item: &ItemTrait, common: &Common<'_>) -> TokenStream {
    let support = &common.support;
    let protocol = common.protocol();
    let generics = unbounded(&common.codec_generics);
    let mut declarations = TokenStream::new();
    for item in &item.items {
        let TraitItem::Fn(function) = item else { continue };
        let condition = attr::condition(&function.attrs);
        let hash = hash(&function.sig.ident);
        let is_async = matches!(&function.sig.output, ReturnType::Type(_, ty) if is_impl_future(ty));
        declarations.extend(quote! {
            #condition
            #[automatically_derived]
            impl #generics #support::Declares<#hash> for dyn #protocol {
                type IsAsync = #support::Flag<#is_async>;
            }
        });
    }
    declarations
}

fn is_impl_future(ty: &Type) -> bool {
    matches!(tokens::peeled(ty), Type::ImplTrait(future) if check::output_of_future(future).is_some())
}

/// Lets each `fn` of an impl return a future if its protocol wants one. In doubt, a function stays as it is.
pub(crate) fn adapt(item: &mut ItemImpl, implementation: &Implementation) {
    // An impl that mentions this lint names the types of its futures on purpose.
    let names_futures =
        |attributes: &[Attribute]| tokens::mentions(quote!(#(#attributes)*), &[format_ident!("refining_impl_trait")]);
    for each in &mut item.items {
        if let ImplItem::Fn(function) = each
            && function.sig.asyncness.is_none()
            && has_plain_attributes(function)
            && !names_futures(&item.attrs)
            && !names_futures(&function.attrs)
            && let Some(is_future) = is_future(&function.sig, implementation)
        {
            adapt_function(function, &is_future, implementation);
        }
    }
}

fn has_plain_attributes(ImplItemFn { attrs, sig, .. }: &ImplItemFn) -> bool {
    let is_plain = |name: &PathSegment| PLAIN_ATTRIBUTES.iter().any(|plain| name.ident == plain);
    let are_plain = attrs.iter().all(|attribute| attribute.path().segments.last().is_some_and(is_plain));
    let has_attribute = |input: &FnArg| matches!(input, FnArg::Typed(input) if !input.attrs.is_empty());
    are_plain && !sig.inputs.iter().any(has_attribute)
}

/// Generates a constant that says whether a function returns a future. `None` if no constant can tell.
fn is_future(signature: &Signature, implementation: &Implementation) -> Option<TokenStream> {
    let Implementation { generics, options, .. } = implementation;
    let ReturnType::Type(_, ty) = &signature.output else { return Some(quote!(false)) };
    // An `impl Trait` cannot be the argument of a probe, and a macro may hide one. `!` is not a stable type.
    if tokens::mentions(ty, &[Ident::new("impl", Span::call_site())]) || tokens::text(ty).contains('!') {
        return None;
    }
    // A constant cannot name these.
    let mut generic = vec![format_ident!("Self")];
    for generics in [generics, &signature.generics] {
        generic.extend(tokens::parameter_names(generics));
        generic.extend(generics.lifetimes().map(|parameter| parameter.lifetime.ident.clone()));
    }
    let support = support(options);
    match tokens::last_segment(ty).map(|segment| &segment.ident) {
        None => Some(quote!(false)),
        Some(name) if tokens::mentions(ty, &generic) => {
            let is_plain = generic.contains(name) || PLAIN_TYPES.iter().any(|plain| name == plain);
            if is_plain { Some(quote!(false)) } else { None }
        }
        Some(_) => Some(
            quote!({ #[allow(unused_imports)] use #support::NotFuture as _; <#support::MaybeFuture<#ty>>::IS_FUTURE }),
        ),
    }
}

/// Gives a function the return type that the compiler chooses.
///
/// The body moves into a closure, so that `return` and `?` keep their meaning. The closure takes the parameters, which
/// are therefore dropped in the usual order.
fn adapt_function(function: &mut ImplItemFn, is_future: &TokenStream, implementation: &Implementation) {
    let signature = &mut function.sig;
    let protocol = &implementation.protocol;
    let result: Type = match &signature.output {
        ReturnType::Default => parse_quote!(()),
        ReturnType::Type(_, ty) => (**ty).clone(),
    };
    let at = match &signature.output {
        ReturnType::Default => signature.ident.span(),
        ReturnType::Type(_, ty) => ty.span(),
    };
    let mut names = Vec::new();
    let mut patterns = Vec::new();
    for input in &mut signature.inputs {
        let FnArg::Typed(input) = input else { continue };
        let name = method::argument(names.len());
        let pattern = mem::replace(&mut *input.pat, parse_quote!(#name));
        patterns.push(match pattern {
            // A parameter `_` lives until the function returns. Within the closure's tuple, it needs a name for that.
            Pat::Wild(_) => quote!(#name),
            Pat::Paren(PatParen { pat, .. }) => quote!(#pat),
            pattern => quote!(#pattern),
        });
        names.push(name);
    }
    // Errors point to the user's type, and lints still know that a macro has written the rest.
    let at = Span::call_site().located_at(at);
    let hash = hash(&signature.ident);
    let body = &function.block;
    let here = tokens::located(support(&implementation.options), at);
    let output = quote_spanned!(at=> -> #here::Answer<#protocol, #hash, #is_future, #result>);
    signature.output = parse_quote!(#output);
    let answer = quote_spanned!(at=> #here::answer((#(#names,)*), move |(#(#patterns,)*)| -> #result #body));
    function.block = fragments::block(body.brace_token, answer);
}

/// Returns the FNV-1a hash of a method's name. It stands for the name as a const argument, which cannot be a string.
fn hash(method: &Ident) -> u64 {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in tokens::plain_name(method).bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    }
    hash
}
