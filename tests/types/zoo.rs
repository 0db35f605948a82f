//! Types with each of serde's attributes, and types of popular crates.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    net::IpAddr,
    time::Duration,
};

use distributed_actor::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::{As, DefaultOnError, DisplayFromStr, OneOrMany, Same};

use crate::{
    by_hand::{JsonKeys, Narrowed, OnlyByName, OnlyReadable, Reordered, Rounded, Uncounted},
    random::make,
};

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn one() -> u8 {
    1
}

fn is_one(value: &u8) -> bool {
    *value == 1
}

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)] $item)* };
}
pub(crate) use types;

types! {
    pub(crate) enum Access { Read, #[serde(skip)] Internal, Write, Admin }

    pub(crate) struct Basket {
        #[serde(default, skip_serializing_if = "is_default")]
        pub(crate) discount: u32,
        pub(crate) items: Vec<u32>,
    }

    /// Any bytes are a valid value of it.
    pub(crate) struct Raw { #[serde(default = "one", skip_serializing_if = "is_one")] low: u8, high: u8 }

    pub(crate) struct ShortTuple(u32, #[serde(default, skip_serializing_if = "Vec::is_empty")] Vec<u32>);

    pub(crate) struct OneSided {
        #[serde(skip_serializing, default)]
        pub(crate) unwritten: u32,
        #[serde(skip_deserializing)]
        pub(crate) unread: u32,
        #[serde(skip)]
        pub(crate) skipped: u32,
        pub(crate) kept: u32,
    }

    /// It takes no bytes.
    pub(crate) struct Computed { #[serde(skip_deserializing)] total: u32 }

    pub(crate) enum Sided {
        #[serde(skip_serializing)]
        Unwritten,
        #[serde(skip_deserializing)]
        Unread(u32),
        Kept { id: u32, #[serde(default, skip_serializing_if = "Option::is_none")] note: Option<Option<String>> },
        Pair(u32, u32),
        #[serde(other)]
        Other,
    }

    #[serde(rename = "Named", rename_all = "camelCase", deny_unknown_fields)]
    pub(crate) struct Renamed {
        #[serde(alias = "a", alias = "z")]
        first_name: String,
        #[serde(rename(serialize = "out", deserialize = "in"))]
        one_way: u32,
        took: Duration,
    }

    #[serde(rename_all = "snake_case", rename_all_fields = "UPPERCASE")]
    pub(crate) enum Aliased { #[serde(alias = "a", alias = "z")] FirstOne, Second { id: u32 }, #[serde(alias = "t")] Third(u8) }

    #[serde(tag = "type")]
    pub(crate) enum Event {
        Seen { by: IpAddr, id: uuid::Uuid },
        Filled(Basket),
        Nested { twice: Option<Option<u32>>, by_number: BTreeMap<u32, char>, bytes: Bytes, ratio: f32 },
        Wide { number: u128 },
        Idle,
    }

    #[serde(tag = "t", content = "c")]
    pub(crate) enum Adjacent { Wrapped(Point), Alike { x: i32, y: i32 }, Number(u64), Pair(u8, String), Nothing }

    #[serde(untagged)]
    pub(crate) enum Loose { Number(u32), Text(String), Point(Point), Many(Vec<Loose>), Nothing }

    pub(crate) enum Partly { Tagged(u32), #[serde(untagged)] Rest(String) }

    #[serde(tag = "kind")]
    pub(crate) struct TaggedStruct { id: u32 }

    pub(crate) struct Point { pub(crate) x: i32, pub(crate) y: i32 }

    pub(crate) struct Flat {
        id: u64,
        #[serde(flatten)]
        at: Option<Point>,
        #[serde(flatten)]
        rest: HashMap<String, Value>,
    }

    #[serde(transparent)]
    pub(crate) struct Clear { inner: Option<Value> }

    #[serde(into = "u8", from = "i64")]
    pub(crate) struct Converted(u8);

    #[serde(into = "String", try_from = "String")]
    pub(crate) struct Code(u32);

    #[derive(Default)]
    #[serde(default)]
    pub(crate) struct Sparse {
        #[serde(skip_serializing_if = "HashSet::is_empty")]
        tags: HashSet<String>,
        #[serde(skip_serializing_if = "HashMap::is_empty")]
        by_pair: HashMap<(u8, bool), i128>,
        #[serde(skip_serializing_if = "Option::is_none")]
        rounded: Option<Rounded>,
    }

    pub(crate) struct Adapted {
        #[serde(with = "As::<DisplayFromStr>")]
        shown: u64,
        #[serde(with = "As::<OneOrMany<Same>>")]
        some: Vec<u32>,
        #[serde(with = "As::<DefaultOnError>")]
        forgiving: u32,
    }

    pub(crate) struct Popular {
        id: uuid::Uuid,
        at: chrono::DateTime<chrono::Utc>,
        link: url::Url,
        price: Option<rust_decimal::Decimal>,
        ordered: indexmap::IndexMap<String, Value>,
    }
}

impl From<Converted> for u8 {
    fn from(value: Converted) -> Self {
        value.0
    }
}

impl From<i64> for Converted {
    fn from(value: i64) -> Self {
        Self(value as u8)
    }
}

impl From<Code> for String {
    fn from(code: Code) -> Self {
        format!("code-{}", code.0)
    }
}

impl TryFrom<String> for Code {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, &'static str> {
        text.strip_prefix("code-").and_then(|digits| digits.parse().ok()).map(Self).ok_or("it is no code")
    }
}

make! { r;
    Access => [Self::Read, Self::Internal, Self::Write, Self::Admin];
    Basket => [Self { discount: r.any(), items: r.any() }];
    Raw => [Self { low: r.any(), high: r.any() }];
    ShortTuple => [Self(r.any(), r.any())];
    OneSided => [Self { unwritten: 0, unread: r.any(), skipped: 0, kept: r.any() }];
    Computed => [Self { total: r.any() }];
    Sided => [
        Self::Unwritten,
        Self::Unread(r.any()),
        Self::Kept { id: r.any(), note: r.any() },
        Self::Pair(r.any(), r.any()),
        Self::Other,
    ];
    Renamed => [Self { first_name: r.any(), one_way: r.any(), took: r.any() }];
    Aliased => [Self::FirstOne, Self::Second { id: r.any() }, Self::Third(r.any())];
    Event => [
        Self::Seen { by: r.any(), id: r.any() },
        Self::Filled(r.any()),
        Self::Nested { twice: r.any(), by_number: r.any(), bytes: r.any(), ratio: r.any() },
        Self::Wide { number: r.any() },
        Self::Idle,
    ];
    Adjacent => [
        Self::Wrapped(r.any()),
        Self::Alike { x: r.any(), y: r.any() },
        Self::Number(r.any()),
        Self::Pair(r.any(), r.any()),
        Self::Nothing,
    ];
    Loose => [Self::Number(r.any()), Self::Text(r.any()), Self::Point(r.any()), Self::Many(r.any()), Self::Nothing];
    Partly => [Self::Tagged(r.any()), Self::Rest(r.any())];
    TaggedStruct => [Self { id: r.any() }];
    Point => [Self { x: r.any(), y: r.any() }];
    Flat => [Self { id: r.any(), at: r.any(), rest: r.any() }];
    Clear => [Self { inner: r.any() }];
    Converted => [Self(r.any())];
    Code => [Self(r.any())];
    Sparse => [Self { tags: r.any(), by_pair: r.any(), rounded: r.any() }];
    Adapted => [Self { shown: r.any(), some: r.any(), forgiving: r.any() }];
    Popular => [Self { id: r.any(), at: r.any(), link: r.any(), price: r.any(), ordered: r.any() }];
}

macro_rules! specimens {
    ($($variant:ident($ty:ty),)*) => {
        types! {
            /// A value of any of the types, so that one actor takes them all.
            pub(crate) enum Specimen { $($variant($ty),)* }
        }

        make! { r; Specimen => [$(Self::$variant(r.any())),*]; }

        impl Specimen {
            /// Sends the value by itself.
            pub(crate) fn send_alone(&self) -> Result<Self, String> {
                match self {
                    $(Self::$variant(value) => crate::send(value).map(Self::$variant),)*
                }
            }
        }
    };
}

specimens! {
    Access(Access),
    Basket(Basket),
    Raw(Raw),
    ShortTuple(ShortTuple),
    OneSided(OneSided),
    Computed(Computed),
    Sided(Sided),
    Renamed(Renamed),
    Aliased(Aliased),
    Event(Event),
    Adjacent(Adjacent),
    Loose(Loose),
    Partly(Partly),
    TaggedStruct(TaggedStruct),
    Flat(Flat),
    Clear(Clear),
    Converted(Converted),
    Code(Code),
    Sparse(Sparse),
    Adapted(Adapted),
    Popular(Popular),
    Json(Value),
    Decimal(rust_decimal::Decimal),
    AfterJson((Value, Option<Option<()>>)),
    Narrowed(Narrowed),
    Reordered(Reordered),
    OnlyByName(OnlyByName),
    Uncounted(Uncounted),
    JsonKeys(JsonKeys),
    Rounded(Rounded),
    OnlyReadable(OnlyReadable),
}

impl Specimen {
    /// Returns `true` if the value comes back equal through JSON or through CBOR.
    pub(crate) fn survives_a_reference_format(&self) -> bool {
        let json = serde_json::to_vec(self).ok().and_then(|json| serde_json::from_slice::<Self>(&json).ok());
        let mut cbor = Vec::new();
        let cbor = ciborium::into_writer(self, &mut cbor).ok().and_then(|()| ciborium::from_reader(&cbor[..]).ok());
        json.as_ref() == Some(self) || cbor.as_ref() == Some(self)
    }
}
