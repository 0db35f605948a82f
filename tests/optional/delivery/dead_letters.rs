//! An error that has no caller is a dead letter, and dead letters are logged.

use std::{
    io,
    sync::{Arc, Mutex},
};

use actor_testkit::Network;
use anyhow::Context as _;
use distributed_actor::{
    ActorRef, Context, DeadLetter, Delegated, MemoryStore, Node, NodeBuilder, Outcome, distributed_actor,
    intercept::{Ended, Intercepted, Rejection},
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use tracing::Level;

use super::{MS, SECOND};
use crate::log::Log;

const FULL: &str = "the disk is full";

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
#[error("the disk is full")]
struct DiskFull;

#[derive(Debug, Serialize, Deserialize)]
enum Trouble {
    NoSpace { disk: u8 },
}

#[derive(Serialize, Deserialize)]
struct Mute;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Disk;

#[distributed_actor]
impl Disk {
    #[distributed]
    fn text(&self) -> Result<(), String> {
        Err(FULL.into())
    }

    #[distributed]
    async fn later(&self) -> Result<u8, DiskFull> {
        sleep(MS).await;
        Err(DiskFull)
    }

    #[distributed]
    fn io(&self) -> io::Result<()> {
        Err(io::Error::other(FULL))
    }

    #[distributed]
    fn wrapped(&self) -> anyhow::Result<()> {
        Err(DiskFull).context("no backup")
    }

    #[distributed]
    fn boxed(&self) -> Result<(), Box<dyn std::error::Error>> {
        Err(DiskFull.into())
    }

    #[distributed]
    fn debug(&self) -> Result<(), Trouble> {
        Err(Trouble::NoSpace { disk: 2 })
    }

    #[distributed]
    fn mute(&self) -> Result<(), Mute> {
        Err(Mute)
    }

    #[distributed]
    fn delegated(&self) -> Delegated<Result<(), DiskFull>> {
        Delegated::new(async {
            sleep(MS).await;
            Err(DiskFull)
        })
    }

    #[distributed]
    fn fine(&self) -> Result<(), DiskFull> {
        Ok(())
    }

    #[distributed]
    fn take_inputs(&self, #[ctx] ctx: &Context<Self>) {
        ctx.call_after(MS, |me| me.text());
        ctx.attach(futures::stream::iter([()]), |me, ()| me.later());
    }
}

struct Shared;

#[distributed_actor(reentrant)]
impl Shared {
    #[distributed]
    async fn later(&self) -> Result<(), DiskFull> {
        sleep(MS).await;
        Err(DiskFull)
    }

    #[local]
    fn here(&self) -> io::Result<()> {
        Err(io::Error::other(FULL))
    }
}

struct Generic<E>(E);

#[distributed_actor]
impl<E: Clone + Send + Sync + 'static> Generic<E> {
    #[local]
    fn generic(&self) -> Result<(), E> {
        Err(self.0.clone())
    }
}

#[derive(Clone, Default)]
struct Letters(Arc<Mutex<Vec<DeadLetter>>>);

impl Letters {
    fn collect(&self, node: NodeBuilder) -> NodeBuilder {
        let letters = self.clone();
        node.on_dead_letter(move |letter| letters.0.lock().unwrap().push(letter.clone()))
    }

    /// Returns the method and the text of each dead letter that has come within a second.
    async fn take(&self) -> Vec<String> {
        sleep(SECOND).await;
        let letters = std::mem::take(&mut *self.0.lock().unwrap());
        assert!(letters.iter().all(|letter| letter.error.outcome() == Outcome::Executed), "{letters:?}");
        let mut texts: Vec<_> = letters
            .iter()
            .map(|letter| format!("{}: {}", letter.method.rsplit("::").next().unwrap(), letter.error))
            .collect();
        texts.sort();
        texts
    }
}

