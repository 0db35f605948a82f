//! xtra, with a bounded mailbox.

use xtra::{Address, Context, Handler, Mailbox};

use super::{
    Frontend,
    client::{CAPACITY, Client},
};

#[derive(xtra::Actor)]
struct Asker(Client);

struct Ask(u64);

impl Handler<Ask> for Asker {
    type Return = u64;

    async fn handle(&mut self, Ask(n): Ask, _: &mut Context<Self>) -> u64 {
        self.0.ask(n).await
    }
}

#[derive(Clone)]
pub(crate) struct Xtra(Address<Asker>);

impl Frontend for Xtra {
    type Host = ();

    async fn host() {}

    async fn spawn((): &(), client: Client) -> Self {
        Self(xtra::spawn_tokio(Asker(client), Mailbox::bounded(CAPACITY)))
    }

    async fn ask(&self, n: u64) -> u64 {
        self.0.send(Ask(n)).await.unwrap()
    }
}
