//! The bank's actors, and the books in which they note what happens outside of the store.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use distributed_actor::{
    Context, NodeId, distributed_actor,
    supervision::{Child, StartError, Strategy, Supervisor},
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

#[derive(Clone)]
pub(super) struct Books(Arc<Mutex<Pages>>);

#[derive(Default)]
pub(super) struct Pages {
    random: u64,
    /// How often each card was charged.
    pub(super) charges: BTreeMap<u64, u32>,
    /// The cents that each account has confirmed, and those whose calls may have run.
    pub(super) paid: BTreeMap<usize, u64>,
    pub(super) perhaps_paid: BTreeMap<usize, u64>,
    /// The number of messages that each sender has sent to each account.
    pub(super) sent: BTreeMap<(usize, u64), u64>,
    /// The node of each running method of the singleton and of its tree.
    pub(super) auditing: Vec<NodeId>,
    pub(super) audits: u32,
    pub(super) disorders: Vec<String>,
    pub(super) faults: Vec<String>,
}

impl Books {
    pub(super) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Pages { random: seed, ..Pages::default() })))
    }

    pub(super) fn open(&self) -> MutexGuard<'_, Pages> {
        self.0.lock().unwrap()
    }

    pub(super) fn below(&self, limit: u64) -> u64 {
        let random = &mut self.open().random;
        *random = random.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
        (random.wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 33) % limit
    }

    pub(super) async fn pause(&self, milliseconds_max: u64) {
        sleep(Duration::from_millis(self.below(milliseconds_max))).await;
    }

    /// Works for a long time, and notes if another node does so, too.
    async fn audit(&self, node: NodeId) {
        {
            let mut pages = self.open();
            if pages.auditing.iter().any(|other| *other != node) {
                pages.faults.push("two nodes audit at once".into());
            }
            pages.auditing.push(node);
            pages.audits += 1;
        }
        let _leave = std::mem::DropGuard::new((), |()| {
            let auditing = &mut self.open().auditing;
            auditing.swap_remove(auditing.iter().position(|other| *other == node).unwrap());
        });
        self.pause(30_000).await;
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Till {
    cents: u64,
    /// The number of messages from each sender.
    notes: BTreeMap<u64, u64>,
}

#[distributed_actor]
impl Till {
    /// Returns a receipt, which names the order.
    #[distributed]
    pub(super) fn pay(&mut self, #[ctx] ctx: &Context<Self>, cents: u64) -> (Option<String>, u64) {
        self.cents += cents;
        (ctx.user().map(Into::into), self.cents)
    }

    #[distributed]
    pub(super) async fn charge(&mut self, #[ctx] ctx: &Context<Self>, card: u64, fills_outbox: bool) {
        let books = ctx.get::<Books>();
        *books.open().charges.entry(card).or_default() += 1;
        books.pause(5).await;
        if fills_outbox {
            ctx.post(ctx.entity::<Self>("receipts").file("x".repeat(1 << 20)));
        }
    }

    #[distributed]
    fn file(&mut self, _receipt: String) {}

    #[distributed]
    pub(super) fn note(&mut self, #[ctx] ctx: &Context<Self>, sender: u64, number: u64) {
        let count = self.notes.entry(sender).or_default();
        if number != *count {
            let line = format!("till {} has got message {number} of sender {sender} in place of {count}", ctx.key());
            ctx.get::<Books>().open().disorders.push(line);
        }
        *count += 1;
    }

    #[distributed]
    pub(super) fn close(&mut self) -> (u64, BTreeMap<u64, u64>) {
        (self.cents, self.notes.clone())
    }
}

/// The singleton.
pub(super) struct Auditor;

#[distributed_actor]
impl Auditor {
    #[on_start]
    async fn begin(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), StartError> {
        Supervisor::builder(Strategy::OneForOne).child(Child::new("clerk", || Clerk)).start(ctx).await?;
        ctx.actor_ref().audit().send().unwrap();
        Ok(())
    }

    #[distributed]
    async fn audit(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.get::<Books>().audit(ctx.system().id()).await;
        drop(ctx.actor_ref().audit().send());
    }
}

struct Clerk;

#[distributed_actor]
impl Clerk {
    #[on_start]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        (0..10).for_each(|_| ctx.actor_ref().audit().send().unwrap());
    }

    #[distributed]
    async fn audit(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.get::<Books>().audit(ctx.system().id()).await;
    }
}
