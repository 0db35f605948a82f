//! Serves a peer's request to watch an entity of this node.

use std::sync::Arc;

use actor_core::{AnyLocal, Header, InvocationDecoder, MethodInfo, ResultHandler, SystemError};
use actor_entity::{EntityId, Watch};
use actor_wire::now_or_never;
use bytes::Bytes;
use futures_util::TryStreamExt as _;

use super::watch::{METHODS_MAX, OWN_USER, Opened, Request, Update, WATCH, notices, watch, without_own_user};
use crate::{
    Streaming,
    connect::logouts::CallLogin,
    extensions::entities::{guest_methods::unlisted, lookup::number, table::Entities},
    guests::claims::SpeaksFor,
    message::arguments::NodeDecoder,
    node::{Node, PeerLink, extension::Extension},
    operations::operation::{Handler, ReadHeader},
    server::{
        admission::{UNKNOWN_METHOD, admit_subscription, is_refusal, renamed},
        entry::pass_interceptors,
        failures::{Caller, Served},
        reply::NodeReply,
    },
};

/// Returns the handler of the operation.
pub(super) fn handler() -> Handler {
    let serve = |link: &Arc<PeerLink>, body: &Bytes, header: ReadHeader<'_>, mut reply: NodeReply| {
        let request = match header().and_then(|header| WatchRequest::read(link, body, header)) {
            Ok(request) => request,
            Err(error) => return reply.fail(error),
        };
        let mut serving = Box::pin(async move {
            match request.begin(&mut reply).await {
                Ok(opened) => reply.on_return(&opened),
                Err(error) => reply.fail(error),
            }
        });
        // Only interceptors make it wait.
        if now_or_never(serving.as_mut()).is_none() {
            link.inner.runtimes.run(serving);
        }
    };
    Handler { name: WATCH.info().name(), serve: Box::new(serve) }
}

/// A peer's request to watch an entity that runs on this node.
struct WatchRequest {
    link: Arc<PeerLink>,
    header: Header,
    id: EntityId,
    entity: AnyLocal<Node>,
    watch: Watch,
    /// The methods that the peer subscribes to, as far as the entity has them.
    methods: Vec<&'static MethodInfo>,
    updates: Streaming<Update>,
}

impl WatchRequest {
    fn read(link: &Arc<PeerLink>, body: &Bytes, header: Header) -> Result<Self, SystemError> {
        let mut decoder = NodeDecoder::of_peer(body.clone(), link.clone(), CallLogin::default(), None);
        let Request { kind, key, methods, updates } =
            decoder.next_argument().map_err(|error| decoder.failure(WATCH.info(), &error))?;
        let id = EntityId::new(&kind, &key);
        Entities::of(&link.inner).check_access(link, &id)?;
        let (entity, watch) = watch(&link.inner, &id)?;
        let methods = methods.iter().take(METHODS_MAX).filter_map(|hash| entity.method(*hash)).collect();
        Ok(Self { link: link.clone(), header, id, entity, watch, methods, updates })
    }

    /// Begins the watch, if the peer may call one of the methods that it names.
    async fn begin(self, reply: &mut NodeReply) -> Result<Opened, SystemError> {
        let Self { link, header, id, entity, watch, methods, updates } = self;
        let peer = WatchingPeer { link: &link, header, id: &id };
        let is_open = |method: &&MethodInfo| link.is_trusted() || Entities::of(&link.inner).is_listed(&entity, method);
        let (open, closed): (Vec<_>, Vec<_>) = methods.into_iter().partition(is_open);
        let Some((first, others)) = open.split_first() else {
            // A refusal of the hooks comes first, because the other errors show which methods the entity has.
            if let Some(method) = closed.first() {
                peer.admit(method, reply).await?;
                return Err(unlisted(method.name(), link.inner.id));
            }
            peer.admit(&UNKNOWN_METHOD, reply).await?;
            return Err(SystemError::UnknownMethod { method: peer.name_of_method().into() });
        };
        let mut admitted = peer.admit(first, reply).await;
        for method in others {
            if matches!(admitted, Err(SystemError::Unauthorized { .. })) {
                admitted = peer.admit(method, reply).await;
            }
        }
        let updates = match link.speaks_for(admitted?.as_deref()) {
            SpeaksFor::All => without_own_user(updates),
            SpeaksFor::Only(user) => only_of_user(updates, user),
        };
        let notices = notices(watch, updates);
        let number = number(&link.inner, &id, &entity).instance();
        // The subscriber reads the entity by this number, and holds no reference. So a guest needs a pass, which the
        // closure below keeps for as long as the stream exists.
        let Some(pass) = link.pass_for(number) else { return Ok((number, notices)) };
        Ok((number, Streaming::endless(notices.inspect_ok(move |_| _ = &pass))))
    }
}

/// The peer that wants to watch an entity.
struct WatchingPeer<'a> {
    link: &'a PeerLink,
    header: Header,
    id: &'a EntityId,
}

impl WatchingPeer<'_> {
    /// Passes the subscription to a method through the hooks and the interceptors. Returns the user that they name.
    async fn admit(&self, method: &'static MethodInfo, reply: &mut NodeReply) -> Result<Option<String>, SystemError> {
        let admitted = self.pass_guards(method, reply).await;
        if let Err(refusal) = &admitted
            && !(self.is_in_no_name() && is_refusal(refusal))
        {
            let served = Served { inner: &self.link.inner, actor: self.id.actor_id(), from: Caller::Peer(self.link) };
            served.refuse(method, &self.header, refusal);
        }
        admitted
    }

    async fn pass_guards(
        &self,
        method: &'static MethodInfo,
        reply: &mut NodeReply,
    ) -> Result<Option<String>, SystemError> {
        let inner = &self.link.inner;
        let mut header = self.header.clone();
        let admitted = admit_subscription(self.link, method, &mut header);
        let user = admitted.map_err(|refusal| renamed(refusal, method, &self.name_of_method()))?;
        if !inner.intercepting.is_used() {
            reply.login.admit(&header);
            return Ok(user);
        }
        let described = inner.served_call(self.id.actor_id(), method, None, 0);
        let call = pass_interceptors(inner, described, header, None).await?;
        reply.login.admit(&call.header);
        reply.observe(call.observer);
        Ok(call.user.or(user))
    }

    /// Returns `true` for the shared watch of a trusted node. It is refused while all is well: its subscribers then ask in their own names.
    fn is_in_no_name(&self) -> bool {
        let has_credential = self.header.rare.as_ref().is_some_and(|rare| rare.credential.is_some());
        let has_user = self.header.parent.as_ref().is_some_and(|caller| caller.user().is_some());
        self.link.is_trusted() && !has_credential && !has_user
    }

    /// Returns what errors call the method. They must not show which methods the entity has.
    fn name_of_method(&self) -> String {
        format!("a live method of {}", self.id)
    }
}

/// Returns updates that list no other user than this one as present.
fn only_of_user(updates: Streaming<Update>, user: Option<&str>) -> Streaming<Update> {
    let own = user.map(String::from);
    let mut is_present = false;
    Streaming::endless(updates.map_ok(move |mut update| {
        let was_present = is_present;
        for (user, has_subscriptions) in update.users.drain(..) {
            if user == OWN_USER {
                is_present = has_subscriptions;
            }
        }
        if let Some(own) = &own
            && is_present != was_present
        {
            update.users.push((own.clone(), is_present));
        }
        update
    }))
}
