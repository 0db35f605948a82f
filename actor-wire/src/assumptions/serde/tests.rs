use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    net::{Ipv4Addr, SocketAddrV6},
    num::NonZeroU16,
    ops::Range,
    time::{Duration, SystemTime},
};

use serde::{
    Deserialize, Serialize,
    de::{
        DeserializeOwned, Error as _, IntoDeserializer,
        value::{Error, MapDeserializer},
    },
};
use serde_json::{Value, json};

use super::*;
use crate::assumptions::{
    spy::{asked_by, written_by},
    type_names::{is_byte, is_hash_set},
};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Point {
    #[serde(alias = "z", alias = "a")]
    x: u8,
    y: u8,
}

#[derive(Serialize, Deserialize)]
struct Pair(u8, u8);

#[derive(Deserialize)]
struct Unit;

#[derive(Debug, PartialEq, Deserialize)]
enum External {
    #[serde(alias = "Bare")]
    Plain,
    Tuple(u8, u8),
    Fields {
        x: u8,
    },
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "tag")]
enum Internal {
    First { text: String },
    Second,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "tag", content = "content")]
enum Adjacent {
    Text(String),
    Fields { x: u8 },
    Plain,
}

#[derive(Serialize, Deserialize)]
struct Flattened<T> {
    #[serde(flatten)]
    inner: T,
}

#[derive(Serialize, Deserialize)]
struct Holder<T> {
    value: T,
}

/// Returns the error with which `T` refuses a value in serde's buffer.
fn refusal<T: DeserializeOwned>(value: Value) -> String {
    let read = Flattened::<Holder<T>>::deserialize(json!({ "value": value }));
    read.err().unwrap().to_string()
}

fn words<T: DeserializeOwned>(value: Value) -> String {
    expected_words(&refusal::<T>(value)).unwrap().into()
}

fn expecting<T: DeserializeOwned>() -> Expecting {
    Expecting::of(&words::<T>(json!(true)))
}

