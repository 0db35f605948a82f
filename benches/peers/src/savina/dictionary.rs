//! Concurrent dictionary: workers ask one actor to read and write its entries.

use std::collections::HashMap;

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::{Random, Tally},
};

pub(super) const WORKERS: u64 = 20;
pub(super) const REQUESTS: u64 = 50_000;
pub(super) const KEYS: u64 = 1 << 16;
/// One request in so many writes.
pub(super) const READS_PER_WRITE: u64 = 10;
pub(super) const RESULT: u64 = WORKERS * REQUESTS;

/// The only value that is ever written for a key.
pub(super) fn value(key: u64) -> u64 {
    key * key
}

#[derive(Default)]
struct Dictionary {
    entries: HashMap<u64, u64>,
}

#[distributed_actor]
impl Dictionary {
    #[distributed]
    fn read(&mut self, key: u64) -> Option<u64> {
        self.entries.get(&key).copied()
    }

    #[distributed]
    fn write(&mut self, key: u64, value: u64) -> Option<u64> {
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
        worker.begin().send().unwrap();
    }
    tally.sum().await
}

enum Request {
    Read(u64),
    Write(u64, u64),
}

impl<F: Framework> Actor<F> for Dictionary {
    type Message = Request;
    type Reply = Option<u64>;

    fn handle(&mut self, request: Request, _: impl Fn() -> F::Ref<Self>) -> Response<Option<u64>> {
        Response::Now(match request {
            Request::Read(key) => self.read(key),
            Request::Write(key, value) => self.write(key, value),
        })
    }
}

struct Begin;

struct PeerWorker<F: Framework> {
    number: u64,
    dictionary: F::Ref<Dictionary>,
    tally: Tally,
}

impl<F: Framework> Actor<F> for PeerWorker<F> {
    type Message = Begin;
    type Reply = ();

    fn handle(&mut self, Begin: Begin, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        let dictionary = self.dictionary.clone();
        let tally = self.tally.clone();
        let mut random = Random::new(self.number);
        Response::later(async move {
            for _ in 0..REQUESTS {
                let key = random.below(KEYS);
                let request = match random.below(READS_PER_WRITE) {
                    0 => Request::Write(key, value(key)),
                    _ => Request::Read(key),
                };
                let found = F::ask(&dictionary, request).await;
                assert!(found.is_none_or(|found| found == value(key)));
            }
            tally.report(REQUESTS);
        })
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(WORKERS);
    let dictionary = F::spawn(Dictionary::default());
    let worker = |number| PeerWorker::<F> { number, dictionary: dictionary.clone(), tally: tally.clone() };
    let workers: Vec<_> = (0..WORKERS).map(|number| F::spawn(worker(number))).collect();
    for worker in &workers {
        F::tell(worker, Begin);
    }
    tally.sum().await
}
