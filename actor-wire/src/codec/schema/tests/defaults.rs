//! Fields that have defaults, and writers that leave them out.

use serde::{Deserialize, Serialize};

use super::*;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Chain {
    label: String,
    #[serde(default = "seven")]
    weight: u32,
    next: Option<Box<Chain>>,
    others: Vec<Chain>,
}

fn seven() -> u32 {
    7
}

#[test]
fn the_defaults_of_a_type_that_contains_itself_are_known() {
    let schema = trace::<Chain>(true);
    let defaults: Vec<_> = schema.shape(0).members().iter().map(|field| (field.name(), field.default)).collect();
    let expected =
        [("label", HasDefault::No), ("weight", HasDefault::Yes), ("next", HasDefault::Yes), ("others", HasDefault::No)];
    assert_eq!(defaults, expected);
}

#[test]
fn a_writer_with_gaps_leaves_out_what_has_a_default() {
    let written = trace::<Chain>(true).with_gaps().unwrap();
    let chain = |weight, next| Chain { label: "a".into(), weight, next, others: Vec::new() };
    let read_gaps = |bytes: Vec<u8>| read::<Chain>(&written, &mut bytes.into(), &DecodeLimits::default(), None);
    // A byte before each field with a default tells whether it is there.
    assert_eq!(read_gaps(b"\x01a\x00\x00\x00".to_vec()), Ok(chain(7, None)));
    let inner = b"\x01a\x01\x09\x00\x00";
    let outer = [b"\x01a\x00\x01\x01", &inner[..], b"\x00"].concat();
    assert_eq!(read_gaps(outer), Ok(chain(7, Some(Box::new(chain(9, None))))));
    assert_eq!(trace::<(u8, String)>(true).with_gaps(), None);
}
