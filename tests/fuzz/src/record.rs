//! The record of an entity, read from a store.

use std::{collections::BTreeMap, net::IpAddr};

use actor_core::{EntityNames, NameTable, NodeId};
use actor_entity::__fuzz::Records;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A state with every way to read a field.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct State {
    #[serde(alias = "total")]
    count: u64,
    limit: Option<Option<i128>>,
    children: Vec<State>,
    by_name: BTreeMap<String, (Bytes, Choice)>,
    events: Vec<Event>,
    flat: Option<Box<Flat>>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Choice {
    Pair(char, bool),
    Inner(Box<Choice>),
    #[serde(other)]
    Other,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Event {
    Seen {
        by: IpAddr,
    },
    #[serde(other)]
    Other,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Flat {
    name: String,
    #[serde(flatten)]
    choice: BTreeMap<String, u8>,
}

/// Loads the input, changes the state and saves it. What was saved has to be loaded as it was.
pub fn record(data: &[u8]) {
    if let Some(table) = NameTable::at_end_of(&Bytes::copy_from_slice(data)) {
        EntityNames::default().extend(&table);
        NameTable::scope(Some(&table), || NameTable::find(NodeId::from_bits(1)));
    }
    // Any ledger that can be read can be written, without a panic.
    let _ = Records::rewrite_ledger(data);
    let Ok((mut state, mut records)) = Records::read::<State>(data) else { return };
    for _ in 0..2 {
        state.count = state.count.wrapping_add(1);
        state.children.reverse();
        state.events.pop();
        let Ok(saved) = records.write(&state) else { return };
        assert!(Records::read::<State>(&saved).is_ok_and(|(loaded, _)| loaded == state));
    }
}

/// Returns valid records for the fuzzer to start with.
#[must_use]
pub fn record_seeds() -> Vec<(&'static str, Vec<u8>)> {
    #[derive(Serialize, Deserialize)]
    struct Newer {
        added: u8,
        children: Vec<Newer>,
    }
    fn saved<A: Serialize + serde::de::DeserializeOwned>(state: &A) -> Vec<u8> {
        Records::default().write(state).expect("the state can be stored").into()
    }
    let by_name = [("a".into(), (Bytes::from_static(b"b"), Choice::Inner(Choice::Pair('c', true).into())))].into();
    let flat = Some(Flat { name: "a".into(), choice: [("b".into(), 1)].into() }.into());
    let events = vec![Event::Seen { by: [10, 0, 0, 1].into() }, Event::Other];
    let leaf = |added| Newer { added, children: Vec::new() };
    let mut names = EntityNames::default();
    names.insert(NodeId::from_bits(1), "Account\0anna");
    let table = names.to_table().expect("there is a name").bytes().clone();
    let notes = b"\x83\xa5state\x80\xa7results\x91\x84\xa6caller\x01\xa6number\x02\xa2at\x03\xa6result\xc4\x00\xa9reminders\x81\xa1a\x05";
    vec![
        (
            "version_1",
            saved(&State { count: 300, by_name, flat, children: vec![State::default()], ..State::default() }),
        ),
        ("compact", saved(&State { limit: Some(None), ..State::default() })),
        ("readable", saved(&State { events, ..State::default() })),
        ("unknown_fields", saved(&Newer { added: 1, children: vec![leaf(2), leaf(3)] })),
        ("results_and_reminders", notes.into()),
        (
            "entities",
            [&b"\xc1\x02\x82\xa5state\x81\xa1a\x01\xa8entities\xc4"[..], &[table.len() as u8], &table].concat(),
        ),
    ]
}
