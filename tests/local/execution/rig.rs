//! Actors for the tests of inputs, pools, reservations and kills.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use distributed_actor::{ActorId, CallError, Context, Node, Outcome, SystemError, distributed_actor};
use tokio::time::sleep;

use super::probe::{Log, Script, Scripted};

pub(super) const SECOND: Duration = Duration::from_secs(1);

type Start = Box<dyn FnOnce(&Context<Rig>) -> Result<(), String> + Send>;

/// An actor that notes what it does.
#[derive(Default)]
pub(super) struct Rig {
    pub(super) log: Log,
    pub(super) at_start: Option<Start>,
    pub(super) is_open: Arc<AtomicBool>,
}

impl Rig {
    pub(super) fn new(log: &Log) -> Self {
        Self { log: log.clone(), ..Self::default() }
    }

    pub(super) fn starting(log: &Log, start: impl FnOnce(&Context<Self>) + Send + 'static) -> Self {
        let start: Start = Box::new(|ctx| {
            start(ctx);
            Ok(())
        });
        Self { at_start: Some(start), ..Self::new(log) }
    }

    fn is_open(&self) -> bool {
        self.is_open.load(SeqCst)
    }
}

#[distributed_actor]
impl Rig {
    #[on_start]
    fn starts(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), String> {
        self.at_start.take().map_or(Ok(()), |start| start(ctx))
    }

    #[on_stop]
    async fn stops(&mut self) {
        sleep(SECOND).await;
        self.log.note("stop");
    }

    /// Notes `number` after so many seconds, and returns which actor has run it. Panics for 13.
    #[distributed]
    pub(super) async fn takes(&mut self, #[ctx] ctx: &Context<Self>, number: u32, seconds: u32) -> ActorId {
        assert_ne!(number, 13, "expected");
        if seconds > 0 {
            sleep(SECOND * seconds).await;
        }
        self.log.note(number);
        *ctx.id()
    }

    #[distributed(when = is_open)]
    pub(super) fn enters(&self) {
        self.log.note("entered");
    }
}

#[distributed_actor]
impl Scripted for Rig {}

pub(super) struct Shared;

#[distributed_actor(reentrant)]
impl Shared {
    #[distributed]
    pub(super) async fn shares(&self, #[ctx] ctx: &Context<Self>, script: Script) -> ActorId {
        script.run().await.unwrap();
        *ctx.id()
    }
}

#[distributed_actor]
impl Scripted for Shared {}

pub(super) async fn node() -> Node {
    Node::builder().start().await.unwrap()
}

pub(super) fn hangs() -> Script {
    Script::of(std::future::pending())
}

pub(super) fn stopped<T, E>(outcome: Outcome) -> Result<T, CallError<E>> {
    Err(CallError::System(SystemError::ActorStopped { outcome }))
}

/// Returns the result of a call that has waited for 1 s in vain.
pub(super) fn never_began<T, E>() -> Result<T, CallError<E>> {
    Err(CallError::System(SystemError::Deadline { after: SECOND, outcome: Outcome::NotExecuted }))
}
