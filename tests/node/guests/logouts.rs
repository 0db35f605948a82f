//! A logout ends the streams of a user with a token, and keeps the connection.

use std::{assert_matches, time::Duration};

use distributed_actor::{
    ActorRef, Node, NodeBuilder, Streaming, SystemError, distributed_actor, error::Code, intercept::Intercepted,
};
use futures::{StreamExt as _, stream};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

fn ticks() -> Streaming<u32> {
    Streaming::new(stream::repeat(1).then(async |tick| {
        sleep(SECOND).await;
        tick
    }))
}

#[derive(Clone)]
struct Clock;

#[distributed_actor]
impl Clock {
    #[distributed]
    async fn ticks(&self, after: Duration) -> Streaming<u32> {
        sleep(after).await;
        ticks()
    }

    #[distributed]
    fn nested(&self) -> Streaming<Streaming<u32>> {
        Streaming::from_iter([ticks()])
    }

    #[distributed]
    async fn upload(&self, mut ticks: Streaming<u32>) -> Option<Code> {
        loop {
            if let Err(error) = ticks.next().await? {
                return Some(error.code());
            }
        }
    }
}

/// Each takes a token for its user's name.
const LOGINS: [fn(NodeBuilder) -> NodeBuilder; 2] = [
    |node| node.admit(|call| call.credential().map(|user| call.user(user)).ok_or("log in first")),
    |node| {
        node.intercept(async |mut call: Intercepted| {
            let user = call.credential().unwrap().to_owned();
            call.set_user(user);
            Ok(call.run().await)
        })
    },
];

/// Returns a server, and the references of Anna and Ben, who share a connection.
async fn start(builder: NodeBuilder) -> (Node, [ActorRef<Clock>; 2]) {
    let server = builder.listen("mem://?").start().await.unwrap();
    server.register("clock", &server.spawn_cloned(Clock)).unwrap();
    let client = Node::builder().start().await.unwrap();
    let clock = client.service(server.address(), "clock").unwrap();
    (server, ["anna", "ben"].map(|user| ActorRef::with_credential(&clock, user)))
}

async fn end_of(stream: Streaming<u32>) -> Option<Code> {
    let errors = stream.take(100).filter_map(async |item| item.err());
    errors.boxed().next().await.as_ref().map(SystemError::code)
}

#[tokio::test(start_paused = true)]
async fn a_logout_ends_the_streams_of_a_token_in_both_directions_and_no_others() {
    for login in LOGINS {
        let (server, [anna, ben]) = start(login(Node::builder())).await;
        let download = anna.ticks(Duration::ZERO).await.unwrap();
        let nested = anna.nested().await.unwrap().next().await.unwrap().unwrap();
        let bens = ben.ticks(Duration::ZERO).await.unwrap();
        let log_out = async {
            sleep(3 * SECOND).await;
            server.dismiss_user("anna")
        };
        assert_eq!(tokio::join!(anna.upload(ticks()), log_out), (Ok(Some(Code::Unauthenticated)), 3));
        assert_eq!([end_of(download).await, end_of(nested).await], [Some(Code::Unauthenticated); 2]);
        assert_eq!(end_of(bens).await, None);

        // She logs in again.
        assert_eq!(end_of(anna.ticks(Duration::ZERO).await.unwrap()).await, None);
        sleep(2 * SECOND).await;
        assert_eq!([server.dismiss_user("anna"), server.dismiss_user("ben")], [0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_logout_ends_the_stream_of_a_call_that_waits_in_its_login_or_in_its_method() {
    let slow_login = Node::builder().intercept(async |mut call: Intercepted| {
        sleep(2 * SECOND).await;
        call.set_user("anna");
        Ok(call.run().await)
    });
    let (server, [anna, _]) = start(slow_login).await;
    for logout_after in [SECOND, 3 * SECOND] {
        let log_out = async {
            sleep(logout_after).await;
            server.dismiss_user("anna");
            // Later logouts do not displace hers.
            for other in 0..20_000 {
                server.dismiss_user(&format!("user {other}"));
            }
        };
        let (ticks, ()) = tokio::join!(anna.ticks(2 * SECOND), log_out);
        assert_matches!(ticks.unwrap().next().await, Some(Err(SystemError::Unauthorized { .. })));
    }
}
