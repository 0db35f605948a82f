//! A pipeline of calls: in every framework, each handler but the last awaits a call of the next actor.

use distributed_actor::{ActorRef, Node, distributed_actor};
use futures::future::join_all;

use super::peers::{Actor, Framework, Response};

const STAGES: u64 = 10;
const CALLERS: u64 = 20;
const CALLS: u64 = 2_500;
pub(super) const RESULT: u64 = CALLERS * CALLS * STAGES;

struct Stage {
    next: Option<ActorRef<Stage>>,
}

#[distributed_actor]
impl Stage {
    /// Returns the number of stages from this one on.
    #[distributed]
    async fn count(&mut self) -> u64 {
        match &self.next {
            Some(next) => next.count().await.unwrap() + 1,
            None => 1,
        }
    }
}

/// Each caller has a pipeline of its own, and all of them run on the benchmark's task.
pub(super) async fn ours(node: &Node) -> u64 {
    let callers = (0..CALLERS).map(|_| async {
        let first = (0..STAGES).fold(None, |next, _| Some(node.spawn(Stage { next }))).unwrap();
        let mut sum = 0;
        for _ in 0..CALLS {
            sum += first.count().await.unwrap();
        }
        sum
    });
    join_all(callers).await.into_iter().sum()
}

struct Count;

struct PeerStage<F: Framework> {
    next: Option<F::Ref<Self>>,
}

impl<F: Framework> Actor<F> for PeerStage<F> {
    type Message = Count;
    type Reply = u64;

    fn handle(&mut self, Count: Count, _: impl Fn() -> F::Ref<Self>) -> Response<u64> {
        match self.next.clone() {
            Some(next) => Response::later(async move { F::ask::<Self>(&next, Count).await + 1 }),
            None => Response::Now(1),
        }
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let callers = (0..CALLERS).map(|_| async {
        let first = (0..STAGES).fold(None, |next, _| Some(F::spawn(PeerStage::<F> { next }))).unwrap();
        let mut sum = 0;
        for _ in 0..CALLS {
            sum += F::ask::<PeerStage<F>>(&first, Count).await;
        }
        sum
    });
    join_all(callers).await.into_iter().sum()
}
