//! Which errors are held against a server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use distributed_actor::{
    ActorRef, Node, distributed_actor,
    error::{Code, Coded, ErrorPolicy},
    intercept::{Intercepted, Rejection},
};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::MS;

#[derive(Debug, Serialize, Deserialize)]
struct Stated(Code);

impl Coded for Stated {
    fn code(&self) -> Code {
        self.0
    }
}

#[derive(Clone)]
struct Shelf(Option<Code>);

#[distributed_actor]
impl Shelf {
    #[distributed]
    async fn take(&self) -> Result<(), Stated> {
        sleep(5 * MS).await;
        self.0.map_or(Ok(()), |code| Err(Stated(code)))
    }
}

/// Returns the share of the calls that fail, if one of three servers answers each with this code.
async fn share_of_failures(code: Code, policy: ErrorPolicy) -> f64 {
    let mut servers = Vec::new();
    for is_odd in [true, false, false] {
        let limit = move |mut call: Intercepted| async move {
            if is_odd && code == Code::ResourceExhausted {
                return Err(Rejection::too_many(Duration::from_secs(1)));
            }
            Ok(call.run().await)
        };
        let server = Node::builder().listen("mem://?").intercept(limit).errors(policy.clone()).start().await.unwrap();
        server.register("shelf", &server.spawn_cloned(Shelf(is_odd.then_some(code)))).unwrap();
        servers.push(server);
    }
    let client = Node::builder().start().await.unwrap();
    let addresses: Vec<_> = servers.iter().map(|server| server.address().clone()).collect();
    let shelf: ActorRef<Shelf> = client.replicas(addresses, "shelf").unwrap();
    let failures = Arc::new(AtomicUsize::new(0));
    join_all((0..12).map(async |_| {
        for _ in 0..200 {
            failures.fetch_add(shelf.take().await.is_err().into(), SeqCst);
        }
    }))
    .await;
    failures.load(SeqCst) as f64 / 2400.0
}

#[tokio::test(start_paused = true)]
async fn a_fault_and_a_rate_limit_are_held_against_a_server_and_a_quiet_code_is_not() {
    for (code, shares) in [(Code::NotFound, 0.3..0.37), (Code::Internal, 0.0..0.1), (Code::ResourceExhausted, 0.0..0.1)]
    {
        for policy in [ErrorPolicy::default(), ErrorPolicy::None] {
            let share = share_of_failures(code, policy).await;
            assert!(shares.contains(&share), "{code}: {share}");
        }
    }
}
