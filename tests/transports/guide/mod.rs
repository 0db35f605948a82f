//! The transport of `docs/writing-a-transport.md` passes the conformance suite.

include!("program.rs");

#[test]
fn the_page_shows_this_program_and_it_runs() {
    let page = include_str!("../../../docs/writing-a-transport.md");
    assert!(page.contains(&format!("```rust\n{}```\n", include_str!("program.rs"))));
    main().unwrap();
}
