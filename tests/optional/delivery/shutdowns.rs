//! A server shuts down while a client's calls wait behind its unread replies.

use std::sync::{Arc, Mutex};

use actor_testkit::Network;
use distributed_actor::{ActorRef, Bytes, CallError, Node, Outcome, distributed_actor};
use futures::future::join_all;
use tokio::time::sleep;

use super::{MS, SECOND, replies::MB};

const CALLS: u32 = 120;
const MESSAGES: u32 = 50;

/// Keeps the numbers of the calls and messages that have run on any server.
#[derive(Clone, Default)]
struct Journal(Arc<Mutex<Vec<u32>>>);

#[distributed_actor]
impl Journal {
    #[distributed]
    fn fetch(&self, number: u32) -> Bytes {
        self.note(number);
        vec![0; MB].into()
    }

    #[distributed]
    fn note(&self, number: u32) {
        self.0.lock().unwrap().push(number);
    }
}

#[derive(Clone, Copy, Debug)]
enum Reference {
    Lookup,
    Service,
    Replicas,
}

/// What has happened to the requests of one client.
struct Report {
    /// The numbers of those that have run, in their order.
    ran: Vec<u32>,
    /// The outcome of each call that has failed, by its number.
    failed: Vec<(u32, Outcome)>,
    dead_letters: u64,
}

/// Makes the calls on a slow line, sends `messages` behind them, and shuts the first of two servers down.
async fn shut_down_behind(reference: Reference, messages: u32) -> Report {
    let network = Network::seeded(1);
    network.latency(MS);
    let [first, second, client] = network.nodes().await;
    let journal = Journal::default();
    for server in [&first, &second] {
        server.register("journal", &server.spawn(journal.clone())).unwrap();
        network.bandwidth(server, &client, Some(2_000_000));
    }
    let addresses = [first.address(), second.address()];
    let files: ActorRef<Journal> = match reference {
        Reference::Lookup => client.lookup(first.address(), "journal").await.unwrap(),
        Reference::Service => client.service(addresses, "journal").unwrap(),
        Reference::Replicas => client.replicas(addresses, "journal").unwrap(),
    };
    let calls = join_all((0..CALLS).map(async |number| {
        sleep(number * 5 * MS).await;
        match files.fetch(number).timeout(600 * SECOND).await {
            Ok(_) => None,
            Err(CallError::System(error)) => Some((number, error.outcome())),
        }
    }));
    let shutdown = async {
        sleep(SECOND).await;
        (CALLS..CALLS + messages).for_each(|number| files.note(number).send().unwrap());
        sleep(10 * MS).await;
        assert!(journal.0.lock().unwrap().len() < CALLS as usize, "no call waits");
        first.shutdown().await;
    };
    let (results, ()) = tokio::join!(calls, shutdown);
    second.shutdown().await;
    let ran = journal.0.lock().unwrap().clone();
    let dead_letters = [first, second, client].iter().map(Node::dead_letters).sum();
    Report { ran, failed: results.into_iter().flatten().collect(), dead_letters }
}

#[tokio::test(start_paused = true)]
async fn each_waiting_call_runs_on_some_server_and_so_does_each_message_behind_it() {
    for reference in [Reference::Service, Reference::Replicas] {
        for messages in [0, MESSAGES] {
            let Report { mut ran, dead_letters, .. } = shut_down_behind(reference, messages).await;
            if let Reference::Replicas = reference {
                ran.sort_unstable();
            }
            assert_eq!((ran, dead_letters), (Vec::from_iter(0..CALLS + messages), 0), "{reference:?}, {messages}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiting_call_that_has_no_other_server_is_known_not_to_have_run() {
    let Report { ran, failed, dead_letters } = shut_down_behind(Reference::Lookup, MESSAGES).await;
    let refused: Vec<_> = (0..CALLS).filter(|number| !ran.contains(number)).collect();
    assert!(refused.len() > 50, "{refused:?}");
    for number in refused {
        assert!(failed.contains(&(number, Outcome::NotExecuted)), "{number}: {failed:?}");
    }
    assert!(ran.ends_with(&Vec::from_iter(CALLS..CALLS + MESSAGES)), "{ran:?}");
    assert_eq!(dead_letters, 0);
}
