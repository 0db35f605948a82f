//! Lists of numbers that are a whole value.

use proptest::prelude::*;

use super::*;

fn decode_whole<T: Serialize + DeserializeOwned + 'static>(input: &mut Bytes) -> Result<T, CodecError> {
    Postcard::decode(input, &DecodeContext::new(()).with_limits(tight()))
}

/// A list in a tuple has the same bytes, and takes the usual path.
fn assert_as_in_a_tuple<N: Serialize + DeserializeOwned + Clone + 'static>(numbers: Vec<N>, garbage: &[u8]) {
    let bytes = encode(&numbers);
    assert_eq!(bytes, ::postcard::to_vec(&numbers).unwrap());
    assert_eq!(bytes, encode(&(numbers,)));
    for input in [[&bytes[..], garbage].concat(), bytes.split_last().unwrap().1.to_vec(), garbage.to_vec()] {
        let mut alone = Bytes::from(input.clone());
        let mut inside = Bytes::from(input);
        let read = decode_whole::<Vec<N>>(&mut alone).ok().map(|numbers| encode(&numbers));
        assert_eq!(read, decode_whole::<(Vec<N>,)>(&mut inside).ok().map(|numbers| encode(&numbers)));
        assert_eq!(alone, inside);
    }
}

proptest! {
    #[test]
    fn a_whole_list_of_numbers_is_written_and_read_like_any_other(
        shifted in prop::collection::vec((any::<i64>(), 0..64_u32), 0..200),
        garbage in prop::collection::vec(prop_oneof![0..4_u8, any::<u8>()], 0..40),
    ) {
        let bits = || shifted.iter().map(|(bits, shift)| bits >> shift);
        assert_as_in_a_tuple(bits().collect(), &garbage);
        assert_as_in_a_tuple(bits().map(|bits| bits as u64).collect(), &garbage);
        assert_as_in_a_tuple(bits().map(|bits| bits as u32).collect(), &garbage);
        assert_as_in_a_tuple(bits().map(|bits| bits as i32).collect(), &garbage);
        assert_as_in_a_tuple(bits().map(|bits| f32::from_bits(bits as u32)).collect(), &garbage);
        assert_as_in_a_tuple(bits().map(|bits| f64::from_bits(bits as u64)).collect(), &garbage);
    }
}

#[test]
fn a_whole_list_of_numbers_keeps_to_the_limits_and_may_have_names() {
    let limits = DecodeLimits { heap_per_message_byte: 1, ..tight() };
    let error = <Postcard as Codec<Vec<u64>>>::decode(
        &mut encode(&vec![0_u64; 20_000]),
        &DecodeContext::new(()).with_limits(limits),
    );
    assert!(error.unwrap_err().to_string().contains("more memory"));
    assert!(decode_whole::<Vec<f32>>(&mut varint(u64::MAX).into()).unwrap_err().to_string().contains("announced"));

    let mut out = EncodeBuffer::new();
    out.want_names(true);
    Postcard::encode(&vec![0.5_f32], &mut out).unwrap();
    Postcard::encode(&vec![u64::MAX; 65], &mut out).unwrap();
    let mut input = out.into_bytes();
    assert!(Postcard::is_named(&input));
    assert_eq!(decode_whole(&mut input), Ok(vec![0.5_f32]));
    assert_eq!(decode_whole(&mut input), Ok(vec![u64::MAX; 65]));
}
