//! The messages to a service stay complete and in order while one server shuts down and another takes over.

use std::{fs::File, io::Write, pin::pin, time::Duration};

use distributed_actor::{ActorRef, Node, distributed_actor};
use tokio::time::{sleep, timeout};

use crate::PATIENCE;

const SENDING_TIME: Duration = Duration::from_millis(1);
/// Longer than the sending time, so that messages are queued when a server shuts down.
const WRITING_TIME: Duration = Duration::from_millis(4);
/// After this many messages, the sender waits for the server. That keeps the queue within what a shutdown runs.
const QUEUED_MAX: u32 = 200;

/// Appends numbers to a file that all servers share.
pub struct Scribe {
    file: File,
    has_begun: bool,
}

#[distributed_actor]
impl Scribe {
    #[distributed]
    async fn append(&mut self, number: u32) {
        self.file.write_all(format!("{number}\n").as_bytes()).unwrap();
        if !self.has_begun {
            self.has_begun = true;
            println!("has begun");
        }
        sleep(WRITING_TIME).await;
    }
}

/// The server prints a line when its first number arrives.
pub async fn serve(address: &str, file: &str) -> Node {
    let node = Node::builder().listen(address).start().await.unwrap();
    let file = File::options().create(true).append(true).open(file).unwrap();
    node.register("scribe", &node.spawn(Scribe { file, has_begun: false })).unwrap();
    node
}

/// Sends the numbers from 0 until `end` completes.
pub async fn send(addresses: [&str; 2], end: impl Future) {
    let node = Node::builder().call_timeout(PATIENCE).start().await.unwrap();
    let scribe: ActorRef<Scribe> = node.service(addresses, "scribe").unwrap();
    let mut end = pin!(end);
    let mut number: u32 = 0;
    while timeout(SENDING_TIME, &mut end).await.is_err() {
        if number.is_multiple_of(QUEUED_MAX) {
            scribe.append(number).await.unwrap();
        } else {
            scribe.append(number).cast().await.unwrap();
        }
        number += 1;
    }
    // If the file has this last number, a lost message leaves a gap.
    scribe.append(number).await.unwrap();
    node.shutdown().await;
}
