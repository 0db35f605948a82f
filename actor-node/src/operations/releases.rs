//! Tells a lender which of its references this node has dropped, and serves such reports of borrowers.

use std::{sync::Arc, time::Duration};

use actor_core::SystemError;
use actor_wire::runtime;

use crate::{
    actors::{held::Tallies, lent::ReferenceCounts, tally::Tally},
    message::payload::Payload,
    node::{Inner, PeerLink},
    operations::{
        guest_loans::confirm_release,
        operation::{Handler, Needs, Operation, Responder},
    },
    server::permission::Permission,
};

/// Maximum number of actors in one message about references.
pub(super) const BATCH_MAX: usize = 1024;
/// References that are dropped within this time are reported together.
const RELEASE_PAUSE: Duration = Duration::from_millis(10);

/// A report of dropped references. It needs no permission, because the lender has sent them.
type Release = Operation<ReferenceCounts, ()>;

/// Reports references that have come over this connection.
static RELEASE: Release = Operation::new(Permission::new("distributed_actor::Node::release"), Needs::Nothing);
/// Reports references that have come over earlier connections, and that the lender may have forgotten.
static RELEASE_EARLIER: Release =
    Operation::new(Permission::new("distributed_actor::Node::release_earlier"), Needs::Nothing);

/// Tells peers which references were dropped.
pub(super) async fn report_releases(inner: Arc<Inner>) {
    loop {
        inner.held.dropped().await;
        runtime::sleep(RELEASE_PAUSE).await;
        for (peer, released) in inner.held.take_released() {
            // A peer that is not connected asks about its references when it is back.
            if let Some(link) = inner.peers.attached_or_guest(peer) {
                report_to(&link, released);
            }
        }
    }
}

fn report_to(link: &Arc<PeerLink>, released: Tallies) {
    let mut present = Vec::new();
    let mut earlier = Vec::new();
    for (held, tally) in released {
        let id = link.sent_id(&held);
        let on_link = tally.on(link.number);
        if on_link > 0 {
            present.push((id, on_link));
        }
        if tally.total() > on_link {
            earlier.push((id, tally.total() - on_link));
        }
    }
    for batch in present.chunks(link.batch_length()) {
        RELEASE.tell(link, &batch.to_vec());
    }
    for batch in earlier.chunks(link.batch_length()) {
        RELEASE_EARLIER.tell(link, &batch.to_vec());
    }
}

/// Returns `true` if this is the name of a report of dropped references.
pub(super) fn is_release(name: &str) -> bool {
    name == RELEASE.name() || name == RELEASE_EARLIER.name()
}

/// Returns the handlers for a peer's reports.
pub(super) fn operations() -> [Handler; 2] {
    [
        RELEASE.handler(|link, released, reply| {
            after_calls(link, reply, |link| serve(&RELEASE, link, released, &Tally::subtract));
        }),
        RELEASE_EARLIER.handler(|link, released, reply| {
            after_calls(link, reply, |link| {
                let subtract = |tally: &mut Tally, count| tally.subtract_before(link.number, count);
                serve(&RELEASE_EARLIER, link, released, &subtract)
            });
        }),
    ]
}

/// Serves a report once the peer's earlier calls have left the interceptors. Their arguments may refer to the released actors.
fn after_calls(
    link: &Arc<PeerLink>,
    reply: Responder<()>,
    serve: impl FnOnce(&Arc<PeerLink>) -> Result<(), SystemError> + Send + 'static,
) {
    let Some(calls_passed) = link.calls_passed(0..=u64::MAX) else { return reply.send(serve(link)) };
    let link = link.clone();
    reply.later(async move {
        calls_passed.await;
        serve(&link)
    });
}

fn serve(
    operation: &Release,
    link: &Arc<PeerLink>,
    released: ReferenceCounts,
    subtract: &dyn Fn(&mut Tally, u64),
) -> Result<(), SystemError> {
    let released = check_batch(operation, released)?;
    let rights = link.inner.lent.release(link, released, subtract);
    if !rights.is_empty() {
        confirm_release(link, rights);
    }
    Ok(())
}

/// Returns the actors of a peer's request, or an error if there are more than `BATCH_MAX`.
pub(super) fn check_batch<T, R: Payload>(
    operation: &Operation<Vec<T>, R>,
    actors: Vec<T>,
) -> Result<Vec<T>, SystemError>
where
    Vec<T>: Payload,
{
    if actors.len() > BATCH_MAX {
        return Err(operation.bad_arguments(&format_args!("more than {BATCH_MAX} actors")));
    }
    Ok(actors)
}
