//! The macro's error messages: `ui/` has one program for each misuse, with the expected text beside it.
//!
//! `TRYBUILD=overwrite cargo test -p macro-errors` writes the texts anew.

#[test]
fn each_misuse_is_an_error_that_says_what_to_write_instead() {
    let cases = trybuild::TestCases::new();
    cases.compile_fail("tests/ui/*.rs");
    cases.compile_fail("tests/ui/process/*.rs");
    cases.compile_fail("tests/ui/protobuf/*.rs");
}
