//! The actor that has a service's name, and how requests reach it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{
    ActorId, BoxFuture, CallError, CancelToken, IncomingCall, Outcome, Refusal, RemoteCall, SystemError, Terminated,
};
use actor_wire::now;
use tokio::sync::oneshot;

use crate::node::{
    Link, Node,
    calls::{
        arguments::NodeDecoder,
        encoded::Encoded,
        encoded_reply::EncodedReply,
        send::{RoutedCall, RoutedReply},
    },
    extension::Killing,
    runtimes::before,
    system::NodeHandler,
};

/// For how long after a look-up its answer is trusted for requests that cannot be repeated.
pub(super) const TRUST_TIME: Duration = Duration::from_millis(500);

/// Where a service was found.
pub(super) struct Holder {
    pub(super) actor: ActorId,
    /// A handle that remembers the link.
    pub(super) node: Node,
    /// `None` for an actor of this node.
    pub(super) link: Option<Arc<Link>>,
    /// The position of the address among those of the service.
    pub(super) address: usize,
    pub(super) asked_at: Instant,
    pub(super) promise: Promise,
}

/// What a server has promised with its answer.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Promise {
    /// Nothing, because it is of version 0.1.2 or earlier. The actor may lose the name unnoticed.
    Nothing,
    /// The id stands for whichever actor has the name.
    Name,
    /// In addition, the server accepts requests for [`TRUST_TIME`], even if it shuts down.
    NameAndTime,
}

/// The end of a request that has reached a holder.
pub(super) enum Answer {
    Reply(RoutedReply),
    Watch(BoxFuture<'static, Terminated>),
    Kill(Killing),
    Sent,
}

/// Sends a request when it is first polled.
pub(super) type Sending = BoxFuture<'static, Result<Answer, SystemError>>;

impl Holder {
    /// Returns `true` if the connection is open or, on this node, the actor still has the name.
    pub(super) fn is_there(&self, name: &str) -> bool {
        match &self.link {
            Some(link) => !link.is_closed(),
            None => self.node.inner.kept.id(name) == Some(self.actor),
        }
    }

    /// Returns how long a request can still be sent without asking the server again.
    pub(super) fn time_left(&self, is_repeatable: bool) -> Duration {
        match self.promise {
            _ if self.link.is_none() => Duration::MAX,
            Promise::Name | Promise::NameAndTime if is_repeatable => Duration::MAX,
            Promise::Name => Duration::ZERO,
            _ => TRUST_TIME.saturating_sub(now().saturating_duration_since(self.asked_at)),
        }
    }

    pub(super) fn send(&self, mut call: RoutedCall, is_one_way: bool) -> Sending {
        let node = self.node.clone();
        call.target = self.actor;
        if call.options.timeout < RemoteCall::UNLIMITED {
            call.options.timeout = call.options.deadline.saturating_duration_since(now());
        }
        if self.link.is_none() {
            Box::pin(run_here(node, call, is_one_way))
        } else if is_one_way {
            let RoutedCall { target, method, arguments, options } = call;
            Box::pin(async move { node.send_cast(&target, method, arguments, options).await.map(|()| Answer::Sent) })
        } else {
            Box::pin(async move { node.call_encoded(call).await.map(Answer::Reply) })
        }
    }
}

/// Passes an encoded call or message to an actor of this node.
async fn run_here(node: Node, call: RoutedCall, is_one_way: bool) -> Result<Answer, SystemError> {
    /// Cancels a call that has not ended.
    struct Cancel(Option<CancelToken>);
    impl Drop for Cancel {
        fn drop(&mut self) {
            self.0.iter().for_each(CancelToken::cancel);
        }
    }

    let (RoutedCall { target, method, arguments, options }, inner, begun) = (call, &node.inner, now());
    if arguments.is_json {
        return Err(Refusal::NeedsTypes.error(method.name()));
    }
    let actor = inner.local(&target)?;
    let unknown = || SystemError::UnknownMethod { method: method.name().into() };
    let (method, _) = actor.method_and_types(method.hash()).ok_or_else(unknown)?;
    let arguments = Encoded::departing(arguments.body, arguments.references);
    let mut decoder = NodeDecoder::new(arguments.body, inner.decode_context());
    decoder.set_streams(arguments.streams);
    let mut incoming = IncomingCall::new(options.timeout);
    (incoming.parent, incoming.trace) = (options.parent.clone(), options.trace);
    let mut handler = EncodedReply::new(inner, method);
    if is_one_way {
        handler.message_to = Some(target);
        actor.execute(method, decoder, NodeHandler::Encoded(handler), incoming);
        return Ok(Answer::Sent);
    }
    let (sender, reply) = oneshot::channel();
    handler.sender = Some(sender);
    let mut cancel = Cancel(actor.execute(method, decoder, NodeHandler::Encoded(handler), incoming));
    let replied = before(inner.runtimes.sleep_until(options.deadline), reply).await;
    let replied = replied.ok_or_else(|| options.deadline_passed(Outcome::Unknown))?;
    cancel.0 = None;
    let result = match replied.map_err(|_| SystemError::Cancelled)? {
        Ok(value) => Ok(value),
        Err(CallError::Actor(error)) => Err(error),
        Err(CallError::System(error)) => return Err(error),
    };
    Ok(Answer::Reply(RoutedReply::OfThisNode { result, elapsed: now().saturating_duration_since(begun) }))
}
