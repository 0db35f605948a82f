//! Fields that are renamed with `alias` in parts of unknown structure.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    positions::{Year, arrive, upgrade},
    *,
};

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)] $item)* };
}

types! {
    struct Old<T: Default> { id: u8, #[serde(default)] discount: T }
    struct New<T: Default> { id: u8, #[serde(default, alias = "discount")] rebate: T }
    #[serde(tag = "type")]
    enum Tagged<T> { Other { discount: u8, rebate: u8 }, Billed(T) }
    #[serde(untagged)]
    enum Untagged<T> { Only(T) }
    struct Flat<T> { number: u8, #[serde(flatten)] inner: T }
}

/// `wrap` puts either version into a part of unknown structure.
macro_rules! assert_never_lost {
    ($value:expr, $($inner:ident => $wrap:expr),*) => {$({
        let old = Old { id: 1, discount: $value };
        let new = New { id: 1, rebate: $value };
        let old = { let $inner = old; $wrap };
        let new = { let $inner = new; $wrap };
        assert_arrives_or_is_refused(&old, &new);
    })*};
}

#[track_caller]
fn assert_arrives_or_is_refused<O: Serde + std::fmt::Debug, N: Serde + PartialEq + std::fmt::Debug>(old: &O, new: &N) {
    for arrived in upgrade::<O, N>(old) {
        assert_eq!(arrived.as_ref(), Ok(new));
    }
    for arrived in upgrade::<N, O>(new) {
        let why = arrived.unwrap_err();
        assert!(why.contains("`rebate`") && why.contains("`discount`"), "{why}");
    }
}

#[test]
fn an_older_version_refuses_a_field_whose_new_name_it_cannot_know() {
    assert_never_lost!(
        Some(5_u8),
        invoice => (json!(1), invoice),
        invoice => BTreeMap::from([(Year(2000), vec![invoice])]),
        invoice => vec![Tagged::Other { discount: 1, rebate: 2 }, Tagged::Billed(invoice)],
        invoice => HashMap::from([(1_u8, Untagged::Only(invoice.clone())), (2, Untagged::Only(invoice))]),
        inner => Flat { number: 1, inner }
    );
    assert_never_lost!(5_u32, invoice => Tagged::Billed(invoice));
    assert_never_lost!(vec![String::from("spring")], invoice => Tagged::Billed(invoice));
}

#[test]
fn fields_that_are_added_or_removed_are_not_taken_for_renamed_ones() {
    types! {
        struct Sparse { id: u8, #[serde(default, skip_serializing_if = "Option::is_none")] discount: Option<u8> }
        struct Added { id: u8, #[serde(default, skip_serializing_if = "Option::is_none")] discount: Option<u8>, size: u8 }
        struct OtherType { id: u8, note: String }
    }
    fn read<W: Serde, R: Serde>(value: W) -> R {
        let Ok(Tagged::Billed(read)) = arrive(encode(&Tagged::Billed(value)), &Ok(None)) else {
            panic!("it is refused")
        };
        read
    }
    assert_eq!(read::<_, Sparse>(Added { id: 1, discount: None, size: 2 }), Sparse { id: 1, discount: None });
    assert_eq!(read::<_, Old<u8>>(OtherType { id: 1, note: "text".into() }), Old { id: 1, discount: 0 });
    assert_eq!(read::<_, Old<Option<u8>>>(New { id: 1, rebate: None::<u8> }), Old { id: 1, discount: None });
    assert_eq!(read::<_, New<u64>>(Old { id: 1, discount: 5_u8 }), New { id: 1, rebate: 5 });
}

#[test]
fn the_order_of_a_set_is_not_taken_for_a_renamed_field() {
    types! {
        enum Part { Left(u8), Right(u8) }
    }
    let parts: HashSet<_> = (0..40).flat_map(|number| [Part::Left(number), Part::Right(number)]).collect();
    let value = Untagged::Only((parts, Value::Null));
    assert_eq!(arrive(encode(&value), &Ok(None)), Ok(value));
}

#[test]
fn a_renamed_none_does_not_become_the_default() {
    fn five() -> Option<u8> {
        Some(5)
    }
    types! {
        struct Generous { id: u8, #[serde(default = "five")] discount: Option<u8> }
    }
    let new = Tagged::Billed(New { id: 1, rebate: None::<u8> });
    assert!(arrive::<Tagged<Generous>>(encode(&new), &Ok(None)).unwrap_err().contains("`discount`"));
}

#[test]
fn a_newer_version_reads_a_renamed_field_within_a_renamed_field() {
    let old = Tagged::Billed(Old { id: 1, discount: Some(Old { id: 2, discount: Some(5_u8) }) });
    let new = Tagged::Billed(New { id: 1, rebate: Some(New { id: 2, rebate: Some(5_u8) }) });
    assert_eq!(arrive(encode(&old), &Ok(None)), Ok(new));
}
