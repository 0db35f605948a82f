//! Two versions of a method.

use serde::{Deserialize, Serialize};

use super::*;
use crate::{MethodSchema, Mismatch};

fn method<V: Serde, E: Serde>(parameters: &[(&str, Schema)]) -> MethodSchema {
    let parameters = parameters.iter().map(|(name, schema)| ((*name).into(), schema.clone())).collect();
    let schema = MethodSchema { method: "method".into(), parameters, value: trace::<V>(true), error: trace::<E>(true) };
    let received = MethodSchema::from_bytes(schema.to_bytes().into()).unwrap();
    assert_eq!(received, schema);
    received
}

fn of<T: Serde>() -> Schema {
    trace::<T>(true)
}

/// Returns for each parameter whether the caller writes it in another way.
fn differing(callee: &MethodSchema, caller: &MethodSchema) -> Result<Vec<bool>, String> {
    let written = callee.accept(caller).map_err(|mismatch: Mismatch| mismatch.to_string())?;
    Ok(written.iter().map(Option::is_some).collect())
}

#[test]
fn an_optional_parameter_may_be_added_at_the_end_and_any_one_removed_there() {
    let old = method::<(), ()>(&[("name", of::<String>())]);
    let new = method::<(), ()>(&[("name", of::<String>()), ("city", of::<Option<String>>())]);
    assert_eq!(differing(&new, &old), Ok(vec![false, true]));
    assert_eq!(differing(&old, &new), Ok(vec![false]));
    let written = new.accept(&old).unwrap();
    let absent =
        read::<Option<String>>(written[1].as_ref().unwrap(), &mut Bytes::new(), &DecodeLimits::default(), None);
    assert_eq!(absent, Ok(None));
    let strict = method::<(), ()>(&[("name", of::<String>()), ("zip", of::<u32>())]);
    assert_eq!(
        differing(&strict, &old).unwrap_err(),
        "zip: the peer does not send this parameter, and it is neither an `Option` nor a struct"
    );
}

#[test]
fn a_struct_may_be_added_as_a_parameter_if_its_fields_have_defaults() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Page {
        first: u32,
        length: u32,
    }
    impl Default for Page {
        fn default() -> Self {
            Self { first: 0, length: 20 }
        }
    }
    #[derive(Serialize, Deserialize)]
    struct Range {
        #[serde(default)]
        from: u32,
        to: u32,
    }
    let old = method::<(), ()>(&[("name", of::<String>())]);
    let new = method::<(), ()>(&[("name", of::<String>()), ("page", of::<Page>())]);
    let written = new.accept(&old).unwrap();
    let absent = read::<Page>(written[1].as_ref().unwrap(), &mut Bytes::new(), &DecodeLimits::default(), None);
    assert_eq!(absent, Ok(Page { first: 0, length: 20 }));
    let strict = method::<(), ()>(&[("name", of::<String>()), ("range", of::<Range>())]);
    assert_eq!(
        differing(&strict, &old).unwrap_err(),
        "Range.to: the peer does not send this field, and it has no default"
    );
}

#[test]
fn a_parameter_may_be_renamed_but_two_may_not_change_places() {
    let method = |names: [&str; 2]| method::<(), ()>(&[(names[0], of::<u64>()), (names[1], of::<u64>())]);
    assert_eq!(differing(&method(["from", "to"]), &method(["source", "to"])), Ok(vec![false, false]));
    let error = differing(&method(["from", "to"]), &method(["to", "from"])).unwrap_err();
    assert_eq!(error, "from: the peer sends `to` in its place");
    assert!(differing(&method(["new", "from"]), &method(["from", "to"])).is_err());
}

#[test]
fn results_that_the_caller_cannot_read_are_refused_by_the_callee() {
    #[derive(Serialize, Deserialize)]
    struct Person {
        name: String,
    }
    mod new {
        use super::*;
        #[derive(Serialize, Deserialize)]
        pub(super) struct Person {
            pub(super) name: String,
            pub(super) zip: String,
        }
    }
    let old = method::<Person, ()>(&[]);
    let new = method::<new::Person, ()>(&[]);
    let error = old.accept(&new).unwrap_err();
    assert_eq!(
        error.to_string(),
        "Person.zip: the peer does not send this field, and it has no default (in the result)"
    );
    assert!(error.is_inside());
    assert_eq!(new.accept(&old), Ok(vec![]));
    assert_eq!(old.results_of(&new).unwrap().value.unwrap().nodes, new.value.nodes);
    let error = method::<(), String>(&[]).accept(&method::<(), Person>(&[])).unwrap_err();
    assert_eq!(
        error.to_string(),
        "the error: the peer sends string, but this program expects the struct `Person` (in the result)"
    );
    assert!(!error.is_inside());
}

#[test]
fn a_schema_that_is_cut_off_is_refused() {
    let bytes = method::<Vec<String>, ()>(&[("name", of::<u64>())]).to_bytes();
    for length in 0..bytes.len() {
        assert!(MethodSchema::from_bytes(Bytes::copy_from_slice(&bytes[..length])).is_err(), "{length}");
    }
    assert!(MethodSchema::from_bytes([&bytes[..], &[0]].concat().into()).is_err());
}

#[test]
fn a_type_is_flat_if_only_its_strings_can_be_long() {
    #[derive(Serialize, Deserialize)]
    struct Upload {
        name: Option<String>,
        content: Bytes,
    }
    #[derive(Serialize, Deserialize)]
    enum Tree {
        Leaf,
        Fork(Box<Tree>, Box<Tree>),
    }
    assert!([of::<Bytes>(), of::<Vec<u8>>(), of::<String>(), of::<(u64, Upload)>()].iter().all(Schema::is_flat));
    let lists = [of::<Vec<u32>>(), of::<(u8, Vec<u8>)>(), of::<std::collections::BTreeMap<u8, u8>>()];
    assert!(!lists.iter().chain(&[of::<Tree>(), Schema::opaque::<u8>()]).any(Schema::is_flat));
}
