//! Finds actors by their names, on this node and on others.

use std::{any::type_name, sync::Arc};

use actor_core::{
    __macro::methods_of, ActorId, BoxFuture, Callable, CodecError, EncodeBuffer, Header, MethodInfo, Postcard,
    SystemError,
};
use actor_transport::Address;
use actor_wire::{assumptions::type_names::split_arguments, forms, runtime};
use bytes::Bytes;

use crate::{
    actors::held::HeldActor,
    connect::known_addresses::Endpoint,
    message::payload::Payload,
    node::{Inner, PeerLink},
    operations::operation::{Needs, Operation, Responder},
    server::permission::Permission,
};

pub(crate) static LOOK_UP: Operation<Sought, ActorId> =
    Operation::new(Permission::new("distributed_actor::Node::lookup").public(), Needs::Own);

/// Maximum number of method hashes with which a look-up checks the type of an actor.
const METHODS_MAX: usize = 64;

/// The request of a look-up: a name, and hashes of methods. If there are any, the actor must have one of those methods.
pub(crate) struct Sought(pub(crate) String, pub(crate) Option<Vec<u64>>);

impl Payload for Sought {
    fn write(&self, body: &mut EncodeBuffer) -> Result<(), CodecError> {
        self.0.write(body)?;
        self.1.as_ref().map_or(Ok(()), |methods| methods.write(body))
    }

    fn read(body: &Bytes) -> Result<Self, CodecError> {
        let (name, rest) = Postcard::take_own(body)?;
        let methods = if rest.is_empty() { None } else { Some(Postcard::read_own(rest)?) };
        Ok(Self(name, methods))
    }
}

/// The type that a look-up expects.
#[derive(Clone, Copy)]
pub(crate) struct ExpectedType {
    pub(crate) name: &'static str,
    methods: &'static [&'static MethodInfo],
}

impl ExpectedType {
    pub(crate) fn of<A: Callable + ?Sized>() -> Self {
        Self { name: type_name::<A>(), methods: methods_of::<A>() }
    }

    /// Returns the hashes by which an actor of this type is recognized: those of its methods, and that of a generic type.
    pub(crate) fn hashes(self) -> Vec<u64> {
        let remote = self.methods.iter().filter(|method| !method.is_local());
        let mut hashes: Vec<_> = remote.take(METHODS_MAX).map(|method| method.hash()).collect();
        if !hashes.is_empty() {
            hashes.extend(forms::hash_of_instance(self.name));
        }
        hashes
    }

    /// Returns `true` if both are instances of one generic actor, with different arguments. No actor is both.
    pub(crate) fn is_sibling_of(self, other: Self) -> bool {
        let is_actor = !self.name.starts_with("dyn ");
        is_actor && self.name != other.name && split_arguments(self.name).0 == split_arguments(other.name).0
    }
}

/// The id of an actor that was looked up. If the actor runs on a peer, the id comes with the link to that peer, and with a
/// hold that keeps the actor alive until there is a reference.
type LookedUp = (ActorId, Option<(Arc<PeerLink>, Arc<HeldActor>)>);

/// Looks up a name on the node at `address`. Also returns what keeps the actor alive until there is a reference.
///
/// Another node checks that its actor may have the `expected` type.
pub(crate) fn lookup<'a>(
    inner: &'a Arc<Inner>,
    address: &'a Address,
    name: &'a str,
    expected: ExpectedType,
) -> BoxFuture<'a, Result<LookedUp, SystemError>> {
    let node = inner.clone();
    let address = address.clone();
    let name = name.to_owned();
    let looking = Box::pin(async move { named_at(&node, &address, &name, expected).await });
    Box::pin(inner.runtimes.on_runtime(inner.settings.call_timeout, looking))
}

/// Does the work of `lookup`, on the node's runtime. An address of this node needs no connection.
async fn named_at(
    inner: &Arc<Inner>,
    address: &Address,
    name: &str,
    expected: ExpectedType,
) -> Result<LookedUp, SystemError> {
    let unknown = || SystemError::UnknownName { name: name.into() };
    let here = || inner.kept.actor(name).map(|(id, _)| (id, None)).ok_or_else(unknown);
    let is_here = || inner.is_at(&Endpoint::any(address));
    if is_here() {
        return here();
    }
    let call = Header::new(inner.settings.call_timeout);
    let link = match runtime::timeout(call.timeout, inner.link_at(address)).await {
        Ok(Ok(link)) => link,
        // The node may have learned during the dial that the address is its own.
        Ok(Err(_)) if is_here() => return here(),
        Ok(Err(error)) => return Err(error),
        Err(_) => {
            let why = format!("no reply within {} ms (see `call_timeout`)", call.timeout.as_millis());
            return Err(SystemError::Connect { address: address.shown().into(), why: why.into() });
        }
    };
    let id = LOOK_UP.ask_behind(&link, None, &Sought(name.to_owned(), Some(expected.hashes())), &call).await?;
    let held = link.hold(&link.check_found(id)?);
    Ok((id, Some((link, held))))
}

/// Answers a peer's look-up.
pub(crate) fn serve(link: &Arc<PeerLink>, Sought(name, methods): Sought, reply: Responder<ActorId>) {
    let id = match link.check_name(&name).and_then(|()| registered(&link.inner, &name, &methods.unwrap_or_default())) {
        Ok(id) => id,
        Err(error) => return reply.send(Err(error)),
    };
    // The peer holds a reference from now on.
    let lent = link.lend_own([&id]);
    reply.send(lent.map(|()| id));
}

/// Returns the actor of this node that has the name, if it fits the [hashes](ExpectedType::hashes) of the expected type.
pub(crate) fn registered(inner: &Inner, name: &str, methods: &[u64]) -> Result<ActorId, SystemError> {
    let (id, actor) = inner.kept.actor(name).ok_or_else(|| SystemError::UnknownName { name: name.into() })?;
    let Some(last) = methods.last() else { return Ok(id) };
    let has_method = methods.iter().take(METHODS_MAX).any(|hash| actor.method_and_types(*hash).is_some());
    if has_method && !inner.kept.is_other_instance(*last, &actor) {
        return Ok(id);
    }
    Err(SystemError::WrongType { actor: id.to_string().into(), expected: "type that was looked up".into() })
}

/// Completes the error of a look-up. The other node knows the actor, and not the type by which this one calls it.
pub(crate) fn naming_type(error: SystemError, type_name: &str) -> SystemError {
    match error {
        SystemError::WrongType { actor, .. } => SystemError::WrongType { actor, expected: type_name.into() },
        error => error,
    }
}
