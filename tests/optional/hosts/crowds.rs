//! Many clients that dial at the same time.

use distributed_actor::ActorRef;
use futures::future::join_all;
use tokio::time::sleep;

use super::{
    SECOND,
    host::{Host, signal},
};
use crate::support::Worker;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces: see .ci/hosts"]
async fn three_hundred_clients_reach_a_busy_server_which_drops_no_packet() {
    for scheme in ["tcp", "tls", "quic"] {
        let host = Host::new(scheme, scheme.into()).await;
        let server = host.serve().await;
        let mut clients = Vec::new();
        for _ in 0..300 {
            clients.push(host.builder().start().await.unwrap());
        }
        signal("-STOP", &server).await;
        let calls = clients.iter().map(async |client| {
            let worker: ActorRef<Worker> = client.lookup(host.address(), "worker").await.unwrap();
            assert_eq!(worker.halve(2).await, Ok(1), "{scheme}");
        });
        tokio::join!(join_all(calls), async {
            sleep(SECOND / 2).await;
            signal("-CONT", &server).await;
        });
        assert_eq!(host.overflows().await, 0, "{scheme}");
    }
}
