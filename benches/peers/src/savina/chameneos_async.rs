//! Chameneos, with methods that are `async fn` and send their messages with `cast`.

use distributed_actor::{ActorRef, Context, Node, distributed_actor};

pub(super) use super::chameneos::{RESULT, peer};
use super::{
    chameneos::{CREATURES, MEETINGS, mix},
    shared::Tally,
};

struct Mall {
    waiting: Option<ActorRef<Creature>>,
    meetings: u64,
}

#[distributed_actor]
impl Mall {
    #[distributed]
    async fn enter(&mut self, creature: ActorRef<Creature>, colour: u8) {
        if self.meetings == MEETINGS {
            creature.leave().cast().await.unwrap();
        } else if let Some(waiting) = self.waiting.take() {
            self.meetings += 1;
            waiting.meet(creature, colour).cast().await.unwrap();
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
    async fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        self.mall.enter(ctx.actor_ref(), self.colour).cast().await.unwrap();
    }

    #[distributed]
    async fn meet(&mut self, #[ctx] ctx: &Context<Self>, other: ActorRef<Creature>, colour: u8) {
        let colour = mix(self.colour, colour);
        other.change(colour).cast().await.unwrap();
        self.change(ctx, colour).await;
    }

    #[distributed]
    async fn change(&mut self, #[ctx] ctx: &Context<Self>, colour: u8) {
        self.colour = colour;
        self.meetings += 1;
        self.begin(ctx).await;
    }

    #[distributed]
    async fn leave(&mut self) {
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
        creature.begin().cast().await.unwrap();
    }
    tally.sum().await
}
