//! The positions at which a type may stand in a value, and the ways of a value from one version to another.

use std::{collections::BTreeMap, fmt, sync::Arc};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, SeqAccess, Visitor},
};
use serde_json::{Value, json};

use super::{upgrades::Version, *};
use crate::{DecodeContext, MethodSchema};

/// Refuses every made-up value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u16")]
#[serde(into = "u16")]
pub(super) struct Year(pub(super) u16);

impl TryFrom<u16> for Year {
    type Error = &'static str;

    fn try_from(year: u16) -> Result<Self, &'static str> {
        if year >= 1900 { Ok(Self(year)) } else { Err("too early") }
    }
}

impl From<Year> for u16 {
    fn from(year: Year) -> Self {
        year.0
    }
}

/// Panics at every made-up value.
#[derive(Serialize, Deserialize)]
#[serde(from = "u16")]
struct Fragile(u16);

impl From<u16> for Fragile {
    fn from(year: u16) -> Self {
        Self(Year::try_from(year).unwrap().0)
    }
}

#[derive(Serialize, Deserialize)]
struct Beside<A, T> {
    other: A,
    value: T,
}

#[derive(Serialize, Deserialize)]
enum Variant<T> {
    #[serde(alias = "None")]
    Empty,
    Full(u8, Vec<T>),
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "t", content = "c")]
enum Adjacent<T> {
    First(u8),
    Second(T),
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Only { value: T },
}

#[derive(Debug)]
pub(super) struct Refusal {
    /// `true` if the schemas have refused the value, before any method could run.
    pub(super) is_early: bool,
    pub(super) why: String,
}

type Route<W, R> = Box<dyn Fn(&W) -> Result<R, Refusal>>;

pub(super) struct Position<W, R> {
    pub(super) name: &'static str,
    /// `true` if a schema can describe what stands here.
    pub(super) is_known: bool,
    /// Returns the ways of an argument and of a result.
    pub(super) connect: fn() -> [Route<W, R>; 2],
}

pub(super) fn positions<W: Version, R: Version>() -> Vec<Position<W, R>> {
    macro_rules! positions {
        ($($is_known:literal $value:ident => $wrapped:expr, $outer:ident: $ty:ty => $inner:expr;)*) => {
            vec![$(Position {
                name: stringify!($ty),
                is_known: $is_known,
                connect: || routes(|$value: W| $wrapped, |$outer: $ty| $inner),
            }),*]
        };
    }
    positions! {
        true value => value, outer: R => outer;
        true value => Beside { other: json!([1]), value }, outer: Beside<Value, R> => outer.value;
        true value => Beside { other: Year(2000), value }, outer: Beside<Year, R> => outer.value;
        true key => BTreeMap::from([(key, 1_u8)]), outer: BTreeMap<R, u8> => outer.into_keys().next().unwrap();
        true value => BTreeMap::from([(1_u8, value)]), outer: BTreeMap<u8, R> => outer[&1].clone();
        true value => (1_u8, Some(value)), outer: (u8, Option<R>) => outer.1.unwrap();
        true value => Variant::Full(1, vec![value]), outer: Variant<R> => match outer {
            Variant::Full(_, values) => values[0].clone(),
            Variant::Empty => panic!("it is another variant"),
        };
        false value => BTreeMap::from([(Year(2000), value)]), outer: BTreeMap<Year, R> => outer[&Year(2000)].clone();
        false value => (Year(2000), value), outer: (Year, R) => outer.1;
        false value => (json!(1), value), outer: (Value, R) => outer.1;
        false value => Beside { other: Fragile(2000), value }, outer: Beside<Fragile, R> => outer.value;
        false value => Adjacent::Second(value), outer: Adjacent<R> => match outer {
            Adjacent::Second(value) => value,
            Adjacent::First(_) => panic!("it is another variant"),
        };
        false value => Tagged::Only { value }, outer: Tagged<R> => { let Tagged::Only { value } = outer; value };
    }
}

fn routes<W: Version, R: Version, X: Serde, Y: Serde>(wrap: fn(W) -> X, unwrap: fn(Y) -> R) -> [Route<W, R>; 2] {
    exchange(trace::<X>, trace::<Y>).map(|written| -> Route<W, R> {
        Box::new(move |value| match arrive(encode(&wrap(value.clone())), &written) {
            Ok(outer) => Ok(unwrap(outer)),
            Err(why) => Err(Refusal { is_early: written.is_err(), why }),
        })
    })
}

type Written = Result<Option<Arc<Schema>>, String>;

/// Does what two nodes do to learn how an argument and a result are written.
fn exchange(writer: fn(bool) -> Schema, reader: fn(bool) -> Schema) -> [Written; 2] {
    if writer(false) == reader(false) && writer(false).outline() == reader(false).outline() {
        return [Ok(None), Ok(None)];
    }
    let method = |parameter, value| MethodSchema {
        method: "method".into(),
        parameters: vec![("value".into(), parameter)],
        value,
        error: Schema::opaque::<crate::Never>(),
    };
    let sent = |schema: &MethodSchema| MethodSchema::from_bytes(schema.to_bytes().into()).unwrap();
    let caller = method(writer(true), trace::<()>(true));
    let callee = method(reader(true), trace::<()>(true));
    let argument = callee.accept(&sent(&caller)).map(|mut written| written.remove(0));
    let caller = method(trace::<()>(true), reader(true));
    let callee = method(trace::<()>(true), writer(true));
    let result = callee.accept(&sent(&caller)).map(|_| caller.results_of(&sent(&callee)).unwrap().value);
    [argument, result].map(|written| written.map_err(|mismatch| mismatch.to_string()))
}

