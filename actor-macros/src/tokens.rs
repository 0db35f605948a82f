//! Helpers for tokens: their spans, types as text, and types with `Self` replaced.
//!
//! A span has a position, at which rustc reports errors, and a hygiene, which says where a name is resolved. [`ident`]
//! and [`repeated_ident`] take only the position from the user's code. [`located`] takes both.

use proc_macro2::{Delimiter, Group, Ident, Spacing, Span, TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{
    GenericArgument, GenericParam, Generics, PathArguments, PathSegment, Type, TypeGroup, TypeParen, ext::IdentExt,
};

use crate::editor;

/// Returns the name without `r#`.
pub(crate) fn plain_name(ident: &Ident) -> String {
    ident.unraw().to_string()
}

/// Returns `text` as an identifier at the position of `at`, resolved where the macro was called.
pub(crate) fn ident(text: &str, at: Span) -> Ident {
    Ident::new(text, Span::call_site().located_at(at))
}

/// Does what [`ident`] does for a name from the user's code, and keeps its `r#`.
pub(crate) fn repeated_ident(ident: &Ident) -> Ident {
    let mut repeated = ident.clone();
    // For a generated name, the editor offers the attribute as a second definition.
    if !editor::is_active() {
        repeated.set_span(Span::call_site().located_at(ident.span()));
    }
    repeated
}

/// Returns the type without parentheses, and without the invisible groups that `macro_rules!` puts around fragments.
pub(crate) fn peeled(mut ty: &Type) -> &Type {
    while let Type::Group(TypeGroup { elem, .. }) | Type::Paren(TypeParen { elem, .. }) = ty {
        ty = elem;
    }
    ty
}

/// Does what [`peeled`] does, for a type that is changed.
pub(crate) fn peeled_mut(ty: &mut Type) -> &mut Type {
    match ty {
        Type::Group(TypeGroup { elem, .. }) | Type::Paren(TypeParen { elem, .. }) => peeled_mut(elem),
        ty => ty,
    }
}

/// Returns the last segment of a type that is written as a path.
pub(crate) fn last_segment(ty: &Type) -> Option<&PathSegment> {
    match peeled(ty) {
        Type::Path(ty) => ty.path.segments.last(),
        _ => None,
    }
}

/// Returns `true` if the type is written with this name, under any path.
pub(crate) fn is_named(ty: &Type, name: &str) -> bool {
    last_segment(ty).is_some_and(|segment| segment.ident == name)
}

/// Returns `true` if the type is written with generic arguments.
pub(crate) fn has_arguments(ty: &Type) -> bool {
    last_segment(ty).is_some_and(|segment| !segment.arguments.is_none())
}

/// Returns the type arguments of a type that is written as `name<..>`, and nothing for any other type.
pub(crate) fn arguments_of<'a>(ty: &'a Type, name: &str) -> Vec<&'a Type> {
    let arguments = last_segment(ty).filter(|segment| segment.ident == name).map(|segment| &segment.arguments);
    let Some(PathArguments::AngleBracketed(list)) = arguments else { return Vec::new() };
    let types = list.args.iter().filter_map(|argument| match argument {
        GenericArgument::Type(ty) => Some(ty),
        _ => None,
    });
    types.collect()
}

/// Returns the names of the type and const parameters.
pub(crate) fn parameter_names(generics: &Generics) -> Vec<Ident> {
    let name = |parameter: &GenericParam| match parameter {
        GenericParam::Type(parameter) => Some(parameter.ident.clone()),
        GenericParam::Const(parameter) => Some(parameter.ident.clone()),
        GenericParam::Lifetime(_) => None,
    };
    generics.params.iter().filter_map(name).collect()
}

/// Returns `tokens` with every span set to `at`, so that rustc points there.
pub(crate) fn located(tokens: TokenStream, at: Span) -> TokenStream {
    let relocate = |mut tree: TokenTree| {
        if let TokenTree::Group(group) = &tree {
            tree = Group::new(group.delimiter(), located(group.stream(), at)).into();
        }
        // Its span says which crate `$crate` is.
        let is_crate = matches!(&tree, TokenTree::Ident(ident) if ident == "$crate");
        tree.set_span(if is_crate { tree.span().located_at(at) } else { at });
        tree
    };
    tokens.into_iter().map(relocate).collect()
}

/// Returns the first and the last span of `tokens`. Stable Rust cannot join spans, so generated code begins with the
/// one and ends with the other to make rustc underline all of `tokens`.
pub(crate) fn ends(tokens: impl ToTokens) -> (Span, Span) {
    let mut spans = tokens.into_token_stream().into_iter().map(|tree| tree.span());
    let first = spans.next().unwrap_or_else(Span::call_site);
    (first, spans.last().unwrap_or(first))
}

