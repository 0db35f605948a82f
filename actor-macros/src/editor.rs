//! Recognizes rust-analyzer, which gets a simpler expansion than rustc. `.ci/editor` checks the editor's answers.
//!
//! The editor needs the types of calls, and runs nothing. It differs from rustc in these ways:
//!
//! - It evaluates a const argument only if that is a literal or a name. A block, even `{ NAME }`, matches any value.
//! - It cannot resolve the type from `numbers::chosen`. An impl for that type hides the methods of all actors.
//! - In a block, it ignores the `#[cfg]` of a macro call that declares items.
//! - One process expands the impls of all crates, in any order, and again after each edit. So the number of an impl
//!   says nothing about other impls: they may be gone, or come later. Only their marks count.

use std::{env, sync::LazyLock};

use proc_macro2::{Ident, TokenStream};
use quote::quote;

/// Returns `true` if rust-analyzer has loaded the macro, which it does in the program `rust-analyzer-proc-macro-srv`.
///
/// `cfg(rust_analyzer)` is not set for crates from a registry, and rustc could inherit a variable of the environment.
pub(crate) fn is_active() -> bool {
    static IS_ACTIVE: LazyLock<bool> = LazyLock::new(|| {
        let Ok(program) = env::current_exe() else { return false };
        program.file_name().is_some_and(|name| name.to_string_lossy().starts_with("rust-analyzer"))
    });
    *IS_ACTIVE
}

/// Returns a constant as a generic argument. rustc gets braces, so that it does not take a type of the same name.
pub(crate) fn const_argument(name: &Ident) -> TokenStream {
    if is_active() { quote!(#name) } else { quote!({ #name }) }
}

/// Returns `code` for rustc, and nothing for the editor.
pub(crate) fn only_for_rustc(code: TokenStream) -> TokenStream {
    if is_active() { TokenStream::new() } else { code }
}
