//! Processes, as users of distributed-actor write them.

use std::time::Duration;

use distributed_actor::{
    Node,
    process::{Handle, Mailbox, Pid, Reference, spawn},
};
use futures::future::BoxFuture;
use tokio::sync::oneshot;

use super::round::{MESSAGES, REQUESTS, Round, nanoseconds, ring};
use crate::row::{Figures, Work};

pub(crate) fn measure(work: Work, time: Duration) -> BoxFuture<'static, Figures> {
    Box::pin(async move {
        let Work::Processes(id) = work else { unreachable!("{work:?} is not about processes") };
        let node = Node::builder().start().await.unwrap();
        let (done, figure) = oneshot::channel();
        let on = node.clone();
        spawn(&node, move |me| async move {
            let figure = match ring(id) {
                Some(length) => nanoseconds(Ring::new(&on, me, length), time).await,
                None => nanoseconds(Client::new(&on, me, id == "process-selective").await, time).await,
            };
            done.send(figure).unwrap();
        });
        vec![(id, figure.await.unwrap())]
    })
}

/// Processes in a ring, each of which passes a number on to the next. The measuring process is one of them.
struct Ring {
    me: Handle,
    numbers: Mailbox<u64>,
    first: Pid,
    length: u64,
}

impl Ring {
    fn new(node: &Node, me: Handle, length: u64) -> Self {
        let numbers = Mailbox::local();
        let first = (1..length).fold(me.pid(), |to, _| spawn(node, move |me| forward(me, numbers, to)));
        Self { me, numbers, first, length }
    }
}

impl Round for Ring {
    const COUNT: u64 = MESSAGES;

    async fn run(&mut self) {
        for lap in 0..MESSAGES / self.length {
            self.numbers.cast(&self.first, lap).await.unwrap();
            self.me.next(self.numbers).await;
        }
    }
}

async fn forward(mut me: Handle, numbers: Mailbox<u64>, to: Pid) {
    loop {
        let n = me.next(numbers).await;
        if numbers.cast(&to, n + 1).await.is_err() {
            return;
        }
    }
}

struct Client {
    me: Handle,
    requests: Mailbox<(Pid, Reference, u64)>,
    replies: Mailbox<(Reference, u64)>,
    server: Pid,
}

impl Client {
    /// Starts the server. If `others_wait`, the mailbox for replies first gets messages that match no request, so that
    /// each receive is selective.
    async fn new(node: &Node, mut me: Handle, others_wait: bool) -> Self {
        let requests = Mailbox::local();
        let replies = Mailbox::local();
        let server = spawn(node, move |me| serve(me, requests, replies));
        let others = if others_wait { 10_000 } else { 0 };
        for n in 0..others {
            let other = me.reference();
            replies.cast(&me.pid(), (other, n)).await.unwrap();
        }
        Self { me, requests, replies, server }
    }
}

impl Round for Client {
    const COUNT: u64 = REQUESTS;

    async fn run(&mut self) {
        let Self { me, requests, replies, server } = self;
        for n in 0..REQUESTS {
            let reference = me.reference();
            requests.cast(server, (me.pid(), reference, n)).await.unwrap();
            me.receive().since(reference).when(*replies, |(to, _)| *to == reference, drop).await;
        }
    }
}

async fn serve(mut me: Handle, requests: Mailbox<(Pid, Reference, u64)>, replies: Mailbox<(Reference, u64)>) {
    loop {
        let (client, reference, n) = me.next(requests).await;
        if replies.cast(&client, (reference, n + 1)).await.is_err() {
            return;
        }
    }
}
