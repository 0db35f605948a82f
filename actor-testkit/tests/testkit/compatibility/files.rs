//! The file: what it says, when it is written, and what it records of an entity.

use std::collections::BTreeMap;

use actor_testkit::__private::{Update, check_compatible};
use distributed_actor::{ActorRef, Streaming, distributed_actor};
use serde::{Deserialize, Serialize};

use super::{
    Check, Scratch, verdict,
    versions::{plain, with_list, with_option},
};

#[derive(Serialize, Deserialize)]
struct Page<T> {
    #[serde(rename = "all \"items\"")]
    items: Vec<T>,
    #[serde(alias = "cursor")]
    next: Option<u64>,
}

#[derive(Serialize, Deserialize)]
enum Filter {
    All,
    Not(Box<Filter>),
    Between { from: Id, to: Option<Id> },
    Like(serde_json::Value),
}

#[derive(Serialize, Deserialize)]
struct Id(u64);

#[derive(Serialize, Deserialize)]
struct Watch {
    catalog: ActorRef<dyn Catalog>,
    #[serde(default)]
    is_urgent: bool,
}

#[distributed_actor(name = "Catalog")]
trait Catalog {
    fn names(&self, filter: Filter) -> Result<Page<String>, String>;
    fn numbers(&self, counts: BTreeMap<String, u8>) -> Page<(u8, f32)>;
}

#[distributed_actor(name = "Watcher")]
trait Watcher {
    fn watch(&self, watch: Watch) -> Streaming<Id>;
    #[local]
    fn hidden(&self);
}

#[test]
fn the_file_has_each_type_once_and_marks_what_is_not_checked() {
    let expected = r#"// Written by `actor_testkit::assert_compatible`, which compares the program with this file.

method "Catalog::names"
    takes filter: Filter
    returns Page#String
    error string

method "Catalog::numbers"
    takes counts: Map<string, u8>
    returns Page#u8_f32

enum Filter
    All
    Not: Filter
    Between: { from: Id, to: Option<Id> = default }
    Like: opaque "Value" [named] // has a part without a known structure, which is not checked

newtype Id: u64

struct Page#String
    "all \"items\"": List<string>
    cursor | next: Option<u64> = default

struct Page#u8_f32
    "all \"items\"": List<(u8, f32)>
    cursor | next: Option<u64> = default
"#;
    let text = Scratch::of(check_compatible::<dyn Catalog>).text();
    assert_eq!(text, expected);
}

#[test]
fn a_type_with_a_reference_is_known_with_its_defaults() {
    let text = Scratch::of(check_compatible::<dyn Watcher>).text();
    assert!(text.contains("is_urgent: bool = default") && text.contains("Stream<Id>"), "{text}");
    assert!(!text.contains("hidden") && !text.contains("opaque"), "{text}");
}

#[test]
fn any_difference_fails_until_the_file_is_written_again() {
    let file = Scratch::new();
    let error = |check: Check, update| check(&file.0, update).unwrap_err();
    assert!(error(plain::VERSION.check, Update::Never).contains("does not exist; run the test with UPDATE_EXPECT=1"));
    for (check, update) in [(plain::VERSION.check, Update::IfCompatible), (plain::VERSION.check, Update::Never)] {
        check(&file.0, update).unwrap();
    }

    let message = error(with_option::VERSION.check, Update::Never);
    assert!(message.contains("can call each other:\n+     note: Option<string> = default\n"), "{message}");
    (with_option::VERSION.check)(&file.0, Update::IfCompatible).unwrap();

    let before = file.text();
    assert!(error(with_list::VERSION.check, Update::IfCompatible).contains("UPDATE_EXPECT=force"));
    assert_eq!(file.text(), before);
    (with_list::VERSION.check)(&file.0, Update::Always).unwrap();
    (with_list::VERSION.check)(&file.0, Update::Never).unwrap();
}

