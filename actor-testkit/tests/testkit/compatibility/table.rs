//! Each row of the table in `docs/upgrades.md` is a case.

use actor_testkit::__private::check_compatible;
use distributed_actor::{Streaming, distributed_actor};
use serde::{Deserialize, Serialize};

use super::{Check, verdict, versions::*};

#[derive(Serialize, Deserialize)]
struct Page {
    first: Option<u32>,
}

#[derive(Serialize, Deserialize)]
struct Book(String);

#[derive(Serialize, Deserialize)]
struct Novel(String);

#[derive(Serialize, Deserialize)]
enum Two {
    Title,
    Author,
}

#[derive(Serialize, Deserialize)]
enum Three {
    Title,
    Author,
    Year,
}

/// Declares versions of one protocol.
macro_rules! protocols {
    ($($version:ident { $($methods:tt)* })*) => {$(
        #[allow(non_upper_case_globals, reason = "it stands for a module")]
        const $version: Check = {
            #[distributed_actor(name = "Shelf")]
            trait Shelf { $($methods)* }
            check_compatible::<dyn Shelf>
        };
    )*};
}

protocols! {
    first { fn find(&self, from: u32, to: u32); }
    optional_parameter { fn find(&self, from: u32, to: u32, limit: Option<u32>); }
    struct_parameter { fn find(&self, from: u32, to: u32, page: Page); }
    required_parameter { fn find(&self, from: u32, to: u32, limit: u32); }
    optional_end { fn find(&self, from: u32, to: Option<u32>); }
    takes_two { fn sort(&self, order: Two); }
    takes_three { fn sort(&self, order: Three); }
    parameter_renamed { fn find(&self, start: u32, to: u32); }
    swapped { fn find(&self, to: u32, from: u32); }
    two_methods { fn find(&self, from: u32, to: u32); fn count(&self) -> u32; }
    method_renamed { fn search(&self, from: u32, to: u32); }
    method_with_name { #[distributed(name = "Shelf::find")] fn search(&self, from: u32, to: u32); }
    plain_method { fn put(&self, item: Book); }
    one_listed { #[distributed(for T in [Book])] fn put<T>(&self, item: T); }
    other_listed { #[distributed(for T in [Novel])] fn put<T>(&self, item: T); }
    two_listed { #[distributed(for T in [Book, u8])] fn put<T>(&self, item: T); }
    plain_and_listed {
        fn put(&self, item: Book);
        #[distributed(for T in [u8])] fn put_any<T>(&self, item: T);
    }
    numbers { fn all(&self) -> Result<Streaming<u32>, u32>; }
    other_items { fn all(&self) -> Result<Streaming<String>, u32>; }
    other_error { fn all(&self) -> Result<Streaming<u32>, String>; }
}

#[distributed_actor]
trait Moved {
    fn find(&self, from: u32, to: u32);
}

#[distributed_actor(name = "Shelf")]
trait MovedWithName {
    fn find(&self, from: u32, to: u32);
}

const OLD_CLIENTS: &str = "old clients cannot call";
const NEW_CLIENTS: &str = "new clients cannot call";

/// The beginning of a row, the old and the new version, and the words of the message. There are none if they are compatible.
type Case = (&'static str, Check, Check, &'static [&'static str]);

const CASES: &[Case] = &[
    ("reorder fields", plain::VERSION.check, reordered::VERSION.check, &[]),
    ("reorder fields", states::VERSION.check, states_reordered::VERSION.check, &[]),
    ("add a field that has", plain::VERSION.check, with_default::VERSION.check, &[]),
    ("add a field that has", plain::VERSION.check, with_option::VERSION.check, &[]),
    (
        "add a field with a default at",
        states::VERSION.check,
        longer_variant::VERSION.check,
        &["old gRPC and HTTP clients", "State::Paid"],
    ),
    (
        "add a field without",
        plain::VERSION.check,
        with_list::VERSION.check,
        &["old clients cannot call `Echo::echo`", "Item.tags", "`#[serde(default)]`"],
    ),
    (
        "add a field without",
        states::VERSION.check,
        variant_with_field::VERSION.check,
        &[OLD_CLIENTS, "State::Sent.month"],
    ),
    ("add a field without", with_ip::VERSION.check, list_after_ip::VERSION.check, &["Host.tags", "it has no default"]),
    ("add a field that has", with_ip::VERSION.check, default_after_ip::VERSION.check, &[]),
    (
        "add a field without",
        with_json::VERSION.check,
        list_after_json::VERSION.check,
        &["Event.labels", "declare it before"],
    ),
    ("add a field that has", with_json::VERSION.check, default_before_json::VERSION.check, &[]),
    ("remove a field |", with_default::VERSION.check, plain::VERSION.check, &[]),
    ("remove a field |", with_list::VERSION.check, plain::VERSION.check, &[NEW_CLIENTS, "Item.tags"]),
    (
        "remove a field, and add",
        with_option::VERSION.check,
        with_default::VERSION.check,
        &["`note`", "`tags`", "keep that field"],
    ),
    ("rename a field", with_option::VERSION.check, option_with_rename::VERSION.check, &[]),
    ("rename a field", with_option::VERSION.check, option_with_alias::VERSION.check, &[]),
    ("rename a field", with_option::VERSION.check, option_renamed::VERSION.check, &["`note`", "`#[serde(rename)]`"]),
    ("rename a field", states::VERSION.check, state_with_alias::VERSION.check, &[]),
    ("rename a field", states::VERSION.check, state_renamed::VERSION.check, &["State::Open", "`#[serde(rename)]`"]),
    (
        "add a variant",
        states::VERSION.check,
        more_states::VERSION.check,
        &[OLD_CLIENTS, "State::Lost", "`#[serde(other)]`"],
    ),
    ("add a variant", takes_two, takes_three, &[]),
    ("add a variant", more_states::VERSION.check, states::VERSION.check, &[OLD_CLIENTS, "State::Lost"]),
    ("make a field an", plain::VERSION.check, optional_name::VERSION.check, &[OLD_CLIENTS, "in the result"]),
    ("make a field an", first, optional_end, &[]),
    ("make a field an", optional_name::VERSION.check, plain::VERSION.check, &[OLD_CLIENTS, "Item.name"]),
    ("widen an integer", plain::VERSION.check, wider::VERSION.check, &[NEW_CLIENTS, "Item.id"]),
    ("add a parameter", first, optional_parameter, &[]),
    ("add a parameter", first, struct_parameter, &[]),
    ("add a parameter", first, required_parameter, &[OLD_CLIENTS, "limit", "an `Option`"]),
    ("remove the last parameter", optional_parameter, first, &[]),
    ("remove the last parameter", required_parameter, first, &[NEW_CLIENTS, "limit"]),
    ("rename a parameter", first, parameter_renamed, &[]),
    ("rename a struct", plain::VERSION.check, other_type_name::VERSION.check, &[]),
    ("rename a struct", one_listed, other_listed, &[OLD_CLIENTS, "put<Book>"]),
    ("add a type to the list", one_listed, two_listed, &[]),
    ("make a method generic", plain_method, one_listed, &["old clients cannot call `Shelf::put`"]),
    ("make a method generic", plain_method, plain_and_listed, &[]),
    ("add a method", first, two_methods, &[]),
    ("remove a method", two_methods, first, &["`Shelf::count`", "until no client calls it"]),
    ("rename a method", first, method_with_name, &[]),
    ("rename a method", first, method_renamed, &["`#[distributed(name = \"Shelf::find\")]`"]),
    ("rename an actor", first, check_compatible::<dyn MovedWithName>, &[]),
    ("rename an actor", first, check_compatible::<dyn Moved>, &["`#[distributed_actor(name = ..)]`"]),
    ("swap parameters", first, swapped, &[OLD_CLIENTS, NEW_CLIENTS, "in their order"]),
    ("swap parameters", plain::VERSION.check, id_as_text::VERSION.check, &["Item.id", "keep the type"]),
    ("swap parameters", numbers, other_items, &["the result"]),
    ("swap parameters", numbers, other_error, &["the error"]),
];

#[test]
fn each_change_gets_the_verdict_of_its_row() {
    for (index, (row, old, new, words)) in CASES.iter().enumerate() {
        let verdict = verdict(*old, *new);
        assert_eq!(verdict.is_ok(), words.is_empty(), "case {index}, {row}: {verdict:?}");
        let message = verdict.err().unwrap_or_default();
        assert!(words.iter().all(|word| message.contains(word)), "case {index}, {row}: {message}");
    }
}

#[test]
fn each_row_of_the_manual_has_a_case() {
    let manual = include_str!("../../../../docs/upgrades.md");
    let rows = manual.lines().skip_while(|line| *line != "| change | does it work? |").skip(2);
    let rows: Vec<_> = rows.map_while(|line| line.strip_prefix("| ")).collect();
    assert!(rows.len() >= 20, "{rows:?}");
    for row in rows {
        assert!(CASES.iter().any(|(start, ..)| row.starts_with(start)), "{row}");
    }
}
