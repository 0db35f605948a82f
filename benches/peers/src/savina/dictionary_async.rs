//! The concurrent dictionary, with methods that are `async fn`.

use std::collections::HashMap;

use distributed_actor::{ActorRef, Node, distributed_actor};

pub(super) use super::dictionary::{RESULT, peer};
use super::{
    dictionary::{KEYS, READS_PER_WRITE, REQUESTS, WORKERS, value},
    shared::{Random, Tally},
};

#[derive(Default)]
struct Dictionary {
    entries: HashMap<u64, u64>,
}

#[distributed_actor]
impl Dictionary {
    #[distributed]
    async fn read(&mut self, key: u64) -> Option<u64> {
        self.entries.get(&key).copied()
    }

    #[distributed]
    async fn write(&mut self, key: u64, value: u64) -> Option<u64> {
        self.entries.insert(key, value)
    }
}

struct Worker {
    number: u64,
    dictionary: ActorRef<Dictionary>,
    tally: Tally,
}

#[distributed_actor]
impl Worker {
    #[distributed]
    async fn begin(&mut self) {
        let mut random = Random::new(self.number);
        for _ in 0..REQUESTS {
            let key = random.below(KEYS);
            let found = match random.below(READS_PER_WRITE) {
                0 => self.dictionary.write(key, value(key)).await.unwrap(),
                _ => self.dictionary.read(key).await.unwrap(),
            };
            assert!(found.is_none_or(|found| found == value(key)));
        }
        self.tally.report(REQUESTS);
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(WORKERS);
    let dictionary = node.spawn(Dictionary::default());
    let worker = |number| Worker { number, dictionary: dictionary.clone(), tally: tally.clone() };
    let workers: Vec<_> = (0..WORKERS).map(|number| node.spawn(worker(number))).collect();
    for worker in &workers {
        worker.begin().cast().await.unwrap();
    }
    tally.sum().await
}
