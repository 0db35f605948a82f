//! Thread ring: a message goes round a ring of actors.

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::Tally,
};

pub(super) const MEMBERS: u64 = 100;
pub(super) const HOPS: u64 = 1_000_042;
/// The number of the member that gets the last message.
pub(super) const RESULT: u64 = HOPS % MEMBERS;

struct Member {
    number: u64,
    next: Option<ActorRef<Member>>,
    tally: Tally,
}

#[distributed_actor]
impl Member {
    #[distributed]
    fn join(&mut self, next: ActorRef<Member>) {
        self.next = Some(next);
    }

    #[distributed]
    fn pass(&mut self, hops: u64) {
        match &self.next {
            Some(next) if hops > 0 => next.pass(hops - 1).send().unwrap(),
            _ => self.tally.report(self.number),
        }
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(1);
    let member = |number| node.spawn(Member { number, next: None, tally: tally.clone() });
    let members: Vec<_> = (0..MEMBERS).map(member).collect();
    for (member, next) in members.iter().zip(members.iter().cycle().skip(1)) {
        member.join(next.clone()).send().unwrap();
    }
    members[0].pass(HOPS).send().unwrap();
    tally.sum().await
}

struct PeerMember<F: Framework> {
    number: u64,
    next: Option<F::Ref<PeerMember<F>>>,
    tally: Tally,
}

enum Message<F: Framework> {
    Join(F::Ref<PeerMember<F>>),
    Pass(u64),
}

impl<F: Framework> Actor<F> for PeerMember<F> {
    type Message = Message<F>;
    type Reply = ();

    fn handle(&mut self, message: Message<F>, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match (message, &self.next) {
            (Message::Join(next), _) => self.next = Some(next),
            (Message::Pass(hops), Some(next)) if hops > 0 => F::tell(next, Message::Pass(hops - 1)),
            (Message::Pass(_), _) => self.tally.report(self.number),
        }
        Response::Now(())
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(1);
    let member = |number| F::spawn(PeerMember::<F> { number, next: None, tally: tally.clone() });
    let members: Vec<_> = (0..MEMBERS).map(member).collect();
    for (member, next) in members.iter().zip(members.iter().cycle().skip(1)) {
        F::tell(member, Message::Join(next.clone()));
    }
    F::tell(&members[0], Message::Pass(HOPS));
    tally.sum().await
}
