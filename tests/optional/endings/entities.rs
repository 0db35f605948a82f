//! What an entity would lose when it is unloaded is refused or reported.

use std::{assert_matches, cell::Cell, future::pending, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, Outcome, SystemError, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{Letters, SECOND};

const MINUTE: Duration = Duration::from_mins(1);

thread_local! {
    static HOOKS_ENDED: Cell<u32> = const { Cell::new(0) };
}

#[derive(Default, Serialize, Deserialize)]
struct Seat {
    is_held: bool,
    last_will: String,
}

#[distributed_actor]
impl Seat {
    #[on_start]
    fn start(&self, #[ctx] ctx: &Context<Self>) {
        ctx.call_after(1000 * MINUTE, |me| me.release());
    }

    #[distributed]
    fn hold(&mut self, how: String, time: Duration, #[ctx] ctx: &Context<Self>) {
        self.is_held = true;
        match &*how {
            "call" => drop(ctx.call_after(time, |me| me.release())),
            "closure" => drop(ctx.after(time, |seat, _| seat.is_held = false)),
            "future" => drop(ctx.pipe(pending(), |me, ()| me.release())),
            "cancelled" => ctx.call_after(time, |me| me.release()).cancel(),
            "deleted" => {
                ctx.call_after(time, |me| me.release());
                ctx.delete();
            }
            _ => drop(ctx.call_every(time, |me| me.release())),
        }
    }

    #[distributed]
    fn release(&mut self) {
        self.is_held = false;
    }

    #[distributed]
    fn is_held(&self) -> bool {
        self.is_held
    }

    #[distributed]
    fn leave(&mut self, last_will: String) {
        self.last_will = last_will;
    }

    #[on_reminder]
    fn remind(&mut self, _name: &str) {}

    #[on_stop]
    fn stop(&self, #[ctx] ctx: &Context<Self>) {
        match &*self.last_will {
            "post" => drop(ctx.post(ctx.system().entity::<Self>("other").release())),
            "remind" => ctx.remind("later", MINUTE),
            "delete" => ctx.delete(),
            "expire_after" => ctx.expire_after(MINUTE),
            _ => {}
        }
        HOOKS_ENDED.set(HOOKS_ENDED.get() + 1);
    }
}

async fn host(letters: &Letters, idle: Duration) -> (Node, ActorRef<Seat>) {
    let seats = Entities::new(MemoryStore::new()).idle(idle);
    let network = Network::seeded(1);
    let node =
        network.node_with(|node| letters.watch(node).send_panic_text(true).entities::<Seat>("Seat", seats)).await;
    let seat = node.entity("a");
    (node, seat)
}

#[tokio::test(start_paused = true)]
async fn a_single_timer_that_is_longer_than_the_idle_time_panics_and_names_the_cure() {
    for how in ["call", "closure"] {
        let (_node, seat) = host(&Letters::default(), 2 * MINUTE).await;
        let error = seat.hold(how.into(), 10 * MINUTE).await.unwrap_err();
        assert_matches!(error, CallError::System(SystemError::Panicked { .. }));
        assert!(error.to_string().contains("ctx.remind"), "{error}");
        assert_eq!(seat.is_held().await, Ok(false));
    }
}

#[tokio::test(start_paused = true)]
async fn a_timer_within_the_idle_time_runs() {
    for (idle, time) in [(2, 1), (2, 2), (20, 10)] {
        let letters = Letters::default();
        let (_node, seat) = host(&letters, idle * MINUTE).await;
        seat.hold("call".into(), time * MINUTE).await.unwrap();
        sleep(100 * MINUTE).await;
        assert_eq!((seat.is_held().await, letters.all()), (Ok(false), vec![]), "{time} of {idle} minutes");
    }
}

#[tokio::test(start_paused = true)]
async fn a_single_input_that_an_unload_drops_is_a_dead_letter_unless_it_was_cancelled() {
    for (how, lost) in [("call", 1), ("closure", 1), ("future", 1), ("cancelled", 0), ("deleted", 0), ("periodic", 0)] {
        for is_shutdown in [false, true] {
            let letters = Letters::default();
            let (node, seat) = host(&letters, 2 * MINUTE).await;
            seat.hold(how.into(), MINUTE).await.unwrap();
            sleep(SECOND).await;
            if is_shutdown {
                node.shutdown().await;
            } else {
                seat.stop().await;
            }
            assert_eq!(
                (letters.all().len(), letters.count(Outcome::NotExecuted)),
                (lost, lost),
                "{how}, {is_shutdown}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_hook_panics_at_an_effect_that_would_vanish() {
    let (_node, seat) = host(&Letters::default(), 2 * MINUTE).await;
    for (last_will, ended) in [("post", 0), ("remind", 0), ("delete", 0), ("expire_after", 0), ("nothing", 1)] {
        seat.leave(last_will.into()).await.unwrap();
        seat.stop().await;
        assert_eq!(HOOKS_ENDED.take(), ended, "{last_will}");
    }
}

#[test]
fn the_stop_hook_of_an_entity_runs_at_the_end_of_its_runtime_although_the_node_outlives_that() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(Node::builder().entities::<Seat>("Seat", MemoryStore::new()).start()).unwrap();
    runtime.block_on(async { node.entity::<Seat>("a").leave("nothing".into()).await }).unwrap();
    drop(runtime);
    assert_eq!(HOOKS_ENDED.take(), 1);
}

#[derive(Default, Serialize, Deserialize)]
struct Session(bool);

#[distributed_actor]
impl Session {
    #[on_stop]
    fn close(&mut self) {
        self.0 = true;
    }
}

#[tokio::test]
async fn a_node_does_not_start_with_an_entity_whose_stop_hook_could_change_it() {
    let error =
        Node::builder().entities::<Session>("Session", MemoryStore::new()).start().await.unwrap_err().to_string();
    assert!(["Session", "`#[on_stop]`", "`&self`"].iter().all(|word| error.contains(word)), "{error}");
}
