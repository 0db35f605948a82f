//! The three ways to make an actor of an account. Each has a mailbox of 1,024.

use distributed_actor::{ActorRef, Node, distributed_actor};
use kameo::{actor::Spawn, message::Message};
use tokio::sync::{mpsc, oneshot};

use crate::account::Account;

const MAILBOX_LENGTH: usize = 1024;

/// A reference to an actor whose state is an account.
pub(crate) trait Contender: Clone + Send + Sync + 'static {
    fn spawn(node: &Node, account: Account<Self>) -> Self;
    /// Adds the number, and returns the sum.
    fn ask(&self, number: u64) -> impl Future<Output = u64> + Send;
    /// Adds the number by a one-way message.
    fn tell(&self, number: u64) -> impl Future<Output = ()> + Send;
}

/// This project, with a node's defaults.
#[derive(Clone)]
pub(crate) struct Ours {
    actor: ActorRef<OurAccount>,
    never_waits: bool,
}

struct OurAccount(Account<Ours>);

#[distributed_actor]
impl OurAccount {
    #[local]
    async fn add(&mut self, number: u64) -> u64 {
        self.0.add(number).await
    }

    #[local]
    fn add_now(&mut self, number: u64) -> u64 {
        self.0.add_now(number)
    }
}

impl Contender for Ours {
    fn spawn(node: &Node, account: Account<Self>) -> Self {
        let never_waits = account.never_waits();
        Self { actor: node.spawn(OurAccount(account)), never_waits }
    }

    async fn ask(&self, number: u64) -> u64 {
        if self.never_waits { self.actor.add_now(number).await.unwrap() } else { self.actor.add(number).await.unwrap() }
    }

    async fn tell(&self, number: u64) {
        if self.never_waits {
            self.actor.add_now(number).cast().await.unwrap();
        } else {
            self.actor.add(number).cast().await.unwrap();
        }
    }
}

#[derive(Clone)]
pub(crate) struct Kameo(kameo::actor::ActorRef<Account<Kameo>>);

impl Message<u64> for Account<Kameo> {
    type Reply = u64;

    async fn handle(&mut self, number: u64, _: &mut kameo::message::Context<Self, u64>) -> u64 {
        self.add(number).await
    }
}

impl Contender for Kameo {
    fn spawn(_: &Node, account: Account<Self>) -> Self {
        Self(Account::spawn_with_mailbox(account, kameo::mailbox::bounded(MAILBOX_LENGTH)))
    }

    async fn ask(&self, number: u64) -> u64 {
        self.0.ask(number).await.unwrap()
    }

    async fn tell(&self, number: u64) {
        self.0.tell(number).await.unwrap();
    }
}

/// The hand-written actor: a task, a channel, and a oneshot for each call.
#[derive(Clone)]
pub(crate) struct Channel(mpsc::Sender<Request>);

/// A number, and where to send the sum.
type Request = (u64, Option<oneshot::Sender<u64>>);

impl Contender for Channel {
    fn spawn(_: &Node, mut account: Account<Self>) -> Self {
        let (sender, mut mailbox) = mpsc::channel::<Request>(MAILBOX_LENGTH);
        tokio::spawn(async move {
            while let Some((number, reply_to)) = mailbox.recv().await {
                let sum = account.add(number).await;
                if let Some(reply_to) = reply_to {
                    let _ = reply_to.send(sum);
                }
            }
        });
        Self(sender)
    }

    async fn ask(&self, number: u64) -> u64 {
        let (reply_to, reply) = oneshot::channel();
        self.0.send((number, Some(reply_to))).await.unwrap();
        reply.await.unwrap()
    }

    async fn tell(&self, number: u64) {
        self.0.send((number, None)).await.unwrap();
    }
}
