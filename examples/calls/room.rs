//! References as arguments and results.
//!
//! Run `cargo run --example room`. Members on three nodes join a room on a fourth one. They greet each other through
//! the references that the room returns.

use distributed_actor::{ActorRef, Context, Node, distributed_actor};

struct Member {
    name: String,
}

#[distributed_actor]
impl Member {
    #[distributed]
    fn greet(&self, visitor: String) -> String {
        format!("{} greets {visitor}", self.name)
    }
}

#[derive(Default)]
struct Room {
    members: Vec<ActorRef<Member>>,
}

#[distributed_actor]
impl Room {
    /// Returns the members that joined before.
    #[distributed]
    async fn join(&mut self, member: ActorRef<Member>) -> Vec<ActorRef<Member>> {
        let others = self.members.clone();
        self.members.push(member);
        others
    }

    /// `#[ctx]` parameters are no part of the call's signature.
    #[distributed]
    fn close(&mut self, #[ctx] ctx: &Context<Self>) -> usize {
        ctx.stop();
        self.members.len()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Only nodes that trust each other can pass on the references of third nodes.
    let builder = || Node::builder().listen("tcp://127.0.0.1:0").trust(|_| true);
    let house = builder().start().await?;
    let room = house.spawn(Room::default());
    house.register("room", &room)?;

    let mut visitors = Vec::new();
    for name in ["Anna", "Bert", "Cleo"] {
        let node = builder().name(name).start().await?;
        let room: ActorRef<Room> = node.lookup(house.address(), "room").await?;
        let me = node.spawn(Member { name: name.into() });
        for other in room.join(me.clone()).await? {
            // The other member lives on a node that this one has never talked to: its address came with the reference.
            println!("{}", other.greet(name.into()).await?);
        }
        visitors.push((node, me));
    }

    println!("{} members were there", room.close().await?);
    println!("the room has ended: {:?}", room.terminated().await);
    Ok(())
}
