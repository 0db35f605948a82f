//! The actor that scenarios call.

use std::time::Duration;

use actor_core::{ActorId, ActorRef, Bytes, Context, distributed_actor};
use actor_node::Node;

use super::mail::Mail;
use crate::Ledger;

/// Records in the ledger which calls it executes.
pub(super) struct Clerk {
    ledger: Ledger,
    mail: Mail,
}

impl Clerk {
    pub(super) fn new(ledger: &Ledger, mail: &Mail) -> Self {
        Self { ledger: ledger.clone(), mail: mail.clone() }
    }
}

/// Returns the name of a pair for the ledger. Order is guaranteed from one node to one actor.
pub(super) fn pair(node: &Node, actor: &ActorId) -> String {
    format!("{} to {actor}", node.id())
}

#[distributed_actor(crate = actor_core, system = Node)]
impl Clerk {
    #[distributed]
    pub(super) fn note(&mut self, call: u64, load: Bytes) -> usize {
        self.ledger.executed(call);
        load.len()
    }

    #[distributed]
    pub(super) fn post(&mut self, #[ctx] ctx: &Context<Self>, load: Bytes) {
        drop(load);
        self.mail.ran(ctx.id());
    }

    #[distributed]
    pub(super) async fn note_slowly(&mut self, call: u64, milliseconds: u64) -> Result<u64, String> {
        self.ledger.executed(call);
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
        if call.is_multiple_of(2) { Ok(call) } else { Err("odd".into()) }
    }

    #[distributed(complete)]
    pub(super) async fn note_in_any_case(&mut self, call: u64) -> u64 {
        self.ledger.executed(call);
        tokio::time::sleep(Duration::from_millis(30)).await;
        call
    }

    /// Records the call, then calls another clerk.
    #[distributed]
    pub(super) async fn relay(&mut self, #[ctx] ctx: &Context<Self>, call: u64, next: ActorRef<Clerk>) -> bool {
        self.ledger.executed(call);
        let time = Duration::from_secs(1);
        let pair = pair(ctx.system(), next.id());
        // If the caller has less time left, the call ends sooner.
        let noted = async |call| next.note(call, Bytes::new()).timeout(time).await;
        self.ledger.call(&pair, time, noted).await.is_ok()
    }
}
