//! A value with every shape of serde's data model.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv6Addr, SocketAddr},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use distributed_actor::Bytes;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Varied {
    unsigned: (u8, u16, u32, u64, u128),
    signed: (i8, i16, i32, i64, i128),
    floats: (f32, f64, f64),
    flag: bool,
    letter: char,
    #[serde(rename = "title")]
    text: String,
    bytes: Bytes,
    octets: Vec<u8>,
    array: [u16; 3],
    unit: ((), Marker),
    options: Vec<Option<Option<Meters>>>,
    by_number: BTreeMap<i32, String>,
    by_pair: BTreeMap<(u8, String), bool>,
    set: BTreeSet<String>,
    shapes: Vec<Shape>,
    results: Vec<Result<u8, String>>,
    /// These have one form for people and one for programs.
    addresses: Vec<(IpAddr, SocketAddr)>,
    times: Vec<(Duration, SystemTime)>,
    #[serde(default)]
    inner: Option<Box<Varied>>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Marker;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Meters(u32);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Shape {
    Point,
    Circle(f64),
    Line(i8, i8),
    RoundedBox { width: u32, corners: Vec<Shape> },
}

impl Varied {
    /// Returns a value in which no field has its default.
    pub fn full() -> Self {
        let corners = vec![Shape::Point, Shape::Circle(0.1)];
        Self {
            unsigned: (u8::MAX, u16::MAX, u32::MAX, u64::MAX, u128::MAX),
            signed: (i8::MIN, i16::MIN, i32::MIN, i64::MIN, i128::MIN),
            floats: (1.5, 956.034_271_889_249_3, f64::NEG_INFINITY),
            flag: true,
            letter: '名',
            text: "Zoë \"quoted\"\n\0".into(),
            bytes: Bytes::from_static(&[0, 1, 254, 255]),
            octets: vec![255, 0, 128],
            array: [1, 300, 65_535],
            unit: ((), Marker),
            options: vec![None, Some(Some(Meters(0))), Some(Some(Meters(70_000)))],
            by_number: [(-1, "minus".into()), (7, String::new())].into(),
            by_pair: [((1, "one".into()), true)].into(),
            set: ["a".into(), "ä".into()].into(),
            shapes: vec![Shape::Line(-1, 1), Shape::RoundedBox { width: 3, corners }],
            results: vec![Ok(1), Err("no".into())],
            addresses: vec![(Ipv6Addr::LOCALHOST.into(), ([127, 0, 0, 1], 5301).into())],
            times: vec![(Duration::new(90, 5), UNIX_EPOCH + Duration::new(1_700_000_000, 500))],
            inner: Some(Box::default()),
        }
    }
}
