//! Implementations of protocols by actors. Calls through a protocol reach the same actor and the same mailbox.

use std::{
    any::{Any, TypeId},
    collections::BTreeMap,
    marker::PhantomData,
    sync::{Arc, OnceLock, PoisonError, RwLock},
};

use super::actor_cell::ActorCell;
use crate::{
    DistributedActor, Entry, Local, MethodInfo, MethodTypes, Protocol,
    system::{FindProtocols, LocalActor, protocol::ProtocolSlot},
};

/// The implementation of one protocol by `A`.
#[doc(hidden)]
pub struct Implementation<A: DistributedActor> {
    protocol: fn() -> TypeId,
    methods: &'static [Entry<A>],
    /// Returns a boxed `Local` of the protocol.
    local: fn(Arc<ActorCell<A>>) -> Box<dyn Any>,
}

impl<A: DistributedActor> Implementation<A> {
    /// Describes how `A` implements `P`.
    #[must_use]
    pub const fn of<P: ?Sized + Protocol<A>>() -> Self {
        Self {
            protocol: TypeId::of::<P>,
            methods: P::METHODS,
            local: |cell| Box::new(Local::<P>(cell as Arc<dyn LocalActor<P>>)),
        }
    }

    /// Returns the entry of the protocol's method with this hash, if `A` implements that protocol.
    pub(crate) fn method(hash: u64) -> Option<&'static Entry<A>> {
        for known in Self::all() {
            if let Some(entry) = with_hash(known.downcast_ref::<Self>()?.methods, hash) {
                return Some(entry);
            }
        }
        None
    }

    /// Returns the methods of `A`, and of all protocols that `A` implements. Written without the adapters of the
    /// standard library, which take long to compile, because each type of actors has its own copy.
    pub(crate) fn methods() -> Vec<(&'static MethodInfo, MethodTypes)> {
        let mut methods = Vec::new();
        let mut add = |entries: &[Entry<A>]| {
            for entry in entries {
                methods.push((entry.info, entry.types));
            }
        };
        add(A::METHODS);
        for known in Self::all() {
            add(known.downcast_ref::<Self>().map_or(&[], |known| known.methods));
        }
        methods
    }

    /// Returns the actor as a boxed `Local` of the protocol with this type, if `A` implements it.
    pub(crate) fn local(cell: Arc<ActorCell<A>>, protocol: TypeId) -> Option<Box<dyn Any>> {
        for known in Self::all() {
            if let Some(implementation) = known.downcast_ref::<Self>()
                && (implementation.protocol)() == protocol
            {
                return Some((implementation.local)(cell));
            }
        }
        None
    }

    /// Returns all implementations by `A`.
    fn all() -> &'static [AnyStatic] {
        match A::__FIND_PROTOCOLS {
            None => implementations(TypeId::of::<Self>()),
            Some(find) => of_instance(TypeId::of::<Self>(), find),
        }
    }

    /// Adds the implementation of `P`, if it is a generic one that the actor's own impl cannot see.
    fn add<P: ?Sized + Protocol<A>>() {
        let is_wanted = |known: &AnyStatic| {
            known.downcast_ref::<Self>().is_some_and(|known| (known.protocol)() == TypeId::of::<P>())
        };
        if Self::all().iter().any(is_wanted) {
            return;
        }
        let mut instances = INSTANCES.write().unwrap_or_else(PoisonError::into_inner);
        let known = instances.entry(TypeId::of::<Self>()).or_default();
        if !known.iter().any(is_wanted) {
            *known = [*known, &[Self::leaked::<P>()]].concat().leak();
        }
    }

    fn leaked<P: ?Sized + Protocol<A>>() -> AnyStatic {
        Box::leak(Box::new(Self::of::<P>()))
    }
}

/// Returns `true` if `A` implements a protocol.
#[must_use]
pub fn implements_protocols<A: DistributedActor>() -> bool {
    !Implementation::<A>::all().is_empty()
}

type AnyStatic = &'static (dyn Any + Send + Sync);

/// Returns the registered implementations of this type, from any crate of this binary.
fn implementations(of: TypeId) -> &'static [AnyStatic] {
    static INDEX: OnceLock<BTreeMap<TypeId, Vec<AnyStatic>>> = OnceLock::new();
    let index = INDEX.get_or_init(|| {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for registered in inventory::iter::<RegisteredImplementation> {
            index.entry(registered.0.type_id()).or_default().push(registered.0);
        }
        index
    });
    index.get(&of).map_or(&[], Vec::as_slice)
}

