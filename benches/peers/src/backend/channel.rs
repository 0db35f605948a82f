//! The hand-written actor: a task, a channel, and a oneshot for each call.

use tokio::sync::{mpsc, oneshot};

use super::{
    Frontend,
    client::{CAPACITY, Client, Request},
};

#[derive(Clone)]
pub(crate) struct Channel(mpsc::Sender<Request>);

impl Frontend for Channel {
    type Host = ();

    async fn host() {}

    async fn spawn((): &(), mut client: Client) -> Self {
        let (sender, mut requests) = mpsc::channel::<Request>(CAPACITY);
        tokio::spawn(async move {
            while let Some((n, reply_to)) = requests.recv().await {
                let _ = reply_to.send(client.ask(n).await);
            }
        });
        Self(sender)
    }

    async fn ask(&self, n: u64) -> u64 {
        let (reply_to, reply) = oneshot::channel();
        self.0.send((n, reply_to)).await.unwrap();
        reply.await.unwrap()
    }
}
