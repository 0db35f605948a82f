//! The floor: tasks that pass messages on through tokio's channels.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::round::{MESSAGES, Round, nanoseconds, ring};
use crate::row::{Figures, Work};

const MAILBOX: usize = 1024;

pub(crate) fn measure(work: Work, time: Duration) -> BoxFuture<'static, Figures> {
    Box::pin(async move {
        let Work::Processes(id) = work else { unreachable!("{work:?} is not about processes") };
        // A channel has no selective receive.
        let Some(length) = ring(id) else { return Vec::new() };
        vec![(id, nanoseconds(Ring::new(length), time).await)]
    })
}

struct Ring {
    first: Sender<u64>,
    last: Receiver<u64>,
    length: u64,
}

impl Ring {
    fn new(length: u64) -> Self {
        let (back, last) = channel(MAILBOX);
        let first = (1..length).fold(back, |to, _| {
            let (sender, mut receiver) = channel(MAILBOX);
            tokio::spawn(async move {
                while let Some(n) = receiver.recv().await {
                    if to.send(n + 1).await.is_err() {
                        return;
                    }
                }
            });
            sender
        });
        Self { first, last, length }
    }
}

impl Round for Ring {
    const COUNT: u64 = MESSAGES;

    async fn run(&mut self) {
        for lap in 0..MESSAGES / self.length {
            self.first.send(lap).await.unwrap();
            self.last.recv().await.unwrap();
        }
    }
}
