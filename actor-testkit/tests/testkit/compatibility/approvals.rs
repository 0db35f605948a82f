//! Changes that look harmless in one step, or in one method of one protocol.

use actor_testkit::__private::{Update, check_compatible};
use distributed_actor::{CallError, Streaming, SystemError, distributed_actor};
use serde::{Deserialize, Serialize};

use super::{Check, Scratch, verdict};

/// Declares versions of a program. Each has its items, and the type that is checked.
macro_rules! programs {
    ($($version:ident: $checked:ty { $($items:item)* })*) => {$(
        #[allow(non_upper_case_globals, reason = "it stands for a module")]
        const $version: Check = {
            $($items)*
            check_compatible::<$checked>
        };
    )*};
}

/// Declares versions of an entity, with the types of its fields.
macro_rules! entities {
    ($($version:ident $fields:tt $(with $item:item)?,)*) => {
        programs! {$($version: Account {
            #[derive(Serialize, Deserialize)]
            struct Account $fields
            $(#[derive(Serialize, Deserialize)] $item)?
            #[distributed_actor]
            impl Account {}
        })*}
    };
}

/// Declares versions of a protocol that returns a `Value`.
macro_rules! results {
    ($($version:ident -> $result:ty, $value:item)*) => {
        programs! {$($version: dyn Shelf {
            #[derive(Serialize, Deserialize)]
            $value
            #[distributed_actor(name = "Shelf")]
            trait Shelf {
                fn get(&self) -> $result;
            }
        })*}
    };
}

/// Writes the file for each version in turn. Returns the verdict on the last one.
fn history(steps: &[(Check, Update)], last: Check) -> Result<(), String> {
    let file = Scratch::new();
    for (check, update) in steps {
        check(&file.0, *update).unwrap();
        check(&file.0, Update::Never).unwrap();
    }
    last(&file.0, Update::IfCompatible)
}

fn approved(steps: &[Check], last: Check) -> Result<(), String> {
    history(&Vec::from_iter(steps.iter().map(|check| (*check, Update::IfCompatible))), last)
}

#[track_caller]
fn assert_refused(verdict: Result<(), String>, words: &[&str]) {
    let message = verdict.unwrap_err();
    assert!(words.iter().all(|word| message.contains(word)), "{message}");
}

entities! {
    cents { cents: u64 },
    aliased { #[serde(alias = "cents")] balance: u64 },
    aliased_and_grown { #[serde(alias = "cents")] balance: u64, fax: Option<String> },
    tidied { #[serde(default)] balance: u64 },
    with_fax { cents: u64, fax: Option<String> },
    with_mail { cents: u64, mail: Option<String> },
    with_number_as_fax { cents: u64, fax: Option<u64> },
    with_default { cents: u64, #[serde(default)] limit: u64 },
    without_default { cents: u64, limit: u64 },
    opened { step: Step } with enum Step { Open, Paid },
    begun_or_open { step: Step } with enum Step { #[serde(alias = "Open")] Begun, Paid },
    begun { step: Step } with enum Step { Begun, Paid },
    gold { tier: Tier } with enum Tier { Gold, #[serde(other)] Other },
    premium { tier: Tier } with enum Tier { Premium, #[serde(other)] Other },
    premium_or_gold { tier: Tier } with enum Tier { #[serde(alias = "Gold")] Premium, #[serde(other)] Other },
    json { note: serde_json::Value },
    json_aliased { #[serde(alias = "note")] remark: serde_json::Value },
    json_tidied { #[serde(default)] remark: serde_json::Value },
    with_arrays { key: [u8; 32], corners: [(f32, f32); 4] },
    with_longer_array { key: [u8; 31], corners: [(f32, f32); 4] },
}

#[test]
fn a_stored_name_cannot_be_tidied_away() {
    assert_refused(verdict(cents, aliased), &["`cents`", "`balance`", "serde(rename"]);
    assert_refused(verdict(aliased, tidied), &["`cents`", "serde(alias"]);
    let forced = [(cents, Update::IfCompatible), (aliased, Update::Always), (aliased_and_grown, Update::IfCompatible)];
    assert_refused(history(&forced, tidied), &["`cents`"]);
    assert_refused(verdict(json, json_aliased), &["`note`"]);
    assert_refused(verdict(json_aliased, json_tidied), &["`note`"]);
    assert_refused(approved(&[opened, begun_or_open], begun), &["`Open`"]);
    assert_refused(verdict(gold, premium), &["`tier.Gold`"]);
    assert_refused(verdict(gold, premium_or_gold), &["`tier.Gold`"]);
}

#[test]
fn a_state_has_to_load_all_its_earlier_forms_until_one_is_given_up() {
    assert_eq!(approved(&[with_fax, cents], with_mail), Ok(()));
    assert_eq!(approved(&[with_fax, cents, with_fax, cents, with_mail], cents), Ok(()));
    assert_refused(approved(&[with_fax, cents], with_number_as_fax), &["an earlier form", "Account.fax"]);
    assert_refused(approved(&[cents, with_default], without_default), &["an earlier form", "Account.limit"]);

    let approve = |check| (check, Update::IfCompatible);
    let given_up = [approve(with_fax), approve(cents), (with_number_as_fax, Update::Always), approve(cents)];
    assert_eq!(history(&given_up, with_number_as_fax), Ok(()));
    // Forcing another change gives no form up.
    let kept = [approve(with_fax), (with_mail, Update::Always), approve(cents)];
    assert_refused(history(&kept, with_number_as_fax), &["Account.fax"]);
}

#[test]
fn the_file_has_each_earlier_form_once_and_reads_as_windows_saves_it() {
    let file = Scratch::of(with_fax);
    for check in [cents, with_fax, cents] {
        check(&file.0, Update::IfCompatible).unwrap();
    }
    let text = file.text();
    assert_eq!(text.matches("\nearlier state").count(), 1, "{text}");
    std::fs::write(&file.0, format!("\u{feff}{}\r\n", text.replace('\n', " \r\n"))).unwrap();
    cents(&file.0, Update::Never).unwrap();
    assert_refused(with_number_as_fax(&file.0, Update::IfCompatible), &["Account.fax"]);

    std::fs::write(&file.0, format!("{text}>>>>>>> main\n")).unwrap();
    let line = format!("line {}:", text.lines().count() + 1);
    assert_refused(cents(&file.0, Update::Never), &[&line]);
}

#[test]
fn an_array_is_written_with_its_length() {
    let text = Scratch::of(with_arrays).text();
    assert!(text.contains("key: [u8; 32]\n") && text.contains("corners: [(f32, f32); 4]\n"), "{text}");
    assert_refused(verdict(with_arrays, with_longer_array), &["Account.key"]);
}

macro_rules! with_supertraits {
    ($($version:ident: $root:ty, $event:ty;)*) => {
        programs! {$($version: dyn Editor {
            #[distributed_actor(name = "Root")]
            trait Root {
                fn number(&self) -> $root;
            }
            #[distributed_actor(name = "Sink")]
            trait Sink<E>: Root {
                fn put(&self, event: E, count: $event);
            }
            trait Plain {}
            #[distributed_actor(name = "Editor")]
            trait Editor: Plain + Sink<u8> + Send {
                fn edit(&self);
            }
        })*}
    };
}

with_supertraits! {
    inheriting: u32, u32;
    other_root: String, u32;
    other_sink: u32, String;
}

#[test]
fn a_protocol_is_checked_with_all_its_supertraits() {
    assert_refused(verdict(inheriting, other_root), &["`Root::number`"]);
    assert_refused(verdict(inheriting, other_sink), &["`Sink<u8>::put`"]);
}

results! {
    items -> Streaming<Value>, enum Value { Done }
    more_items -> Streaming<Value>, enum Value { Done, Progress(u8) }
    errors -> Result<(), Value>, enum Value { Missing }
    more_errors -> Result<(), Value>, enum Value { Missing, Locked }
    open -> Value, enum Value { Done, #[serde(other)] Other }
    more_open -> Value, enum Value { Done, Progress(u8), #[serde(other)] Other }
    closed -> Value, enum Value { Done }
    pair -> Value, struct Value(u32, u32);
    triple -> Value, struct Value(u32, u32, #[serde(default)] u64);
    tagged -> Tagged, #[serde(tag = "type")] enum Tagged { Done }
    other_tagged -> Untagged, #[serde(untagged)] enum Untagged { Done(u8) }
    with_system_error -> Result<Value, CallError>, struct Value(Option<Box<SystemError>>);
    with_own_error -> Result<Value, Option<u8>>, struct Value(Option<Box<SystemError>>);
}

#[test]
fn a_server_may_send_a_new_variant_only_to_clients_that_expect_one() {
    for (old, new, variant) in
        [(items, more_items, "Progress"), (errors, more_errors, "Locked"), (closed, open, "Other")]
    {
        assert_refused(verdict(old, new), &["old clients", variant, "`#[serde(other)]`"]);
    }
    assert_eq!(verdict(open, more_open), Ok(()));
}

#[test]
fn a_tuple_keeps_its_length_and_an_opaque_type_its_name() {
    assert_refused(verdict(pair, triple), &["gRPC", "a tuple of 3"]);
    assert_refused(verdict(triple, pair), &["gRPC", "a tuple of 3"]);
    assert_refused(verdict(tagged, other_tagged), &["cannot be compared"]);
}

#[test]
fn the_variants_of_a_system_error_are_not_recorded() {
    let text = Scratch::of(with_system_error).text();
    assert!(text.contains("opaque \"SystemError\"") && !text.contains("UnknownActor"), "{text}");
    assert_refused(verdict(with_system_error, with_own_error), &["the error"]);
}
