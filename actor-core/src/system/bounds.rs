//! What the traits need that a user names for generic callers: `for T in [..] as Name`, and `reference = Name`.
//!
//! One such bound has to stand for many. The compiler derives only supertraits from a bound, and not its trait's `where`
//! clause. So each predicate about another type than `Self` is written as a supertrait, with [`Implies`].

use std::any::Any;

use serde::{Serialize, de::DeserializeOwned};

use super::bare::Flag;
use crate::Codec;

/// The supertrait `Implies<T, __Type: Bound>` stands for the predicate `T: Bound`.
pub trait Implies<T: ?Sized>: NamesType<T, __Type = T> {}

impl<T: ?Sized, Bounded: ?Sized> Implies<T> for Bounded {}

/// See [`Implies`].
pub trait NamesType<T: ?Sized> {
    /// `T` itself.
    type __Type: ?Sized;
}

impl<T: ?Sized, Bounded: ?Sized> NamesType<T> for Bounded {
    type __Type = T;
}

/// Stands for the predicate `Q: Codec<T>`.
///
/// If a generic function has only one such predicate, the compiler takes `T` for each type that it has yet to infer and that
/// `Q` must encode. A second predicate leaves that choice open. It is about `()`, which any method without a result needs.
pub trait ImpliesCodec<Q, T>: HidesUnit + Implies<Q, __Type: Codec<T> + Codec<Self::__Unit>> {}

impl<Q: Codec<T> + Codec<()>, T, Bounded: ?Sized> ImpliesCodec<Q, T> for Bounded {}

/// See [`ImpliesCodec`].
pub trait HidesUnit {
    /// `()`, which generic code cannot see.
    type __Unit;
}

impl<Bounded: ?Sized> HidesUnit for Bounded {
    type __Unit = ();
}

/// A type that supports serde.
pub trait Serde: Serialize + DeserializeOwned {}

impl<T: Serialize + DeserializeOwned> Serde for T {}

/// `T` if the condition holds, and otherwise `()`.
pub type OrUnit<T, const CONDITION: bool> = <Flag<CONDITION> as Keeps<T>>::Type;

/// See [`OrUnit`].
pub trait Keeps<T: ?Sized> {
    /// `T` or `()`.
    type Type: ?Sized;
}

impl<T: ?Sized> Keeps<T> for Flag<true> {
    type Type = T;
}

impl<T: ?Sized> Keeps<T> for Flag<false> {
    type Type = ();
}

/// Returns `value` as a `U`, for generic code that knows by other means that both are one type.
///
/// # Panics
/// If they are not.
#[inline]
pub fn same_type<T: 'static, U: 'static>(value: T) -> U {
    let mut slot = Some(value);
    match (&mut slot as &mut dyn Any).downcast_mut().and_then(Option::take) {
        Some(value) => value,
        None => unreachable!("a listed type has the index of another one"),
    }
}
