//! Implementations of protocols by actors. Calls through a protocol reach the same actor and the same mailbox.

use std::{
    any::{Any, TypeId, type_name},
    collections::BTreeMap,
    marker::PhantomData,
    sync::{OnceLock, PoisonError, RwLock},
};

use super::{ActorCell, MethodTable, ProtocolView, ViewOf, access::TypedActor, protocol_job};
use crate::{
    ActorSystem, Callable, DistributedActor, Local, MethodInfo, MethodTypes, Protocol,
    system::{AnyEntry, FindProtocols, cloned_server::refuse_as_cloned_server, protocol::ProtocolSlot},
};

/// The implementation of one protocol by `A`.
#[doc(hidden)]
pub struct Implementation<A: DistributedActor>(PhantomData<fn(&A)>);

/// The implementation of one protocol by an actor of the system `S`.
#[doc(hidden)]
pub struct AnyImplementation<S: ActorSystem> {
    methods: MethodTable<S>,
    /// Fills an `Option<ViewOf<P>>`, if `P` is the protocol.
    view: fn(&mut dyn Any),
}

impl<A: DistributedActor> Implementation<A> {
    /// Describes how `A` implements `P`.
    #[must_use]
    pub const fn of<P: ?Sized + Protocol<A>>() -> AnyImplementation<A::System> {
        // The checks in this constant then run in `cargo check`, too.
        let _methods = P::METHODS;
        AnyImplementation {
            methods: Self::method::<P>,
            view: |wanted| {
                if let Some(wanted) = wanted.downcast_mut::<Option<ViewOf<P>>>() {
                    *wanted = Some(Some(Self::view::<P>));
                }
            },
        }
    }

    /// Returns the entry of the protocol's method at `position`. This function is the `MethodTable` of `P`.
    fn method<P: ?Sized + Protocol<A>>(position: usize) -> Option<&'static AnyEntry<A::System>> {
        Some(&P::METHODS.get(position)?.any)
    }

    /// Returns the functions through which a reference to the protocol `P` reaches an `A`.
    fn view<P: ?Sized + Protocol<A>>() -> ProtocolView<P> {
        ProtocolView {
            open: |actor| {
                let (actor, context) = TypedActor::<A>::open(actor);
                (P::of(actor), context)
            },
            job: |head, work| protocol_job::<A, P>(head, work, |method| entry_by_protocol(Self::all(), method)),
            methods: Self::method::<P>,
        }
    }

    /// Returns all implementations by `A`.
    pub(super) fn all() -> &'static [AnyStatic] {
        match A::__FIND_PROTOCOLS {
            None => of_plain_type(TypeId::of::<A>()),
            Some(find) => of_instance(TypeId::of::<A>(), find),
        }
    }

    /// Adds the implementation of `P`, if it is a generic one that the actor's own impl cannot see.
    fn add<P: ?Sized + Protocol<A>>() {
        let is_wanted = |known: &AnyStatic| view_in::<P>(&[*known]).is_some();
        if Self::all().iter().any(is_wanted) {
            return;
        }
        let mut instances = INSTANCES.write().unwrap_or_else(PoisonError::into_inner);
        let known = instances.entry(TypeId::of::<A>()).or_default();
        if !known.iter().any(is_wanted) {
            // Readers keep `&'static` slices, so the list is replaced by a longer copy, and the old one stays valid.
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

/// Returns the methods of `A` that other nodes can call, with those of the protocols that it is known to implement.
#[must_use]
pub fn remote_methods_of<A: DistributedActor>() -> Vec<&'static MethodInfo> {
    remote_entries_of::<A>().map(AnyEntry::called).collect()
}

pub(crate) fn remote_entries_of<A: DistributedActor>() -> impl Iterator<Item = &'static AnyEntry<A::System>> {
    entries_of::<A>().filter(|entry| !entry.info.is_local())
}

/// Returns the methods of `A`, with those of the protocols that it is known to implement.
fn entries_of<A: DistributedActor>() -> impl Iterator<Item = &'static AnyEntry<A::System>> {
    let own = A::METHODS.iter().map(|entry| &entry.any);
    own.chain(protocol_entries(Implementation::<A>::all()))
}

