//! Chameneos: creatures meet in pairs in a mall, and change their colours.

use distributed_actor::{ActorRef, Context, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::Tally,
};

pub(super) const CREATURES: u64 = 100;
pub(super) const MEETINGS: u64 = 500_000;
/// Two creatures take part in each meeting.
pub(super) const RESULT: u64 = 2 * MEETINGS;

/// The colour that both have after a meeting: their own if it is the same, and else the third one.
pub(super) fn mix(colour: u8, other: u8) -> u8 {
    if colour == other { colour } else { 3 - colour - other }
}

struct Mall {
    waiting: Option<ActorRef<Creature>>,
    meetings: u64,
}

#[distributed_actor]
impl Mall {
    #[distributed]
    fn enter(&mut self, creature: ActorRef<Creature>, colour: u8) {
        if self.meetings == MEETINGS {
            creature.leave().send().unwrap();
        } else if let Some(waiting) = self.waiting.take() {
            self.meetings += 1;
            waiting.meet(creature, colour).send().unwrap();
        } else {
            self.waiting = Some(creature);
        }
    }
}

struct Creature {
    mall: ActorRef<Mall>,
    colour: u8,
    meetings: u64,
    tally: Tally,
}

#[distributed_actor]
impl Creature {
    #[distributed]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        self.mall.enter(ctx.actor_ref(), self.colour).send().unwrap();
    }

    #[distributed]
    fn meet(&mut self, #[ctx] ctx: &Context<Self>, other: ActorRef<Creature>, colour: u8) {
        let colour = mix(self.colour, colour);
        other.change(colour).send().unwrap();
        self.change(ctx, colour);
    }

    #[distributed]
    fn change(&mut self, #[ctx] ctx: &Context<Self>, colour: u8) {
        self.colour = colour;
        self.meetings += 1;
        self.begin(ctx);
    }

    #[distributed]
    fn leave(&mut self) {
        self.tally.report(self.meetings);
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(CREATURES);
    let mall = node.spawn(Mall { waiting: None, meetings: 0 });
    let creature =
        |number| Creature { mall: mall.clone(), colour: (number % 3) as u8, meetings: 0, tally: tally.clone() };
    let creatures: Vec<_> = (0..CREATURES).map(|number| node.spawn(creature(number))).collect();
    for creature in &creatures {
        creature.begin().send().unwrap();
    }
    tally.sum().await
}

struct PeerMall<F: Framework> {
    waiting: Option<F::Ref<PeerCreature<F>>>,
    meetings: u64,
}

struct Enter<F: Framework>(F::Ref<PeerCreature<F>>, u8);

impl<F: Framework> Actor<F> for PeerMall<F> {
    type Message = Enter<F>;
    type Reply = ();

    fn handle(&mut self, Enter(creature, colour): Enter<F>, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        if self.meetings == MEETINGS {
            F::tell(&creature, Message::Leave);
        } else if let Some(waiting) = self.waiting.take() {
            self.meetings += 1;
            F::tell(&waiting, Message::Meet(creature, colour));
        } else {
            self.waiting = Some(creature);
        }
        Response::Now(())
    }
}

struct PeerCreature<F: Framework> {
    mall: F::Ref<PeerMall<F>>,
    colour: u8,
    meetings: u64,
    tally: Tally,
}

enum Message<F: Framework> {
    Begin,
    Meet(F::Ref<PeerCreature<F>>, u8),
    Change(u8),
    Leave,
}

impl<F: Framework> PeerCreature<F> {
    fn change(&mut self, colour: u8, me: F::Ref<Self>) {
        self.colour = colour;
        self.meetings += 1;
        F::tell(&self.mall, Enter(me, colour));
    }
}

impl<F: Framework> Actor<F> for PeerCreature<F> {
    type Message = Message<F>;
    type Reply = ();

    fn handle(&mut self, message: Message<F>, me: impl Fn() -> F::Ref<Self>) -> Response<()> {
        match message {
            Message::Begin => F::tell(&self.mall, Enter(me(), self.colour)),
            Message::Meet(other, colour) => {
                let colour = mix(self.colour, colour);
                F::tell(&other, Message::Change(colour));
                self.change(colour, me());
            }
            Message::Change(colour) => self.change(colour, me()),
            Message::Leave => self.tally.report(self.meetings),
        }
        Response::Now(())
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(CREATURES);
    let mall = F::spawn(PeerMall::<F> { waiting: None, meetings: 0 });
    let creature = |number| PeerCreature::<F> {
        mall: mall.clone(),
        colour: (number % 3) as u8,
        meetings: 0,
        tally: tally.clone(),
    };
    let creatures: Vec<_> = (0..CREATURES).map(|number| F::spawn(creature(number))).collect();
    for creature in &creatures {
        F::tell(creature, Message::Begin);
    }
    tally.sum().await
}
