//! Parses an item so that each fragment of a `macro_rules!` keeps its meaning.
//!
//! A fragment such as `$v` in `$v * 2` arrives in an invisible group. rustc ignores that group once a macro has taken
//! the tokens around it apart. If `$v` is `1 + 2`, the result is then 5 instead of 6. So the bodies of functions are
//! never taken apart: each is *sealed* in a macro call before syn parses the item, and unsealed afterwards. Elsewhere,
//! a fragment gets real delimiters where it needs them.

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use quote::quote;
use syn::{
    Block, Expr, Item, Pat, Signature, Stmt, Type, TypeParen, TypePtr, TypeReference,
    parse::Parser,
    token,
    visit_mut::{self, VisitMut},
};

/// The name of the macro call that stands for a body during parsing. syn leaves the input of a macro as it is.
const SEALED: &str = "__distributed_actor_body";

/// Parses an item. The body of each function in it is one [`Expr::Verbatim`], unless it has inner attributes.
pub(crate) fn parse_item(tokens: TokenStream) -> syn::Result<Item> {
    let mut item = syn::parse2(prepared(tokens))?;
    Unseal.visit_item_mut(&mut item);
    Ok(item)
}

/// Returns the type with parentheses around the fragments that need them.
pub(crate) fn kept_whole(mut ty: Type) -> Type {
    Unseal.visit_type_mut(&mut ty);
    ty
}

/// Returns a block with these tokens, without taking them apart.
pub(crate) fn block(brace_token: token::Brace, tokens: TokenStream) -> Block {
    Block { brace_token, stmts: vec![Stmt::Expr(Expr::Verbatim(tokens), None)] }
}

/// Seals the bodies, and the blocks after a `=`. Puts parentheses around a fragment such as `A | B`, because syn drops
/// the invisible group of a pattern.
fn prepared(tokens: TokenStream) -> TokenStream {
    let mut done: Vec<TokenTree> = Vec::new();
    for tree in tokens {
        let tree = match tree {
            TokenTree::Group(group) => prepared_group(group, &done).into(),
            other => other,
        };
        done.push(tree);
    }
    done.into_iter().collect()
}

/// Prepares one group. The tokens `before` it show what kind of group it is.
fn prepared_group(group: Group, before: &[TokenTree]) -> Group {
    let follows = |sign| before.last().is_some_and(|last| is_sign(last, sign));
    let is_fragment = group.delimiter() == Delimiter::None;
    if let Some(body) = braces(&group)
        && (follows('=') || ends_with_signature(before))
    {
        if has_inner_attributes(&body) {
            return body;
        }
        let name = syn::Ident::new(SEALED, group.span());
        let mut sealed = Group::new(Delimiter::Brace, quote!(#name! #body));
        sealed.set_span(body.span());
        sealed
    } else if !is_fragment && (follows('#') || before.iter().rev().take(2).any(|tree| is_sign(tree, '!'))) {
        // An attribute, the input of a macro, or the rules of one.
        group
    } else if is_fragment && has_alternatives(&group) {
        Group::new(Delimiter::Parenthesis, group.stream())
    } else {
        let mut opened = Group::new(group.delimiter(), prepared(group.stream()));
        opened.set_span(group.span());
        opened
    }
}

/// Returns the group if it has braces, also from within a fragment.
fn braces(group: &Group) -> Option<Group> {
    match group.delimiter() {
        Delimiter::Brace => Some(group.clone()),
        Delimiter::None => match &Vec::from_iter(group.stream())[..] {
            [TokenTree::Group(inner)] => braces(inner),
            _ => None,
        },
        _ => None,
    }
}

/// Returns `true` if the body begins with `#![..]`. Such an attribute belongs to the function, so syn has to see it,
/// and the body cannot be sealed.
fn has_inner_attributes(body: &Group) -> bool {
    let start: Vec<_> = body.stream().into_iter().take(2).collect();
    matches!(&start[..], [first, second] if is_sign(first, '#') && is_sign(second, '!'))
}

/// Returns `true` if the tokens end with a function's signature, so that the braces after them are its body.
fn ends_with_signature(tokens: &[TokenTree]) -> bool {
    let is_start = |pair: &[TokenTree]| matches!(pair, [TokenTree::Ident(word), TokenTree::Ident(_)] if word == "fn");
    let start = tokens.windows(2).rposition(is_start);
    start.is_some_and(|start| syn::parse2::<Signature>(tokens[start..].iter().cloned().collect()).is_ok())
}

/// Returns `true` for a pattern such as `Ok(n) | Err(n)`.
fn has_alternatives(fragment: &Group) -> bool {
    matches!(Pat::parse_multi_with_leading_vert.parse2(fragment.stream()), Ok(Pat::Or(_)))
}

fn is_sign(tree: &TokenTree, sign: char) -> bool {
    matches!(tree, TokenTree::Punct(punct) if punct.as_char() == sign)
}

/// Unseals the bodies, and puts parentheses in place of invisible groups where they are needed.
struct Unseal;

impl VisitMut for Unseal {
    fn visit_block_mut(&mut self, sealed: &mut Block) {
        match &sealed.stmts[..] {
            [Stmt::Macro(call)] if call.mac.path.is_ident(SEALED) => {
                *sealed = block(sealed.brace_token, call.mac.tokens.clone());
            }
            _ => visit_mut::visit_block_mut(self, sealed),
        }
    }

    /// Removes the invisible groups. syn prints an expression with the parentheses that its tree needs, but would leave
    /// them out around such a group.
    fn visit_expr_mut(&mut self, expr: &mut Expr) {
        visit_mut::visit_expr_mut(self, expr);
        // To syn, the fragment of a `let` statement is an expression.
        if let Expr::Group(group) = expr
            && group.attrs.is_empty()
            && !matches!(*group.expr, Expr::Let(_))
        {
            *expr = std::mem::replace(&mut *group.expr, Expr::PLACEHOLDER);
        }
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        visit_mut::visit_type_reference_mut(self, reference);
        enclose_bounds(&mut reference.elem);
    }

    fn visit_type_ptr_mut(&mut self, pointer: &mut TypePtr) {
        visit_mut::visit_type_ptr_mut(self, pointer);
        enclose_bounds(&mut pointer.elem);
    }
}

/// Puts parentheses around a fragment such as `dyn A + B`.
fn enclose_bounds(ty: &mut Type) {
    let Type::Group(group) = ty else { return };
    let bounds = match &mut *group.elem {
        Type::TraitObject(it) => it.bounds.len(),
        Type::ImplTrait(it) => it.bounds.len(),
        inner => return enclose_bounds(inner),
    };
    if bounds > 1 {
        *ty = Type::Paren(TypeParen {
            attrs: Vec::new(),
            paren_token: token::Paren::default(),
            elem: group.elem.clone(),
        });
    }
}
