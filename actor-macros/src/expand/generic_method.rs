//! Expands what a generic method or constructor needs beyond an ordinary one.
//!
//! Its marker has the method's generic parameters, and one generic impl runs it. So a caller's types are inferred as for the
//! method itself. Each list becomes a trait that only its types implement, and that selects the instance's description.
//! The tables have one entry for each instance. A local method without lists has one entry, which runs nothing.

use std::borrow::Cow;

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{Generics, Ident, WherePredicate, parse_quote};

use super::{
    common::{Common, MethodNames, without_self},
    reply,
};
use crate::{editor, method_generics::TypeList, model::Method, tokens};

/// Returns the [`Common`] for the code of one method, in which its own parameters count as generic.
pub(crate) fn within<'c, 'a>(common: &'c Common<'a>, method: &Method) -> Cow<'c, Common<'a>> {
    let mut common = Cow::Borrowed(common);
    if method.is_generic() {
        common.to_mut().parameters.extend(method.generics.names());
    }
    common
}

/// Returns `outer` with the method's own parameters, and with the bounds that calling the user's function needs.
pub(crate) fn declared(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    if !method.is_generic() {
        return outer.clone();
    }
    let mut generics = without_self(&method.generics.declared, &common.ty);
    generics.params.extend(outer.params.iter().cloned());
    let predicates = &mut generics.make_where_clause().predicates;
    predicates.extend(outer.where_clause.iter().flat_map(|clause| clause.predicates.clone()));
    for syn::TypeParam { ident, .. } in method.generics.declared.type_params() {
        predicates.push(parse_quote!(#ident: ::core::marker::Send + 'static));
    }
    for ty in copied_types(common, method) {
        predicates.push(parse_quote!(#ty: ::core::clone::Clone));
    }
    predicates.extend(shared_across_awaits(common, method));
    generics
}

/// Returns the bounds with which the future of a method can hold references to its generic arguments.
pub(crate) fn shared_across_awaits(common: &Common<'_>, method: &Method) -> Vec<WherePredicate> {
    if method.asynchronous.is_none() || !method.is_generic() {
        return Vec::new();
    }
    copied_types(common, method)
        .iter()
        .map(|ty| parse_quote!(#ty: ::core::marker::Send + ::core::marker::Sync))
        .collect()
}

/// Returns the generic types that the method borrows, and of which a call makes a copy.
fn copied_types(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let own = method.generics.names();
    let copied = method.parameters().flat_map(|parameter| parameter.shape.copied_types());
    copied.filter(|ty| tokens::mentions(ty, &own)).map(|ty| common.spelled_out(ty)).collect()
}

/// Returns the [`declared`] generics, with the bounds that the types are listed, and that all values of a call can travel.
pub(crate) fn bounded(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    let mut generics = declared(common, outer, method);
    if !method.is_generic() {
        return generics;
    }
    let Common { support, system, .. } = common;
    let predicates = &mut generics.make_where_clause().predicates;
    for list in &method.options.lists {
        let parameter = &list.parameter;
        let name = list_trait(method, list);
        predicates.push(parse_quote!(#parameter: #name));
    }
    for ty in carried_types(common, method) {
        predicates.push(parse_quote!(#ty: ::core::marker::Send + 'static));
        if !method.options.local {
            predicates.push(parse_quote!(#support::RequirementIn<#system>: #support::Codec<#ty>));
        }
    }
    generics
}

/// Returns the [`bounded`] generics for a function that makes a call. It also has the parameters whose arguments it converts.
pub(crate) fn of_proxy(common: &Common<'_>, outer: &Generics, method: &Method) -> Generics {
    let mut generics = bounded(common, outer, method);
    if method.is_generic() {
        let of_callers = without_self(&method.generics.of_callers, &common.ty);
        // The method's parameters come first, so that they keep their places in a caller's turbofish.
        generics.params = of_callers.params.into_iter().chain(outer.params.iter().cloned()).collect();
        let predicates = &mut generics.make_where_clause().predicates;
        for predicate in of_callers.where_clause.into_iter().flat_map(|clause| clause.predicates) {
            // rustc refuses a second `?Sized`.
            if predicates.iter().all(|known| tokens::text(known) != tokens::text(&predicate)) {
                predicates.push(predicate);
            }
        }
    }
    generics
}

/// Returns the types of the arguments and results that depend on generic parameters. `assertions.rs` checks the others.
fn carried_types(common: &Common<'_>, method: &Method) -> Vec<TokenStream> {
    let support = &common.support;
    let mut types: Vec<_> = method.parameters().map(|parameter| common.spelled_out(&parameter.ty)).collect();
    let declared = reply::declared(common, method);
    let MethodNames { is_result, form, .. } = MethodNames::of(method);
    let is_result = editor::const_argument(&is_result);
    let form = editor::const_argument(&form);
    let reply = quote!(#support::ReplyOf<#declared, #is_result, #form>);
    if method.options.spawn {
        let system = &common.system;
        types.push(quote!(<#system as #support::ActorSystem>::ActorId));
    } else {
        types.push(quote!(<#reply as #support::Carried>::Value));
    }
    if matches!(reply::kind(common, method), reply::ReturnKind::Result(_)) || !method.options.spawn {
        types.push(quote!(<#reply as #support::Carried>::Error));
    }
    types.retain(|ty| !common.is_concrete(ty));
    types
}

/// Returns the `impl Method` behind which a proxy hides the marker of a generic method.
///
/// rustc forgets all lifetimes when it checks that a caller's future is `Send`. It could then not prove the bounds of the marker's
/// impl for a type such as `&'static str`. A protocol has a lifetime itself, so there the opaque type would fail that check.
pub(crate) fn opaque_marker(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let Common { support, ty, actor, .. } = common;
    if !method.is_generic() || actor.is_protocol {
        return None;
    }
    // `use<..>` has to name all parameters.
    if method.parameters().any(|parameter| tokens::mentions(&parameter.declared, &[format_ident!("impl")])) {
        return None;
    }
    let parameters = [&common.generics, &method.generics.of_callers].map(tokens::parameter_names).concat();
    let arguments = common.arguments(method);
    let reply = reply::reply(common, method);
    let of_view = if actor.options.extend.is_some() { quote!(__Rest) } else { TokenStream::new() };
    Some(quote!(impl #support::Method<#ty, Args = #arguments, Reply = #reply> + use<#(#parameters,)* #of_view>))
}

/// Generates the trait of each list, and its impls.
pub(crate) fn list_traits(common: &Common<'_>, method: &Method) -> TokenStream {
    let mut traits = TokenStream::new();
    for list in &method.options.lists {
        let name = list_trait(method, list);
        let parameter = &list.parameter;
        let listed: Vec<_> = list.types.iter().map(tokens::text).collect();
        // The message is a format string.
        let listed = listed.join(", ").replace('{', "{{").replace('}', "}}");
        let message = format!("`{{Self}}` is not in the list of `{}`: `for {parameter} in [{listed}]`", method.name());
        let types = list.types.iter().map(|ty| common.spelled_out(ty));
        let indexes = 0..list.types.len();
        traits.extend(quote! {
            #[doc(hidden)]
            #[diagnostic::on_unimplemented(message = #message, label = "use a listed type, or add this one to the list")]
            pub trait #name {
                const __INDEX: ::core::primitive::usize;
            }
            #(#[automatically_derived] impl #name for #types { const __INDEX: ::core::primitive::usize = #indexes; })*
        });
    }
    traits
}

fn list_trait(method: &Method, list: &TypeList) -> Ident {
    let parameter = tokens::plain_name(&list.parameter);
    tokens::ident(&format!("__Listed{parameter}_{}", method.name()), list.parameter.span())
}

/// Generates the reference to the description of the instance that the generic parameters stand for.
pub(crate) fn info(method: &Method) -> TokenStream {
    let infos = method.instances().into_iter().map(|instance| MethodNames::info(method, &instance));
    if !method.has_lists() {
        return quote!(#(&#infos)*);
    }
    let mut index = quote!(0);
    for list in &method.options.lists {
        let parameter = &list.parameter;
        let name = list_trait(method, list);
        let length = list.types.len();
        index = quote!((#index) * #length + <#parameter as #name>::__INDEX);
    }
    quote!([#(&#infos),*][#index])
}
