//! The macro's error messages in programs that need an optional part. They are in `ui/`.
//!
//! `UPDATE_EXPECT=1 cargo test --workspace --test optional each_misuse` writes the texts anew.

#[path = "../support/compile_errors.rs"]
mod compile_errors;

#[test]
fn each_misuse_of_an_optional_part_is_an_error_that_says_what_to_write_instead() {
    assert!(compile_errors::check_folder("ui", &["--workspace", "--test", "optional"]) >= 2);
}
