//! The tracer sees the structure of common types, as they are written.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, HashMap},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    num::NonZeroU32,
    ops::Range,
    path::PathBuf,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::*;
use crate::{ActorId, NodeId};

/// Asserts that the tracer sees all parts of the type, and that bytes are one value of this structure.
fn assert_whole<T: Serialize + DeserializeOwned + 'static>(values: impl IntoIterator<Item = T>) {
    /// Reads nothing of a struct, so that all of its fields are passed over.
    #[derive(Serialize, Deserialize, Debug)]
    struct Nothing {}
    let ty = std::any::type_name::<T>();
    let schema = trace::<T>(false);
    assert!(schema.is_valid(), "{ty}: {schema:?}");
    assert!(!schema.nodes.iter().any(|shape| matches!(shape, Shape::Opaque(_))), "{ty}: {schema:?}");
    assert_eq!(compare(&schema, &trace::<T>(true), ty), Ok(None));
    for value in values {
        let mut field = Schema::of(vec![Shape::Struct("Nothing".into(), vec![])]);
        let shifted = schema.nodes.iter().cloned().map(|mut shape| {
            shape.parts_mut().into_iter().for_each(|part| *part += 1);
            shape
        });
        field.nodes.extend(shifted);
        let member = Member { names: vec!["value".into()], node: 1, default: HasDefault::Unknown };
        field.nodes[0] = Shape::Struct("Nothing".into(), vec![member]);
        receive::<Nothing>(&field, encode(&value)).unwrap_or_else(|error| panic!("{ty}: {error}, {schema:?}"));
    }
}

#[derive(Serialize, Deserialize, Clone, Default)]
struct Person {
    name: String,
    id: Id,
}

#[derive(Serialize, Deserialize, Clone, Default)]
struct Id(u64);

#[derive(Serialize, Deserialize)]
enum Expression {
    Sum(Box<Expression>, Box<Expression>),
    Call { name: String, arguments: Vec<Expression> },
    Number(f64),
    Nothing,
}

