//! Further impls of an actor, under `#[distributed_actor(extend)]`.
//!
//! Each one is a numbered [`Extension`], whose tables end with those of the next one. The actor's own impl appends the
//! tables of the first. All of this happens at compile time, so the runtime sees one dispatch table.

use std::marker::PhantomData;

use crate::{
    Callable, Entry, Forward, MethodInfo,
    system::{MethodKinds, assertions::assert_new_name},
};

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
        let mut own = self.actor.as_bytes();
        let mut other = actor.as_bytes();
        while let ([first, own_rest @ ..], [second, other_rest @ ..]) = (own, other) {
            if *first != *second {
                return false;
            }
            own = own_rest;
            other = other_rest;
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

/// Two lists in one, with `LENGTH` items. `None` if both are empty.
#[derive(Debug)]
pub struct Joined<T, const LENGTH: usize>(Option<[T; LENGTH]>);

impl<T: Copy, const LENGTH: usize> Joined<T, LENGTH> {
    /// Joins the lists.
    #[must_use]
    pub const fn new(first: &[T], second: &[T]) -> Self {
        // A constant cannot build an array item by item, so any item fills it first.
        let (([filler, ..], _) | (_, [filler, ..])) = (first, second) else { return Self(None) };
        let mut all = [*filler; LENGTH];
        let mut position = 0;
        while position < LENGTH {
            all[position] = if position < first.len() { first[position] } else { second[position - first.len()] };
            position += 1;
        }
        Self(Some(all))
    }

    /// Returns the items.
    #[must_use]
    pub const fn items(&self) -> &[T] {
        if let Some(all) = &self.0 { all } else { &[] }
    }
}

impl<const LENGTH: usize> Joined<u8, LENGTH> {
    /// Returns the bytes as a name.
    ///
    /// # Panics
    /// Never, if both parts were text.
    #[must_use]
    pub const fn name(&self) -> &str {
        let Ok(name) = str::from_utf8(self.items()) else { panic!("two texts make a text") };
        name
    }
}

/// Fails the compilation if the methods of a further impl, from `start` to `LENGTH`, do not go with the actor's others.
///
/// # Panics
/// At compile time, with a message that says how to fix it.
#[track_caller]
pub const fn assert_extends<A: Callable, const LENGTH: usize>(all: &[Entry<A>], start: usize) {
    let mut hashes = [0; LENGTH];
    let mut position = 0;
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
