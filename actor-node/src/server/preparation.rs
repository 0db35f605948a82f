//! What a peer's call may need after its interceptors have let it in: the peer's version of its method, a peer that takes
//! replies, and room for its plain arguments.
//!
//! A rejected caller gets none of these, so it learns no schema, and reserves no memory.

use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use actor_core::{BoxFuture, SystemError};
use actor_wire::{Instant, runtime::timeout};

use crate::{
    link::memory::patience,
    message::versions::compare,
    node::{NodeStage, PeerLink},
    server::{begin::CalledMethod, serving::ArrivedCall},
};

/// Returns `true` if a call may have to wait for any of these.
#[inline(always)]
pub(crate) fn needs_preparation(link: &PeerLink, callee: &CalledMethod, call: &ArrivedCall) -> bool {
    !callee.is_compared || call.compression.is_some() || is_paced(link, callee, call)
}

/// Returns `true` for a call that has to wait until its peer has taken replies of the same actor.
#[inline(always)]
pub(super) fn is_paced(link: &PeerLink, callee: &CalledMethod, call: &ArrivedCall) -> bool {
    link.is_paced(call.instance) && may_be_paced(callee, call)
}

/// A message adds no reply, and an urgent call may be the one that ends the download.
#[inline(always)]
fn may_be_paced(callee: &CalledMethod, call: &ArrivedCall) -> bool {
    call.reply.key().is_some() && !callee.info.is_urgent()
}

/// Set once a shutdown has refused a paced call of a link.
#[derive(Default)]
struct HasRefusedPaced(AtomicBool);

/// Returns `true` for a call that a shutdown refuses like a new one, because it is paced. Its reply could hardly leave in time,
/// and its caller may have another server.
#[inline]
pub(super) fn is_too_late(link: &PeerLink, callee: &CalledMethod, call: &ArrivedCall) -> bool {
    if link.inner.stage() == NodeStage::Running || !may_be_paced(callee, call) {
        return false;
    }
    // The caller may send a refused call again, so no call that has waited behind it may run first.
    let has_refused = link.state::<HasRefusedPaced>();
    let is_refused = (has_refused.0.load(Ordering::Acquire) || link.is_paced(call.instance))
        && !link.inner.serves_while_leaving(call.instance, &call.reply, &call.body);
    has_refused.0.fetch_or(is_refused, Ordering::AcqRel);
    is_refused
}

/// Waits until the call can begin. The future may be dropped at any time.
///
/// # Errors
/// If the two versions of the method do not fit, or if the connection ends before they are compared.
pub(super) fn prepare(
    link: &Arc<PeerLink>,
    callee: &CalledMethod,
    call: &ArrivedCall,
    deadline: Instant,
) -> BoxFuture<'static, Result<CalledMethod, SystemError>> {
    let link = link.clone();
    let mut callee = callee.clone();
    let instance = call.instance;
    let may_be_paced = may_be_paced(&callee, call);
    let is_compressed = call.compression.is_some();
    let received = call.body.len() as u64;
    let length = call.arguments_length() as u64;
    Box::pin(async move {
        if !callee.is_compared {
            callee.written = compare(&link, &callee.method, callee.info, callee.types).await?;
            callee.is_compared = true;
        }
        if may_be_paced && link.is_paced(instance) {
            poll_fn(|cx| link.with(|session| session.poll_paced_call(instance, cx.waker()))).await;
        }
        if is_compressed {
            room_for_arguments(&link, received, length, deadline).await;
        }
        Ok(callee)
    })
}

/// Waits for room for the plain form of compressed arguments. A plain call has had that wait while it was read (`link/uploads.rs`).
///
/// The room is not kept, because the call takes it as soon as it begins. If no room has come, the call is refused then.
async fn room_for_arguments(link: &PeerLink, received: u64, length: u64, deadline: Instant) {
    let share = &link.session.inbound;
    let chunk_length = u64::from(link.inner.limits.chunk_length_max);
    if length <= chunk_length {
        return;
    }
    let mut needs_turn = !share.is_plentiful();
    if needs_turn && received > chunk_length {
        // The call has had its turn while it was read, if the room is there without the allowance of an earlier call.
        share.set_allowance(0);
        needs_turn = !share.has_room(length);
    }
    let mut has_room = !needs_turn || share.try_reserve(length, 0).is_some();
    if !has_room && let Some(_parked) = share.park(received) {
        has_room = timeout(patience(deadline), share.reserve(length, 0)).await.is_ok();
    }
    // Memory may run short before the arguments are decoded, and they may grow then.
    share.set_allowance(if has_room { link.inner.limits.inbound_bytes_max } else { 0 });
}
