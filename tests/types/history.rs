//! How a value arrives does not depend on the values that its process has sent before.

use std::{
    collections::BTreeMap,
    env, fmt,
    net::{SocketAddr, SocketAddrV6},
    process::Command,
    thread,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, distributed_actor,
    system::{Codec, DecodeContext, Postcard},
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Value, json};

use crate::{
    Sendable, assert_arrives, encode, has_names,
    random::{Make, Random, make},
    send,
    zoo::{Aliased, Specimen, types},
};

/// Names the only value that a process of the property test sends.
const FIRST: &str = "FIRST_VALUE";

types! {
    #[derive(Eq, PartialOrd, Ord)]
    #[serde(try_from = "u16")]
    struct Year(u16);
    #[serde(into = "i64", from = "u64")]
    struct Seconds(u32);
    struct Listing { age: Seconds, totals: Vec<(Year, u32)> }
    struct Beacon { from: SocketAddr, extra: Value }
    enum OneWay { #[serde(rename(serialize = "out", deserialize = "in"))] Only }
    /// Is changed on purpose when it is read.
    #[serde(from = "String")]
    struct Lowered(String);
}

impl TryFrom<u16> for Year {
    type Error = &'static str;

    fn try_from(year: u16) -> Result<Self, &'static str> {
        if year >= 1900 { Ok(Self(year)) } else { Err("it is too early") }
    }
}

impl From<Seconds> for i64 {
    fn from(seconds: Seconds) -> Self {
        seconds.0.into()
    }
}

impl From<u64> for Seconds {
    fn from(seconds: u64) -> Self {
        Self(seconds as u32)
    }
}

impl From<String> for Lowered {
    fn from(text: String) -> Self {
        Self(text.to_lowercase())
    }
}

/// Is exact only for people.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(transparent)]
struct Coarse(u8);

impl Serialize for Coarse {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value = if serializer.is_human_readable() { self.0 } else { self.0 / 10 * 10 };
        value.serialize(serializer)
    }
}

/// Reads a list of its fields in the wrong order, which does no harm while they are equal.
#[derive(Debug, PartialEq, Serialize)]
struct Swapped {
    a: u8,
    b: u8,
}

impl<'de> Deserialize<'de> for Swapped {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;
        impl<'de> Visitor<'de> for Fields {
            type Value = Swapped;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("two fields")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Swapped, A::Error> {
                let mut next = || fields.next_element()?.ok_or_else(|| A::Error::custom("it ends early"));
                Ok(Swapped { b: next()?, a: next()? })
            }

            fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Swapped, A::Error> {
                let mut swapped = Swapped { a: 0, b: 0 };
                while let Some((name, value)) = fields.next_entry::<String, u8>()? {
                    *if name == "a" { &mut swapped.a } else { &mut swapped.b } = value;
                }
                Ok(swapped)
            }
        }
        deserializer.deserialize_struct("Swapped", &["a", "b"], Fields)
    }
}

