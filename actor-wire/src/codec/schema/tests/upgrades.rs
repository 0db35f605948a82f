//! Each change of the manual's table, at each position in a value, against what `serde_json` makes of it.
//!
//! The codec keeps what it knows of a type for good, so the types are derived. To keep their number small, the changes that
//! work in the same directions are variants of one enum.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    positions::{Position, positions},
    *,
};

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)] $item)* };
}

mod old {
    use super::*;

    types! {
        pub(super) enum BothWays {
            Reordered(Totals),
            Variants(Role),
            Added { id: u8 },
            Strict(Strict),
            Renamed { name: u8 },
            Aliased(Invoice),
            Optional { count: u8 },
            Newtype(UserId),
            Tagged(Event),
            Adjacent(Payment),
            Longer(u8, i32),
            Single(u8),
        }
        pub(super) struct Totals { paid: u32, owed: u32 }
        pub(super) enum Role { Guest, Admin }
        #[serde(deny_unknown_fields)]
        pub(super) struct Strict { id: u8 }
        pub(super) struct Invoice { discount: Option<u8>, total: u8 }
        pub(super) struct UserId(u64);
        #[serde(tag = "type")]
        pub(super) enum Event { Paid { sum: u32, tip: u32 } }
        #[serde(tag = "t", content = "c")]
        pub(super) enum Payment { Cash(u32), Card(Totals), Pair(u8, u8), Free }

        pub(super) enum OneWay { Widened(u16, i8), Removed(Parcel), Bytes(Vec<u8>) }
        pub(super) struct Parcel { weight: u8, height: u8 }

        pub(super) enum Never { Signed(u32), Flag(bool), Text(u8), Middle(u8, u8, u8), Listed(u8) }
    }
}

mod new {
    use super::*;

