//! The shape of a type that borrows, such as `Option<&str>`, and the owned type that travels in its place.
//!
//! The macro sees only how a type is written, so it recognizes `Vec`, `Cow` and the others by their names.

use proc_macro2::Span;
use quote::{ToTokens, quote, quote_spanned};
use syn::{
    Expr, FnArg, GenericArgument, GenericParam, Ident, Lifetime, Path, PathArguments, Signature, Type, TypeImplTrait,
    TypeParamBound, WherePredicate, parse_quote,
    visit::{self, Visit},
    visit_mut::{self, VisitMut},
};

use crate::tokens::{arguments_of, ends, last_segment, mentions, peeled};

/// The collections whose items may borrow, each with the number of its type arguments.
const COLLECTIONS: [(&str, usize); 6] =
    [("Vec", 1), ("VecDeque", 1), ("BTreeSet", 1), ("HashSet", 1), ("BTreeMap", 2), ("HashMap", 2)];
/// The types without a size that have an owned form, beside slices, each with the name of that form.
const TEXTS: [(&str, &str); 4] = [("str", "String"), ("Path", "PathBuf"), ("OsStr", "OsString"), ("CStr", "CString")];

/// A type, taken apart as far as it borrows.
pub(crate) enum BorrowShape {
    /// A type that travels as it is. The checks report it if it borrows in a way that has no shape.
    Owned(Type),
    /// `&T`, for a `T` with a size.
    Reference(Box<BorrowShape>),
    /// `&str` or another of [`TEXTS`]: the type behind the `&`, and the name of its owned form.
    Text(Type, &'static str),
    /// `&[T]`
    Slice(Box<BorrowShape>),
    /// `Cow<'_, T>`, with the shape of `&T`.
    Cow(Box<BorrowShape>),
    /// `impl Into<T>`
    Into(Type),
    /// `impl AsRef<T>`, with `T` and the shape of `&T`.
    AsRef(Type, Box<BorrowShape>),
    /// `impl IntoIterator<Item = T>`
    Items(Box<BorrowShape>),
    Option(Path, Box<BorrowShape>),
    /// A `Result` or an alias of that name, with its value and perhaps its error.
    Result(Path, Vec<BorrowShape>),
    /// One of [`COLLECTIONS`], with its items, or its keys and values.
    Collection(Path, Vec<BorrowShape>),
    Tuple(Vec<BorrowShape>),
    Array(Box<BorrowShape>, Expr),
}

/// Where in a signature a type stands, which decides how long it may borrow.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum UsedAs {
    /// It may borrow for the time of the call.
    Parameter,
    /// It may borrow for `'static`.
    Result,
}

/// How an owned type is written.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Spelling {
    /// As a user would write it, so that the signatures of `&str` and `String` are equal.
    Plain,
    /// In a form that the user's own names cannot interfere with.
    Qualified,
}

impl BorrowShape {
    pub(crate) fn of(ty: &Type, used_as: UsedAs) -> Self {
        Self::borrowing(ty, used_as).unwrap_or_else(|| Self::Owned(ty.clone()))
    }

    pub(crate) fn is_owned(&self) -> bool {
        matches!(self, Self::Owned(_))
    }