/// Returns `tokens` with `Self` replaced by `actor`.
pub(crate) fn without_self(tokens: impl ToTokens, actor: &TokenStream) -> TokenStream {
    let mut out = TokenStream::new();
    let mut trees = tokens.into_token_stream().into_iter().peekable();
    while let Some(tree) = trees.next() {
        match tree {
            TokenTree::Ident(ident) if ident == "Self" => {
                let actor = located(actor.clone(), ident.span());
                // `Self::N` becomes `<Cache<T>>::N`, because `Cache<T>::N` is not an expression.
                let path_goes_on = matches!(
                    trees.peek(),
                    Some(TokenTree::Punct(next)) if next.as_char() == ':' && next.spacing() == Spacing::Joint
                );
                out.extend(if path_goes_on { quote!(<#actor>) } else { actor });
            }
            // Other groups stay closed, and so keep their fragments whole: see `fragments.rs`.
            TokenTree::Group(group) if mentions(group.stream(), &[Ident::new("Self", group.span())]) => {
                let mut replaced = Group::new(group.delimiter(), without_self(group.stream(), actor));
                replaced.set_span(group.span());
                out.extend([TokenTree::from(replaced)]);
            }
            other => out.extend([other]),
        }
    }
    out
}

/// Returns `tokens` with `ty` in place of a generic parameter. `module::T` and `Iterator<T = u8>` do not name the parameter `T`.
pub(crate) fn with_argument(tokens: TokenStream, parameter: &Ident, ty: &Type) -> TokenStream {
    let trees: Vec<_> = tokens.into_iter().collect();
    let is_sign = |index: usize, sign| matches!(trees.get(index), Some(TokenTree::Punct(it)) if it.as_char() == sign);
    let is_separator = |index: usize| is_sign(index, ':') && is_sign(index + 1, ':');
    let mut out = TokenStream::new();
    for (index, tree) in trees.iter().enumerate() {
        let is_other_name = index.checked_sub(2).is_some_and(is_separator) || is_sign(index + 1, '=');
        match tree {
            TokenTree::Ident(ident) if ident == parameter && !is_other_name => {
                out.extend(if is_separator(index + 1) { quote!(<#ty>) } else { quote!(#ty) });
            }
            TokenTree::Group(group) if mentions(group.stream(), std::slice::from_ref(parameter)) => {
                let mut replaced = Group::new(group.delimiter(), with_argument(group.stream(), parameter, ty));
                replaced.set_span(group.span());
                out.extend([TokenTree::from(replaced)]);
            }
            other => out.extend([other.clone()]),
        }
    }
    out
}

/// Returns `true` if `tokens` contain one of `names`.
pub(crate) fn mentions(tokens: impl ToTokens, names: &[Ident]) -> bool {
    tokens.into_token_stream().into_iter().any(|tree| match tree {
        TokenTree::Ident(ident) => names.contains(&ident),
        TokenTree::Group(group) => mentions(group.stream(), names),
        _ => false,
    })
}

/// Returns the tokens of a type as text with uniform spacing, such as `Result<Vec<u8>, E>`.
pub(crate) fn text(tokens: impl ToTokens) -> String {
    let mut text = TypeWriter::default();
    text.write(tokens.into_token_stream(), Delimiter::None);
    text.out
}

/// Writes the tokens of a type. Their own `to_string` may space them differently in each version of the compiler.
#[derive(Default)]
struct TypeWriter {
    out: String,
}

impl TypeWriter {
    fn write(&mut self, tokens: TokenStream, delimiter: Delimiter) {
        let is_tuple = delimiter == Delimiter::Parenthesis;
        let mut trees = tokens.into_iter().peekable();
        let mut commas = 0;
        while let Some(tree) = trees.next() {
            match tree {
                TokenTree::Group(group) => self.group(&group),
                TokenTree::Ident(ident) => self.word(&ident.to_string()),
                TokenTree::Literal(literal) => self.word(&literal.to_string()),
                TokenTree::Punct(punct) => {
                    let next = trees.peek();
                    let closes = next.is_none_or(|next| matches!(next, TokenTree::Punct(p) if p.as_char() == '>'));
                    match punct.as_char() {
                        // A trailing comma is dropped, except in `(A,)`, where it makes the tuple.
                        ',' if closes && is_tuple && commas == 0 => self.out.push(','),
                        ',' if closes => {}
                        ',' => {
                            commas += 1;
                            self.out.push_str(", ");
                        }
                        ';' => self.out.push_str("; "),
                        '\'' if self.out.ends_with(char::is_alphanumeric) => self.out.push_str(" '"),
                        sign @ ('+' | '=') => self.out.extend([' ', sign, ' ']),
                        // The two halves of `->`.
                        '-' if punct.spacing() == Spacing::Joint => self.out.push_str(" -"),
                        '>' if self.out.ends_with(" -") => self.out.push_str("> "),
                        // A colon that is no half of `::`.
                        ':' if punct.spacing() == Spacing::Alone && !self.out.ends_with(':') => self.out.push_str(": "),
                        sign => self.out.push(sign),
                    }
                }
            }
        }
    }

    fn group(&mut self, group: &Group) {
        let (open, close) = match group.delimiter() {
            Delimiter::Parenthesis => ("(", ")"),
            Delimiter::Bracket => ("[", "]"),
            Delimiter::Brace => ("{", "}"),
            Delimiter::None => ("", ""),
        };
        if ["dyn", "mut", "const", "as", "impl"].iter().any(|keyword| self.ends_with_word(keyword)) {
            self.out.push(' ');
        }
        self.out.push_str(open);
        self.write(group.stream(), group.delimiter());
        self.out.push_str(close);
    }

    fn word(&mut self, word: &str) {
        let follows_word = self.out.ends_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | '>' | ')' | ']'));
        if follows_word {
            self.out.push(' ');
        }
        self.out.push_str(word);
    }

    fn ends_with_word(&self, word: &str) -> bool {
        self.out.strip_suffix(word).is_some_and(|rest| !rest.ends_with(|c: char| c.is_alphanumeric() || c == '_'))
    }
}

/// Returns `true` if a function takes `&mut self`.
pub(crate) fn takes_mut_self(signature: &syn::Signature) -> bool {
    let receiver = signature.receiver().map(|receiver| &receiver.kind);
    matches!(receiver, Some(syn::ReceiverKind::Reference(_, _, Some(_))))
}
