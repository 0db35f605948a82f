//! Values with names in messages that would be too long.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicIsize, Ordering},
    },
};

use proptest::prelude::*;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    positions::{Year, arrive, upgrade},
    *,
};
use crate::{DecodeContext, codec::named::pack};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum State {
    InStock,
    Ordered { days: u8 },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Stock {
    units_available: u32,
    units_reserved: Option<u32>,
    is_discontinued: bool,
    state_of_delivery: State,
}

fn rows(count: u32) -> Vec<(Year, Stock)> {
    let row = |index: u32| {
        let state_of_delivery = if index.is_multiple_of(5) { State::Ordered { days: 3 } } else { State::InStock };
        let units_reserved = index.is_multiple_of(3).then_some(7);
        let is_discontinued = index.is_multiple_of(7);
        let stock = Stock { units_available: index % 1000, units_reserved, is_discontinued, state_of_delivery };
        (Year(1900 + (index % 200) as u16), stock)
    };
    (0..count).map(row).collect()
}

fn json() -> impl Strategy<Value = Value> {
    let text = || prop_oneof!["[ab]{0,4}", "é{70}"];
    let leaves = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f32>().prop_map(Value::from),
        text().prop_map(Value::from),
    ];
    leaves.prop_recursive(4, 60, 12, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..20).prop_map(Value::from),
            prop::collection::vec((text(), inner), 0..12).prop_map(Value::from_iter),
        ]
    })
}

#[test]
fn many_rows_with_a_checked_key_take_little_more_than_without_names() {
    let rows = rows(70_000);
    let bytes = encode(&rows);
    let compact = postcard::to_vec(&rows).unwrap();
    assert!(bytes.len() < compact.len() * 3 / 2, "{} and {}", bytes.len(), compact.len());
    assert!(arrive(bytes, &Ok(None)) == Ok(rows));
}

#[test]
fn another_version_reads_packed_rows_by_their_names() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Later {
        is_discontinued: bool,
        units_available: u64,
    }
    let [argument, _] = upgrade::<_, Vec<(Year, Later)>>(&rows(50_000));
    assert_eq!(argument.unwrap()[49_994].1, Later { is_discontinued: true, units_available: 994 });
}

#[test]
fn values_are_packed_only_if_the_message_is_too_long() {
    let rows = rows(300);
    let mut out = EncodeBuffer::new();
    let by_key: BTreeMap<_, _> =
        (0..300).map(|key| (format!("key {key}"), json!({ "units_available": key }))).collect();
    Postcard::encode(&rows, &mut out).unwrap();
    Postcard::encode(&9_u8, &mut out).unwrap();
    Postcard::encode(&by_key, &mut out).unwrap();
    let kept = out.keep();
    let fitted = |limits: &[u64]| {
        let mut copy = kept.copy();
        limits.iter().for_each(|limit| copy.fit(*limit));
        let bytes = copy.into_bytes();
        let context = DecodeContext::new(());
        let mut input = bytes.clone();
        assert_eq!(Postcard::decode(&mut input, &context), Ok(rows.clone()));
        assert_eq!(Postcard::decode(&mut input, &context), Ok(9_u8));
        assert_eq!(Postcard::decode(&mut input, &context), Ok(by_key.clone()));
        assert!(input.is_empty());
        bytes
    };
    let plain = fitted(&[]);
    let enough = kept.length() as u64;
    let packed = fitted(&[enough - 1]);
    assert!(packed.len() < plain.len() / 4);
    assert_eq!(fitted(&[enough]), plain);
    // A call is fitted to its node's limit, and then to that of its connection.
    assert_eq!(fitted(&[enough, 1]), packed);
    assert_eq!(fitted(&[1, 1]), packed);
}

#[test]
fn unpacking_takes_shared_memory_and_gives_it_back() {
    struct Memory(AtomicIsize);
    impl DecodeMemory for Memory {
        fn take(&self, bytes: usize) -> bool {
            let less = |left| Some(left - bytes as isize).filter(|left| *left >= 0);
            self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok()
        }

        fn give_back(&self, bytes: usize) {
            self.0.fetch_add(bytes as isize, Ordering::Relaxed);
        }
    }
    let plain = encode(&rows(1000));
    let read = |mut bytes: Bytes, room| {
        let memory = Arc::new(Memory(AtomicIsize::new(room)));
        let read = <Postcard as Codec<Vec<(Year, Stock)>>>::decode(
            &mut bytes,
            &DecodeContext::new(()).with_memory(memory.clone()),
        );
        (read.is_ok(), room - memory.0.load(Ordering::Relaxed))
    };
    let packed = Bytes::from(pack(&plain).unwrap());
    assert_eq!(read(packed.clone(), 1 << 20), read(plain.clone(), 1 << 20));
    assert_eq!(read(packed.clone(), plain.len() as isize / 2), (false, 0));

    let endless = [&packed[..18], &postcard::to_vec(&usize::MAX).unwrap()].concat();
    assert!(arrive::<Value>(endless.into(), &Ok(None)).unwrap_err().contains("more memory"));
}

proptest! {
    #[test]
    fn a_packed_value_arrives_as_it_is_and_a_damaged_one_never_panics(value in json(), at: prop::sample::Index, byte: u8) {
        let row = (value, Some(None::<u8>), 'ß', u128::MAX, -0.5_f32, Bytes::from_static(b"bytes"));
        let rows = vec![row; 8];
        let Some(mut packed) = pack(&encode(&rows)) else { return Err(TestCaseError::reject("it is not shorter")) };
        let context = DecodeContext::new(());
        let mut input = Bytes::from([&packed[..], b"next"].concat());
        let mut read = Postcard::decode(&mut input, &context);
        assert_eq!((read.as_ref(), &input[..]), (Ok(&rows), &b"next"[..]));

        let at = 17 + at.index(packed.len() - 17);
        read = Postcard::decode(&mut packed[..at].to_vec().into(), &context);
        assert!(read.is_err());
        packed[at] = byte;
        read = Postcard::decode(&mut packed.into(), &context);
        drop(read);
    }
}