    /// Returns the type that travels. Its new tokens have the position `at`.
    pub(crate) fn owned(&self, spelling: Spelling, at: Span) -> Type {
        let owned = |shape: &Self| shape.owned(spelling, at);
        let is_plain = spelling == Spelling::Plain;
        let at = Span::call_site().located_at(at);
        let generic = |path: &Path, arguments: &[&Self]| {
            let arguments = arguments.iter().map(|argument| owned(argument));
            quote_spanned!(at=> #path<#(#arguments),*>)
        };
        let tokens = match self {
            Self::Owned(ty) | Self::Into(ty) => return ty.clone(),
            Self::Reference(inner) | Self::Cow(inner) | Self::AsRef(_, inner) => return owned(inner),
            Self::Text(_, name) if is_plain => Ident::new(name, at).into_token_stream(),
            Self::Text(_, "String") => quote_spanned!(at=> ::std::string::String),
            // A type of the user may have the same name, and be its own owned form.
            Self::Text(ty, _) => quote_spanned!(at=> <#ty as ::std::borrow::ToOwned>::Owned),
            Self::Slice(item) | Self::Items(item) => {
                let item = owned(item);
                if is_plain { quote_spanned!(at=> Vec<#item>) } else { quote_spanned!(at=> ::std::vec::Vec<#item>) }
            }
            Self::Option(path, inner) => generic(path, &[inner]),
            Self::Result(path, parts) | Self::Collection(path, parts) => generic(path, &Vec::from_iter(parts)),
            Self::Tuple(parts) => {
                let parts = parts.iter().map(owned);
                quote_spanned!(at=> (#(#parts,)*))
            }
            Self::Array(item, length) => {
                let item = owned(item);
                quote_spanned!(at=> [#item; #length])
            }
        };
        parse_quote!(#tokens)
    }

    /// Returns `None` for a type that travels as it is.
    fn borrowing(ty: &Type, used_as: UsedAs) -> Option<Self> {
        let may_borrow = |lifetime: Option<&Lifetime>| {
            let is_static = lifetime.is_some_and(|lifetime| lifetime.ident == "static");
            match used_as {
                UsedAs::Parameter => !is_static,
                UsedAs::Result => is_static,
            }
        };
        // The shapes of these types, if at least one of them borrows.
        let all = |types: Vec<&Type>| {
            let shapes: Vec<_> = types.into_iter().map(|ty| Self::of(ty, used_as)).collect();
            if shapes.iter().all(Self::is_owned) { None } else { Some(shapes) }
        };
        let path = match peeled(ty) {
            Type::Reference(it) if it.mutability.is_none() && may_borrow(it.lifetime.as_ref()) => {
                return Self::behind_reference(&it.elem, used_as);
            }
            Type::ImplTrait(it) if used_as == UsedAs::Parameter => return Self::of_bounds(it),
            Type::Tuple(it) => return all(it.elems.iter().collect()).map(Self::Tuple),
            Type::Array(it) => return Some(Self::Array(Self::borrowing(&it.elem, used_as)?.into(), it.len.clone())),
            Type::Path(it) if it.qself.is_none() => &it.path,
            _ => return None,
        };
        // The shape keeps the path without its arguments, and `owned` adds the owned ones.
        let mut bare = path.clone();
        let last = bare.segments.last_mut()?;
        let PathArguments::AngleBracketed(written) = std::mem::take(&mut last.arguments) else { return None };
        let name = last.ident.to_string();
        let arguments = arguments_of(ty, &name);
        match (name.as_str(), &arguments[..], written.args.first()?) {
            ("Cow", [inner], GenericArgument::Lifetime(lifetime)) if lifetime.ident != "static" => {
                if used_as != UsedAs::Parameter {
                    return None;
                }
                Self::behind_reference(inner, used_as).map(|inner| Self::Cow(inner.into()))
            }
            // Some argument is not a type, but for example a lifetime.
            _ if arguments.len() != written.args.len() => None,
            ("Option", [inner], _) => Some(Self::Option(bare, Self::borrowing(inner, used_as)?.into())),
            ("Result", [_] | [_, _], _) if used_as == UsedAs::Result => Some(Self::Result(bare, all(arguments)?)),
            _ if COLLECTIONS.contains(&(&name, arguments.len())) => Some(Self::Collection(bare, all(arguments)?)),
            _ => None,
        }
    }

    /// Returns the shape of a reference to `ty`.
    fn behind_reference(ty: &Type, used_as: UsedAs) -> Option<Self> {
        let last = last_segment(ty);
        if let Some(last) = last
            && last.arguments.is_none()
            && let Some((_, owned)) = TEXTS.iter().find(|(name, _)| last.ident == name)
        {
            return Some(Self::Text(peeled(ty).clone(), owned));
        }
        match peeled(ty) {
            Type::Slice(slice) => Some(Self::Slice(Self::of(&slice.elem, used_as).into())),
            Type::TraitObject(_) => None,
            // A `&Context<..>` gets no shape: the checks report that it lacks `#[ctx]`.
            _ if last.is_some_and(|last| last.ident == "Context" && !last.arguments.is_none()) => None,
            ty => Some(Self::Reference(Self::of(ty, used_as).into())),
        }
    }

    /// Returns the shape of an `impl Trait` that one known type can stand for.
    fn of_bounds(ty: &TypeImplTrait) -> Option<Self> {
        ty.bounds.iter().find_map(|bound| {
            let TypeParamBound::Trait(bound) = bound else { return None };
            let last = bound.path.segments.last()?;
            let PathArguments::AngleBracketed(list) = &last.arguments else { return None };
            match (last.ident.to_string().as_str(), list.args.first()?) {
                ("Into", GenericArgument::Type(ty)) => Some(Self::Into(ty.clone())),
                ("AsRef", GenericArgument::Type(ty)) => match Self::behind_reference(ty, UsedAs::Parameter)? {
                    // A type with a size is not `AsRef` of itself.
                    Self::Reference(_) => None,
                    inner => Some(Self::AsRef(ty.clone(), inner.into())),
                },
                ("IntoIterator", GenericArgument::AssocType(item)) if item.ident == "Item" => {
                    let item = Self::of(&item.ty, UsedAs::Parameter);
                    // The method consumes the owned items, so nothing would remain for a reference to point to.
                    if item.depth() == 0 { Some(Self::Items(item.into())) } else { None }
                }
                _ => None,
            }
        })
    }

    /// Returns the types that a call clones.
    pub(crate) fn copied_types(&self) -> Vec<&Type> {
        match self {
            Self::Owned(_) => Vec::new(),
            Self::AsRef(_, inner) => inner.owned_parts(),
            _ if self.depth() > 0 => self.owned_parts(),
            _ => self.parts().iter().flat_map(Self::copied_types).collect(),
        }
    }

    fn owned_parts(&self) -> Vec<&Type> {
        match self {
            Self::Owned(ty) | Self::Into(ty) => vec![ty],
            _ => self.parts().iter().flat_map(Self::owned_parts).collect(),
        }
    }

    fn parts(&self) -> &[Self] {
        match self {
            Self::Owned(_) | Self::Into(_) | Self::Text(..) => &[],
            Self::Reference(inner)
            | Self::Slice(inner)
            | Self::Cow(inner)
            | Self::AsRef(_, inner)
            | Self::Items(inner)
            | Self::Option(_, inner)
            | Self::Array(inner, _) => std::slice::from_ref(inner),
            Self::Result(_, parts) | Self::Collection(_, parts) | Self::Tuple(parts) => parts,
        }
    }

    /// Returns how many references lie within each other in the value that the method gets: 1 for `Option<&str>`, and 2
    /// for `&[&str]`. An `impl Trait` has none, because the method gets the owned value.
    pub(crate) fn depth(&self) -> usize {
        match self {
            Self::Owned(_) | Self::Into(_) | Self::AsRef(..) | Self::Items(_) => 0,
            Self::Text(..) => 1,
            Self::Reference(inner) | Self::Slice(inner) => inner.depth() + 1,
            Self::Cow(inner) | Self::Option(_, inner) | Self::Array(inner, _) => inner.depth(),
            Self::Result(_, parts) | Self::Collection(_, parts) | Self::Tuple(parts) => {
                parts.iter().map(Self::depth).max().unwrap_or(0)
            }
        }
    }
}

/// Returns the position of a type, for the tokens of its owned form.
pub(crate) fn position(ty: &Type) -> Span {
    ends(ty).0
}

/// Returns the signature with `impl Into<String>` in place of a parameter `S: Into<String>`, and likewise for the other
/// bounds that have a shape. A parameter that is `listed` stays as it is.
pub(crate) fn with_impl_traits(signature: &Signature, listed: &[&Ident]) -> Signature {
    let mut signature = signature.clone();
    for parameter in signature.generics.clone().type_params() {
        if listed.contains(&&parameter.ident) {
            continue;
        }
        let is_about = |predicate: &WherePredicate| match predicate {
            WherePredicate::Type(it) => {
                matches!(peeled(&it.bounded_ty), Type::Path(ty) if ty.path.is_ident(&parameter.ident))
            }
            _ => false,
        };
        let mut bounds: Vec<_> = parameter.bounds.iter().cloned().collect();
        for predicate in signature.generics.where_clause.iter().flat_map(|clause| &clause.predicates) {
            if is_about(predicate)
                && let WherePredicate::Type(it) = predicate
            {
                bounds.extend(it.bounds.iter().cloned());
            }
        }
        let name = std::slice::from_ref(&parameter.ident);
        // The parentheses keep the bounds together behind a `&`.
        let Ok(replacement) = syn::parse2::<Type>(quote!((impl #(#bounds)+*))) else { continue };
        let is_only_in_inputs = mentions(&signature.inputs, name) && !mentions(&signature.output, name);
        if !is_only_in_inputs || BorrowShape::of(&replacement, UsedAs::Parameter).is_owned() {
            continue;
        }
        let mut generics = signature.generics.clone();
        let is_other = |other: &GenericParam| !matches!(other, GenericParam::Type(it) if it.ident == parameter.ident);
        generics.params = generics.params.iter().filter(|other| is_other(other)).cloned().collect();
        if let Some(clause) = &mut generics.where_clause {
            clause.predicates = clause.predicates.iter().filter(|other| !is_about(other)).cloned().collect();
        }
        let mut changed = Signature { generics, ..signature.clone() };
        for input in &mut changed.inputs {
            ReplaceParameter { parameter: &parameter.ident, replacement: &replacement }.visit_fn_arg_mut(input);
        }
        // The bounds of another parameter may need this one's name, and `Receiver<impl Into<u8>>` has no owned form.
        let mut search = FindParameter { parameter: &parameter.ident, is_found: false };
        search.visit_signature(&changed);
        if !search.is_found && (has_known_types(&changed) || !has_known_types(&signature)) {
            signature = changed;
        }
    }
    signature
}

/// Returns `true` if no `impl Trait` is left in the owned forms of the inputs.
pub(crate) fn has_known_types(signature: &Signature) -> bool {
    signature.inputs.iter().all(|input| {
        let FnArg::Typed(input) = input else { return true };
        let owned = BorrowShape::of(&input.ty, UsedAs::Parameter).owned(Spelling::Plain, Span::call_site());
        !mentions(owned, &[Ident::new("impl", Span::call_site())])
    })
}

/// Looks for a path that begins with a generic parameter.
struct FindParameter<'a> {
    parameter: &'a Ident,
    is_found: bool,
}

impl Visit<'_> for FindParameter<'_> {
    fn visit_path(&mut self, path: &Path) {
        if path.segments.first().is_some_and(|first| first.ident == *self.parameter) {
            self.is_found = true;
        }
        visit::visit_path(self, path);
    }
}

/// Replaces each use of a generic parameter in a type.
struct ReplaceParameter<'a> {
    parameter: &'a Ident,
    replacement: &'a Type,
}

impl VisitMut for ReplaceParameter<'_> {
    fn visit_type_mut(&mut self, ty: &mut Type) {
        match ty {
            Type::Path(path) if path.qself.is_none() && path.path.is_ident(self.parameter) => {
                *ty = self.replacement.clone()
            }
            _ => visit_mut::visit_type_mut(self, ty),
        }
    }
}