#[test]
fn a_file_as_windows_saves_it_is_the_same_and_a_damaged_one_is_refused() {
    let check = check_compatible::<dyn Catalog>;
    let file = Scratch::of(check);
    let text = file.text();
    std::fs::write(&file.0, format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"))).unwrap();
    check(&file.0, Update::Never).unwrap();

    std::fs::write(&file.0, format!("<<<<<<< HEAD\n{text}")).unwrap();
    assert!(check(&file.0, Update::IfCompatible).unwrap_err().contains("cannot be read: line 1"));
    for end in (0..text.trim_end().len()).step_by(7) {
        std::fs::write(&file.0, &text[..end]).unwrap();
        assert!(check(&file.0, Update::Never).is_err(), "{end}");
    }
}

/// Declares versions of an entity.
macro_rules! entities {
    ($($version:ident: $ty:ident $fields:tt $(as $name:literal)?;)*) => {$(
        #[allow(non_upper_case_globals, reason = "it stands for a module")]
        const $version: Check = {
            #[derive(Default, Serialize, Deserialize)]
            struct $ty $fields
            #[distributed_actor($(name = $name)?)]
            impl $ty {}
            check_compatible::<$ty>
        };
    )*};
}

entities! {
    account: Account { cents: u32, owner: Option<String> };
    renamed: Wallet { cents: u32, owner: Option<String> };
    renamed_with_name: Wallet { cents: u32, owner: Option<String> } as "Account";
    wider_with_default: Account { cents: u64, owner: Option<String>, #[serde(default)] limit: u32 };
    without_owner: Account { cents: u32 };
    without_default: Account { cents: u32, owner: Option<String>, limit: u32 };
    field_renamed: Account { cents: u32, holder: Option<String> };
}

entities! {
    with_variant: Account { last: Change };
    with_longer_variant: Account { last: LongerChange };
}

#[derive(Default, Serialize, Deserialize)]
enum Change {
    #[default]
    None,
    Paid(u32),
}

#[derive(Default, Serialize, Deserialize)]
enum LongerChange {
    #[default]
    None,
    Paid(u32, #[serde(default)] u32),
}

/// An actor that borrows cannot be an entity, and compiles all the same.
#[derive(Serialize, Deserialize)]
struct Borrowing<'a>(&'a str);

#[distributed_actor]
impl Borrowing<'static> {}

#[test]
fn a_state_follows_the_rules_of_the_store() {
    assert!(verdict(with_variant, with_longer_variant).unwrap_err().contains("Change::Paid"));
    assert!(!Scratch::of(check_compatible::<Borrowing<'static>>).text().contains("entity"));
}

#[test]
fn an_entity_has_to_find_and_read_its_states() {
    for new in [renamed_with_name, wider_with_default, without_owner] {
        verdict(account, new).unwrap();
    }
    for (new, words) in [
        (renamed, "`#[distributed_actor(name = \"Account\")]`"),
        (without_default, "Account.limit"),
        (field_renamed, "`owner`"),
    ] {
        let message = verdict(account, new).unwrap_err();
        assert!(message.contains(words), "{message}");
    }
}

#[distributed_actor(name = "Greeter")]
trait Greeter {
    fn greet(&self);
}

#[derive(Default, Serialize, Deserialize)]
struct Bare;

#[distributed_actor]
impl Greeter for Bare {
    fn greet(&self) {}
}

struct Made;

#[distributed_actor(name = "Made")]
impl Made {
    #[distributed(spawn)]
    fn new(_size: u8) -> Self {
        Self
    }
}

#[test]
fn an_actor_is_recorded_with_its_protocols_and_constructors() {
    let text = Scratch::of(check_compatible::<Bare>).text();
    assert!(text.contains("entity \"Bare\"") && text.contains("method \"Greeter::greet\""), "{text}");
    let text = Scratch::of(check_compatible::<Made>).text();
    assert!(text.contains("method \"Made::new\"\n    takes _size: u8") && !text.contains("entity"), "{text}");
}
