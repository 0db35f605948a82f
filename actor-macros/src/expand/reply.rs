//! The return type of a method: a value, or a `Result` with a value and the method's own error.
//!
//! The error travels in a *form*: as it is if it can be encoded, and otherwise for example as its text. The compiler
//! chooses the form, and names it by a number: see `system/error_form.rs` of `actor-core`.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{GenericArgument, Generics, Ident, PathArguments, Type, TypeParamBound, WherePredicate, parse_quote};

use super::common::{Common, MethodNames};
use crate::{editor, model::Method, tokens};

/// How the macro finds out whether a method returns a `Result`.
pub(crate) enum ReturnKind<'a> {
    /// rustc decides, and sees through aliases. This works only if the type mentions no generic parameter.
    Probed,
    Value,
    /// The return type is a `Result`. Contains the types of the value and the error, if they are written in the source.
    Result(Option<(&'a Type, &'a Type)>),
}

/// Decides whether a method returns a `Result`. A generic type counts as one only if it is named `Result`, or if the
/// method has the option `result`.
pub(crate) fn kind<'a>(common: &Common<'_>, method: &'a Method) -> ReturnKind<'a> {
    let written = method.result.as_ref().and_then(written_result);
    if method.options.result {
        ReturnKind::Result(written)
    } else if method.result.is_none() {
        ReturnKind::Value
    } else if !is_generic(common, declared(common, method)) {
        ReturnKind::Probed
    } else if method.result.as_ref().is_some_and(|ty| tokens::is_named(ty, "Result")) {
        ReturnKind::Result(written)
    } else {
        ReturnKind::Value
    }
}

/// Returns the declared type, with `Self` replaced.
pub(crate) fn declared(common: &Common<'_>, method: &Method) -> TokenStream {
    method.result.as_ref().map_or_else(|| quote!(()), |ty| common.spelled_out(ty))
}

/// Generates the constant expression that is `true` if the method returns a `Result`.
pub(crate) fn is_result(common: &Common<'_>, method: &Method) -> TokenStream {
    match kind(common, method) {
        ReturnKind::Probed => probe(common, declared(common, method)),
        ReturnKind::Value => quote!(false),
        ReturnKind::Result(_) => quote!(true),
    }
}

/// Returns the type that implements `Reply`.
pub(crate) fn reply(common: &Common<'_>, method: &Method) -> TokenStream {
    let MethodNames { is_result, form, .. } = MethodNames::of(method);
    reply_with(common, method, &is_result, &form)
}

