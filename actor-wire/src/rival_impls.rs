//! Impls that any crate may add to the types of `std`, as wasm-bindgen and serde_json do.
//!
//! With one of them, an operand such as that in `total > chunk.into()` has no single type, and `&String` no longer
//! becomes `&str` in `text + &name`. Our crates would then fail to compile in a user's project.
//!
//! The checks build them with `--cfg rival_impls`. If that fails, name the type: `total > u64::from(chunk)`.

use std::{
    borrow::{Borrow, Cow},
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    iter::{Product, Sum},
    net::{IpAddr, SocketAddr},
    ops,
    path::{Path, PathBuf},
    sync::Arc,
    task::Poll,
    time::{Duration, Instant, SystemTime},
};

use bytes::{Bytes, BytesMut};

/// Has no values, so none of these methods can run.
#[derive(Clone, Copy)]
enum Rival {}

macro_rules! comparisons {
    ($([$($generics:tt)*] $type:ty),*) => {$(
        impl<$($generics)*> PartialEq<Rival> for $type {
            fn eq(&self, other: &Rival) -> bool {
                match *other {}
            }
        }

        impl<$($generics)*> PartialOrd<Rival> for $type {
            fn partial_cmp(&self, other: &Rival) -> Option<Ordering> {
                match *other {}
            }
        }
    )*};
}

macro_rules! views {
    ($([$($generics:tt)*] $type:ty),*) => {$(
        impl<$($generics)*> AsRef<Rival> for $type {
            fn as_ref(&self) -> &Rival {
                unreachable!("no code names this impl")
            }
        }

        impl<$($generics)*> Borrow<Rival> for $type {
            fn borrow(&self) -> &Rival {
                unreachable!("no code names this impl")
            }
        }
    )*};
}

macro_rules! operators {
    ($type:ty: $($operator:ident $method:ident $assigning:ident $assign:ident),*) => {$(
        impl ops::$operator<Rival> for $type {
            type Output = Rival;

            fn $method(self, other: Rival) -> Rival {
                other
            }
        }

        impl ops::$assigning<Rival> for $type {
            fn $assign(&mut self, _: Rival) {}
        }
    )*};
}

macro_rules! arithmetic {
    ($($type:ty),*) => {$(
        comparisons!([] $type);
        operators!($type: Add add AddAssign add_assign, Sub sub SubAssign sub_assign, Mul mul MulAssign mul_assign);
        operators!($type: Div div DivAssign div_assign, Rem rem RemAssign rem_assign);
        operators!($type: BitAnd bitand BitAndAssign bitand_assign, BitOr bitor BitOrAssign bitor_assign);
        operators!($type: BitXor bitxor BitXorAssign bitxor_assign, Shl shl ShlAssign shl_assign, Shr shr ShrAssign shr_assign);

        impl Sum<Rival> for $type {
            fn sum<I>(_: I) -> Self {
                unreachable!("no code names this impl")
            }
        }

        impl Product<Rival> for $type {
            fn product<I>(_: I) -> Self {
                unreachable!("no code names this impl")
            }
        }
    )*};
}

arithmetic!(u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize, f32, f64, bool, char);
arithmetic!(Duration, Instant, SystemTime, String);
comparisons!([] str, [] Path, [] PathBuf, [] IpAddr, [] SocketAddr, [] Bytes, [] BytesMut, [] Cow<'_, str>);
comparisons!([T] Option<T>, [T, E] Result<T, E>, [T] Vec<T>, [T] [T], [T, const N: usize] [T; N], [A, B] (A, B));
comparisons!([] &str, [] Box<str>, [] Arc<str>, [T] &[T], [A, B, C] (A, B, C), [T] Poll<T>);
comparisons!([T] BTreeSet<T>, [T] HashSet<T>, [T] VecDeque<T>, [K, V] BTreeMap<K, V>, [K, V] HashMap<K, V>);
views!([] str, [] String, [] Path, [] PathBuf, [] Bytes, [] BytesMut, [T] Vec<T>, [T] [T], [T, const N: usize] [T; N]);
