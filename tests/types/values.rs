//! Values through the codec alone.

use std::{collections::HashSet, marker::PhantomData, mem::discriminant, net::IpAddr, time::Duration};

use distributed_actor::system::{Codec, DecodeContext, EncodeBuffer, Postcard};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    assert_arrives, assert_refused, encode, has_names,
    random::Random,
    send,
    zoo::{Access, Aliased, Basket, Event, OneSided, Point, Sided, Specimen, types},
};

#[test]
fn what_survives_json_or_cbor_arrives_equal_and_nothing_arrives_changed() {
    let mut random = Random::seeded(38);
    let mut arrived = HashSet::new();
    let mut refused = 0;
    for _ in 0..4000 {
        let value: Specimen = random.any();
        for sent in [value.send_alone(), send(&value)] {
            match sent {
                Ok(copy) => {
                    assert_eq!(copy, value);
                    arrived.insert(discriminant(&value));
                }
                Err(error) => {
                    assert!(!value.survives_a_reference_format(), "{value:?}: {error}");
                    refused += 1;
                }
            }
        }
    }
    assert_eq!(arrived.len(), 31);
    assert!(refused > 100, "{refused}");
}

#[test]
fn variants_after_a_skipped_one_arrive_as_themselves() {
    [Access::Read, Access::Write, Access::Admin].into_iter().for_each(assert_arrives);
    assert_refused(Access::Internal, &["Access::Internal"]);
}

#[test]
fn an_element_that_would_change_is_refused_whatever_its_neighbours_are() {
    #[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
    struct Retries {
        #[serde(skip_serializing_if = "Option::is_none", default = "once")]
        count: Option<u32>,
    }
    fn once() -> Option<u32> {
        Some(1)
    }
    #[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
    #[serde(untagged)]
    enum Place {
        OnLine { x: u32 },
        OnPlane { x: u32, y: u32 },
    }

    // The first of each would arrive as the second.
    let retries = [None, Some(1), Some(2)].map(|count| Retries { count });
    let places = [Place::OnPlane { x: 1, y: 9 }, Place::OnLine { x: 1 }, Place::OnLine { x: 2 }];
    for number in 0..27 {
        let picks = [number % 3, number / 3 % 3, number / 9];
        let retries = picks.map(|pick| retries[pick].clone()).to_vec();
        let places = picks.map(|pick| places[pick].clone()).to_vec();
        if picks.contains(&0) {
            assert_refused(retries, &["would not arrive"]);
            assert_refused(places, &["would not arrive"]);
        } else {
            assert_arrives(retries);
            assert_arrives(places);
        }
    }
}

#[test]
fn a_skipped_field_does_not_shift_the_others() {
    assert_arrives(Basket { discount: 0, items: vec![1, 7] });
}

#[test]
fn a_value_that_the_compact_encoding_carries_keeps_its_bytes() {
    assert_eq!(encode(&Basket { discount: 3, items: vec![1, 7] }).unwrap(), [3, 2, 1, 7][..]);
    assert_eq!(encode(&Access::Read).unwrap(), [0][..]);
    assert_eq!(encode(&None::<Value>).unwrap(), [0][..]);
    for _ in 0..2 {
        assert_eq!(encode(&Aliased::Third(9)).unwrap(), [2, 9][..]);
        assert_eq!(encode(&(Duration::new(1, 2), IpAddr::from([1, 2, 3, 4]))).unwrap(), [1, 2, 0, 1, 2, 3, 4][..]);
    }
}

#[test]
fn a_refusal_names_the_type_and_the_field_or_variant() {
    types! {
        struct Secret { #[serde(skip_serializing)] key: u32, id: u32 }
        #[serde(untagged)]
        enum Width { Short(u32), Long(u64), Other(u32) }
    }
    assert_refused(vec![OneSided { unwritten: 0, unread: 5, skipped: 0, kept: 1 }], &["OneSided", "[0].unread"]);
    assert_refused(Secret { key: 1, id: 2 }, &["Secret", "`key`"]);
    assert_refused(Sided::Unread(1), &["Sided", "Unread"]);
    assert_refused(Event::Wide { number: u128::MAX }, &["Event", "u128"]);
    assert_arrives(vec![Width::Short(1), Width::Long(u64::MAX)]);
    assert_refused(vec![Width::Long(1)], &["Width", "[0]"]);
    assert_refused(Width::Other(1), &["Width", "variant"]);
}

#[test]
fn options_and_floats_keep_what_json_loses() {
    assert_arrives((json!(1), Some(None::<u8>), Some(Some(())), Some(Value::Null), f64::NEG_INFINITY));
    assert!(send(&(json!(1), f32::NAN)).unwrap().1.is_nan());
}

#[test]
fn a_value_without_bytes_leaves_the_next_one_alone() {
    let mut out = EncodeBuffer::new();
    Postcard::encode(&PhantomData::<Point>, &mut out).unwrap();
    Postcard::encode(&json!([1]), &mut out).unwrap();
    let mut input = out.into_bytes();
    let context = DecodeContext::new(());
    assert_eq!(Postcard::decode(&mut input, &context), Ok(PhantomData::<Point>));
    assert_eq!(Postcard::decode(&mut input, &context), Ok(json!([1])));
}

#[test]
fn bytes_that_look_like_a_value_with_names_arrive_as_bytes() {
    let lookalike: [u8; 18] = encode(&Value::Null).unwrap()[..].try_into().unwrap();
    assert!(has_names(&lookalike));
    assert_arrives(lookalike);
}

#[test]
fn damaged_values_with_names_never_panic() {
    let mut random = Random::seeded(3);
    let context = DecodeContext::new(());
    let mut refused = 0;
    for _ in 0..3000 {
        let Ok(bytes) = encode(&random.any::<Specimen>()) else { continue };
        if Postcard::is_named(&bytes) {
            let cut = 17 + random.below(bytes.len() - 17);
            assert!(<Postcard as Codec<Specimen>>::decode(&mut bytes.slice(..cut), &context).is_err());
            let mut bytes = bytes.to_vec();
            bytes[cut] = random.below(32) as u8;
            refused += usize::from(<Postcard as Codec<Specimen>>::decode(&mut bytes.into(), &context).is_err());
        }
    }
    assert!(refused > 500, "{refused}");
}
