//! Trees that are started with the context of an actor.

use std::{sync::Arc, time::Duration};

use distributed_actor::{
    ActorRef, Context, Node, distributed_actor,
    supervision::{Child, Shutdown, StartError, Strategy, Supervisor, SupervisorBuilder, Tree},
};
use tokio::time::{Instant, sleep};

use crate::worker::{Test, worker};

const SECOND: Duration = Duration::from_secs(1);

struct Owner {
    builder: SupervisorBuilder<Node>,
    tree: Option<Tree<Node>>,
}

#[distributed_actor]
impl Owner {
    #[on_start]
    async fn begin(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), StartError> {
        self.tree = Some(self.builder.clone().start(ctx).await?);
        Ok(())
    }

    #[local]
    fn tree(&self) -> Tree<Node> {
        self.tree.clone().unwrap()
    }

    #[distributed]
    fn crash(&self) {
        panic!("on purpose");
    }
}

/// Returns a supervisor with the child `a`, and with `b` one level below.
fn two_levels(test: &Test) -> SupervisorBuilder<Node> {
    let below = Supervisor::builder(Strategy::OneForOne).child(test.child("b").shutdown(Shutdown::Unlimited));
    Supervisor::builder(Strategy::OneForOne).child(test.child("a")).child(Child::new("below", below))
}

async fn start(test: &Test) -> (ActorRef<Owner>, Tree<Node>) {
    let owner = test.node.spawn(Owner { builder: two_levels(test), tree: None });
    let tree = owner.tree().await.unwrap();
    assert_eq!(test.log().await, ["start a", "start b"]);
    (owner, tree)
}

#[tokio::test(start_paused = true)]
async fn a_tree_stops_in_order_at_each_end_of_its_actor_which_waits_for_it() {
    let test = Test::new("owners_end").await;
    test.slow_end("b", 4 * SECOND);
    test.slow_end("a", 3 * SECOND);
    for end in ["stop", "panic", "last reference"] {
        let (owner, tree) = start(&test).await;
        let ended = owner.terminated();
        let began = Instant::now();
        match end {
            "stop" => drop(owner.stop()),
            "panic" => assert!(owner.crash().await.is_err()),
            _ => drop(owner),
        }
        ended.await;
        assert_eq!((began.elapsed().as_secs(), test.log().await), (7, vec!["stop b".into(), "stop a".into()]), "{end}");
        assert!(tree.ended().await.is_normal(), "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_tree_is_killed_with_its_actor_without_its_queue_also_while_it_stops() {
    let test = Test::new("owners_kill").await;
    for is_stopping in [false, true] {
        let (owner, tree) = start(&test).await;
        let workers = [worker(&tree, "a"), worker(&tree.supervisor("below").unwrap(), "b")];
        for worker in &workers {
            worker.hang().send().unwrap();
            worker.crash().send().unwrap();
        }
        if is_stopping {
            drop(owner.stop());
        }
        sleep(30 * SECOND).await;
        let began = Instant::now();
        ActorRef::kill(&owner).await.unwrap();
        assert!(began.elapsed() < SECOND / 10 && !workers.iter().any(ActorRef::is_alive));
        assert_eq!(test.log().await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_supervised_actor_gets_its_next_tree_when_the_former_one_has_ended() {
    let test = Test::new("owners_restart").await;
    test.slow_end("a", 2 * SECOND);
    let builder = two_levels(&test);
    let owner = Child::new("owner", move || Owner { builder: builder.clone(), tree: None });
    let root = test.start(Supervisor::builder(Strategy::OneForOne).child(owner)).await;
    let owner: ActorRef<Owner> = root.child("owner").unwrap();
    test.log().await;
    assert!(owner.crash().await.is_err());
    owner.tree().await.unwrap();
    assert_eq!(test.log().await, ["stop b", "stop a", "start a", "start b"]);
    test.node.shutdown().await;
    assert_eq!(test.log().await, ["stop b", "stop a"]);
}

#[tokio::test(start_paused = true)]
async fn a_pointer_to_a_node_starts_a_tree_too() {
    let test = Test::new("owners_pointers").await;
    let node = &test.node;
    two_levels(&test).start(&node).await.unwrap();
    Supervisor::builder(Strategy::OneForOne).start(&Arc::new(node.clone())).await.unwrap();
    assert_eq!(test.log().await, ["start a", "start b"]);
}
