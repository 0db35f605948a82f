//! The macro's error messages: `ui/` has one program for each misuse, with the expected text beside it.
//!
//! `UPDATE_EXPECT=1 cargo test --test macro_errors` writes the texts anew.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

#[path = "../../support/compile_errors.rs"]
mod compile_errors;

#[test]
fn each_misuse_is_an_error_that_says_what_to_write_instead() {
    assert!(compile_errors::check_folder("tests/ui", &["--test", "macro_errors"]) >= 40);
}
