//! The wire format is that of the postcard crate, in both directions.

use std::{
    collections::{HashMap, HashSet},
    fmt::Debug,
    net::IpAddr,
};

use proptest::prelude::*;

use super::{zoo::zoo, *};

#[track_caller]
#[allow(clippy::disallowed_methods, reason = "the crate is the reference")]
fn assert_same<T: Serialize + DeserializeOwned + PartialEq + Debug + 'static>(value: T) {
    let ours = encode(&value);
    let theirs = ::postcard::to_vec(&value).unwrap();
    assert_eq!(ours, theirs);
    assert_eq!(decode::<T>(theirs).unwrap(), value);
    assert_eq!(::postcard::from_bytes::<T>(&ours).unwrap(), value);
}

#[test]
fn integers_of_every_width_are_written_and_read_as_postcard_does_at_their_edges() {
    macro_rules! edges {
        ($($integer:ident)*) => {$(
            for shift in 0..$integer::BITS {
                let power = (1 as $integer) << shift;
                assert_same(power);
                assert_same(power.wrapping_sub(1));
                assert_same((0 as $integer).wrapping_sub(power));
            }
            assert_same($integer::MIN);
            assert_same($integer::MAX);
        )*};
    }
    edges!(u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize);
}

#[test]
fn standard_library_types_are_encoded_and_decoded_like_in_postcard() {
    assert_same(IpAddr::from([127, 0, 0, 1]));
    assert_same(IpAddr::from([7; 16]));
    assert_same(std::path::PathBuf::from("/a/b"));
    assert_same(0..9_u32);
    assert_same(std::ops::Bound::Included(-4_i64));
    assert_same(std::time::SystemTime::UNIX_EPOCH);
    assert_same([Some('ß'), None, Some('🦀')]);
    assert_same(vec![(); 70]);
    assert_same(((), ((),), [(); 4]));
    assert_same(std::collections::BTreeMap::from([((), ())]));
    assert_same(f64::NEG_INFINITY);
}

proptest! {
    #[test]
    fn every_shape_is_written_and_read_as_postcard_does(value in zoo()) {
        assert_same(value);
    }

    #[test]
    fn hash_maps_and_sets_are_written_and_read_as_postcard_does(
        map: HashMap<u16, Option<bool>>, set: HashSet<String>,
    ) {
        assert_same((map, set));
    }

    #[test]
    fn several_values_follow_one_another_and_the_rest_stays_in_the_input(
        first in zoo(), second: u64, third: String, rest: Vec<u8>,
    ) {
        let mut out = EncodeBuffer::new();
        Postcard::encode(&first, &mut out).unwrap();
        Postcard::encode(&second, &mut out).unwrap();
        Postcard::encode(&third, &mut out).unwrap();
        out.put_slice(&rest);
        let mut input = out.into_bytes();
        let limits = DecodeLimits::default();
        prop_assert_eq!(decode_front::<super::zoo::Zoo>(&mut input, &limits).unwrap(), first);
        prop_assert_eq!(decode_front::<u64>(&mut input, &limits).unwrap(), second);
        prop_assert_eq!(decode_front::<String>(&mut input, &limits).unwrap(), third);
        prop_assert_eq!(input, rest);
    }
}

#[test]
fn a_refused_value_stays_in_the_input() {
    let mut input = Bytes::from_static(&[3, b'a', b'b']);
    decode_front::<String>(&mut input, &DecodeLimits::default()).unwrap_err();
    decode_front::<Bytes>(&mut input, &DecodeLimits::default()).unwrap_err();
    assert_eq!(input, [3, b'a', b'b'].as_slice());
}

#[test]
fn many_values_are_read_up_to_the_first_invalid_one() {
    fn assert_reads<T: Serialize + DeserializeOwned + Clone + PartialEq + Debug + 'static>(
        all: Vec<T>,
        invalid: &[u8],
    ) {
        let mut out = EncodeBuffer::new();
        all.iter().for_each(|value| Postcard::encode(value, &mut out).unwrap());
        out.put_slice(invalid);
        let message = out.into_bytes();
        let context = DecodeContext::new(());
        let mut read = Vec::new();
        let mut input = message.clone();
        Postcard::decode_many(&mut input, all.len(), &context, &mut read).unwrap();
        assert_eq!((&read, &*input), (&all, invalid));
        let mut input = message.clone();
        assert!(Postcard::decode_many(&mut input, all.len() + 1, &context, &mut read).is_err());
        assert_eq!((read, &*input), ([all.clone(), all].concat(), invalid));
    }
    assert_reads(vec![0_u64, 127, 128, 1 << 20, 1 << 27, 1 << 28, u64::MAX], &[0x80]);
    assert_reads(vec![(7_u8, true), (8, false)], &[7, 2]);
    assert_reads(vec![Bytes::from_static(b"ab"), Bytes::new()], &[3, 1, 2]);
}
