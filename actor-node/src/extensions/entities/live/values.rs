//! Live values in Rust.

use std::{
    any::type_name,
    fmt,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use actor_core::{
    BoxFuture, CallError, CallResult, Callable, Codec, DecodeContext, EncodeBuffer, LiveSystem, Method, MethodInfo,
    Never, Place, Postcard, Query, Reply, ResultHandler, Subscribing, SystemError, catch_panic,
};
use actor_wire::lock;
use bytes::Buf as _;
use futures_util::{Stream, StreamExt as _, stream};

use super::{
    shared::{LiveReads, LiveValue},
    subscriber::Subscriber,
    subscription::LiveSubscription,
};
use crate::{
    message::passing::{Passed, noting},
    node::Node,
};

/// The results of a method of an entity, now and after each change: see [`Call::live`](actor_core::Call::live).
///
/// An error of the method is a result like any other, and later ones follow it. An error of the system is the last item: the
/// method has panicked or is gone after an upgrade, the subscriber is refused or has logged out, or this node has closed. While the entity cannot be reached, `next` waits.
///
/// Dropping it ends the subscription.
pub struct Live<T, E = Never>(Mutex<stream::BoxStream<'static, Result<T, CallError<E>>>>);

impl<T, E> Live<T, E> {
    /// Waits for the next result. Returns `None` after an error of the system.
    ///
    /// # Cancel safety
    /// No result is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<Result<T, CallError<E>>> {
        std::future::poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }
}

impl<T, E> Stream for Live<T, E> {
    type Item = Result<T, CallError<E>>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // The mutex only makes this type `Sync`.
        self.0.get_mut().unwrap_or_else(|poisoned| poisoned.into_inner()).poll_next_unpin(cx)
    }
}

impl<T, E> fmt::Debug for Live<T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(type_name::<Self>())
    }
}

impl LiveSystem for Node {
    type Live<T, E> = Live<T, E>;

    fn live<M: Method<A>, A: Callable<System = Self> + ?Sized + 'static>(query: Query<M, A>) -> Subscribing<M, A> {
        Box::pin(async move {
            let node = query.system().clone();
            let key = key_of_reads(&query)?;
            let subscriber = Subscriber { entity: *query.actor(), method: query.method(), header: query.header() };
            let time = query.timeout();
            // The arguments need not be `Sync`.
            let query = Mutex::new(query);
            let evaluate = move |place: &Place<Node>, caller| -> BoxFuture<'static, _> {
                let result = lock(&query).call_at(place, caller);
                Box::pin(async move { encode::<M, A>(result.await) })
            };
            let reads = LiveReads { key, evaluate: Box::new(evaluate) };
            let (first, later) = LiveSubscription::begin(&node, subscriber, reads, time).await?;
            let later = stream::unfold(Some(later), |later| async move {
                let mut later = later?;
                let next = later.next().await;
                let goes_on = next.is_ok();
                Some((next, goes_on.then_some(later)))
            });
            let context = node.inner.decode_context();
            let results = stream::iter([Ok(first)]).chain(later).map(move |value| decode::<M, A>(&*value?, &context));
            Ok(Live(Mutex::new(results.fuse().boxed())))
        })
    }
}

/// Checks that the method can be live, and returns the key of its reads.
fn key_of_reads<M: Method<A>, A: Callable<System = Node> + ?Sized + 'static>(
    query: &Query<M, A>,
) -> Result<Vec<u8>, SystemError> {
    let entity = *query.actor();
    let method = query.method();
    let refuse = |why: &str| Err(SystemError::Unencodable { method: method.name().into(), why: why.into() });
    if !entity.is_entity() {
        return refuse("only an entity has live values; an ordinary actor can return the stream of a `Publisher`");
    }
    if method.is_exclusive() || query.has_streams() {
        return refuse("a live method takes `&self`, and neither takes nor returns a stream");
    }
    let arguments = query.record()?;
    arguments.check(method.name())?;
    // The keys of gateways begin with a digit.
    Ok([b"\n", &*arguments.body.into_bytes()].concat())
}

/// Encodes a result once, behind a byte that tells a value from an error. Each subscriber decodes its own copy.
fn encode<M: Method<A>, A: Callable<System = Node> + ?Sized>(
    result: CallResult<M, A>,
) -> Result<LiveValue, SystemError> {
    let result = match result {
        Ok(value) => Ok(value),
        Err(CallError::Actor(error)) => Err(error),
        Err(CallError::System(error)) => return Err(error),
    };
    // The encoder overwrites this error, unless it panics.
    let encoded = Arc::new(Mutex::new(Err("a `Serialize` impl panicked".into())));
    let _ = catch_panic(|| M::Reply::answer(result, LiveEncoder(encoded.clone())));
    let encoded = std::mem::replace(&mut *lock(&encoded), Err(String::new()));
    encoded.map_err(|why| bad_result(M::INFO, format!("it could not be encoded: {why}")))
}

/// Decodes a subscriber's copy of what `encode` has written.
fn decode<M: Method<A>, A: Callable<System = Node> + ?Sized>(
    value: &LiveValue,
    context: &DecodeContext,
) -> CallResult<M, A> {
    let mut bytes = value.bytes.clone();
    let decoded = match bytes.get_u8() {
        0 => M::Reply::decode_value(&mut bytes, context).map(Ok),
        _ => M::Reply::decode_error(&mut bytes, context).map(Err),
    };
    decoded.map_err(|error| bad_result(M::INFO, error))?.map_err(CallError::Actor)
}

fn bad_result(method: &MethodInfo, why: impl ToString) -> SystemError {
    SystemError::BadReply { method: method.name().into(), why: why.to_string().into() }
}

/// Takes the result of a method, and leaves it encoded in the shared slot.
struct LiveEncoder(Arc<Mutex<Result<LiveValue, String>>>);

impl LiveEncoder {
    fn encode<T>(self, is_error: bool, value: &T)
    where
        Postcard: Codec<T>,
    {
        let mut buffer = EncodeBuffer::new();
        buffer.put_slice(&[is_error.into()]);
        let (encoded, passed) = noting(|| Postcard::encode(value, &mut buffer));
        *lock(&self.0) = match encoded {
            Err(error) => Err(error.to_string()),
            _ if passed.iter().flatten().any(|passed| !matches!(passed, Passed::Actor { .. })) => {
                Err("it holds a stream".into())
            }
            // `passed` keeps the actors alive that the value refers to.
            Ok(()) => Ok(LiveValue { bytes: buffer.into_bytes(), is_error, attached: Box::new(Mutex::new(passed)) }),
        };
    }
}

impl ResultHandler for LiveEncoder {
    type Requirement = Postcard;

    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        let is_error = false;
        self.encode(is_error, value);
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        let is_error = true;
        self.encode(is_error, error);
    }

    fn on_failure(self, error: SystemError) {
        *lock(&self.0) = Err(error.to_string());
    }
}
