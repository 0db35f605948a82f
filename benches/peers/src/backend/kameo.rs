//! kameo, with its default mailbox.

use kameo::{
    Actor,
    actor::{ActorRef, Spawn},
    message::{Context, Message},
};

use super::{Client, Frontend};

#[derive(Actor)]
struct Asker(Client);

struct Ask(u64);

impl Message<Ask> for Asker {
    type Reply = u64;

    async fn handle(&mut self, Ask(n): Ask, _: &mut Context<Self, u64>) -> u64 {
        self.0.ask(n).await
    }
}

#[derive(Clone)]
pub(crate) struct Kameo(ActorRef<Asker>);

impl Frontend for Kameo {
    type Host = ();

    async fn host() {}

    async fn spawn((): &(), client: Client) -> Self {
        Self(Asker::spawn(Asker(client)))
    }

    async fn ask(&self, n: u64) -> u64 {
        self.0.ask(Ask(n)).await.unwrap()
    }
}
