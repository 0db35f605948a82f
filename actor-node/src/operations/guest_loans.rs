//! Ends the loans of actors to guests. A loan is also the guest's right to reach the actor.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::ActorId;
use actor_wire::{lock, runtime::sleep};

use crate::{actors::lent::LoanVersions, node::PeerLink, operations::references::HOLDS, protocol::Session};

/// Pause while a guest's messages are incomplete or unread.
const UNREAD_PAUSE: Duration = Duration::from_millis(100);

/// The actors that a guest has released and may still reach, with the versions of their loans. `None` while no task works on them.
#[derive(Default)]
struct ReleasedLoans(Mutex<Option<BTreeMap<ActorId, u64>>>);

/// Ends a guest's rights to actors that it has released, but only after asking it whether it still has references.
///
/// The release alone is not enough. It may overtake a large message of the guest that needs the right. It may also concern
/// a loan that the node has ended long ago, and arrive when there is a new loan of the same actor.
pub(crate) fn confirm_release(link: &Arc<PeerLink>, actors: LoanVersions) {
    let released = link.state::<ReleasedLoans>();
    let mut waiting = lock(&released.0);
    let has_task = waiting.is_some();
    waiting.get_or_insert_default().extend(actors);
    drop(waiting);
    if !has_task {
        let link = link.clone();
        link.inner.clone().run_until_closed(|_| confirm(link, released));
    }
}

/// Asks the guest about the released actors, in batches, until none is left. Waits while messages of the guest are unread.
async fn confirm(link: Arc<PeerLink>, released: Arc<ReleasedLoans>) {
    // The loans that are left when the link ends are checked when the guest is back.
    while !link.is_closed() {
        if link.session.peek(Session::has_unread_data) {
            sleep(UNREAD_PAUSE).await;
            continue;
        }
        let length = link.batch_length();
        let asked: LoanVersions = {
            let mut waiting = lock(&released.0);
            if waiting.as_ref().is_some_and(|loans| loans.is_empty()) {
                *waiting = None;
            }
            let Some(waiting) = &mut *waiting else { return };
            std::iter::from_fn(|| waiting.pop_first()).take(length).collect()
        };
        let ids: Vec<_> = asked.iter().map(|(id, _)| *id).collect();
        if let Ok(holds) = HOLDS.ask(&link, &ids).await {
            link.inner.lent.checked(&link, &asked, &holds);
        }
    }
}
