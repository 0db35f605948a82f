//! The fast paths for values with names give what the general ones give.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use proptest::{collection::vec, prelude::*, sample::Index};
use serde::Deserialize;
use serde_json::{Value, json};

use super::*;
use crate::DecodeContext;

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, PartialEq, Serialize, Deserialize)] $item)* };
}

types! {
    struct Profile {
        id: u64,
        #[serde(default, alias = "mobile", skip_serializing_if = "Option::is_none")]
        phone: Option<String>,
        numbers: (u8, i32, f64, i128),
        boxed: Option<Option<Box<[u16; 8]>>>,
        plans: Vec<Plan>,
        a_name_that_is_too_long_for_a_short_string: BTreeMap<u32, Contact>,
        page: Page,
    }
    #[serde(tag = "type")]
    enum Plan { Free, Paid { seats: u32, level: Option<Level> } }
    #[serde(tag = "t", content = "c")]
    enum Contact { Unknown, Known { level: Level } }
    enum Level { Low, High(char) }
    struct Page { is_last: bool, #[serde(flatten)] rest: BTreeMap<String, Value> }
}

fn profile(id: u64, phone: Option<String>) -> Profile {
    let contacts = [(1, Contact::Unknown), (300, Contact::Known { level: Level::High('ü') })];
    Profile {
        id,
        numbers: (id as u8, id as i32, id as f64, -i128::from(id) << 40),
        boxed: Some(phone.as_ref().map(|_| Box::new([id as u16; 8]))),
        plans: vec![Plan::Free, Plan::Paid { seats: id as u32, level: Some(Level::Low) }],
        a_name_that_is_too_long_for_a_short_string: contacts.into(),
        page: Page { is_last: true, rest: [("a".into(), json!([id, { "b": phone }])), ("c".into(), json!(-1))].into() },
        phone,
    }
}

/// A writer's schema turns the fast paths off, and an opaque one changes nothing else.
fn assert_read_alike(bytes: &Bytes, limits: DecodeLimits) {
    let direct = DecodeContext::new(()).with_limits(limits);
    let general = direct.clone().with_written(Some(Arc::new(Schema::opaque::<Profile>())));
    let read = |context| {
        let mut input = bytes.clone();
        let read: Result<Profile, _> = Postcard::decode(&mut input, context);
        // Compared as text, because a damaged float may be NaN.
        format!("{read:?} before {input:?}")
    };
    assert_eq!(read(&direct), read(&general));
}

#[test]
fn the_fast_paths_stop_at_the_same_limits() {
    let bytes = encode(&profile(7, Some("555 0100".into())));
    for depth_max in 0..8 {
        assert_read_alike(&bytes, DecodeLimits { depth_max, ..DecodeLimits::default() });
    }
    for heap_base_bytes in 0..1500 {
        assert_read_alike(
            &bytes,
            DecodeLimits { heap_base_bytes, heap_per_message_byte: 0, ..DecodeLimits::default() },
        );
    }
}

proptest! {
    #[test]
    fn the_fast_paths_give_the_same_value_or_error(id: u64, phone: Option<String>, damages in vec((any::<Index>(), 0..32_u8), 8)) {
        const MARK_LENGTH: usize = 16;
        let bytes = encode(&profile(id, phone));
        for (position, byte) in damages {
            let mut damaged = bytes.to_vec();
            *position.get_mut(&mut damaged[MARK_LENGTH..]) = byte;
            assert_read_alike(&damaged.into(), DecodeLimits::default());
        }
    }

    #[test]
    fn a_hash_map_arrives_whatever_its_order(entries in vec((any::<u64>(), any::<Option<String>>()), 0..5)) {
        let map: HashMap<_, _> = entries.into_iter().map(|(id, phone)| (id, profile(id, phone))).collect();
        prop_assert_eq!(Postcard::decode(&mut encode(&map), &DecodeContext::new(())), Ok(map));
    }
}
