//! Big, with methods that are `async fn` and send their messages with `cast`.

use std::sync::Arc;

use distributed_actor::{ActorRef, Node, distributed_actor};

pub(super) use super::big::{RESULT, peer};
use super::{
    big::{MEMBERS, PINGS},
    shared::{Random, Tally},
};

struct Member {
    number: u64,
    members: Arc<[ActorRef<Member>]>,
    random: Random,
    pongs: u64,
    tally: Tally,
}

#[distributed_actor]
impl Member {
    #[distributed]
    async fn join(&mut self, members: Arc<[ActorRef<Member>]>) {
        self.members = members;
    }

    #[distributed]
    async fn begin(&mut self) {
        let next = self.random.below(MEMBERS);
        self.members[next as usize].ping(self.number).cast().await.unwrap();
    }

    #[distributed]
    async fn ping(&mut self, from: u64) {
        self.members[from as usize].pong().cast().await.unwrap();
    }

    #[distributed]
    async fn pong(&mut self) {
        self.pongs += 1;
        if self.pongs < PINGS {
            self.begin().await;
        } else {
            self.tally.report(self.pongs);
        }
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(MEMBERS);
    let member =
        |number| Member { number, members: Arc::new([]), random: Random::new(number), pongs: 0, tally: tally.clone() };
    let members: Arc<[_]> = (0..MEMBERS).map(|number| node.spawn(member(number))).collect();
    for member in &*members {
        member.join(members.clone()).await.unwrap();
    }
    for member in &*members {
        member.begin().cast().await.unwrap();
    }
    tally.sum().await
}