/// The implementations by the instances of generic actors that this process has used. The registry cannot hold them,
/// because a `static` cannot be generic.
static INSTANCES: RwLock<BTreeMap<TypeId, &'static [AnyStatic]>> = RwLock::new(BTreeMap::new());

/// Returns the implementations of this type, which belong to an instance of a generic actor.
fn of_instance(of: TypeId, find: FindProtocols) -> &'static [AnyStatic] {
    if let Some(known) = INSTANCES.read().unwrap_or_else(PoisonError::into_inner).get(&of) {
        return known;
    }
    INSTANCES.write().unwrap_or_else(PoisonError::into_inner).entry(of).or_insert_with(|| {
        let mut found = implementations(of).to_vec();
        find(&mut found);
        found.leak()
    })
}

/// Returns the function that finds the generic impls of protocols for `$actor`.
///
/// The compiler resolves the calls with the bounds of the actor's own impl, so it finds the impls that need no others.
#[doc(hidden)]
#[macro_export]
macro_rules! __find_protocols {
    ($actor:ty) => {
        $crate::__find_protocols!($actor; 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31)
    };
    ($actor:ty; $($number:literal)*) => {
        |found| {
            use $crate::__macro::{EmptySlot as _, FilledSlot as _};
            $($crate::__macro::ImplSlot::<$actor, $number>::NEW.add_implementation(found);)*
        }
    };
}

/// The place for one generic impl of a protocol. A method call prefers [`FilledSlot`], which needs no `&`.
#[derive(Debug)]
pub struct ImplSlot<A, const NUMBER: usize>(PhantomData<A>);

impl<A, const NUMBER: usize> ImplSlot<A, NUMBER> {
    /// The slot.
    pub const NEW: Self = Self(PhantomData);
}

/// A slot with the impl of `P` for `A`.
pub trait FilledSlot<A, P: ?Sized>: Sized {
    /// Adds the implementation to the list.
    fn add_implementation(self, found: &mut Vec<AnyStatic>)
    where
        A: DistributedActor,
        P: Protocol<A>,
    {
        found.push(Implementation::<A>::leaked::<P>());
    }
}

impl<A: ProtocolSlot<P, NUMBER>, P: ?Sized, const NUMBER: usize> FilledSlot<A, P> for ImplSlot<A, NUMBER> {}

/// A slot without an impl.
pub trait EmptySlot: Sized {
    /// Does nothing.
    fn add_implementation(self, _: &mut Vec<AnyStatic>) {}
}

impl<A, const NUMBER: usize> EmptySlot for &ImplSlot<A, NUMBER> {}

/// An [`Implementation`] in the process-wide registry.
#[doc(hidden)]
#[derive(Debug)]
pub struct RegisteredImplementation(pub &'static (dyn Any + Send + Sync));

inventory::collect!(RegisteredImplementation);

impl<A: DistributedActor> Local<A> {
    /// Returns a reference through which the protocol's methods can be called.
    pub(crate) fn through<P: ?Sized + Protocol<A>>(&self) -> Option<Local<P>> {
        if A::__FIND_PROTOCOLS.is_some() {
            Implementation::<A>::add::<P>();
        }
        Some(Local(self.cell()? as Arc<dyn LocalActor<P>>))
    }

    pub(crate) fn cell(&self) -> Option<Arc<ActorCell<A>>> {
        self.0.clone().into_cell().downcast().ok()
    }
}

impl<A: DistributedActor> ActorCell<A> {
    /// Returns `true` if this method of a protocol interleaves in this actor.
    pub(super) fn interleaves_by_protocol(method: &MethodInfo) -> bool {
        Implementation::<A>::method(method.hash()).is_some_and(|entry| entry.interleaves)
    }
}

/// Returns the entry of a method that the actor has itself, or by a protocol.
pub(crate) fn entry<A: DistributedActor>(method: &MethodInfo) -> Option<&'static Entry<A>> {
    let own = A::METHODS.get(method.position()).filter(|entry| entry.info.hash() == method.hash());
    own.or_else(|| Implementation::method(method.hash()))
}

pub(super) fn with_hash<A: DistributedActor>(entries: &[Entry<A>], hash: u64) -> Option<&Entry<A>> {
    entries.iter().find(|entry| entry.info.hash() == hash)
}
