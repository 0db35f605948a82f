//! An error shows a guest no address of a backend.

use std::time::Duration;

use distributed_actor::{
    ActorRef, CallError, Context, Delegated, Node, Outcome, Streaming, SystemError, distributed_actor,
};
use futures::stream;
use serde::{Deserialize, Serialize};

use super::Shelf;

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
enum OrderError {
    #[error(transparent)]
    Backend(CallError),
}

/// Each of its methods fails with the error of its backend.
struct Front {
    backend: ActorRef<Shelf>,
}

impl Front {
    async fn failure(&self) -> CallError {
        self.backend.bump().timeout(Duration::from_millis(100)).await.unwrap_err()
    }
}

#[distributed_actor]
impl Front {
    #[distributed]
    fn delegated(&self) -> Delegated<u32> {
        Delegated::to(self.backend.bump().timeout(Duration::from_millis(100)))
    }

    #[distributed]
    async fn nested(&self) -> Result<(), CallError> {
        Err(self.failure().await)
    }

    #[distributed]
    async fn nested_with_own(&self) -> Result<(), CallError<String>> {
        Err(CallError::System(self.failure().await.into()))
    }

    #[distributed]
    async fn wrapped(&self) -> Result<(), OrderError> {
        Err(OrderError::Backend(self.failure().await))
    }

    #[distributed]
    async fn streamed(&self) -> Streaming<u32> {
        Streaming::from_results(stream::iter([Err::<u32, _>(self.failure().await)]))
    }

    #[distributed]
    async fn give_up(&self, #[ctx] ctx: &Context<Self>) {
        ctx.fail(self.failure().await);
    }

    #[distributed]
    fn load(&self) -> anyhow::Result<()> {
        Err(anyhow::anyhow!("no route to secret").context("the order cannot be loaded"))
    }

    #[distributed]
    async fn load_at(&self, other: ActorRef<Front>) -> anyhow::Result<()> {
        Ok(other.load().await?)
    }

    #[distributed]
    fn fail_with(&self, is_store: bool) -> anyhow::Result<()> {
        let (why, outcome) = ("no route to secret".into(), Outcome::Unknown);
        let name = "load".into();
        Err(if is_store {
            SystemError::Storage { actor: name, why, outcome }.into()
        } else {
            CallError::<String>::System(SystemError::Service { method: name, why, outcome }).into()
        })
    }

    #[distributed]
    fn mirror(&self, errors: Vec<SystemError>) -> Vec<SystemError> {
        errors
    }
}

/// Returns a server and its client, and the client's reference to a front whose backend is down.
async fn front(is_guest: bool) -> ([Node; 2], ActorRef<Front>) {
    let network = actor_testkit::Network::seeded(1);
    let server = network.node_with(|node| if is_guest { node.guests() } else { node }).await;
    let backend = server.service("sim://secret", "backend").unwrap();
    server.register("front", &server.spawn(Front { backend })).unwrap();
    let client = network.node().await;
    let front = client.lookup(server.address(), "front").await.unwrap();
    ([server, client], front)
}

#[tokio::test(start_paused = true)]
async fn the_failure_of_a_backend_shows_its_address_to_a_trusted_peer_and_not_to_a_guest() {
    for is_guest in [true, false] {
        let (_nodes, front) = front(is_guest).await;
        let end = front.terminated();
        let delegated = SystemError::from(front.delegated().await.unwrap_err());
        assert_eq!(delegated.outcome(), Outcome::Executed);
        let mut texts = vec![
            format!("{delegated:?}"),
            format!("{:?}", front.nested().await),
            format!("{:?}", front.nested_with_own().await),
            format!("{:?}", front.wrapped().await),
            format!("{:?}", front.streamed().await.unwrap().next().await),
        ];
        front.give_up().await.unwrap();
        texts.push(format!("{:?}", end.await));
        for text in texts {
            assert!(text.contains("cannot connect to") || text.contains("Connect {"), "{text}");
            assert_eq!(text.contains("secret"), !is_guest, "{text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_keeps_its_kind_and_its_outcome_for_a_guest_and_a_refusal_keeps_its_reason() {
    let (_nodes, front) = front(true).await;
    let outcome = Outcome::Unknown;
    let errors = vec![
        SystemError::Storage { actor: "Account/anna".into(), why: "secret:5432 is down".into(), outcome },
        SystemError::Service { method: "pay".into(), why: "no route to secret".into(), outcome },
        SystemError::Unauthorized { why: "tls://secret:1: the certificate is not for `secret`".into() },
        SystemError::BadAddress { address: "quic://secret:1".into(), why: "no transport".into() },
        SystemError::StartFailed { why: "cannot connect to unix:///run/secret: refused".into() },
    ];
    let shown = front.mirror(errors.clone()).await.unwrap();
    assert_eq!(shown.len(), errors.len());
    for (error, shown) in errors.iter().zip(shown) {
        assert_eq!((shown.variant_name(), shown.outcome()), (error.variant_name(), error.outcome()));
        assert!(!shown.to_string().contains("secret"), "{shown}");
    }
    let for_guests = vec![
        SystemError::Unauthorized { why: "log in at https://shop.example".into() },
        SystemError::Opaque { text: "sold out".into() },
    ];
    assert_eq!(front.mirror(for_guests.clone()).await, Ok(for_guests));
}

#[test]
fn a_guest_gets_the_outermost_text_of_an_error_that_cannot_be_encoded_and_the_log_has_the_rest() {
    actor_testkit::in_own_process(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let log = actor_testkit::CapturedLog::start();
            let whole = "the order cannot be loaded: no route to secret";
            for (is_guest, expected, lines) in [(false, whole, 1), (true, "the order cannot be loaded", 2)] {
                let (_nodes, front) = front(is_guest).await;
                for _ in 0..2 {
                    let Err(CallError::Actor(error)) = front.load().await else {
                        panic!("expected the method's error")
                    };
                    assert_eq!(format!("{error:#}"), expected);
                }
                assert_eq!(log.lines(&["WARN", "load", whole]).len(), lines);
            }
        });
    });
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_nested_call_in_the_outermost_text_shows_a_guest_no_cause_and_no_reason() {
    for is_guest in [true, false] {
        let ([server, client], front) = front(is_guest).await;
        let backend = server.service("sim://secret", "backend").unwrap();
        server.register("other", &server.spawn(Front { backend })).unwrap();
        let other = client.lookup(server.address(), "other").await.unwrap();
        for result in [front.load_at(other).await, front.fail_with(true).await, front.fail_with(false).await] {
            let text = result.unwrap_err().to_string();
            assert!(text.contains("load"), "{text}");
            assert_eq!(text.contains("secret"), !is_guest, "{text}");
        }
    }
}

#[test]
fn a_guests_call_of_a_living_actor_that_it_was_not_given_is_logged_once() {
    actor_testkit::in_own_process(|| {
        actor_testkit::alone_in_virtual_time(async {
            let log = actor_testkit::CapturedLog::start();
            let ([server, client], _front) = front(true).await;
            let ended = server.spawn(Shelf::default());
            ended.stop().await;
            let living = server.spawn(Shelf::default());
            for (shelf, lines) in [(&ended, 0), (&living, 1), (&living, 1)] {
                ActorRef::<Shelf>::resolve(&client, *shelf.id()).unwrap().bump().await.unwrap_err();
                assert_eq!(log.lines(&["WARN", "was not given", "`NodeBuilder::trust`"]).len(), lines);
            }
        });
    });
}
