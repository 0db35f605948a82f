//! ractor, whose calls carry the port for their reply.

use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};

use super::{Client, Frontend};

struct Asker;

struct Ask(u64, RpcReplyPort<u64>);

/// Without the feature `cluster`, ractor implements this for all types.
#[cfg(feature = "peers")]
impl ractor::Message for Ask {}

impl Actor for Asker {
    type Msg = Ask;
    type State = Client;
    type Arguments = Client;

    async fn pre_start(&self, _: ActorRef<Ask>, client: Client) -> Result<Client, ActorProcessingErr> {
        Ok(client)
    }

    async fn handle(
        &self,
        _: ActorRef<Ask>,
        Ask(n, reply_to): Ask,
        client: &mut Client,
    ) -> Result<(), ActorProcessingErr> {
        let _ = reply_to.send(client.ask(n).await);
        Ok(())
    }
}

#[derive(Clone)]
pub(crate) struct Ractor(ActorRef<Ask>);

impl Frontend for Ractor {
    type Host = ();

    async fn host() {}

    async fn spawn((): &(), client: Client) -> Self {
        let (actor, _task) = Actor::spawn(None, Asker, client).await.unwrap();
        Self(actor)
    }

    async fn ask(&self, n: u64) -> u64 {
        self.0.call(|port| Ask(n, port), None).await.unwrap().unwrap()
    }
}
