//! A server whose only worker blocks for longer than its clients wait for a sign of life.

use std::{thread, time::Duration};

use actor_testkit::{CapturedLog, in_own_process};
use distributed_actor::{ActorRef, Limits, Node, distributed_actor, security::DevelopmentCa, transport::TlsTransport};
use tokio::runtime::Builder;

#[derive(Clone)]
struct Miner;

#[distributed_actor]
impl Miner {
    #[distributed]
    fn dig(&self, time: Duration) {
        if !time.is_zero() {
            thread::sleep(time);
        }
    }

    #[distributed]
    async fn rest_and_dig(&self) {
        tokio::time::sleep(Duration::from_millis(5)).await;
        self.dig(Duration::from_secs(3));
    }
}

#[test]
fn the_log_names_a_method_that_blocks_after_an_await() {
    in_own_process(|| {
        let log = CapturedLog::start();
        Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap().block_on(async {
            let node = Node::builder().start().await.unwrap();
            node.spawn(Miner).rest_and_dig().await.unwrap();
        });
        assert_eq!(log.lines(&["WARN", "has blocked a worker", "Miner::rest_and_dig"]).len(), 1);
    });
}

#[test]
fn a_server_that_blocks_its_only_worker_keeps_its_connections_and_names_the_method() {
    in_own_process(|| {
        let log = CapturedLog::start();
        let authority = DevelopmentCa::new().unwrap();
        // A method that has been short blocks the reader, and any other one a task.
        let cases = [("tcp", true, 0), ("tls", true, 200), ("tcp", false, 200), ("tls", false, 0)];
        thread::scope(|scope| {
            for (scheme, is_cloned, short_calls) in cases {
                let builder = |name| Node::builder().transport(TlsTransport::new(authority.tls(name).unwrap()));
                scope.spawn(move || {
                    let runtime = || Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
                    let [of_server, of_client] = [runtime(), runtime()];
                    let server = builder("server").listen(format!("{scheme}://127.0.0.1:0"));
                    let server = of_server.block_on(server.start()).unwrap();
                    let miner = if is_cloned { server.spawn_cloned(Miner) } else { server.spawn(Miner) };
                    server.register("miner", &miner).unwrap();
                    of_client.block_on(async {
                        let client = builder("client").start().await.unwrap();
                        let miner: ActorRef<Miner> = client.lookup(server.address(), "miner").await.unwrap();
                        for _ in 0..short_calls {
                            miner.dig(Duration::ZERO).await.unwrap();
                        }
                        let time = Limits::default().silence_max + Duration::from_secs(2);
                        assert_eq!(miner.dig(time).timeout(10 * time).await, Ok(()), "{scheme} {is_cloned}");
                        assert_eq!(miner.dig(Duration::ZERO).await, Ok(()));
                    });
                });
            }
        });
        assert_eq!(log.lines(&["WARN", "has blocked a worker", "Miner::dig", "blocking()"]).len(), 1);
    });
}
