//! Begins a peer's call whose method was found, and which has passed all checks.

use std::sync::Arc;

use actor_core::{AnyLocal, CancelToken, Incoming, IncomingCall, MethodInfo, MethodTypes};
use actor_wire::{IN_PAGE, forms::Refusal};

use super::{
    json,
    serving::{ArrivedCall, LONG_ARGUMENTS},
};
use crate::{
    guests::claims::key_without_user,
    message::{arguments::NodeDecoder, encoded::WrittenArguments},
    node::{Node, PeerLink, extension::BeginCall},
    operation_names::NODE_INSTANCE,
    protocol::RemoteMethod,
};

/// A method that the peer has called.
#[derive(Clone)]
pub(crate) struct CalledMethod {
    pub(super) instance: u64,
    pub(crate) target: CallTarget,
    pub(crate) method: Arc<RemoteMethod>,
    pub(crate) info: &'static MethodInfo,
    pub(crate) types: MethodTypes,
    /// How the peer writes the arguments, if it has another version of the method.
    pub(crate) written: Option<WrittenArguments>,
    /// `false` if the peer has another version, and `written` is not known until the peer has sent its schema.
    pub(crate) is_compared: bool,
}

/// The target of a call: an actor, or an extension if no actor has the instance number.
#[derive(Clone)]
pub(crate) enum CallTarget {
    Actor(AnyLocal<Node>),
    Extension(BeginCall),
}

impl CalledMethod {
    /// Returns `true` if the arguments of a call may take milliseconds to decode.
    #[inline(always)]
    pub(super) fn is_slow_to_decode(&self, link: &PeerLink, call: &ArrivedCall) -> bool {
        // Flat arguments are quick to decode, however long they are.
        call.arguments_length() >= LONG_ARGUMENTS
            && (call.header.is_json()
                || call.compression.is_some()
                || self.written.is_some()
                || !self.types.has_flat_arguments(&link.context_of_arguments))
    }
}

/// Decodes the arguments, and runs or queues the method. Returns the token that cancels the call, unless it has ended.
#[inline(always)]
pub(crate) fn begin(link: &Arc<PeerLink>, callee: &CalledMethod, call: ArrivedCall) -> Option<CancelToken> {
    let CalledMethod { target, info, written, .. } = callee;
    let ArrivedCall { instance, header, mut body, compression, mut reply, inline } = call;
    if let Some(algorithm) = compression {
        match link.decompress_arguments(algorithm, info.name(), &body) {
            Ok(plain) => body = plain,
            Err(error) => {
                reply.fail(error);
                return None;
            }
        }
    }
    let is_json = header.is_json();
    let once_id = header.rare.as_ref().and_then(|rare| rare.once);
    // The result of a call that is to take effect once is stored before it is sent.
    let once = match once_id {
        Some(id) if id.has_key() && link.is_without_user(&header) => {
            reply.refuse(&header, key_without_user(info));
            return None;
        }
        Some(id) if instance != NODE_INSTANCE => Some(reply.record(id)),
        _ => None,
    };
    // JSON works only for a plain call of an actor. Other versions of a method, extensions, casts and stored results all
    // need values with their types.
    let takes_json = !IN_PAGE && matches!(target, CallTarget::Actor(_)) && written.is_none() && reply.key().is_some();
    if is_json && !takes_json {
        reply.fail(Refusal::NeedsTypes.error(info.name()));
        return None;
    }
    reply.login.admit(&header);
    let login = reply.login.clone();
    let decoder = |body| NodeDecoder::of_peer(body, link.clone(), login, written.clone());
    match target {
        CallTarget::Actor(actor) => {
            let _calling = note_call(link, info);
            reply.call.reach_actor(info, &header);
            let (decoder, handler) =
                if is_json { json::open(info, body, reply) } else { (decoder(body), reply.into()) };
            actor.serve(info, decoder, handler, Incoming { header, inline, once })
        }
        CallTarget::Extension(begin) => {
            let mut incoming = IncomingCall::of(header);
            incoming.inline = inline;
            // A caller may come back for the result of a call that takes effect once, so that call is not cancelled.
            let is_once = once.is_some();
            incoming.once = once;
            let token = begin(link, decoder(body), reply, incoming);
            if is_once { None } else { token }
        }
    }
}

/// Notes for the statistics that a peer calls, until the result is dropped.
#[inline(always)]
fn note_call(link: &PeerLink, info: &'static MethodInfo) -> impl Sized {
    let inner = &link.inner;
    // Members of the cluster report their own calls. Other peers are not asked, so their calls are counted here.
    if inner.statistics.records_flows() && inner.peers.is_outsider(link.peer()) {
        inner.statistics.flow(info, None);
    }
    inner.statistics.calls_of_peer()
}
