//! Live values as server-sent events. Equal subscriptions share each event.

use std::sync::Arc;

use actor_core::{__json::stable_hash, BoxFuture, CallError, CallScope, Code, Header, Place};
use actor_node::{
    __private::{LiveReads, LiveSubscription, LiveValue, Subscriber},
    Encoded, NamedActor,
};
use actor_wire::now;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};

use crate::{
    call::{Encoding, UntilEnd, try_call},
    catalog::{entities::Entities, failure::Failure, options::Options},
    http::{endpoint::Endpoint, events::event_text},
    server::{
        lease::{Lease, SentItems},
        shared::Shared,
    },
};

/// Subscribes to a method. The first event is left out if it is the client's last one, which had the id `seen`.
///
/// An error of the method ends the stream, unless the client `goes_on` after it.
pub(crate) async fn subscribe(
    shared: &Arc<Shared>,
    (entities, actor, lease): (&Entities, &NamedActor, Option<&Lease>),
    endpoint: &Arc<Endpoint>,
    arguments: Bytes,
    mut options: Options,
    seen: Option<&str>,
    goes_on: bool,
) -> Result<SentItems, Failure> {
    let entity = actor.id();
    let mut timeout = options.timeout(shared);
    let mut observer = None;
    // The subscription passes the interceptors of this node, and not its reads, which many clients share.
    if actor.has_interceptors() {
        let letting_in = actor.let_in(endpoint.info, arguments.len(), options.to_call(shared), options.token());
        let passed = letting_in.await.map_err(|error| Failure::of_system(&error))?;
        options.adopt(&passed);
        if let (Some(lease), Some(user)) = (lease, &passed.user) {
            shared.leases.assign(lease, user);
        }
        timeout = passed.header.end().saturating_duration_since(now());
        observer = Some(passed.observer);
    }
    let (options, caller, client) = options.for_sharing(shared, Subscriber::is_personal(endpoint.info))?;
    let header = Header { parent: Some(caller), ..Header::default() };
    let subscriber = Subscriber { entity, method: endpoint.info, header };
    // Subscriptions with equal keys share their events: the same gateway, style, client and arguments.
    let form = format!("{:p} {} {client}\n", Arc::as_ptr(shared), options.style.is_marked);
    let key = [form.as_bytes(), &arguments].concat();
    let query = Arc::new(LiveQuery { shared: shared.clone(), endpoint: endpoint.clone(), arguments, options });
    let by_id = entities.by_id;
    let node = shared.node.clone();
    let evaluate = move |place: &Place<_>, caller| -> BoxFuture<'static, _> {
        let actor = match place {
            Place::Here(local) => node.local_actor(entity, local.clone()),
            Place::There(id) => node.referenced(&by_id(&node, *id)),
        };
        Box::pin(query.clone().evaluate(actor, caller))
    };
    let reads = LiveReads { key, evaluate: Box::new(evaluate) };
    let subscribed = LiveSubscription::begin(&shared.node, subscriber, reads, timeout).await;
    match (observer, &subscribed) {
        (Some(observer), Ok((first, _))) => observer.replied(code_of(first)),
        (Some(observer), Err(error)) => observer.failed(error),
        (None, _) => {}
    }
    let (first, subscription) = subscribed.map_err(|error| Failure::of_system(&error))?;
    let first_event = event(&first, goes_on)?;
    let is_seen = seen.is_some_and(|id| id.as_bytes() == first.bytes);
    let first = if is_seen { None } else { Some(first_event) };
    let later = stream::unfold(subscription, move |mut subscription| async move {
        let next = subscription.next().await.map_err(Failure::from);
        Some((next.and_then(|value| event(&value, goes_on)), subscription))
    });
    Ok(UntilEnd::new(stream::iter(first.map(Ok)).chain(later).boxed(), shared).boxed())
}

/// What is attached to a [`LiveValue`], whose bytes are the id of the event.
struct LiveEvent {
    text: Bytes,
    failure: Option<Failure>,
}

/// Returns the code of a value that is the method's own error.
fn code_of(value: &LiveValue) -> Option<Code> {
    let event: &LiveEvent = value.attached.downcast_ref()?;
    let failure = event.failure.as_ref()?;
    Some(failure.own.as_ref().map_or(Code::Internal, |own| own.code))
}

/// Returns the event to send for a value, or the failure that ends the stream.
fn event(value: &LiveValue, goes_on: bool) -> Result<Bytes, Failure> {
    match value.attached.downcast_ref() {
        Some(LiveEvent { failure: Some(failure), .. }) if !goes_on || failure.own.is_none() => Err(failure.clone()),
        Some(LiveEvent { text, .. }) => Ok(text.clone()),
        None => Err(Failure::bad_result("it is not an event")),
    }
}

/// The call that is repeated to get each new value.
struct LiveQuery {
    shared: Arc<Shared>,
    endpoint: Arc<Endpoint>,
    arguments: Bytes,
    options: Options,
}

impl LiveQuery {
    /// Calls the method, and makes the event for its result or its own error. An error of the system has no event.
    async fn evaluate(
        self: Arc<Self>,
        actor: NamedActor,
        caller: Option<CallScope>,
    ) -> Result<LiveValue, actor_core::SystemError> {
        let Self { shared, endpoint, arguments, options } = &*self;
        let arguments = Encoded::new(arguments.clone(), Vec::new());
        let encoding = Encoding::Json;
        let style = options.style;
        let layout = &endpoint.value;
        let mut call = options.to_call(shared);
        call.parent = caller.or(call.parent);
        let printed = match try_call(shared, &actor, endpoint.info, arguments, encoding, call).await {
            Ok(result) => match layout.print(&result.body, style) {
                Ok(json) => {
                    // The id must not depend on the order of hash maps and sets, so that equal values get equal ids.
                    let sorted = layout.print_sorted(&result.body, style);
                    Ok((id(sorted.as_ref().unwrap_or(&json)), json))
                }
                Err(why) => Err(Failure::bad_result(why)),
            },
            Err(CallError::Actor(error)) => Err(Failure::of_method(error, &endpoint.error, style)),
            Err(CallError::System(error)) => return Err(error),
        };
        let (id, event) = match printed {
            Ok((id, json)) => (id.clone(), LiveEvent { text: event_text(Some(&id), &json), failure: None }),
            Err(failure) => {
                let json = failure.to_event_json();
                let id = id(&json);
                let text = [b"event: failure\n", &event_text(Some(&id), &json)[..]].concat().into();
                (id, LiveEvent { text, failure: Some(failure) })
            }
        };
        Ok(LiveValue { bytes: id.into(), is_error: event.failure.is_some(), attached: Box::new(event) })
    }
}

/// Returns the id of an event. All gateways compute the same one, so a client that reconnects through another gateway
/// does not get its last value twice.
fn id(json: &str) -> String {
    format!("{:016x}", stable_hash(&[json.as_bytes()]))
}
