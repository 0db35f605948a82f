//! The limits lie above what programs send, and no value overflows the stack.

use distributed_actor::system::{Codec, DecodeContext, Postcard};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{assert_arrives, assert_refused, encode, send, zoo::types};

types! {
    struct Person { first: String, last: String }
    struct Chain { next: Option<Box<Chain>> }
    #[serde(untagged)]
    enum Nest { Inner(Vec<Nest>) }
}

fn chain(length: usize) -> Chain {
    (0..length).fold(Chain { next: None }, |next, _| Chain { next: Some(next.into()) })
}

#[test]
fn a_long_list_of_none_arrives() {
    assert_arrives(vec![None::<Person>; 5000]);
    assert_arrives(vec![None::<Person>; 500_000]);
}

#[test]
fn the_error_of_a_value_that_needs_too_much_memory_names_the_setting() {
    let mut input = encode(&vec![None::<[[u64; 32]; 32]>; 5000]).unwrap();
    let error = <Postcard as Codec<Vec<Option<[[u64; 32]; 32]>>>>::decode(&mut input, &DecodeContext::new(()));
    assert!(error.unwrap_err().to_string().contains("heap_base_bytes"));
}

#[test]
fn what_is_as_deep_as_cbor_allows_arrives() {
    assert_arrives(chain(256));
    assert_arrives((0..256).fold(json!(1), |inner, _| Value::Array(vec![inner])));
    assert_arrives((0..255).fold(Nest::Inner(Vec::new()), |inner, _| Nest::Inner(vec![inner])));
}

#[test]
fn a_deeper_value_arrives_or_is_refused_by_its_sender() {
    for depth in [600, 1000, 1500] {
        match send(&chain(depth)) {
            Ok(arrived) => assert!(arrived == chain(depth) && depth < 1024),
            Err(error) => assert!(error.contains("depth_max"), "{error}"),
        }
    }
    assert_refused((0..600).fold(json!(1), |inner, _| Value::Array(vec![inner])), &["depth_max"]);
}

#[test]
fn an_endless_value_does_not_overflow_the_stack_of_its_sender() {
    let mut endless = chain(200_000);
    assert!(encode(&endless).unwrap_err().to_string().contains("depth_max"));
    // Dropping it at once would overflow the stack.
    while let Some(next) = endless.next.take() {
        endless = *next;
    }
}

#[test]
fn endless_nesting_from_a_peer_is_refused() {
    let context = DecodeContext::new(());
    let list = encode(&json!([])).unwrap();
    let nested = || [&list[..17], &list[17..18].repeat(200_000)].concat().into();
    let errors = [
        <Postcard as Codec<Value>>::decode(&mut nested(), &context).unwrap_err(),
        <Postcard as Codec<Nest>>::decode(&mut nested(), &context).unwrap_err(),
        <Postcard as Codec<Chain>>::decode(&mut nested(), &context).unwrap_err(),
        <Postcard as Codec<Chain>>::decode(&mut vec![1; 200_000].into(), &context).unwrap_err(),
    ];
    assert!(errors.iter().all(|error| error.to_string().contains("nested too deeply")), "{errors:?}");
}