    types! {
        pub(super) enum BothWays {
            Single(u8, #[serde(default)] u8),
            Longer(u8, i32, #[serde(default)] String),
            Adjacent(Payment),
            Tagged(Happening),
            Newtype(AccountId),
            Optional { count: Option<u8> },
            Aliased(Invoice),
            Renamed { #[serde(rename = "name")] title: u8 },
            Strict(Strict),
            Added { #[serde(default)] size: u8, id: u8, note: Option<String> },
            Variants(Rank),
            Reordered(Totals),
        }
        pub(super) struct Totals { owed: u32, paid: u32 }
        pub(super) enum Rank { Owner, Admin, Guest }
        #[serde(deny_unknown_fields)]
        pub(super) struct Strict { id: u8, fee: Option<Fee> }
        #[serde(untagged)]
        pub(super) enum Fee { Cents(u32) }
        pub(super) struct Invoice { #[serde(alias = "discount")] rebate: Option<u8>, total: u8 }
        pub(super) struct AccountId(u64);
        #[serde(tag = "type")]
        pub(super) enum Happening { Paid { tip: u32, sum: u32 } }
        #[serde(tag = "t", content = "c")]
        pub(super) enum Payment { Free, Card(Totals), Pair(u8, u8), Cash(u32) }

        pub(super) enum OneWay { Widened(u64, i32), Removed(Parcel), Bytes(Vec<u16>) }
        pub(super) struct Parcel { height: u8 }

        pub(super) enum Never { Signed(i32), Flag(u8), Text(String), Middle(u8, u8), Listed(Vec<u8>) }
    }
}

/// Returns the JSON of values of either version. Each version takes those that it can read.
fn samples(seed: &mut u64) -> Vec<Value> {
    let mut next = |below: u64| {
        *seed ^= *seed << 13;
        *seed ^= *seed >> 7;
        *seed ^= *seed << 17;
        *seed % below
    };
    let a = next(256);
    let b = next(128);
    let c = next(256);
    let large = next(1 << 31);
    let totals = json!({ "paid": a, "owed": large });
    let some = (next(3) > 0).then_some(c);
    let role = ["Guest", "Admin", "Owner"][next(3) as usize];
    let length = [2, 1100][usize::from(next(8) == 0)];
    let all = json!([
        { "Reordered": totals },
        { "Variants": role },
        { "Added": { "id": a, "size": b, "note": some.map(|note| note.to_string()) } },
        { "Strict": { "id": a } },
        { "Strict": { "id": a, "fee": large } },
        { "Renamed": { "name": a } },
        { "Aliased": { "discount": some, "total": b } },
        { "Optional": { "count": some } },
        { "Newtype": large },
        { "Tagged": { "type": "Paid", "sum": large, "tip": a } },
        { "Adjacent": { "t": "Cash", "c": a } },
        { "Adjacent": { "t": "Card", "c": totals } },
        { "Adjacent": { "t": "Pair", "c": [a, b] } },
        { "Adjacent": { "t": "Free" } },
        { "Longer": [a, -(b as i64)] },
        { "Longer": [a, b, "more"] },
        { "Single": a },
        { "Single": [a, b] },
        { "Widened": [a * b, -(b as i64)] },
        { "Widened": [large, large] },
        { "Removed": { "weight": a, "height": b } },
        { "Bytes": vec![a; length] },
        { "Signed": large },
        { "Signed": -(a as i64) },
        { "Flag": a % 2 },
        { "Flag": a > b },
        { "Text": a },
        { "Text": "text" },
        { "Middle": [a, b, c] },
        { "Middle": [a, c] },
        { "Listed": b },
        { "Listed": [a, b] },
    ]);
    serde_json::from_value(all).unwrap()
}

/// Makes the changes that the manual allows and JSON does not, so that the other version reads the JSON.
fn bridged(mut value: Value) -> Value {
    let (change, content) = value.as_object_mut().unwrap().iter_mut().next().unwrap();
    match (&**change, &mut *content) {
        ("Strict", Value::Object(fields)) => drop(fields.remove("fee")),
        ("Aliased", Value::Object(fields)) => fields.remove("rebate").into_iter().for_each(|rebate| {
            fields.insert("discount".into(), rebate);
        }),
        ("Longer", Value::Array(fields)) => fields.truncate(2),
        ("Single", Value::Array(fields)) => *content = fields[0].take(),
        ("Single", only) => *content = json!([only]),
        _ => {}
    }
    value
}

/// Sends seeded values from `W` to `R` at each position. Returns how many have arrived, and how many were refused.
fn check<W: Version, R: Version>(is_allowed: bool) -> (usize, usize) {
    let mut seed = 54;
    let mut arrived = 0;
    let mut refused = 0;
    for Position { name, is_known, connect } in positions::<W, R>() {
        let routes = connect();
        for sample in (0..12).flat_map(|_| samples(&mut seed)) {
            let Ok(value) = W::deserialize(&sample) else { continue };
            let json = serde_json::to_value(&value).unwrap();
            let by_json = R::deserialize(&json).ok();
            let by_manual = R::deserialize(&bridged(json)).ok();
            // Where the structure is unknown, only what JSON bridges is promised.
            let promised = if is_known { &by_manual } else { &by_json };
            for (is_result, route) in [false, true].into_iter().zip(&routes) {
                let case = format!("{value:?} at `{name}`, as result: {is_result}");
                match route(&value) {
                    Ok(read) => {
                        let read = Some(read);
                        let is_aliased = sample.get("Aliased").is_some();
                        assert!(read == *promised && !is_aliased || read == by_manual, "{case}: {read:?}");
                        arrived += 1;
                    }
                    Err(refusal) => {
                        // Without a schema, an alias is not known, so its field looks renamed.
                        let may_be_renamed = !is_known
                            && refusal.why.contains("former name")
                            && sample.get("Aliased").is_some()
                            && by_json != by_manual;
                        assert!(!is_allowed || promised.is_none() || may_be_renamed, "{case}: {refusal:?}");
                        assert!(is_allowed || !is_known || refusal.is_early, "{case}: {refusal:?}");
                        refused += 1;
                    }
                }
            }
        }
    }
    (arrived, refused)
}

pub(super) trait Version: Serde + Debug + Clone + Ord {}

impl<T: Serde + Debug + Clone + Ord> Version for T {}

#[test]
fn changes_that_work_both_ways_arrive_at_each_position() {
    let (arrived, _) = check::<old::BothWays, new::BothWays>(true);
    assert!(arrived > 4000, "{arrived}");
    let (arrived, refused) = check::<new::BothWays, old::BothWays>(true);
    assert!(arrived > 4000 && refused > 100, "{arrived} {refused}");
}

#[test]
fn changes_that_work_one_way_arrive_or_are_refused() {
    let (arrived, refused) = check::<old::OneWay, new::OneWay>(true);
    assert!(arrived == 936 && refused == 0, "{arrived} {refused}");
    let (arrived, refused) = check::<new::OneWay, old::OneWay>(false);
    assert!(arrived > 100 && refused > 500, "{arrived} {refused}");
}

#[test]
fn other_changes_are_never_misread() {
    for (_, refused) in [check::<old::Never, new::Never>(false), check::<new::Never, old::Never>(false)] {
        assert!(refused > 500, "{refused}");
    }
}
