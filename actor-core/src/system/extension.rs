//! Further impls of an actor, under `#[distributed_actor(extend)]`.
//!
//! Each one is a numbered [`Extension`], whose tables end with those of the next one. The actor's own impl appends the
//! tables of the first. All of this happens at compile time, so the runtime sees one dispatch table.

use std::marker::PhantomData;

use super::{MethodKinds, assertions::assert_new_name};
use crate::{Callable, Entry, Forward, MethodInfo};

/// What the other impls of an actor need to know of its own impl. It is the inherent constant `__OWN_IMPL`, which other
/// crates cannot see.
#[derive(Debug, Clone, Copy)]
pub struct OwnImplInfo {
    /// The name of the type as the impl spells it, or nothing if there is no such impl.
    pub actor: &'static str,
    /// The module of the impl.
    pub module: &'static str,
    /// The beginning of the names of its methods.
    pub prefix: &'static str,
    /// The number of its methods.
    pub length: usize,
    /// `Some(true)` under `complete`, and `Some(false)` under `cancellable`.
    pub completes: Option<bool>,
}

impl OwnImplInfo {
    /// Returns `true` if the impl exists, and calls its type by this name. Impls are numbered by that name.
    #[must_use]
    pub const fn is_of(&self, actor: &str) -> bool {
        let (mut own, mut other) = (self.actor.as_bytes(), actor.as_bytes());
        while let ([first, own_rest @ ..], [second, other_rest @ ..]) = (own, other) {
            if *first != *second {
                return false;
            }
            (own, other) = (own_rest, other_rest);
        }
        own.is_empty() && other.is_empty()
    }
}

/// Stands in for the inherent constant of a type that has no impl of its own in this crate.
pub trait NoOwnImpl {
    /// There is no such impl.
    const __OWN_IMPL: OwnImplInfo = OwnImplInfo { actor: "", module: "", prefix: "", length: 0, completes: None };
}

impl<A: ?Sized> NoOwnImpl for A {}

/// An actor with a further impl. The first one has the index 1.
pub trait Extension<const INDEX: usize>: Callable + Sized + 'static {
    /// The entries of this impl and the later ones.
    const METHODS: &'static [Entry<Self>];
    /// The same methods, for [`MethodList`](crate::MethodList).
    const FORWARDS: &'static [Forward<Self>];
    /// Their descriptions.
    const CALLED: &'static [&'static MethodInfo];
}

/// The numbers of methods around an [`Extension`]. They are apart from its tables, whose types depend on them.
pub trait ExtensionLength<const INDEX: usize> {
    /// The number of methods in this impl and the earlier further impls.
    const UP_TO: usize;
    /// The number of methods in this impl and the later ones.
    const FROM: usize;
}

/// Reads the [`Extension`] of `A` at this index, with [`NoExtension`] in scope.
///
/// The inherent constants exist only if there is one, and take precedence over the trait's.
#[derive(Debug)]
pub struct Extended<A, const INDEX: usize>(PhantomData<A>);

impl<A: Extension<INDEX>, const INDEX: usize> Extended<A, INDEX> {
    /// See [`Extension::METHODS`].
    pub const METHODS: &'static [Entry<A>] = A::METHODS;
    /// See [`Extension::FORWARDS`].
    pub const FORWARDS: &'static [Forward<A>] = A::FORWARDS;
    /// See [`Extension::CALLED`].
    pub const CALLED: &'static [&'static MethodInfo] = <A as Extension<INDEX>>::CALLED;
}

impl<A: ExtensionLength<INDEX>, const INDEX: usize> Extended<A, INDEX> {
    /// See [`ExtensionLength::UP_TO`].
    pub const UP_TO: usize = A::UP_TO;
    /// See [`ExtensionLength::FROM`].
    pub const FROM: usize = A::FROM;
}

/// See [`Extended`].
#[allow(missing_docs, reason = "each constant is the empty form of an inherent one")]
pub trait NoExtension<A: Callable + 'static> {
    const METHODS: &'static [Entry<A>] = &[];
    const FORWARDS: &'static [Forward<A>] = &[];
    const CALLED: &'static [&'static MethodInfo] = &[];
    const UP_TO: usize = 0;
    const FROM: usize = 0;
}

impl<A: Callable + 'static, const INDEX: usize> NoExtension<A> for Extended<A, INDEX> {}

/// Returns the table `$own`, followed by the table `$table` of the [`Extension`] at `$index`.
#[doc(hidden)]
#[macro_export]
macro_rules! __joined {
    ($actor:ty, $index:expr, $table:ident: $item:ty, $length:expr, $own:expr) => {{
        use $crate::__macro::NoExtension as _;
        const __FIRST: &[$item] = $own;
        const __ALL: &::core::option::Option<[$item; $length + <$crate::__macro::Extended<$actor, $index>>::FROM]> =
            &$crate::__macro::join(__FIRST, <$crate::__macro::Extended<$actor, $index>>::$table);
        match __ALL {
            ::core::option::Option::Some(__all) => __all,
            ::core::option::Option::None => __FIRST,
        }
    }};
}

/// Returns both lists in one, or `None` if the second is empty. `LENGTH` is the sum of their lengths.
#[must_use]
pub const fn join<T: Copy, const LENGTH: usize>(first: &[T], second: &[T]) -> Option<[T; LENGTH]> {
    let [filler, ..] = second else { return None };
    let mut all = [*filler; LENGTH];
    let (start, end) = all.split_at_mut(first.len());
    start.copy_from_slice(first);
    end.copy_from_slice(second);
    Some(all)
}

/// Returns the name that [`join`] has put together.
///
/// # Panics
/// Never, if both parts were text and the second was not empty.
#[must_use]
pub const fn joined_name<const LENGTH: usize>(bytes: &Option<[u8; LENGTH]>) -> &str {
    let Some(bytes) = bytes else { panic!("a method has a name") };
    let Ok(name) = str::from_utf8(bytes) else { panic!("two texts make a text") };
    name
}

/// Fails the compilation if the methods of a further impl, from `start` to `LENGTH`, do not go with the actor's others.
///
/// # Panics
/// At compile time, with a message that says how to fix it.
#[track_caller]
pub const fn assert_extends<A: Callable, const LENGTH: usize>(all: &[Entry<A>], start: usize) {
    let (mut hashes, mut position) = ([0; LENGTH], 0);
    while position < LENGTH {
        hashes[position] = all[position].any.info.hash();
        if position >= start {
            assert_new_name(&hashes, position);
        }
        position += 1;
    }
    let kinds = MethodKinds::of(all);
    assert!(
        !(kinds.has_conditions && kinds.has_interleaving),
        "`when` does not work in an actor with a reentrant impl: wait inside the method instead"
    );
}

impl<A: Callable> Clone for Entry<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A: Callable> Copy for Entry<A> {}

impl<A: ?Sized + Callable> Clone for Forward<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A: ?Sized + Callable> Copy for Forward<A> {}