fn from_entries<T: DeserializeOwned>(entries: &[(impl IntoDeserializer<'static> + Copy, u8)]) -> Result<T, Error> {
    T::deserialize(MapDeserializer::new(entries.iter().copied()))
}

#[test]
fn plain_types_say_what_they_expect_in_known_words() {
    macro_rules! check {
        ($($ty:ty => $shape:ident),*) => { $(assert_eq!(expecting::<$ty>(), Expecting::Plain(Shape::$shape));)* };
    }
    check!(u8 => U8, u16 => U16, u32 => U32, u64 => U64, usize => U64, NonZeroU16 => U16);
    check!(i8 => I8, i16 => I16, i32 => I32, i64 => I64, isize => I64, f32 => F32, f64 => F64);
    check!(String => String, char => Char, () => Unit, Unit => Unit);
    assert_eq!(Expecting::of(&words::<bool>(json!(1))), Expecting::Plain(Shape::Bool));
    assert_eq!(expecting::<Ipv4Addr>(), Expecting::Other);
}

#[test]
fn collections_say_what_they_expect_in_known_words() {
    assert_eq!(expecting::<Vec<u8>>(), Expecting::List);
    assert_eq!(expecting::<BTreeSet<u8>>(), Expecting::List);
    assert_eq!(expecting::<HashMap<u8, u8>>(), Expecting::Map);
    assert_eq!(expecting::<(u8, u8)>(), Expecting::Tuple);
    assert_eq!(expecting::<[u8; 3]>(), Expecting::Tuple);
    assert_eq!(expecting::<Pair>(), Expecting::Tuple);
}

#[test]
fn structs_and_tagged_enums_say_their_kind_and_name() {
    let objects = [
        ("Point", words::<Point>(json!(true))),
        ("Flattened", words::<Flattened<Point>>(json!(true))),
        ("Internal", words::<Internal>(json!(true))),
        ("Adjacent", words::<Adjacent>(json!(true))),
    ];
    for (name, words) in objects {
        assert_eq!(Expecting::of(&words), Expecting::Object);
        assert_eq!(name_of_object(&words), Some(name));
        assert_eq!(is_adjacently_tagged(&words), name == "Adjacent");
        assert!(!is_struct_variant(&words));
    }
}

#[test]
fn variants_say_their_kind() {
    let adjacent = |tag| words::<Adjacent>(json!({ "tag": tag, "content": true }));
    assert_eq!(expecting::<External>(), Expecting::BufferedEnum);
    assert_eq!(Expecting::of(&words::<Internal>(json!({ "tag": true }))), Expecting::Variant);
    assert_eq!(Expecting::of(&words::<External>(json!({ "Tuple": true }))), Expecting::Tuple);
    assert_eq!(Expecting::of(&adjacent("Plain")), Expecting::Plain(Shape::Unit));
    for words in [words::<External>(json!({ "Fields": true })), adjacent("Fields")] {
        assert!(is_struct_variant(&words));
        assert_eq!(name_of_object(&words), None);
    }
}

#[test]
fn a_tuple_refuses_an_empty_list_with_its_length() {
    for error in [refusal::<(u8, u8)>(json!([])), refusal::<[u8; 2]>(json!([])), refusal::<Pair>(json!([]))] {
        assert!(is_wrong_length(&error));
        assert_eq!(expected_length(&error), Some(2));
    }
}

#[test]
fn unknown_fields_and_variant_indexes_are_refused_in_known_words() {
    assert!(is_unknown_field(&refusal::<Point>(json!({ "other": 1 }))));
    assert!(is_unknown_variant_index(&refusal::<Internal>(json!({ "tag": 2 }))));
}

#[test]
fn the_buffer_refuses_integers_of_128_bits_in_known_words() {
    assert!(is_about_128_bits(&refusal::<u128>(json!(1))));
    assert!(is_about_128_bits(&refusal::<i128>(json!(1))));
}

#[test]
fn derived_types_take_indexes_for_fields_and_tags() {
    assert_eq!(from_entries(&[(1_u32, 7), (0, 5)]), Ok(Point { x: 5, y: 7 }));
    assert_eq!(from_entries(&[("tag", 1)]), Ok(Internal::Second));
}

#[test]
fn derived_structs_report_a_duplicate_by_its_own_name_and_then_the_first_missing_field() {
    assert_eq!(from_entries::<Point>(&[("a", 1), ("z", 1)]), Err(Error::duplicate_field("x")));
    assert_eq!(from_entries::<Point>(&[("", 0); 0]), Err(Error::missing_field("x")));
}

#[test]
fn aliases_are_listed_beside_their_names_in_alphabetical_order() {
    assert_eq!(asked_by::<Point>().members, ["a", "x", "z", "y"]);
    assert_eq!(asked_by::<External>().members, ["Bare", "Plain", "Tuple", "Fields"]);
}

#[test]
fn an_adjacently_tagged_enum_is_read_as_a_struct() {
    assert_eq!(asked_by::<Adjacent>().members, ["tag", "content"]);
}

#[test]
fn the_name_of_a_visitor_shows_whether_it_is_derived_or_standard() {
    let origin = |visitor| (is_derived_visitor(visitor), is_standard_visitor(visitor));
    assert_eq!(origin(asked_by::<Point>().visitor), (true, false));
    assert_eq!(origin(asked_by::<Duration>().visitor), (false, true));
    assert_eq!(origin(asked_by::<Range<u8>>().visitor), (false, true));
    assert_eq!(origin(asked_by::<Value>().visitor), (false, false));
}

#[test]
fn derived_identifiers_have_a_known_name_and_are_small_without_flatten() {
    for asked in [asked_by::<Point>(), asked_by::<External>()] {
        assert!(is_derived_identifier(asked.identifier));
        assert!(asked.identifier_size <= IDENTIFIER_SIZE_MAX);
    }
    assert!(!is_derived_identifier(asked_by::<Result<u8, u8>>().identifier));
    assert!(asked_by::<Flattened<Point>>().identifier_size > IDENTIFIER_SIZE_MAX);
}

#[test]
fn a_tag_is_written_first_and_has_a_type_that_no_field_has() {
    let tags = |types: Vec<&str>| types.into_iter().map(is_enum_tag).collect::<Vec<_>>();
    assert_eq!(tags(written_by(&Internal::First { text: String::new() }).types), [true, false]);
    assert_eq!(tags(written_by(&Adjacent::Text(String::new())).types), [true, false]);
    assert_eq!(tags(written_by(&Holder { value: "" }).types), [false]);
}

#[test]
fn only_the_names_of_flattened_fields_are_keys_of_the_type_str() {
    let map = BTreeMap::from([("x", 1)]);
    assert!(is_field_name(written_by(&Flattened { inner: Point::default() }).types[0]));
    assert!(!is_field_name(written_by(&map).types[0]));
    assert!(!is_field_name(written_by(&Flattened { inner: map }).types[0]));
}

#[test]
fn collections_pass_themselves_to_collect_seq() {
    assert!(is_hash_set(written_by(&HashSet::from([1])).types[0]));
    assert!(is_byte(written_by(&vec![1_u8]).types[1]));
}

#[test]
fn times_are_structs_with_known_fields() {
    assert_eq!(asked_by::<Duration>().members, DURATION_FIELDS);
    assert_eq!(asked_by::<SystemTime>().members, SYSTEM_TIME_FIELDS);
}

#[test]
fn the_binary_form_of_a_socket_address_has_no_scope() {
    let address: SocketAddrV6 = "[fe80::1%3]:80".parse().unwrap();
    let parts = (address.ip().octets(), address.port());
    assert_eq!(postcard::to_vec(&address), postcard::to_vec(&parts));
}
