//! The habits of programs that come from tarpc, actix and kameo.

use std::{
    error::Error,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, ExitReason, Limits, Node, SpawnOptions, SystemError, distributed_actor, error::Never,
};
use serde::{Deserialize, Serialize};

const DAY: Duration = Duration::from_hours(24);

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("no such user")]
struct NotFound;

#[derive(Clone)]
struct Api {
    database: Arc<[&'static str]>,
}

#[distributed_actor]
impl Api {
    #[distributed]
    async fn user(&self, id: usize, time: Duration) -> Result<String, NotFound> {
        tokio::time::sleep(time).await;
        self.database.get(id - 1).map(ToString::to_string).ok_or(NotFound)
    }

    #[distributed]
    fn sorted(&self, mut paths: Vec<String>) -> Vec<String> {
        paths.retain(|path| !self.database.contains(&&**path));
        paths.sort();
        paths
    }
}

async fn serve(nodes: &[Node; 2]) -> ActorRef<Api> {
    nodes[0].register("api", &nodes[0].spawn_cloned(Api { database: ["admin"].into() })).unwrap();
    nodes[1].lookup(nodes[0].address(), "api").await.unwrap()
}

#[derive(Debug, thiserror::Error)]
enum AppError {
    #[error(transparent)]
    User(#[from] NotFound),
    #[error(transparent)]
    Save(#[from] SaveError),
    #[error(transparent)]
    Never(#[from] Never),
    #[error(transparent)]
    System(SystemError),
}

impl<E: Into<AppError>> From<CallError<E>> for AppError {
    fn from(error: CallError<E>) -> Self {
        match error {
            CallError::Actor(error) => error.into(),
            CallError::System(error) => Self::System(error),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn calls_run_at_once_and_a_panic_fails_one_of_them() -> Result<(), AppError> {
    let nodes = Network::seeded(1).nodes().await;
    let time = Duration::from_secs(6);
    let api = serve(&nodes).await;
    let (panicked, found, missing) = tokio::join!(api.user(0, time), api.user(1, time), api.user(2, time));
    assert!(panicked.unwrap_err().to_string().contains("panicked"));
    assert_eq!((found?, missing), ("admin".into(), Err(CallError::Actor(NotFound))));
    assert_eq!(api.sorted(Vec::new()).await?.len(), 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn calls_may_have_no_deadline() {
    let network = Network::seeded(1);
    let node = || network.node_with(|builder| builder.call_timeout(Duration::MAX));
    let nodes = [node().await, node().await];
    let remote = serve(&nodes).await;
    assert!(remote.user(1, DAY / 12).await.is_ok());
    nodes[1].shutdown().await;
    assert!(nodes[0].resolve::<Api>(remote.id()).unwrap().user(1, DAY / 12).await.is_ok());
}

#[tokio::test]
async fn raising_the_length_of_a_message_is_enough() {
    let mut limits = Limits::default();
    limits.message_length_max = 64 << 20;
    let node = || Node::builder().listen("mem://?").limits(limits.clone()).call_timeout(DAY).start();
    let nodes = [node().await.unwrap(), node().await.unwrap()];
    let api = serve(&nodes).await;
    let paths = vec!["a".repeat(6500); 10_000];
    let sorted = futures::future::join_all((0..3).map(|_| api.sorted(paths.clone()))).await;
    assert!(sorted.into_iter().all(|sorted| sorted.unwrap() == paths));
}

#[distributed_actor]
trait Takes<T> {
    async fn take(&mut self, value: T);
}

#[derive(Default)]
struct Console {
    lines: usize,
    is_restored: Arc<AtomicBool>,
}

#[distributed_actor]
impl Console {
    #[local]
    fn show(&mut self, line: &str) -> usize {
        assert_ne!(line, "");
        self.lines += 1;
        self.lines
    }

    #[local]
    fn save(&mut self) -> Result<(), SaveError> {
        self.lines = 0;
        Err(SaveError(io::Error::other("the disk is full")))
    }

    #[on_stop(always)]
    fn restore_terminal(&mut self, reason: &ExitReason) {
        self.is_restored.store(!reason.is_normal(), SeqCst);
    }
}

#[distributed_actor]
impl Takes<u8> for Console {
    fn take(&mut self, value: u8) {
        self.lines += usize::from(value);
    }
}

#[tokio::test]
async fn a_mailbox_without_a_limit_loses_nothing() {
    let plain = Node::builder().start().await.unwrap();
    let node = Node::builder().unbounded_mailboxes().limits(Limits::default()).start().await.unwrap();
    for console in
        [plain.spawn_with(Console::default(), SpawnOptions::new().unbounded_mailbox()), node.spawn(Console::default())]
    {
        let sender = console.clone();
        std::thread::spawn(move || (0..50_000).for_each(|_| drop(sender.show("line").send()))).join().unwrap();
        assert_eq!(console.show("last").await, Ok(50_001));
    }
}

#[tokio::test]
async fn a_subscriber_that_panics_cleans_up_and_is_removed() {
    let node = Node::builder().start().await.unwrap();
    let is_restored = Arc::<AtomicBool>::default();
    let consoles =
        [Console { lines: 0, is_restored: is_restored.clone() }, Console::default()].map(|it| node.spawn(it));
    let mut subscribers: Vec<ActorRef<dyn Takes<u8>>> = consoles.iter().map(Into::into).collect();
    consoles[0].show("").await.unwrap_err();
    subscribers.retain(ActorRef::is_alive);
    for subscriber in subscribers {
        subscriber.take(7).await.unwrap();
    }
    consoles[0].terminated().await;
    assert_eq!((is_restored.load(SeqCst), consoles[1].show("line").await), (true, Ok(8)));
}

#[derive(Debug, thiserror::Error)]
#[error("cannot save")]
struct SaveError(#[source] io::Error);

#[tokio::test]
async fn the_question_mark_can_keep_the_causes() {
    let node = Node::builder().start().await.unwrap();
    let save = async || -> anyhow::Result<()> {
        Ok(node.spawn(Console::default()).save().await.map_err(CallError::with_causes)?)
    };
    assert_eq!(format!("{:#}", save().await.unwrap_err()), "cannot save: the disk is full");
    let own = AppError::from(node.spawn(Console::default()).save().await.unwrap_err());
    assert_eq!(own.source().unwrap().to_string(), "the disk is full");
    let nested: CallError<anyhow::Error> = CallError::Actor(save().await.unwrap_err());
    assert_eq!(nested.with_causes().source().unwrap().to_string(), "the disk is full");
    assert_eq!(CallError::<String>::Actor("a text".into()).with_causes().to_string(), "a text");
}