/// Returns that type, given the constants with the values of [`is_result`] and [`form`].
pub(crate) fn reply_with(common: &Common<'_>, method: &Method, is_result: &Ident, form: &Ident) -> TokenStream {
    let support = &common.support;
    let is_result = editor::const_argument(is_result);
    let form = editor::const_argument(form);
    let declared = declared(common, method);
    if method.options.local {
        return quote!(#support::LocalReply<#declared, #is_result>);
    }
    quote!(#support::ReplyOf<#declared, #is_result, #form>)
}

/// Returns the impl whose functions convert the error of what the method has returned.
pub(crate) fn conversion(common: &Common<'_>, method: &Method) -> TokenStream {
    let support = &common.support;
    let MethodNames { is_result, form, .. } = MethodNames::of(method);
    let is_result = editor::const_argument(&is_result);
    let form = editor::const_argument(&form);
    let declared = declared(common, method);
    quote!(<#support::As<#declared, #is_result> as #support::InForm<#form>>)
}

/// Generates a block that is `true` if `ty` is a `Result`, under any name.
pub(crate) fn probe(common: &Common<'_>, ty: impl ToTokens) -> TokenStream {
    let support = &common.support;
    quote!({ use #support::NotResult as _; <#support::Probe<#ty>>::IS_RESULT })
}

/// Generates the number of the form in which the method's error travels. With 0, it travels as it is, or there is none.
pub(crate) fn form(common: &Common<'_>, method: &Method) -> TokenStream {
    let Common { support, system, actor, .. } = common;
    let Some(result) = with_same_error(common, method) else {
        return quote!(0);
    };
    if method.options.local {
        return quote!(#support::local_error_form!(#result));
    }
    if !is_generic(common, system) {
        return quote!(#support::error_form!(#support::RequirementIn<#system>, #result, true));
    }
    // The requirement of a generic system is not known, so postcard stands in for it. An actor keeps the type of its
    // error, which the real requirement may be able to encode.
    let may_replace = actor.is_protocol;
    quote!(#support::error_form!(#support::Postcard, #result, #may_replace))
}

/// Generates the call that tells a `MethodInfo` how to find the code and the text of the method's error, if it may have one.
pub(crate) fn error_rules(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let Common { support, system, .. } = common;
    let result = with_same_error(common, method)?;
    if method.options.local {
        return Some(quote!(.with_error_rules(#support::error_rules!(#result))));
    }
    // As in `form`, postcard stands in for a requirement that is not known.
    let requirement =
        if is_generic(common, system) { quote!(#support::Postcard) } else { quote!(#support::RequirementIn<#system>) };
    Some(quote!(.with_error_rules(#support::error_rules!(#result, #requirement))))
}

/// Returns `false` if the method's error travels as it is, whatever its type.
pub(crate) fn may_convert(common: &Common<'_>, method: &Method) -> bool {
    with_same_error(common, method).is_some()
}

/// Returns a type without generic parameters whose error has the same form. A constant can ask only about such a type.
fn with_same_error(common: &Common<'_>, method: &Method) -> Option<TokenStream> {
    let result = method.result.as_ref()?;
    let support = &common.support;
    let concrete = |ty: &Type| {
        let ty = common.spelled_out(ty);
        if is_generic(common, &ty) { None } else { Some(ty) }
    };
    // Replaces the arguments that are generic.
    let with_stand_ins = |ty: &Type, stand_ins: &[Type]| {
        let Type::Path(mut ty) = tokens::peeled(ty).clone() else { return None };
        let PathArguments::AngleBracketed(list) = &mut ty.path.segments.last_mut()?.arguments else { return None };
        for (argument, stand_in) in list.args.iter_mut().zip(stand_ins) {
            if is_generic(common, common.spelled_out(&*argument)) {
                *argument = GenericArgument::Type(stand_in.clone());
            }
        }
        concrete(&Type::Path(ty))
    };
    if let Some(result) = concrete(result) {
        return Some(result);
    }
    // In `Result<T, E>`, only the error matters.
    if let Some((_, error)) = written_result(result) {
        let error = match concrete(error) {
            Some(error) => error,
            None if tokens::is_named(error, "CallError") => {
                let stand_ins = [parse_quote!(::core::primitive::u8), parse_quote!(#support::SystemError)];
                with_stand_ins(error, &stand_ins)?
            }
            None => return None,
        };
        return Some(quote!(::core::result::Result<(), #error>));
    }
    // What remains is an alias such as `io::Result<T>`, whose error only the compiler knows.
    if !tokens::is_named(result, "Result")
        || may_project(&common.generics, result)
        || may_project(&method.generics.declared, result)
    {
        return None;
    }
    // With the lifetime, rustc does not check the alias's bounds on the stand-in.
    let any: Type = parse_quote!(#support::AnyValue<'__any>);
    let result = with_stand_ins(result, std::slice::from_ref(&any))?;
    Some(quote!(for<'__any> fn(#any) -> #result))
}

/// Returns `true` if an alias of `Result` may name an associated type of its argument, such as `T::Error`, which a
/// stand-in does not have. That is assumed if the alias is not from a well-known module, and the argument has a bound
/// that is not well known.
fn may_project(generics: &Generics, alias: &Type) -> bool {
    const PLAIN_MODULES: [&str; 4] = ["anyhow", "color_eyre", "eyre", "io"];
    const PLAIN_TRAITS: [&str; 19] = [
        "Clone",
        "Copy",
        "Debug",
        "Default",
        "Deserialize",
        "DeserializeOwned",
        "Display",
        "Eq",
        "Error",
        "From",
        "Hash",
        "Into",
        "Ord",
        "PartialEq",
        "PartialOrd",
        "Send",
        "Serialize",
        "Sync",
        "Unpin",
    ];
    let Type::Path(path) = tokens::peeled(alias) else { return false };
    let [argument] = tokens::arguments_of(alias, "Result")[..] else { return false };
    let Type::Path(argument) = tokens::peeled(argument) else { return false };
    if path.path.segments.iter().any(|segment| PLAIN_MODULES.iter().any(|name| segment.ident == name)) {
        return false;
    }
    let declared = generics.type_params().filter(|parameter| argument.path.is_ident(&parameter.ident));
    let predicates = generics.where_clause.iter().flat_map(|clause| &clause.predicates);
    let in_where_clause = predicates.filter_map(|predicate| match predicate {
        WherePredicate::Type(it) if tokens::text(&it.bounded_ty) == tokens::text(argument) => Some(&it.bounds),
        _ => None,
    });
    let mut bounds = declared.map(|parameter| &parameter.bounds).chain(in_where_clause).flatten();
    bounds.any(|bound| match bound {
        TypeParamBound::Trait(bound) => {
            bound.path.segments.last().is_some_and(|last| !PLAIN_TRAITS.iter().any(|name| last.ident == name))
        }
        _ => false,
    })
}

fn is_generic(common: &Common<'_>, tokens: impl ToTokens) -> bool {
    tokens::mentions(tokens, &common.parameters)
}

/// Returns the value and the error of a type that is written as `Result<T, E>`.
pub(crate) fn written_result(ty: &Type) -> Option<(&Type, &Type)> {
    match tokens::arguments_of(ty, "Result")[..] {
        [value, error] => Some((value, error)),
        _ => None,
    }
}