/// Returns `true` if `A` may implement protocols that are not known before a reference is converted to them.
#[must_use]
pub fn has_generic_protocols<A: DistributedActor>() -> bool {
    A::__FIND_PROTOCOLS.is_some() || registered(TypeId::of::<A>()).is_some_and(|registered| registered.is_open)
}

/// Returns `true` if a method of `A` takes `&mut self`, also in a protocol that it is known to implement.
pub(crate) fn has_exclusive_method<A: DistributedActor>() -> bool {
    entries_of::<A>().any(|entry| entry.info.is_exclusive())
        || registered(TypeId::of::<A>()).is_some_and(|registered| registered.is_exclusive)
}

type AnyStatic = &'static (dyn Any + Send + Sync);

/// The registered implementations by one type of actor.
#[derive(Default)]
struct ActorImplementations {
    known: Vec<AnyStatic>,
    /// `true` if the actor implements all instances of a generic protocol. Each is added when a reference is converted.
    is_open: bool,
    /// `true` if such an impl has a method with `&mut self`.
    is_exclusive: bool,
}

/// Returns the implementations by an actor without generic arguments.
fn of_plain_type(of: TypeId) -> &'static [AnyStatic] {
    match registered(of) {
        Some(ActorImplementations { is_open: true, .. }) => of_instance(of, |_| ()),
        Some(ActorImplementations { known, .. }) => known,
        None => &[],
    }
}

/// Returns the registered implementations by this type of actor, from any crate of this binary.
fn registered(of: TypeId) -> Option<&'static ActorImplementations> {
    static INDEX: OnceLock<BTreeMap<TypeId, ActorImplementations>> = OnceLock::new();
    let index = INDEX.get_or_init(|| {
        let mut index = BTreeMap::<_, ActorImplementations>::new();
        for registered in inventory::iter::<RegisteredImplementation> {
            let of_actor = index.entry((registered.actor)()).or_default();
            of_actor.known.extend(registered.implementation);
            if registered.implementation.is_none() {
                of_actor.is_open = true;
                of_actor.is_exclusive |= registered.is_exclusive;
            }
        }
        index
    });
    index.get(&of)
}

/// The generic implementations that this process has used, by the types of their actors. The registry cannot hold them,
/// because a `static` cannot be generic.
static INSTANCES: RwLock<BTreeMap<TypeId, &'static [AnyStatic]>> = RwLock::new(BTreeMap::new());

