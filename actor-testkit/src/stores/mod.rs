//! A test suite that every store for entities must pass: see [`store_contract!`](crate::store_contract!).

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    reason = "these are tests: they report by panicking, and are named as sentences"
)]

mod entries;
mod keys;
mod requests;
mod rows;

pub use self::{entries::*, keys::*, rows::*};

/// Generates the tests of the contract for a [`StateStore`](actor_entity::StateStore).
///
/// The argument is an expression that opens a store without entities, and is evaluated once for each test. It may use
/// `.await`. The tests of `keys`, `vacant` and `entries` pass for a store that keeps their defaults.
///
/// ```
/// # mod tests {
/// use actor_entity::MemoryStore;
///
/// actor_testkit::store_contract!(MemoryStore::new());
/// # }
/// ```
///
/// Tests of a store that needs a server can be ignored by default:
/// `store_contract!(#[ignore = "needs a server"] MyStore::connect("..").await);`
#[macro_export]
macro_rules! store_contract {
    (#[$ignore:meta] $open:expr) => {
        $crate::store_contract! { @ $ignore; $open }
    };
    ($open:expr) => {
        $crate::store_contract! { @ cfg(test); $open }
    };
    (@ $attribute:meta; $open:expr) => {
        $crate::__store_tests! {
            $attribute; $open;
            a_new_entity_has_no_state_and_a_saved_one_has_its_latest
            a_former_owner_can_neither_save_nor_release
            an_entity_with_an_owner_is_taken_over_only_by_its_epoch
            epochs_rise_even_after_a_release
            each_row_of_a_batch_has_its_own_result
            one_claimer_wins_each_epoch
            reminders_are_found_in_the_order_of_their_time
            pages_have_each_due_entity_of_a_kind_once
            keys_may_be_any_text
            keys_are_listed_by_prefix_in_the_order_of_their_bytes
            only_entities_with_a_state_are_listed
            a_former_owner_cannot_write_after_its_row_was_removed
            vacant_rows_are_found_until_they_are_released
            entries_are_written_with_their_change_or_not_at_all
            entries_follow_their_edits_in_order
            pages_have_each_entry_once_and_end_with_a_takeover
            entries_go_with_their_row
        }
    };
}

/// Generates the tests for each case.
#[doc(hidden)]
#[macro_export]
macro_rules! __store_tests {
    ($attribute:meta; $open:expr; $($case:ident)*) => {
        $(
            #[test]
            #[$attribute]
            fn $case() {
                $crate::stores::run(async { $crate::stores::$case(::std::sync::Arc::new($open)).await });
            }
        )*
    };
}

/// Runs a case on several threads.
#[doc(hidden)]
pub fn run(case: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(case);
}
