//! Asks other nodes for operations that every node has, such as to look up a name.

use std::{future::poll_fn, sync::Arc};

use actor_core::{ActorId, BoxFuture, EncodeBuffer, MethodInfo, NodeId, Postcard, RemoteCall, SystemError};
use serde::de::DeserializeOwned;

use super::{
    operation::{LOOK_UP_METHODS_MAX, NODE_INSTANCE, Operation},
    send::{PendingCast, PendingReply, begin, encode, key_of, outgoing},
};
use crate::{
    Address,
    clock::now,
    node::{Inner, Link, actors::held::HeldActor},
    protocol::ReplyBody,
};

/// An actor that was looked up, and what keeps it alive until there is a reference.
type LookedUp = (ActorId, Option<Arc<HeldActor>>);

impl Inner {
    /// Sends a message to a node without waiting for an answer.
    pub(crate) fn tell_node<T>(self: &Arc<Self>, node: NodeId, operation: Operation, value: &T)
    where
        Postcard: actor_core::Codec<T>,
    {
        if let Ok(link) = self.link_by_id(node) {
            link.tell(operation, value);
        }
    }

    /// Looks up a name on the node at `address`. Also returns what keeps the actor alive until there is a reference.
    ///
    /// An actor on another node has to have one of `methods`, unless there are none.
    pub(crate) fn lookup<'a>(
        self: &'a Arc<Self>,
        address: &'a Address,
        name: &'a str,
        methods: &'static [&'static MethodInfo],
    ) -> BoxFuture<'a, Result<LookedUp, SystemError>> {
        let (inner, address, name) = (self.clone(), address.clone(), name.to_owned());
        let looking = Box::pin(async move { inner.named_at(&address, &name, methods).await });
        Box::pin(self.on_runtime(self.settings.call_timeout, looking))
    }

    /// Connects to the node at `address`, and returns its id.
    pub(crate) fn connect(self: &Arc<Self>, address: Address) -> BoxFuture<'_, Result<NodeId, SystemError>> {
        let inner = self.clone();
        let connecting = Box::pin(async move {
            let link = inner.link_at(&address).await?;
            link.failure().map_or(Ok(link.peer()), Err)
        });
        Box::pin(self.on_runtime(self.settings.call_timeout, connecting))
    }

    async fn named_at(
        self: &Arc<Self>,
        address: &Address,
        name: &str,
        methods: &[&MethodInfo],
    ) -> Result<LookedUp, SystemError> {
        let unknown = || SystemError::UnknownName { name: name.into() };
        let here = || self.retained.named(name).map(|id| (id, None)).ok_or_else(unknown);
        if self.is_at(address) {
            return here();
        }
        let call = RemoteCall::new(self.settings.call_timeout);
        let link = match tokio::time::timeout(call.timeout, self.link_at(address)).await {
            Ok(Ok(link)) => link,
            Ok(Err(_)) if self.is_at(address) => return here(),
            Ok(Err(error)) => return Err(error),
            Err(_) => return Err(call.deadline_passed(actor_core::Outcome::NotExecuted)),
        };
        let hashes: Vec<u64> = methods.iter().take(LOOK_UP_METHODS_MAX).map(|method| method.hash()).collect();
        let id = link.ask_within(Operation::LookUp, &(name.to_owned(), hashes), &call).await?;
        Ok((id, Some(self.hold_from(link.peer(), &id))))
    }
}

impl Link {
    /// Sends a message to a peer without waiting for an answer.
    pub(crate) fn tell<T>(self: &Arc<Self>, operation: Operation, value: &T)
    where
        Postcard: actor_core::Codec<T>,
    {
        let mut body = EncodeBuffer::new();
        if encode(value, &mut body, operation.name()).is_err() {
            return;
        }
        let call = RemoteCall::new(self.inner.settings.call_timeout);
        let outgoing = outgoing(NODE_INSTANCE, key_of(operation.info(), None), &call, &[]);
        // Sent here, so that it keeps its order with earlier messages. A task then waits until it is handed over,
        // because dropping the cast before would cancel it.
        let Ok(key) = self.with(|session| {
            self.admit(body.len())?;
            session.cast(now(), &outgoing, body)
        }) else {
            return;
        };
        let link = self.clone();
        self.inner.run(Box::pin(async move {
            let _ = PendingCast::new(&link, key).await;
        }));
    }

    /// Calls an operation that every node has, and waits for the answer.
    pub(crate) async fn ask<T, R: DeserializeOwned>(
        self: &Arc<Self>,
        operation: Operation,
        value: &T,
    ) -> Result<R, SystemError>
    where
        Postcard: actor_core::Codec<T>,
    {
        self.ask_within(operation, value, &RemoteCall::new(self.inner.settings.call_timeout)).await
    }

    pub(crate) async fn ask_within<T, R: DeserializeOwned>(
        self: &Arc<Self>,
        operation: Operation,
        value: &T,
        call: &RemoteCall,
    ) -> Result<R, SystemError>
    where
        Postcard: actor_core::Codec<T>,
    {
        let mut body = EncodeBuffer::new();
        encode(value, &mut body, operation.name())?;
        self.ask_encoded(operation, body, call).await
    }

    pub(crate) async fn ask_encoded<R: DeserializeOwned>(
        self: &Arc<Self>,
        operation: Operation,
        body: EncodeBuffer,
        call: &RemoteCall,
    ) -> Result<R, SystemError> {
        let outgoing = outgoing(NODE_INSTANCE, key_of(operation.info(), None), call, &[]);
        answer(operation, begin(self.clone(), &outgoing, body)?).await
    }

    /// Looks up a name once the earlier calls and casts to the actor `behind` have been sent.
    #[cfg(feature = "entities")]
    pub(crate) async fn look_up_behind(
        self: &Arc<Self>,
        behind: u64,
        name: &String,
        call: &RemoteCall,
    ) -> Result<ActorId, SystemError> {
        let (operation, mut body) = (Operation::LookUp, EncodeBuffer::new());
        encode(name, &mut body, operation.name())?;
        let outgoing = outgoing(NODE_INSTANCE, key_of(operation.info(), None), call, &[]);
        answer(operation, PendingReply::begin_behind(self.clone(), behind, &outgoing, body)?).await
    }
}

async fn answer<R: DeserializeOwned>(operation: Operation, mut pending: PendingReply<'_>) -> Result<R, SystemError> {
    let bad = |why: String| SystemError::BadReply { method: operation.name().into(), why: why.into() };
    match poll_fn(|cx| pending.poll(cx)).await? {
        ReplyBody::Value(body) => Postcard::read_own(&body).map_err(|error| bad(error.to_string())),
        ReplyBody::Thrown(_) => Err(bad("it has no error of its own".into())),
    }
}
