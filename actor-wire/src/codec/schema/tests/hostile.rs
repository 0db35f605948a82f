//! A peer's schema and a peer's bytes are data from outside.

use serde::{Deserialize, Serialize};

use super::*;

#[derive(Serialize, Deserialize, Debug, Default)]
#[serde(default)]
struct Easy {
    a: u8,
}

fn member(name: &str, node: u32) -> Member {
    Member { names: vec![name.into()], node, default: HasDefault::Unknown }
}

/// Returns the error with which this schema and these bytes are refused.
fn refused<R: Serde>(nodes: Vec<Shape>, bytes: &[u8]) -> String {
    match receive::<R>(&Schema::of(nodes), Bytes::copy_from_slice(bytes)) {
        Ok(_) => panic!("should be refused"),
        Err(error) => error,
    }
}

/// 2^32 - 1 as a varint: the greatest length that machines with 32 bits read, too.
const HUGE: &[u8] = &[0xff, 0xff, 0xff, 0xff, 0x0f];

#[test]
fn a_list_of_values_that_take_no_bytes_is_refused() {
    let nodes = vec![Shape::List(1), Shape::Struct("Easy".into(), vec![])];
    assert!(refused::<Vec<Easy>>(nodes, HUGE).contains("more memory"));
    // In a field that this program passes over.
    let fields = vec![member("a", 3), member("z", 1)];
    let nodes = vec![Shape::Struct("Easy".into(), fields), Shape::List(2), Shape::Unit, Shape::U8];
    assert!(refused::<Easy>(nodes, &[&[1], HUGE].concat()).contains("take no bytes"));
}

#[test]
fn a_tower_of_pairs_that_takes_no_bytes_is_refused() {
    // 2^60 empty values.
    let mut nodes = vec![Shape::Struct("Easy".into(), vec![member("a", 61), member("z", 1)])];
    nodes.extend((1..60).map(|node| Shape::Tuple(vec![node + 1, node + 1])));
    nodes.extend([Shape::Unit, Shape::U8]);
    assert!(refused::<Easy>(nodes, &[1]).contains("take no bytes"));
}

#[test]
fn schemas_without_an_end_or_with_missing_parts_are_refused() {
    let invalid = "the schema contradicts itself";
    assert_eq!(refused::<u8>(vec![Shape::Newtype("A".into(), 0)], &[]), invalid);
    assert_eq!(refused::<u8>(vec![Shape::Newtype("A".into(), 1), Shape::Newtype("A".into(), 0)], &[]), invalid);
    assert_eq!(refused::<u8>(vec![Shape::List(9)], &[]), invalid);
    assert_eq!(refused::<u8>(vec![], &[]), invalid);
    assert_eq!(refused::<u8>(vec![Shape::Unit; 5000], &[]), invalid);
    let nameless = Member { names: vec![], node: 0, default: HasDefault::Unknown };
    assert_eq!(refused::<u8>(vec![Shape::Enum("E".into(), vec![nameless])], &[]), invalid);
    // A struct that contains itself.
    let nodes = vec![Shape::Struct("Easy".into(), vec![member("a", 1), member("z", 0)]), Shape::U8];
    assert!(refused::<Easy>(nodes, &[1; 10_000]).contains("nested too deep"));
    // An option of itself, where this program reads a number.
    assert!(!refused::<u8>(vec![Shape::Option(0)], &[1; 10_000]).is_empty());
}

#[test]
fn a_chain_of_2000_types_is_too_large_to_compare() {
    #[derive(Serialize, Deserialize, Debug)]
    struct Link {
        next: Option<Box<Link>>,
    }
    let link = |node: u32| match node % 2 {
        0 => Shape::Struct("Link".into(), vec![member("next", node + 1)]),
        _ => Shape::Option(node + 1),
    };
    let mut nodes: Vec<_> = (0..2000).map(link).collect();
    nodes.push(Shape::Struct("Link".into(), vec![]));
    assert_eq!(refused::<Link>(nodes, &[]), "Link.next: the types are too large to compare");
}

#[test]
fn many_names_against_many_names_are_too_much_to_compare() {
    let fields = |of: &str| (0..2000).map(|field| member(&format!("{of}{field}"), 1)).collect();
    let schema = |of| Schema::of(vec![Shape::Struct("A".into(), fields(of)), Shape::U8]);
    let error = compare(&schema("a"), &schema("b"), "value").unwrap_err();
    assert_eq!(error.to_string(), "value: the types are too large to compare");
}

#[test]
fn random_changes_to_schemas_and_bytes_do_no_harm() {
    #[derive(Serialize, Deserialize, Debug)]
    enum Kind {
        A(u8),
        B { x: String, y: Option<Box<Kind>> },
        C(Vec<Kind>),
    }
    #[derive(Serialize, Deserialize, Debug)]
    struct Old {
        kind: Kind,
        list: Vec<(u8, String)>,
        number: i64,
    }
    #[derive(Serialize, Deserialize, Debug)]
    struct New {
        number: i64,
        #[serde(default)]
        more: u8,
        kind: Kind,
        list: Vec<(u8, String)>,
    }
    let inner = Kind::B { x: "x".into(), y: Some(Box::new(Kind::A(2))) };
    let value = Old { kind: Kind::C(vec![Kind::A(1), inner]), list: vec![(1, "a".into())], number: -7 };
    let schema = postcard::to_vec(&trace::<Old>(false)).unwrap();
    let bytes = encode(&value).to_vec();
    let reader = trace::<New>(true);
    let mut seed = 1_u64;
    let mut next = |below: usize| {
        seed ^= seed << 13;
        seed ^= seed >> 7;
        seed ^= seed << 17;
        (seed % below as u64) as usize
    };
    let mut read_count = 0;
    for _ in 0..20_000 {
        let mut schema = schema.clone();
        let mut bytes = bytes.clone();
        for changed in [&mut schema, &mut bytes] {
            for _ in 0..next(3) {
                let at = next(changed.len());
                changed[at] = next(256) as u8;
            }
        }
        let Ok(schema) = crate::Postcard::read_own::<Schema>(&schema) else { continue };
        if schema.is_valid()
            && let Ok(compared) = compare(&schema, &reader, "")
        {
            let value = |schema| {
                let value = read::<New>(schema, &mut bytes.clone().into(), &DecodeLimits::default(), None);
                value.map(|value| format!("{value:?}")).map_err(drop)
            };
            let read = value(&schema);
            assert_eq!(compared.as_ref().map_or(read.clone(), value), read, "what the comparison found out is wrong");
            read_count += usize::from(read.is_ok());
        }
    }
    assert!(read_count > 1000, "{read_count}");
}