pub(super) fn arrive<R: Serde>(mut bytes: Bytes, written: &Written) -> Result<R, String> {
    let context = DecodeContext::new(()).with_written(written.clone()?);
    let value = Postcard::decode(&mut bytes, &context).map_err(|error| error.to_string())?;
    assert!(bytes.is_empty());
    Ok(value)
}

/// Returns what arrives of a value as an argument, and as a result.
pub(super) fn upgrade<W: Serde, R: Serde>(value: &W) -> [Result<R, String>; 2] {
    exchange(trace::<W>, trace::<R>).map(|written| arrive(encode(value), &written))
}

#[test]
fn a_refusal_of_a_value_with_names_says_where_it_is() {
    let [argument, _] = routes(
        |value: u8| (Year(2000), Beside { other: 1_u8, value }),
        |outer: (Year, Beside<u8, String>)| outer.1.value,
    );
    let why = argument(&7).unwrap_err().why;
    assert!(why.contains("in `Beside.value`") && why.contains("expected a string"), "{why}");
}

#[test]
fn a_struct_that_reads_no_names_is_not_taken_for_its_other_version() {
    macro_rules! version {
        ($version:ident $first:ident $second:ident) => {
            mod $version {
                use super::*;

                #[derive(Debug, PartialEq, Serialize)]
                pub(super) struct Size {
                    pub(super) $first: u8,
                    pub(super) $second: u8,
                }

                impl<'de> Deserialize<'de> for Size {
                    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                        deserializer.deserialize_struct("Size", &[stringify!($first), stringify!($second)], InOrder)
                    }
                }

                struct InOrder;

                impl<'de> Visitor<'de> for InOrder {
                    type Value = Size;

                    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                        f.write_str("a size")
                    }

                    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Size, A::Error> {
                        let mut next = || fields.next_element()?.ok_or_else(|| A::Error::custom("it ends early"));
                        Ok(Size { $first: next()?, $second: next()? })
                    }
                }
            }
        };
    }
    version!(old width height);
    version!(new height width);
    let size = old::Size { width: 1, height: 2 };
    assert_eq!(encode(&size), &[1, 2][..]);
    assert_eq!(upgrade::<_, old::Size>(&size)[0].as_ref(), Ok(&size));
    for arrived in upgrade::<_, new::Size>(&size) {
        assert!(arrived.unwrap_err().contains("no `visit_map`"));
    }
}

#[test]
fn a_result_whose_variant_lacks_a_field_is_refused_before_its_method_runs() {
    #[derive(Serialize, Deserialize)]
    enum Old {
        Parcel { weight: u8 },
    }
    #[derive(Serialize, Deserialize)]
    enum New {
        Parcel { weight: u8, height: u8 },
    }
    let [argument, result] = exchange(trace::<Old>, trace::<New>);
    assert!(arrive::<New>(encode(&Old::Parcel { weight: 1 }), &argument).is_err());
    assert!(result.unwrap_err().contains("height: the peer does not send this field"));
}

#[test]
fn a_schema_that_was_stored_without_notes_allows_fewer_changes() {
    #[derive(Serialize, Deserialize)]
    struct UserId(u64);
    #[derive(Serialize, Deserialize)]
    struct AccountId(u64);
    let without_notes = |schema| Schema { notes: None, ..schema };
    assert_eq!(compare(&without_notes(trace::<UserId>(true)), &trace::<AccountId>(true), ""), Ok(None));
    assert!(compare(&trace::<UserId>(true), &without_notes(trace::<AccountId>(true)), "").is_err());
    // Its value has a part of unknown structure without names.
    let old = trace::<(u8, BTreeMap<Year, u8>)>(true);
    let new = trace::<(u16, BTreeMap<Year, u8>)>(true);
    assert!(compare(&old, &new, "").is_ok());
    assert!(compare(&without_notes(old), &new, "").unwrap_err().to_string().contains("its structure is unknown"));
}

#[test]
fn long_lists_of_bytes_keep_their_length_beside_names() {
    let bytes: Vec<u8> = (0..1_500_000).map(|index| 128 | index as u8).collect();
    let plain = encode(&(json!(1), bytes.clone()));
    assert!(plain.len() < 1_500_100);
    assert!(arrive(plain, &Ok(None)) == Ok((json!(1), bytes.clone())));

    let tagged = encode(&Tagged::Only { value: bytes.clone() });
    assert!(tagged.len() < 1_500_100);
    let Tagged::Only::<Vec<u8>> { value } = arrive(tagged, &Ok(None)).unwrap();
    assert!(value == bytes);
}

#[test]
fn a_type_may_convert_what_it_reads_beside_names() {
    fn unless_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<String>::deserialize(deserializer)?.filter(|text| !text.is_empty()))
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Form {
        #[serde(default, deserialize_with = "unless_empty", skip_serializing_if = "Option::is_none")]
        note: Option<String>,
        #[serde(skip_deserializing)]
        unread: u8,
        extra: Value,
    }
    let form = |note: Option<&str>, unread| vec![Form { note: note.map(Into::into), unread, extra: json!({ "a": 1 }) }];
    assert_eq!(arrive(encode(&form(Some(""), 0)), &Ok(None)), Ok(form(None, 0)));
    assert!(Postcard::encode(&form(Some(""), 5), &mut EncodeBuffer::new()).is_err());
}
