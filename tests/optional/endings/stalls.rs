//! The network stalls while a node shuts down.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::SeqCst},
};

use actor_testkit::Network;
use distributed_actor::{ActorRef, distributed_actor};
use tokio::time::{Instant, sleep};
use tracing::Level;

use super::{MS, SECOND};
use crate::log::Log;

struct Counter(Arc<AtomicU64>);

#[distributed_actor]
impl Counter {
    #[distributed]
    fn add(&self) {
        self.0.fetch_add(1, SeqCst);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_awaits_a_peer_that_has_sent_messages_or_logs_that_it_has_not_closed() {
    for stall in [0, 2, 60] {
        let (log, _guard) = Log::begin(Level::WARN);
        let network = Network::seeded(1);
        network.latency(MS);
        let [server, client] = network.nodes().await;
        let count = Arc::<AtomicU64>::default();
        server.register("counter", &server.spawn(Counter(count.clone()))).unwrap();
        let counter: ActorRef<Counter> = client.lookup(server.address(), "counter").await.unwrap();
        counter.add().send().unwrap();
        counter.add().await.unwrap();
        let mut accepted = 2;
        let send = async {
            if stall > 0 {
                network.partition(&server, &client);
                for _ in 0..200 {
                    accepted += u64::from(counter.add().send().is_ok());
                    sleep(5 * MS * stall.min(2)).await;
                }
                sleep((stall - 2) * SECOND).await;
                network.heal();
            }
        };
        let start = Instant::now();
        let ((), took) = tokio::join!(biased; send, async {
            server.shutdown().await;
            start.elapsed()
        });
        sleep(20 * SECOND).await;
        let warnings = log.lines(&["has not closed its connection"]).len();
        assert_eq!(warnings, usize::from(stall == 60), "{stall} s: {}", log.text());
        if stall == 0 {
            assert!(took < SECOND && log.text().is_empty(), "{took:?}: {}", log.text());
        } else if stall == 2 {
            assert_eq!(count.load(SeqCst) + server.dead_letters() + client.dead_letters(), accepted);
        }
    }
}