fn address(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

make! { r;
    Year => [Self(2000), Self(2024), Self(1)];
    Listing => [Self { age: Seconds(r.below(2) as u32 * 21), totals: vec![(Year(2000), r.any())] }];
    SocketAddr => [address("127.0.0.1:80"), address("[::1]:80"), address("[fe80::1%3]:80")];
    Beacon => [Self { from: r.any(), extra: json!(1) }];
    OneWay => [Self::Only];
    Lowered => [Self("a".into()), Self("A".into())];
    Coarse => [Self(10), Self(11)];
    Swapped => [Self { a: 1, b: 1 }, Self { a: 1, b: 2 }];
}

/// Sends one value, and describes what has become of it.
type Sending = Box<dyn Fn() -> String>;

fn sendings<T: Sendable + Make>(count: usize, random: &mut Random) -> Vec<Sending> {
    let sending = |value: T| -> Sending {
        Box::new(move || {
            let Ok(mut bytes) = encode(&value) else { return "is refused".into() };
            let has_names = Postcard::is_named(&bytes);
            match <Postcard as Codec<T>>::decode(&mut bytes, &DecodeContext::new(())) {
                Ok(arrived) if arrived == value => format!("arrives, with names: {has_names}"),
                Ok(arrived) => format!("{value:?} arrives as {arrived:?}"),
                Err(_) => "cannot be read".into(),
            }
        })
    };
    (0..count).map(|_| sending(random.any())).collect()
}

#[test]
fn a_value_arrives_the_same_as_the_first_of_its_process_and_after_any_others() {
    let random = &mut Random::seeded(80);
    let all = [
        sendings::<Listing>(6, random),
        sendings::<Beacon>(8, random),
        sendings::<Swapped>(6, random),
        sendings::<(Aliased, Coarse)>(12, random),
        sendings::<(OneWay, Coarse)>(6, random),
        sendings::<(Value, Lowered)>(8, random),
        sendings::<BTreeMap<Year, Coarse>>(12, random),
        sendings::<Specimen>(40, random),
    ];
    let all: Vec<_> = all.into_iter().flatten().collect();
    if let Ok(index) = env::var(FIRST) {
        return eprint!("{}", all[index.parse::<usize>().unwrap()]());
    }
    let alone = |index: usize| {
        let mut process = Command::new(env::current_exe().unwrap());
        process.args([thread::current().name().unwrap(), "--exact", "--nocapture"]).env(FIRST, index.to_string());
        String::from_utf8(process.output().unwrap().stderr).unwrap()
    };
    let as_first: Vec<_> = (0..all.len()).map(alone).collect();
    for _ in 0..2000 {
        let index = random.below(all.len());
        assert_eq!(all[index](), as_first[index], "value {index}");
    }
}

#[test]
fn a_value_that_comes_back_by_chance_does_not_change_later_ones() {
    for age in [21, 0, 21] {
        assert_arrives(Listing { age: Seconds(age), totals: vec![(Year(2000), 1)] });
    }
    for from in ["[fe80::1%3]:80", "[::1]:80", "[fe80::1%3]:80"] {
        assert_arrives(Beacon { from: address(from), extra: json!(1) });
    }
    for b in [2, 1, 2] {
        assert_arrives(Swapped { a: 1, b });
    }
}

struct Idle;

#[distributed_actor]
impl Idle {}

#[tokio::test(start_paused = true)]
async fn the_first_value_with_a_reference_is_written_like_later_ones() {
    let [node] = Network::seeded(1).nodes().await;
    let value: (ActorRef<Idle>, Coarse) = (node.spawn(Idle), Coarse(11));
    assert_eq!(encode(&value).unwrap(), encode(&value).unwrap());
    for from in ["[::1]:80", "[fe80::1%3]:80"] {
        assert_eq!(has_names(&(value.0.clone(), address(from))), from.contains('%'));
    }
}

#[test]
fn a_socket_address_keeps_its_scope() {
    let scoped = address("[fe80::1%3]:80");
    assert_arrives(scoped);
    assert_arrives(Box::new("[ff02::1%4294967295]:1".parse::<SocketAddrV6>().unwrap()));
    assert_arrives(vec![Some(address("[::1]:80")), None, Some(scoped)]);
    assert_arrives(BTreeMap::from([(scoped, 1_u8), (address("[fe80::1%4]:80"), 2)]));
    assert_eq!(send(&(scoped, Lowered("A".into()))), Ok((scoped, Lowered("a".into()))));
}

/// Hides its text in human-readable formats.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(transparent)]
struct Secret(String);

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = if serializer.is_human_readable() { "***" } else { self.0.as_str() };
        serializer.serialize_str(text)
    }
}

#[test]
fn a_scope_is_not_kept_at_the_cost_of_another_field() {
    let scoped = address("[fe80::1%3]:80");
    let secret = Secret("word".into());
    assert_arrives((address("[::1]:80"), secret.clone()));
    assert!(send(&(scoped, secret.clone())).is_err());
    assert!(send(&(scoped, Lowered("A".into()), secret)).is_err());
}

#[test]
fn a_socket_address_without_a_scope_stays_compact() {
    let bytes = [&[1][..], &[0; 15], &[1, 80]].concat();
    assert_eq!(encode(&address("[::1]:80")).unwrap(), bytes);
    assert!(!has_names(&(address("[::1]:80"), Lowered("[FE80::1%3]:80".into()))));
}
