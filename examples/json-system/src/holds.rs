//! References that keep their actors alive. Streams need these, too.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use distributed_actor::system::{ActorSystem, AnyLocal, DecodeContext, Hold};

use crate::{
    JsonSystem, SampleId,
    system::lock,
    wire::{Envelope, Wire},
};

/// How long an actor is kept for a reference that is on its way.
const LOAN_TIME: Duration = Duration::from_secs(10);

/// The actors that a node keeps for others. An actor may end with its entry, so each is dropped after the lock.
#[derive(Default)]
pub(crate) struct Holds {
    next: AtomicU64,
    /// For references that were encoded, and are not claimed yet.
    loans: Mutex<BTreeMap<(SampleId, u64), AnyLocal<JsonSystem>>>,
    /// By the node that has the reference, and that node's number for its claim.
    claims: Mutex<HashMap<String, HashMap<u64, AnyLocal<JsonSystem>>>>,
}

impl Holds {
    pub(crate) fn released(&self, node: &str, number: u64) {
        let _actor = lock(&self.claims).get_mut(node).and_then(|claims| claims.remove(&number));
    }

    /// Releases the actors of a node that has ended.
    pub(crate) fn gone(&self, node: &str) {
        let _actors = lock(&self.claims).remove(node);
    }

    fn end_loan(&self, id: &SampleId) {
        let mut loans = lock(&self.loans);
        let oldest = loans.range((id.clone(), 0)..=(id.clone(), u64::MAX)).next().map(|(loan, _)| loan.clone());
        let _actor = oldest.and_then(|loan| loans.remove(&loan));
        drop(loans);
    }

    fn fresh_number(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }
}

impl JsonSystem {
    /// Keeps an actor of this node until the receiver of its reference claims it.
    pub(crate) fn lend(&self, id: &SampleId) {
        let Ok(actor) = self.local(id) else { return };
        let loan = (id.clone(), self.holds().fresh_number());
        lock(&self.holds().loans).insert(loan.clone(), actor);
        // The message may never be decoded. The timer must not keep the node running.
        let holds = Arc::downgrade(self.holds());
        let _ = self.execute(Box::pin(async move {
            tokio::time::sleep(LOAN_TIME).await;
            if let Some(holds) = holds.upgrade() {
                let _actor = lock(&holds.loans).remove(&loan);
            }
        }));
    }

    /// Asks an actor's node to keep it, if its reference has come in a message.
    pub(crate) fn claim(&self, id: &SampleId) -> Option<Hold> {
        DecodeContext::current()?;
        if id.node == self.node() {
            self.holds().end_loan(id);
            return None;
        }
        let from = self.node().to_owned();
        let number = self.holds().fresh_number();
        self.wire().send(&id.node, &Envelope::Claim { from: from.clone(), number, actor: id.clone() }).ok()?;
        Some(Arc::new(Claim { wire: self.wire().clone(), to: id.node.clone(), from, number }))
    }

    /// Keeps an actor for the node that has claimed it.
    pub(crate) fn claimed(&self, node: String, number: u64, id: &SampleId) {
        if let Ok(actor) = self.local(id) {
            lock(&self.holds().claims).entry(node).or_default().insert(number, actor);
        }
        self.holds().end_loan(id);
    }
}

/// Releases an actor when the last clone of its reference is dropped.
struct Claim {
    wire: Wire,
    to: String,
    from: String,
    number: u64,
}

impl Drop for Claim {
    fn drop(&mut self) {
        // Where its node has gone, the actor has too.
        let _ = self.wire.send(&self.to, &Envelope::Release { from: self.from.clone(), number: self.number });
    }
}
