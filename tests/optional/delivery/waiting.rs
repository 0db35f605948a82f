//! Calls and messages wait before their mailbox without being lost, and hold up no other actor.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Node, Outcome, Publisher, SystemError, distributed_actor,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use tokio::{sync::Semaphore, time::sleep};

use super::{MS, SECOND};

#[derive(Clone, Default)]
struct Diary(Arc<Mutex<Vec<u32>>>);

#[distributed_actor]
impl Diary {
    #[distributed]
    fn note(&self, number: u32) {
        self.0.lock().unwrap().push(number);
    }
}

/// Checks one call at a time, which takes this long. It hangs for a call with the metadata `hang`.
struct Login(Semaphore, Duration);

impl Interceptor for Login {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        if call.metadata("hang").is_some() {
            std::future::pending::<()>().await;
        }
        let permit = self.0.acquire().await;
        sleep(self.1).await;
        drop(permit);
        Ok(call.run().await)
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    BeforeActor,
    BeforeClones,
    AtSender,
}

async fn scene(network: &Network, place: Place, time: Duration) -> ([Node; 2], ActorRef<Diary>, Diary) {
    let login = || Login(Semaphore::new(1), time);
    let server = network.node_with(|node| if place == Place::AtSender { node } else { node.intercept(login()) }).await;
    let diary = Diary::default();
    let state = diary.clone();
    let actor = if place == Place::BeforeClones { server.spawn_cloned(state) } else { server.spawn(state) };
    server.register("diary", &actor).unwrap();
    let client = network.node().await;
    let remote: ActorRef<Diary> = client.lookup(server.address(), "diary").await.unwrap();
    let remote = if place == Place::AtSender { ActorRef::with_interceptor(&remote, login()) } else { remote };
    ([server, client], remote, diary)
}

#[tokio::test(start_paused = true)]
async fn messages_wait_behind_a_busy_login_for_as_long_as_it_takes() {
    for place in [Place::BeforeActor, Place::BeforeClones, Place::AtSender] {
        for (count, time) in [(30_000, 20 * MS), (50, 30 * SECOND)] {
            let network = Network::seeded(1);
            let (nodes, remote, diary) = scene(&network, place, time).await;
            for number in 0..count {
                if count < 100 { remote.note(number).send() } else { remote.note(number).cast().await }.unwrap();
            }
            // The sender was slowed down.
            assert!(diary.0.lock().unwrap().len() + 3000 > count as usize, "{place:?}");
            sleep(count.min(3000) * time + SECOND).await;
            assert!(diary.0.lock().unwrap().iter().copied().eq(0..count), "{place:?}");
            assert_eq!(nodes.each_ref().map(Node::dead_letters), [0, 0]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_whose_login_hangs_is_a_dead_letter_after_a_minute_as_the_first() {
    for place in [Place::BeforeActor, Place::AtSender] {
        let network = Network::seeded(1);
        let (nodes, remote, diary) = scene(&network, place, MS).await;
        remote.note(0).metadata("hang", "yes").send().unwrap();
        remote.note(1).metadata("hang", "yes").send().unwrap();
        remote.note(2).send().unwrap();
        for (pause, dead_letters, notes) in [(59, 0, &[][..]), (2, 1, &[]), (58, 1, &[]), (2, 2, &[2])] {
            sleep(pause * SECOND).await;
            assert_eq!(nodes.iter().map(Node::dead_letters).sum::<u64>(), dead_letters, "{place:?}");
            assert_eq!(*diary.0.lock().unwrap(), notes, "{place:?}");
        }
    }
}

/// The version of a client.
mod earlier {
    use super::*;

    #[derive(Serialize, Deserialize)]
    pub(super) struct Entry {
        pub(super) number: u32,
    }

    pub(super) struct Book;

    #[distributed_actor(name = "delivery::Book")]
    impl Book {
        #[distributed]
        pub(super) fn enter(&self, entry: Entry) {
            let _ = entry;
        }

        #[distributed]
        pub(super) fn note(&self, number: u32) {
            let _ = number;
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Entry {
    number: u32,
    #[serde(default)]
    remark: String,
}

struct Book(Diary);

#[distributed_actor(name = "delivery::Book")]
impl Book {
    #[distributed]
    fn enter(&self, entry: Entry) {
        self.0.note(entry.number);
    }

    #[distributed]
    fn note(&self, number: u32) {
        self.0.note(number);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_needs_a_schema_keeps_the_order_of_its_actor_and_holds_up_no_other() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let diary = Diary::default();
    let actors = [(); 2].map(|()| server.spawn(Book(diary.clone())));
    let [one, other] = actors.each_ref().map(|actor| client.resolve::<earlier::Book>(actor.id()).unwrap());
    other.note(0).await.unwrap();
    network.latency(100 * MS);
    one.enter(earlier::Entry { number: 2 }).send().unwrap();
    one.note(3).send().unwrap();
    other.note(1).timeout(250 * MS).await.unwrap();
    one.note(4).await.unwrap();
    assert_eq!(*diary.0.lock().unwrap(), [0, 1, 2, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_given_up_while_its_schema_travels_does_not_disturb_the_next_ones() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let diary = Diary::default();
    let actor = server.spawn(Book(diary.clone()));
    let book = client.resolve::<earlier::Book>(actor.id()).unwrap();
    book.note(0).await.unwrap();
    network.latency(100 * MS);
    book.enter(earlier::Entry { number: 9 }).timeout(50 * MS).await.unwrap_err();
    book.enter(earlier::Entry { number: 1 }).await.unwrap();
    assert_eq!(*diary.0.lock().unwrap(), [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_that_has_missed_an_item_ends_with_an_error_that_names_the_option() {
    let publisher = Publisher::default();
    let items = publisher.subscribe();
    for item in 0..2000 {
        publisher.publish(item);
    }
    drop(publisher);
    let mut items: Vec<Result<u32, SystemError>> = items.collect().await;
    let error = items.pop().unwrap().unwrap_err();
    assert!(error.to_string().contains("SlowSubscriber::Skips") && error.outcome() == Outcome::NotExecuted, "{error}");
    assert!(items.into_iter().eq((0..1024).map(Ok)));
}
