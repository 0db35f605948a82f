//! The thread ring, with methods that are `async fn` and send their messages with `cast`.

use distributed_actor::{ActorRef, Node, distributed_actor};

pub(super) use super::ring::{RESULT, peer};
use super::{
    ring::{HOPS, MEMBERS},
    shared::Tally,
};

pub(super) struct Member {
    number: u64,
    next: Option<ActorRef<Member>>,
    tally: Tally,
}

#[distributed_actor]
impl Member {
    #[distributed]
    async fn join(&mut self, next: ActorRef<Member>) {
        self.next = Some(next);
    }

    #[distributed]
    async fn pass(&mut self, hops: u64) {
        match &self.next {
            Some(next) if hops > 0 => next.pass(hops - 1).cast().await.unwrap(),
            _ => self.tally.report(self.number),
        }
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    run(|member| node.spawn(member)).await
}

pub(super) async fn run(spawn: impl Fn(Member) -> ActorRef<Member>) -> u64 {
    let tally = Tally::of(1);
    let member = |number| spawn(Member { number, next: None, tally: tally.clone() });
    let members: Vec<_> = (0..MEMBERS).map(member).collect();
    for (member, next) in members.iter().zip(members.iter().cycle().skip(1)) {
        member.join(next.clone()).cast().await.unwrap();
    }
    members[0].pass(HOPS).cast().await.unwrap();
    tally.sum().await
}
