//! Big, with reentrant actors that await their calls of each other. The peers send a message each way.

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
    tally: Tally,
}

#[distributed_actor(reentrant)]
impl Member {
    #[distributed]
    async fn join(&mut self, members: Arc<[ActorRef<Member>]>) {
        self.members = members;
    }

    #[distributed]
    async fn begin(&self) {
        let mut random = Random::new(self.number);
        let mut pongs = 0;
        for _ in 0..PINGS {
            pongs += self.members[random.below(MEMBERS) as usize].ping().await.unwrap();
        }
        self.tally.report(pongs);
    }

    #[distributed]
    async fn ping(&self) -> u64 {
        1
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(MEMBERS);
    let member = |number| Member { number, members: Arc::new([]), tally: tally.clone() };
    let members: Arc<[_]> = (0..MEMBERS).map(|number| node.spawn(member(number))).collect();
    for member in &*members {
        member.join(members.clone()).await.unwrap();
    }
    for member in &*members {
        member.begin().cast().await.unwrap();
    }
    tally.sum().await
}
