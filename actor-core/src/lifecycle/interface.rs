//! What other versions of a program depend on: the methods of an actor or a protocol, and the state of an entity.

use std::any::TypeId;

use crate::{
    ConstructorEntry, Context, DistributedActor, MethodInfo, MethodList, MethodTypes, ProtocolContext,
    cell::implementation::remote_entries_of,
    system::{chain::Supertrait, kind::StoredType},
};

/// TypedMethods with their types.
pub type TypedMethods = Vec<(&'static MethodInfo, MethodTypes)>;

/// The interface of an actor or a protocol.
#[derive(Debug)]
pub struct Interface {
    /// The methods and constructors that other nodes can call.
    pub methods: TypedMethods,
    /// Set if the actor can be an entity.
    pub stored: Option<StoredType>,
    /// `true` for a generic actor whose impl does not show whether it can be an entity.
    pub may_hide_state: bool,
}

/// Implemented by the context of `A`, which tells an actor from a protocol.
pub trait InterfaceOf<A: ?Sized> {
    /// Returns the interface of `A`.
    fn interface() -> Interface;
}

impl<A: DistributedActor> InterfaceOf<A> for Context<A> {
    fn interface() -> Interface {
        let methods = remote_entries_of::<A>().map(|entry| (entry.called(), entry.types));
        let constructors = ConstructorEntry::<A::System>::all().filter(|entry| entry.actor() == TypeId::of::<A>());
        let constructors = constructors.map(|entry| (entry.info(), entry.types()));
        let may_hide_state = A::__IS_GENERIC && A::__STORED.is_none();
        Interface { methods: methods.chain(constructors).collect(), stored: A::__STORED, may_hide_state }
    }
}

impl<P: ?Sized + MethodList + Inherits> InterfaceOf<P> for ProtocolContext {
    fn interface() -> Interface {
        let mut methods = Vec::new();
        Supertrait::<P, true, ()>::add_methods(&mut methods);
        Interface { methods, stored: None, may_hide_state: false }
    }
}

/// Lists the methods of a chain of supertraits. A protocol stands for the chain of its own ones, which goes on with `Rest`.
pub trait Inherits<Rest = ()> {
    /// Adds the methods that other nodes can call.
    fn add_methods(methods: &mut TypedMethods);
}

impl Inherits for () {
    fn add_methods(_: &mut TypedMethods) {}
}

impl<P: ?Sized + MethodList + Inherits<Rest>, Rest> Inherits for Supertrait<P, true, Rest> {
    fn add_methods(methods: &mut TypedMethods) {
        let remote = P::FORWARDS.iter().filter(|method| !method.info().is_local());
        methods.extend(remote.map(|method| (method.called(), method.types())));
        P::add_methods(methods);
    }
}

impl<P: ?Sized, Rest: Inherits> Inherits for Supertrait<P, false, Rest> {
    fn add_methods(methods: &mut TypedMethods) {
        Rest::add_methods(methods);
    }
}
