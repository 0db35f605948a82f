//! What other versions of a program depend on: the methods of an actor or a protocol, and the state of an entity.

use std::any::TypeId;

use crate::{
    ConstructorEntry, Context, DistributedActor, MethodInfo, MethodList, MethodTypes, ProtocolContext,
    cell::implementation::remote_entries_of, system::kind::StoredType,
};

/// The interface of an actor or a protocol.
#[derive(Debug)]
pub struct Interface {
    /// The methods and constructors that other nodes can call.
    pub methods: Vec<(&'static MethodInfo, MethodTypes)>,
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

impl<P: ?Sized + MethodList> InterfaceOf<P> for ProtocolContext {
    fn interface() -> Interface {
        let remote = P::FORWARDS.iter().filter(|method| !method.info().is_local());
        let methods = remote.map(|method| (method.called(), method.types())).collect();
        Interface { methods, stored: None, may_hide_state: false }
    }
}