#[test]
fn types_of_the_standard_library_are_whole() {
    assert_whole([true, false]);
    assert_whole([1_u8]);
    assert_whole([i64::MIN]);
    assert_whole([u128::MAX]);
    assert_whole([1.5_f32]);
    assert_whole(['é']);
    assert_whole([()]);
    assert_whole([Cow::<'static, str>::Owned("text".into())]);
    assert_whole([vec![vec!["a".to_owned()]]]);
    assert_whole([BTreeMap::from([(1_u8, BTreeSet::from([2_u16]))])]);
    assert_whole([(1_u8, [1_u16, 2, 3], Some(Some('x')))]);
    assert_whole([Ok::<u8, String>(1), Err("no".into())]);
    assert_whole([Duration::from_millis(1500)]);
    assert_whole([SystemTime::UNIX_EPOCH + Duration::from_secs(9)]);
    assert_whole([IpAddr::V4(Ipv4Addr::LOCALHOST), "::1".parse().unwrap()]);
    assert_whole([SocketAddr::from(([127, 0, 0, 1], 80))]);
    assert_whole([PathBuf::from("a/b")]);
    assert_whole([NonZeroU32::MIN]);
    assert_whole([Range { start: 1_u8, end: 2 }]);
    assert_whole([Bytes::from_static(b"ab")]);
    assert_whole([ActorId::new(NodeId::from_bits(7), 300)]);
}

#[test]
fn types_of_common_crates_are_whole() {
    assert_whole([uuid::Uuid::from_u128(7)]);
    assert_whole([chrono::DateTime::from_timestamp(9, 5).unwrap()]);
    assert_whole([chrono::NaiveDate::from_ymd_opt(2024, 2, 29).unwrap()]);
    assert_whole([indexmap::IndexMap::from([("a".to_owned(), 1_u8)])]);
}

#[test]
fn users_types_are_whole() {
    #[derive(Serialize, Deserialize, Default)]
    struct Tree {
        value: u8,
        children: Vec<Tree>,
        named: HashMap<String, Tree>,
        next: Option<Box<Tree>>,
    }
    #[derive(Serialize, Deserialize)]
    struct Ping(Option<Box<Pong>>);
    #[derive(Serialize, Deserialize)]
    enum Pong {
        Back(Ping),
        Stop,
    }
    #[derive(Serialize, Deserialize)]
    struct Page<T> {
        items: Vec<T>,
        total: u32,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    #[derive(Default)]
    struct Options {
        first_name: String,
        #[serde(rename = "type", alias = "kind", alias = "sort")]
        kind: u8,
        #[serde(skip)]
        cache: Vec<u8>,
        last: Id,
    }
    assert_whole([Person::default()]);
    assert_whole([Page { items: vec![Person::default()], total: 1 }]);
    let inner = Tree { children: vec![Tree::default()], ..Tree::default() };
    assert_whole([Tree { named: [("a".into(), inner)].into(), next: Some(Box::default()), ..Tree::default() }]);
    assert_whole([Ping(Some(Box::new(Pong::Back(Ping(Some(Box::new(Pong::Stop)))))))]);
    assert_whole([Options { kind: 7, cache: vec![1], ..Options::default() }]);
    let call = Expression::Call { name: "f".into(), arguments: vec![Expression::Number(2.0), Expression::Nothing] };
    assert_whole([Expression::Sum(Box::new(Expression::Number(1.0)), Box::new(call))]);
    assert_whole([Box::<[u8]>::from([1, 2])]);
}

/// Accepts only what its own program writes.
#[derive(Serialize, Deserialize, Clone)]
#[serde(try_from = "String", into = "String")]
struct Sku(String);

impl TryFrom<String> for Sku {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, &'static str> {
        if text.starts_with("sku-") { Ok(Self(text)) } else { Err("no sku") }
    }
}

impl From<Sku> for String {
    fn from(sku: Sku) -> Self {
        sku.0
    }
}

#[test]
fn types_around_values_that_cannot_be_made_up_are_whole() {
    #[derive(Serialize, Deserialize)]
    struct Item {
        sku: Sku,
        others: Vec<Sku>,
        expression: Expression,
        best: Option<Sku>,
        owner: Person,
    }
    #[derive(Serialize, Deserialize)]
    enum Event {
        Sold(Sku),
        Counted { sku: Sku, count: Person },
        Closed(Person),
    }
    #[derive(Serialize, Deserialize)]
    #[serde(try_from = "(u8, u8)", into = "(u8, u8)")]
    #[derive(Clone)]
    struct Ordered(u8, u8);
    impl TryFrom<(u8, u8)> for Ordered {
        type Error = &'static str;
        fn try_from((low, high): (u8, u8)) -> Result<Self, &'static str> {
            if low < high { Ok(Self(low, high)) } else { Err("order") }
        }
    }
    impl From<Ordered> for (u8, u8) {
        fn from(ordered: Ordered) -> Self {
            (ordered.0, ordered.1)
        }
    }
    let sku = || Sku("sku-1".into());
    assert_whole([sku()]);
    assert_whole([Item {
        sku: sku(),
        others: vec![sku()],
        expression: Expression::Number(1.0),
        best: Some(sku()),
        owner: Person::default(),
    }]);
    assert_whole([
        Event::Sold(sku()),
        Event::Counted { sku: sku(), count: Person::default() },
        Event::Closed(Person::default()),
    ]);
    assert_whole([Ordered(1, 2)]);
}

#[test]
fn a_type_that_asks_what_comes_next_is_known_by_its_name() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        A(u8),
    }
    let schema = trace::<Vec<Untagged>>(true);
    let Shape::Opaque(name) = &schema.nodes[1] else { panic!("{schema:?}") };
    assert_eq!(**name, *"Untagged");
    assert!(crate::Postcard::is_named(&encode(&Untagged::A(1))));
}

#[test]
fn a_type_that_panics_is_known_by_its_name() {
    struct Fragile;
    impl Serialize for Fragile {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.serialize_u8(7)
        }
    }
    impl<'de> Deserialize<'de> for Fragile {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            assert_eq!(u8::deserialize(deserializer)?, 7, "this program writes nothing else");
            Ok(Self)
        }
    }
    assert_eq!(trace::<Option<Fragile>>(true).nodes, [Shape::opaque("Option<Fragile>")]);
    let mut out = EncodeBuffer::new();
    Postcard::encode(&Fragile, &mut out).unwrap();
    assert!(Postcard::is_named(out.as_slice().unwrap()));
}
