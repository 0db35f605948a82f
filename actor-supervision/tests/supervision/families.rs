//! Supervised actors that have children of their own, from `ctx.spawn`.

use std::{sync::Arc, time::Duration};

use distributed_actor::{
    ActorRef, CallError, Context, Node, Outcome, SystemError, distributed_actor,
    supervision::{Child, Strategy, Supervisor},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{Instant, sleep},
};

/// What the hook of a holder has got for its call to the parent.
type Replies = mpsc::UnboundedSender<Result<(), CallError>>;

/// It cannot start while the holder of its last state has the port.
struct Parent {
    port: Arc<Semaphore>,
    replies: Replies,
}

#[distributed_actor]
impl Parent {
    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), &'static str> {
        let port = self.port.clone().try_acquire_owned().map_err(|_| "the port is in use")?;
        drop(ctx.spawn(Holder { _port: port, parent: ctx.actor_ref(), replies: self.replies.clone() }));
        Ok(())
    }

    #[distributed]
    fn ping(&self) {}

    #[distributed]
    fn crash(&mut self) {
        std::panic::resume_unwind(Box::new(()));
    }
}

struct Holder {
    _port: OwnedSemaphorePermit,
    parent: ActorRef<Parent>,
    replies: Replies,
}

#[distributed_actor]
impl Holder {
    #[on_stop]
    async fn stop(&mut self) {
        sleep(Duration::from_millis(20)).await;
        self.replies.send(self.parent.ping().await).unwrap();
    }
}

/// The call of the child would wait for the restart, which waits for the child.
#[tokio::test(start_paused = true)]
async fn a_restart_waits_for_the_children_that_end_with_their_parent_and_refuses_their_calls() {
    for strategy in [Strategy::OneForOne, Strategy::OneForAll, Strategy::RestForOne] {
        let node = Node::builder().start().await.unwrap();
        let (replies, mut replied) = mpsc::unbounded_channel();
        let ports = [(); 2].map(|()| Arc::new(Semaphore::new(1)));
        let [first, second] = [("first", &ports[0]), ("second", &ports[1])].map(|(name, port)| {
            let port = port.clone();
            let replies = replies.clone();
            Child::new(name, move || Parent { port: port.clone(), replies: replies.clone() })
        });
        let tree = Supervisor::builder(strategy)
            .intensity(2, Duration::from_secs(5))
            .child(first)
            .child(second)
            .start(&node)
            .await
            .unwrap();
        let parent: ActorRef<Parent> = tree.child("first").unwrap();
        let began = Instant::now();
        parent.crash().await.unwrap_err();
        parent.ping().await.unwrap();
        ActorRef::kill(&parent).await.unwrap();
        parent.ping().await.unwrap();
        assert!(began.elapsed() < Duration::from_secs(1), "{:?}", began.elapsed());
        assert_eq!(tree.children().await[0].restarts, 2);
        let stopped = SystemError::ActorStopped { outcome: Outcome::NotExecuted };
        assert_eq!(replied.recv().await.unwrap(), Err(CallError::System(stopped)));
        tree.stop().await;
        assert!(ports.iter().all(|port| port.available_permits() == 1));
    }
}
