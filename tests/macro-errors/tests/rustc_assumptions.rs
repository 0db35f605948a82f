//! What `expand/numbers.rs` of the macro assumes about rustc, which promises none of it.
//!
//! Each actor here has one impl, and a module of its own. So it compiles with any number, and the tests read that number.

use distributed_actor::{__macro::NumberedOwnImpl, distributed_actor};

fn number<A: NumberedOwnImpl<NUMBER>, const NUMBER: usize>(_actor: A) -> usize {
    NUMBER
}

mod first {
    pub(super) struct Shop;

    #[super::distributed_actor]
    impl Shop {}
}

mod second {
    pub(super) struct Shop;

    // The path gives this impl another label, so its number does not depend on its span.
    #[super::distributed_actor]
    impl self::Shop {}
}

#[test]
fn rustc_keeps_the_static_of_a_macro_between_the_expansions_of_a_crate() {
    assert_ne!(number(first::Shop), number(second::Shop));
}

#[test]
fn rustc_expands_attributes_in_the_order_of_the_source() {
    assert!(number(first::Shop) < number(second::Shop));
}

macro_rules! tills {
    ($($module:ident)*) => {$(
        mod $module {
            pub(super) struct Till;

            #[super::distributed_actor]
            impl Till {}
        }
    )*};
}

tills!(left right);
tills!(spare);

#[test]
fn the_debug_text_of_a_call_site_differs_between_expansions_at_one_position() {
    assert_ne!(number(left::Till), number(right::Till));
    assert_ne!(number(left::Till), number(spare::Till));
}

/// `actor-testkit`, which is compiled before this crate, has an actor of this name.
struct Worker;

#[distributed_actor]
impl self::Worker {}

#[test]
fn rustc_loads_a_macro_anew_for_each_crate() {
    assert_eq!(number(Worker), 0);
}
