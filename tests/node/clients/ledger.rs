//! An actor that writes to a list which all servers of a test share.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use distributed_actor::{Node, distributed_actor};
use tokio::time::sleep;

use crate::switch::Switch;

pub(super) const MS: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const SERVERS: [&str; 3] = ["switch://a", "switch://b", "switch://c"];

pub(super) type Numbers = Arc<Mutex<Vec<u32>>>;

pub(super) struct Ledger(pub(super) Numbers);

#[distributed_actor(reentrant)]
impl Ledger {
    #[distributed]
    pub(super) async fn add(&self, number: u32, time: Duration) {
        self.0.lock().unwrap().push(number);
        sleep(time).await;
    }

    /// Keeps the actor to itself, and writes when it is done.
    #[distributed]
    pub(super) async fn work(&mut self, number: u32, time: Duration, _load: Bytes) {
        sleep(time).await;
        self.0.lock().unwrap().push(number);
    }
}

pub(super) async fn ledger_at(switch: &Switch, address: &str, numbers: &Numbers) -> Node {
    // Some tests stop the ledger from its client.
    let node = switch.builder().trust(|_| true).listen(address).start().await.unwrap();
    node.register("ledger", &node.spawn(Ledger(numbers.clone()))).unwrap();
    node
}
