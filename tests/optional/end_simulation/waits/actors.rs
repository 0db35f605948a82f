//! Actors that run what a scene gives them.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use distributed_actor::{ActorRef, Context, distributed_actor};
use futures::{FutureExt, future::BoxFuture};
use tokio::time::sleep;

pub(super) type Script = BoxFuture<'static, ()>;
type InContext = Box<dyn FnOnce(&Context<Puppet>) + Send>;

#[derive(Default, Clone)]
pub(super) struct Count(Arc<AtomicUsize>);

impl Count {
    pub(super) fn add(&self) {
        self.0.fetch_add(1, SeqCst);
    }

    pub(super) fn get(&self) -> usize {
        self.0.load(SeqCst)
    }

    /// Returns a script that is counted at its end.
    pub(super) fn after(&self, work: impl Future + Send + 'static) -> Script {
        let count = self.clone();
        work.map(move |_| count.add()).boxed()
    }
}

#[derive(Default)]
pub(super) struct Puppet {
    pub(super) at_start: Option<Script>,
    pub(super) at_stop: Option<Script>,
    pub(super) owned: Option<ActorRef<Puppet>>,
}

#[distributed_actor]
impl Puppet {
    #[on_start]
    async fn start(&mut self) {
        if let Some(script) = self.at_start.take() {
            script.await;
        }
    }

    #[on_stop]
    async fn finish(&mut self) {
        if let Some(script) = self.at_stop.take() {
            script.await;
        }
    }

    #[local]
    pub(super) async fn run(&mut self, script: Script) {
        script.await;
    }

    #[local]
    pub(super) fn run_at_stop(&mut self, script: Script) {
        self.at_stop = Some(script);
    }

    #[local]
    pub(super) fn own(&mut self, other: ActorRef<Self>) {
        self.owned = Some(other);
    }

    #[local]
    pub(super) fn with_context(&mut self, run: InContext, #[ctx] ctx: &Context<Self>) {
        run(ctx);
    }

    #[local]
    pub(super) fn bear(&mut self, #[ctx] ctx: &Context<Self>) -> ActorRef<Self> {
        ctx.spawn(Self::default())
    }

    #[distributed]
    pub(super) async fn take(&mut self, time: Duration) {
        sleep(time).await;
    }

    #[distributed]
    pub(super) async fn send_to_itself(&mut self, pause: Duration, #[ctx] ctx: &Context<Self>) {
        sleep(pause).await;
        let _ = ctx.actor_ref().send_to_itself(pause).send();
    }

    #[distributed]
    pub(super) async fn relay(&mut self, to: ActorRef<Self>) {
        to.ping().await.unwrap();
    }

    #[distributed]
    pub(super) fn ping(&mut self) {}

    #[distributed]
    pub(super) fn crash(&mut self) {
        std::panic::resume_unwind(Box::new(()));
    }
}

/// An actor without a stop hook. It passes each row on, or stores it.
#[derive(Clone)]
pub(super) struct Library {
    pub(super) next: Option<ActorRef<Library>>,
    pub(super) rows: Count,
    pub(super) time: Duration,
}

#[distributed_actor]
impl Library {
    #[distributed]
    pub(super) async fn write(&self, rows: usize) {
        sleep(self.time).await;
        match &self.next {
            Some(next) => drop(next.write(rows).send()),
            None => (0..rows).for_each(|_| self.rows.add()),
        }
    }
}

/// A queue that stays empty.
pub(super) struct Jobs(pub(super) Vec<u32>);

#[distributed_actor]
impl Jobs {
    fn has_jobs(&self) -> bool {
        !self.0.is_empty()
    }

    #[distributed(when = has_jobs)]
    pub(super) fn pop(&mut self) {
        self.0.pop();
    }
}
