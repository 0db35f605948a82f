//! Finds the `async fn`s that cannot await. They run like a `fn`, without a future on the heap.
//!
//! Any macro may hide an await, so only those of the standard library and of logging count as free of one.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use quote::ToTokens;
use syn::{Attribute, ImplItemFn};

/// The macros that await only if their input does. Like the lists below, it is separated by spaces.
const STANDARD_MACROS: &str = "assert assert_eq assert_ne cfg concat dbg debug_assert debug_assert_eq debug_assert_ne eprint \
    eprintln format format_args matches panic print println stringify todo unimplemented unreachable vec write writeln";
/// The macros of these crates are known by their paths.
const CRATES: &str = "alloc core log std tracing";
/// These may stand before a negation in parentheses, which looks like the call of a macro.
const KEYWORDS: &str = "if match return while";
/// The attributes that are not macros, or belong to this one.
const ATTRIBUTES: &str = "allow cfg cold deny deprecated distributed doc expect forbid inline must_use warn";

/// Returns `false` if the body of `function` is known to have no await. `outer` are the attributes of its impl.
pub(crate) fn may_await(function: &ImplItemFn, outer: &[Attribute]) -> bool {
    let is_known = |attribute: &Attribute| attribute.path().get_ident().is_some_and(|name| is_in(ATTRIBUTES, name));
    // An unknown attribute may be a macro that adds an await to the body.
    let has_unknown_attribute = !outer.iter().chain(&function.attrs).all(is_known);
    has_unknown_attribute || has_await(function.block.to_token_stream())
}

fn has_await(tokens: TokenStream) -> bool {
    let tokens = flattened(tokens);
    tokens.iter().enumerate().any(|(index, token)| match token {
        TokenTree::Ident(ident) => ident == "await",
        TokenTree::Group(group) => calls_unknown_macro(&tokens[..index]) || has_await(group.stream()),
        TokenTree::Punct(_) | TokenTree::Literal(_) => false,
    })
}

/// Returns the tokens without the invisible groups of `macro_rules!`, one of which may hold the path of a macro.
fn flattened(tokens: TokenStream) -> Vec<TokenTree> {
    let trees = tokens.into_iter().flat_map(|tree| match tree {
        TokenTree::Group(group) if group.delimiter() == Delimiter::None => flattened(group.stream()),
        tree => vec![tree],
    });
    trees.collect()
}

/// Returns `true` if a group after these tokens is the input of a macro that may await.
fn calls_unknown_macro(before: &[TokenTree]) -> bool {
    use TokenTree::{Ident, Punct};
    let [path @ .., Ident(name), Punct(bang)] = before else { return false };
    let is_path =
        |tokens: &[TokenTree]| matches!(tokens, [.., Punct(a), Punct(b)] if a.as_char() == ':' && b.as_char() == ':');
    if bang.as_char() != '!' {
        return false;
    }
    match path {
        // `tracing::info!` is known, but `own::tracing::info!` may be any macro.
        [outer @ .., Ident(krate), _, _] if is_path(path) => is_path(outer) || !is_in(CRATES, krate),
        _ => !is_in(STANDARD_MACROS, name) && !is_in(KEYWORDS, name),
    }
}

fn is_in(names: &str, ident: &proc_macro2::Ident) -> bool {
    names.split_whitespace().any(|name| ident == name)
}

#[cfg(test)]
mod tests {
    fn may_await(attributes: &str, body: &str) -> bool {
        super::may_await(&syn::parse_str(&format!("{attributes} async fn method(&self) {{ {body} }}")).unwrap(), &[])
    }

    #[test]
    fn a_body_without_an_await_or_an_unknown_macro_cannot_await() {
        for body in ["self.sum += 1", r#"format!("{}", vec![1].len())"#, "if !(a != (b)) { tracing::info!(a) }"] {
            assert!(!may_await("#[inline] #[distributed]", body), "{body}");
        }
    }

    #[test]
    fn an_await_is_found_wherever_it_may_hide() {
        let bodies = ["a.await", "println!(\"{}\", a.await)", "join!(a)", "tokio::select! { a = b => () }"];
        for body in bodies.into_iter().chain(["vec![own!()]", "own::format!()", "own::log::info!()", "info!()"]) {
            assert!(may_await("", body), "{body}");
        }
        for attribute in ["#[timeout(1)]", "#[cfg_attr(test, timeout)]", "#[own::inline]"] {
            assert!(may_await(attribute, "1"), "{attribute}");
        }
    }
}
