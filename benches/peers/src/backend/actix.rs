//! actix: in every row, the actors share one thread with their callers and the backend task, which is its default.

use actix::{Actor, ActorFutureExt, Addr, AtomicResponse, Context, Handler, Message, System, WrapFuture};
use tokio::task::JoinHandle;

use super::{Client, Frontend};

/// A handler's future cannot borrow the actor, so it takes the client and puts it back.
struct Asker(Option<Client>);

impl Actor for Asker {
    type Context = Context<Self>;
}

struct Ask(u64);

impl Message for Ask {
    type Result = u64;
}

impl Handler<Ask> for Asker {
    type Result = AtomicResponse<Self, u64>;

    fn handle(&mut self, Ask(n): Ask, _: &mut Context<Self>) -> Self::Result {
        let mut client = self.0.take().unwrap();
        let asking = async move { (client.ask(n).await, client) };
        AtomicResponse::new(Box::pin(asking.into_actor(self).map(|(reply, client), actor, _| {
            actor.0 = Some(client);
            reply
        })))
    }
}

#[derive(Clone)]
pub(crate) struct Actix(Addr<Asker>);

impl Frontend for Actix {
    type Host = ();

    async fn host() {}

    async fn spawn((): &(), client: Client) -> Self {
        Self(Asker(Some(client)).start())
    }

    async fn ask(&self, n: u64) -> u64 {
        self.0.send(Ask(n)).await.unwrap()
    }

    async fn run(measurement: impl Future<Output = f64> + Send + 'static) -> f64 {
        tokio::task::spawn_blocking(|| System::new().block_on(measurement)).await.unwrap()
    }

    fn spawn_task<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        actix::spawn(task)
    }
}
