//! Seeded values, most of them small, so that zeros, empty lists and `None` are common.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    hash::Hash,
    net::IpAddr,
    time::Duration,
};

use distributed_actor::Bytes;
use serde_json::Value;

pub(crate) struct Random {
    state: u64,
    depth: u32,
}

impl Random {
    pub(crate) fn seeded(seed: u64) -> Self {
        Self { state: seed, depth: 0 }
    }

    fn bits(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let bits = (self.state ^ self.state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb)
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        (self.bits() >> 32) as usize % end
    }

    pub(crate) fn any<T: Make>(&mut self) -> T {
        T::make(self)
    }

    fn several<T: Make, C: FromIterator<T>>(&mut self) -> C {
        self.depth += 1;
        let count = if self.depth > 3 { 0 } else { self.below(4) };
        let all = (0..count).map(|_| self.any()).collect();
        self.depth -= 1;
        all
    }
}

pub(crate) trait Make {
    fn make(random: &mut Random) -> Self;
}

/// Implements [`Make`] for types, each as one of the expressions.
macro_rules! make {
    ($random:ident; $($ty:ty => [$($value:expr),+ $(,)?];)*) => {$(
        impl $crate::random::Make for $ty {
            #[allow(unused_variables, clippy::redundant_closure, reason = "some values are constants")]
            fn make(random: &mut $crate::random::Random) -> Self {
                let ways: &[fn(&mut $crate::random::Random) -> Self] = &[$(|$random| $value),+];
                ways[random.below(ways.len())](random)
            }
        }
    )*};
}
pub(crate) use make;

make! { r;
    () => [()];
    bool => [false, true];
    u8 => [0, 1, r.bits() as u8];
    u32 => [0, 1, r.below(9) as u32, r.bits() as u32];
    u64 => [0, 1, r.bits(), u64::MAX];
    i32 => [0, -1, r.bits() as i32];
    i64 => [0, 7, r.bits() as i64, i64::MIN];
    u128 => [0, r.bits().into(), u128::MAX];
    i128 => [-1, i128::MIN];
    f32 => [0.0, 0.1, f32::INFINITY];
    f64 => [0.0, 2.0, -1.5, r.bits() as f64 / 1024.0];
    char => ['a', 'ß', '🦀'];
    String => [String::new(), "1".into(), "tea".into(), format!("é{}", r.below(100))];
    Bytes => [r.any::<Vec<u8>>().into(), Bytes::from_static(b"text")];
    Duration => [Duration::from_nanos(r.bits())];
    IpAddr => [IpAddr::from(r.any::<u32>().to_be_bytes()), IpAddr::from(r.any::<u128>().to_be_bytes())];
    Value => [
        Value::Null,
        r.any::<bool>().into(),
        r.any::<u64>().into(),
        r.any::<i64>().into(),
        r.any::<f64>().into(),
        r.any::<String>().into(),
        Value::Array(r.any()),
        Value::Object(r.several::<(String, Value), _>()),
    ];
    uuid::Uuid => [uuid::Uuid::from_u128(r.any())];
    url::Url => [format!("https://example.com/{}?q={}", r.any::<String>(), r.any::<u8>()).parse().unwrap()];
    rust_decimal::Decimal => [rust_decimal::Decimal::new(r.any(), r.below(9) as u32)];
    chrono::DateTime<chrono::Utc> => [chrono::DateTime::from_timestamp_nanos(r.any())];
    indexmap::IndexMap<String, Value> => [r.several::<(String, Value), _>()];
}

impl<T: Make> Make for Option<T> {
    fn make(random: &mut Random) -> Self {
        random.any::<bool>().then(|| random.any())
    }
}

impl<T: Make> Make for Vec<T> {
    fn make(random: &mut Random) -> Self {
        random.several::<T, _>()
    }
}

impl<T: Make + Hash + Eq> Make for HashSet<T> {
    fn make(random: &mut Random) -> Self {
        random.several::<T, _>()
    }
}

impl<K: Make + Ord, V: Make> Make for BTreeMap<K, V> {
    fn make(random: &mut Random) -> Self {
        random.several::<(K, V), _>()
    }
}

impl<K: Make + Hash + Eq, V: Make> Make for HashMap<K, V> {
    fn make(random: &mut Random) -> Self {
        random.several::<(K, V), _>()
    }
}

impl<A: Make, B: Make> Make for (A, B) {
    fn make(random: &mut Random) -> Self {
        (random.any(), random.any())
    }
}
