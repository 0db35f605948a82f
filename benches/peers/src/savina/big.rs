//! Big: each actor pings random others, one after the other.

use std::sync::Arc;

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::{Random, Tally},
};

pub(super) const MEMBERS: u64 = 120;
pub(super) const PINGS: u64 = 10_000;
pub(super) const RESULT: u64 = MEMBERS * PINGS;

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
    fn join(&mut self, members: Arc<[ActorRef<Member>]>) {
        self.members = members;
    }

    #[distributed]
    fn begin(&mut self) {
        let next = self.random.below(MEMBERS);
        self.members[next as usize].ping(self.number).send().unwrap();
    }

    #[distributed]
    fn ping(&mut self, from: u64) {
        self.members[from as usize].pong().send().unwrap();
    }

    #[distributed]
    fn pong(&mut self) {
        self.pongs += 1;
        if self.pongs < PINGS {
            self.begin();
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
        member.begin().send().unwrap();
    }
    tally.sum().await
}

struct PeerMember<F: Framework> {
    number: u64,
    members: Arc<[F::Ref<PeerMember<F>>]>,
    random: Random,
    pongs: u64,
    tally: Tally,
}

enum Message<F: Framework> {
    Join(Arc<[F::Ref<PeerMember<F>>]>),
    Begin,
    Ping(u64),
    Pong,
}

impl<F: Framework> PeerMember<F> {
    fn begin(&mut self) {
        let next = self.random.below(MEMBERS);
        F::tell(&self.members[next as usize], Message::Ping(self.number));
    }
}

impl<F: Framework> Actor<F> for PeerMember<F> {
    type Message = Message<F>;
    type Reply = ();

    fn handle(&mut self, message: Message<F>, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match message {
            Message::Join(members) => self.members = members,
            Message::Begin => self.begin(),
            Message::Ping(from) => F::tell(&self.members[from as usize], Message::Pong),
            Message::Pong => {
                self.pongs += 1;
                if self.pongs < PINGS {
                    self.begin();
                } else {
                    self.tally.report(self.pongs);
                }
            }
        }
        Response::Now(())
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(MEMBERS);
    let member = |number| PeerMember::<F> {
        number,
        members: Arc::new([]),
        random: Random::new(number),
        pongs: 0,
        tally: tally.clone(),
    };
    let members: Arc<[_]> = (0..MEMBERS).map(|number| F::spawn(member(number))).collect();
    for member in &*members {
        F::ask(member, Message::Join(members.clone())).await;
    }
    for member in &*members {
        F::tell(member, Message::Begin);
    }
    tally.sum().await
}