/// Returns the implementations by an instance of a generic actor, or by an actor whose list `is_open`. The first call
/// makes the list from the registered implementations, and from those that `find` adds.
fn of_instance(of: TypeId, find: FindProtocols) -> &'static [AnyStatic] {
    if let Some(known) = INSTANCES.read().unwrap_or_else(PoisonError::into_inner).get(&of) {
        return known;
    }
    INSTANCES.write().unwrap_or_else(PoisonError::into_inner).entry(of).or_insert_with(|| {
        let mut found = registered(of).map(|registered| registered.known.clone()).unwrap_or_default();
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
pub struct RegisteredImplementation {
    actor: fn() -> TypeId,
    /// `None` stands for all instances of a generic protocol.
    implementation: Option<AnyStatic>,
    /// `true` if the impl for all instances has a method with `&mut self`.
    is_exclusive: bool,
}

impl RegisteredImplementation {
    /// Creates the entry of an implementation by `A`.
    #[must_use]
    pub const fn of<A: DistributedActor>(implementation: &'static AnyImplementation<A::System>) -> Self {
        Self { actor: TypeId::of::<A>, implementation: Some(implementation), is_exclusive: false }
    }

    /// Creates the entry of an impl by `A` for all instances of a generic protocol.
    #[must_use]
    pub const fn open<A: 'static>(is_exclusive: bool) -> Self {
        Self { actor: TypeId::of::<A>, implementation: None, is_exclusive }
    }
}

inventory::collect!(RegisteredImplementation);

impl<A: DistributedActor> Local<A> {
    /// Returns a reference through which the protocol's methods can be called.
    pub(crate) fn through<P: ?Sized + Protocol<A>>(&self) -> Local<P> {
        if const { A::__FIND_PROTOCOLS.is_some() || P::__INSTANCE.is_some() } {
            Implementation::<A>::add::<P>();
            // The spawn could not see this impl.
            if self.0.clones().is_some() && P::CALLED.iter().any(|method| method.is_exclusive()) {
                refuse_as_cloned_server(type_name::<A>());
            }
        }
        Local(self.0.clone(), Some(Implementation::<A>::view::<P>))
    }
}

/// The methods of an actor: its own, and those of its protocols.
impl<S: ActorSystem> ActorCell<S> {
    /// Returns the entry of a method.
    pub(crate) fn entry(&self, method: &MethodInfo) -> Option<&'static AnyEntry<S>> {
        self.entry_in(self.actor_type.own_methods, method)
    }

    /// Returns the entry of a method that is probably in `table`.
    #[inline]
    pub(super) fn entry_in(&self, table: MethodTable<S>, method: &MethodInfo) -> Option<&'static AnyEntry<S>> {
        let entry = table(method.position()).filter(|entry| entry.is_of(method));
        entry.or_else(|| entry_by_protocol((self.actor_type.protocols)(), method))
    }

    /// Returns the entry of a method that other nodes can call.
    pub(super) fn entry_with_hash(&self, hash: u64) -> Option<&'static AnyEntry<S>> {
        let has_hash = |entry: &&AnyEntry<S>| entry.called().hash() == hash && !entry.info.is_local();
        entries(self.actor_type.own_methods).find(has_hash).or_else(|| {
            let mut found = protocol_entries((self.actor_type.protocols)()).filter(has_hash);
            // If two instances of a generic protocol have one name, the caller may mean either.
            let first = found.next()?;
            let is_ambiguous = first.instance.is_some() && found.next().is_some();
            if is_ambiguous { None } else { Some(first) }
        })
    }

    pub(crate) fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        let all = entries(self.actor_type.own_methods).chain(protocol_entries((self.actor_type.protocols)()));
        all.map(|entry| (entry.called(), entry.types)).collect()
    }

    /// Returns how references of type `A` see the actor, if it is an `A` or implements the protocol `A`.
    pub(super) fn view<A: ?Sized + Callable + 'static>(&self) -> Option<ViewOf<A>> {
        if (self.actor_type.id)() == TypeId::of::<A>() { Some(None) } else { view_in((self.actor_type.protocols)()) }
    }
}

/// Returns the view of the protocol `P`, if one of these implementations is for it.
pub(crate) fn view_in<P: ?Sized + Callable + 'static>(protocols: &[AnyStatic]) -> Option<ViewOf<P>> {
    let mut view = None;
    fill_view::<P::System>(protocols, &mut view);
    view
}

/// Offers `view` to each implementation. Only the one for the wanted protocol can downcast it, and fills it.
fn fill_view<S: ActorSystem>(protocols: &[AnyStatic], view: &mut dyn Any) {
    for known in protocols.iter().filter_map(|known| known.downcast_ref::<AnyImplementation<S>>()) {
        (known.view)(view);
    }
}

fn entry_by_protocol<S: ActorSystem>(protocols: &[AnyStatic], method: &MethodInfo) -> Option<&'static AnyEntry<S>> {
    protocol_entries(protocols).find(|entry| entry.is_of(method))
}

fn protocol_entries<S: ActorSystem>(protocols: &[AnyStatic]) -> impl Iterator<Item = &'static AnyEntry<S>> {
    let known = protocols.iter().filter_map(|known| known.downcast_ref::<AnyImplementation<S>>());
    known.flat_map(|known| entries(known.methods))
}

fn entries<S: ActorSystem>(table: MethodTable<S>) -> impl Iterator<Item = &'static AnyEntry<S>> {
    (0..).map_while(table)
}