async fn pass(mut call: Intercepted) -> Result<Ended, Rejection> {
    Ok(call.run().await)
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_message_is_one_dead_letter_with_its_text() {
    let expected = [
        "boxed: the disk is full",
        "debug: NoSpace { disk: 2 }",
        "delegated: the disk is full",
        "io: the disk is full",
        "later: the disk is full",
        "mute: an error of type optional::delivery::dead_letters::Mute",
        "text: the disk is full",
        "wrapped: no backup: the disk is full",
    ];
    for kind in ["plain", "pool", "cloned", "entity"] {
        for way in ["local", "remote", "intercepted"] {
            let letters = Letters::default();
            let store = MemoryStore::new();
            let mut is_first = true;
            let build = |node: NodeBuilder| {
                let node = letters.collect(node);
                if std::mem::take(&mut is_first) { node.entities::<Disk>("Disk", store.clone()) } else { node }
            };
            let [server, client] = Network::seeded(1).cluster(build).await;
            let local = match kind {
                "plain" => server.spawn(Disk),
                "pool" => server.spawn_pool(2, || Disk),
                "cloned" => server.spawn_cloned(Disk),
                _ => server.entity("first"),
            };
            let disk = match way {
                "local" => local.clone(),
                "remote" if kind == "entity" => client.entity("first"),
                "remote" => client.resolve(local.id()).unwrap(),
                _ => ActorRef::with_interceptor(&local, pass),
            };
            // Methods take other paths once they have proved short, and if their messages have options.
            for round in 0..6 {
                macro_rules! send {
                    ($($method:ident)*) => {$(
                        if round == 0 { disk.$method().timeout(SECOND).send() } else { disk.$method().send() }.unwrap();
                        sleep(round % 2 * 5 * MS).await;
                    )*};
                }
                send!(text later io wrapped boxed debug mute delegated fine);
                assert!(disk.text().await.is_err() && disk.later().await.is_err());
                assert_eq!(letters.take().await, expected, "{kind}, {way}, round {round}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_timer_a_stream_a_post_or_a_local_method_is_a_dead_letter() {
    let letters = Letters::default();
    let node = Network::seeded(1)
        .node_with(|node| {
            letters
                .collect(node)
                .entities::<Poster>("Poster", MemoryStore::new())
                .entities::<Disk>("Disk", MemoryStore::new())
        })
        .await;
    let disk = node.spawn(Disk);
    disk.take_inputs().await.unwrap();
    assert_eq!(letters.take().await, ["later: the disk is full", "text: the disk is full"]);
    node.entity::<Poster>("first").post().await.unwrap();
    assert_eq!(letters.take().await, ["text: the disk is full"]);
    let shared = node.spawn(Shared);
    shared.later().send().unwrap();
    shared.here().send().unwrap();
    assert_eq!(letters.take().await, ["here: the disk is full", "later: the disk is full"]);
    node.spawn(Generic(String::from(FULL))).generic().send().unwrap();
    assert_eq!(letters.take().await, ["generic: the disk is full"]);
}

#[tokio::test(start_paused = true)]
async fn dead_letters_are_logged_with_their_cause_once_a_minute_for_each_method() {
    let (log, _guard) = Log::begin(Level::WARN);
    let [server, client] = Network::seeded(1).nodes().await;
    let local = server.spawn(Disk);
    for (minute, disk) in [(1, local.clone()), (2, client.resolve(local.id()).unwrap())] {
        for _ in 0..100 {
            let sent = [disk.text().send(), disk.later().send(), disk.io().send(), disk.wrapped().send()];
            let more = [disk.boxed().send(), disk.delegated().send(), disk.fine().send()];
            assert!(sent.iter().chain(&more).all(Result::is_ok));
        }
        sleep(61 * SECOND).await;
        assert_eq!(server.dead_letters(), 600 * minute);
        assert_eq!(log.lines(&[]).len() as u64, 6 * minute, "{}", log.text());
        assert_eq!(log.lines(&["dead letter", "Disk::", FULL]).len() as u64, 6 * minute);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejected_message_has_one_line_without_its_credential() {
    async fn reject(call: Intercepted) -> Result<Ended, Rejection> {
        Err(Rejection::unauthorized(format!("{:?} has expired", call.credential())))
    }
    let (log, _guard) = Log::begin(Level::WARN);
    let network = Network::seeded(1);
    let server = network.node_with(|node| node.intercept(reject)).await;
    server.register("disk", &server.spawn(Disk)).unwrap();
    let client = network.node().await;
    let disk: ActorRef<Disk> = client.lookup(server.address(), "disk").await.unwrap();
    let disk = ActorRef::with_credential(&disk, "open sesame");
    (0..100).for_each(|_| disk.fine().send().unwrap());
    sleep(SECOND).await;
    assert_eq!(log.lines(&[]), log.lines(&["dead letter", "has expired", "remote"]));
    assert!(log.lines(&[]).len() == 1 && !log.text().contains("sesame"), "{}", log.text());
}

#[tokio::test(start_paused = true)]
async fn messages_that_may_be_lost_with_their_connection_are_logged() {
    for (is_confirmed, closes) in [(true, false), (false, false), (true, true), (false, true)] {
        let (log, _guard) = Log::begin(Level::WARN);
        let network = Network::seeded(1);
        let [server, client]: [Node; 2] = network.nodes().await;
        let local = server.spawn(Disk);
        let disk: ActorRef<Disk> = client.resolve(local.id()).unwrap();
        disk.fine().await.unwrap();
        network.latency(10 * MS);
        (0..3).for_each(|_| disk.fine().send().unwrap());
        sleep(if is_confirmed { 3 * SECOND } else { MS }).await;
        if closes {
            server.close()
        } else {
            network.reset(&server, &client)
        }
        sleep(SECOND).await;
        assert_eq!(log.lines(&["may not have arrived", "=3"]).len(), usize::from(!is_confirmed), "{}", log.text());
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Poster;

#[distributed_actor]
impl Poster {
    #[distributed]
    fn post(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.post(ctx.entity::<Disk>("other").text());
    }
}
