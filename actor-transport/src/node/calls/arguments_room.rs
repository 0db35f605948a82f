//! Lets a compressed call wait for room for its plain arguments.
//!
//! A plain call waits while it is read (`link/uploads.rs`). A compressed one may be read long before that is needed, so it waits
//! in the same line afterwards. The peer's later requests wait behind the call, which keeps their order.

use std::{pin::pin, sync::Arc};

use actor_core::BoxFuture;
use actor_wire::runtime::timeout;

use super::serving::ArrivedCall;
use crate::{
    node::{PeerLink, link::memory::patience, runtimes::before},
    protocol::InboundKey,
};

/// Returns the wait for room for the arguments of a compressed call, if there is none now.
///
/// The room is not kept, because the call takes it as soon as it goes on. If no room has come, the call is refused then.
#[cold]
pub(super) fn wait(link: &Arc<PeerLink>, call: &ArrivedCall) -> Option<BoxFuture<'static, ()>> {
    let share = &link.session.inbound;
    let length = call.arguments_length() as u64;
    let chunk_length = u64::from(link.inner.limits.chunk_length_max);
    if call.has_waited_for_room || length <= chunk_length {
        return None;
    }
    let received = call.body.len() as u64;
    let mut needs_turn = !share.is_plentiful() && link.may_be_held_up();
    if needs_turn && received > chunk_length {
        // The call has had its turn while it was read, if the room is there without the allowance of an earlier call.
        share.set_allowance(0);
        needs_turn = !share.has_room(length);
    }
    // Memory may run short before the arguments are decoded, and they may grow then.
    share.set_allowance(link.inner.limits.inbound_bytes_max);
    if !needs_turn || share.try_reserve(length, 0).is_some() {
        return None;
    }
    let Some(parked) = share.park(received) else {
        share.set_allowance(0);
        return None;
    };
    let key = call.reply.key();
    let deadline = call.header.end();
    let link = link.clone();
    Some(Box::pin(async move {
        let share = &link.session.inbound;
        let given_up = pin!(holds_up_others(&link, key));
        let turn = before(given_up, share.reserve(|| length, 0));
        let turn = timeout(patience(deadline), turn).await.ok().flatten();
        drop(parked);
        if turn.is_none() {
            share.set_allowance(0);
        }
    }))
}

/// Waits until the line stands still while the peer has other requests, or while this node waits for the peer.
async fn holds_up_others(link: &PeerLink, key: Option<InboundKey>) {
    loop {
        link.session.inbound.standstill().await;
        if !key.is_some_and(|key| link.with(|session| session.is_only_request(key))) {
            return;
        }
    }
}
