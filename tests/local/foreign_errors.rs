//! Methods whose errors cannot be encoded, or come from nested calls. Each is called locally and from another node.

use std::{error::Error, fmt, io, time::Duration};

use actor_testkit::Network;
use anyhow::Context as _;
use distributed_actor::{
    ActorRef, CallError, Delegated, Node, Outcome, SystemError, TextError, distributed_actor, system::Callable,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error("cannot load")]
    Io(#[from] io::Error),
}

/// Implements only `Display`.
struct Shrug;

impl fmt::Display for Shrug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("no idea")
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("{0} are missing")]
struct Missing(u64);

mod own {
    pub(super) type Result<T> = std::result::Result<T, super::Missing>;
}

/// An alias whose error depends on its argument, which has a bound.
mod keyed {
    pub(super) trait Key {}

    impl Key for char {}

    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    pub(super) struct Unknown<K: Key>(pub(super) K);

    pub(super) type Result<K> = std::result::Result<K, Unknown<K>>;
}

struct Index<K>(std::marker::PhantomData<K>);

#[distributed_actor]
impl<K: keyed::Key + Send + Serialize + DeserializeOwned + 'static> Index<K> {
    #[distributed]
    fn find(&self, key: K) -> keyed::Result<K> {
        Err(keyed::Unknown(key))
    }
}

/// An alias that names associated types of its argument.
mod parsed {
    pub(super) type Result<P> = std::result::Result<<P as Parser>::Value, <P as Parser>::Fault>;

    pub(super) trait Parser: Send + 'static {
        type Value: Send + serde::Serialize + serde::de::DeserializeOwned;
        type Fault: Send + serde::Serialize + serde::de::DeserializeOwned;

        fn parse(&self) -> Result<Self>;
    }

    impl Parser for char {
        type Value = u32;
        type Fault = char;

        fn parse(&self) -> Result<Self> {
            self.to_digit(10).ok_or(*self)
        }
    }
}

struct Parsing<P>(P);

#[distributed_actor]
impl<P> Parsing<P>
where
    P: parsed::Parser,
{
    #[distributed]
    fn parse(&self) -> parsed::Result<P> {
        self.0.parse()
    }
}

fn no_file<T>() -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::NotFound, "no such file"))
}

fn load<T>() -> Result<T, LoadError> {
    Ok(no_file()?)
}

struct Disk;

#[distributed_actor]
impl Disk {
    #[distributed(spawn)]
    async fn mount(works: bool) -> anyhow::Result<Self> {
        if works { Ok(Self) } else { load().context("cannot mount") }
    }

    #[distributed(spawn)]
    fn open() -> Result<Self, LoadError> {
        load()
    }

    #[distributed]
    async fn any(&self, works: bool) -> anyhow::Result<u8> {
        if works { Ok(1) } else { load().context("cannot start") }
    }

    #[distributed]
    fn report(&self) -> eyre::Result<()> {
        Ok(load()?)
    }

    #[distributed]
    fn boxed(&self) -> Result<(), Box<dyn Error + Send + Sync>> {
        Ok(load()?)
    }

    #[distributed]
    async fn unsendable(&self) -> Result<(), Box<dyn Error>> {
        Ok(load()?)
    }

    #[distributed]
    fn io(&self) -> io::Result<()> {
        no_file()
    }

    #[distributed]
    fn own(&self) -> Result<(), LoadError> {
        load()
    }

    #[distributed]
    fn shrug(&self) -> Result<(), Shrug> {
        Err(Shrug)
    }

    #[distributed]
    fn later(&self) -> Delegated<Result<(), LoadError>> {
        Delegated::new(async { load() })
    }

    #[distributed]
    fn passed(&self, other: ActorRef<Self>) -> Delegated<io::Result<()>> {
        Delegated::to(other.io())
    }

    #[distributed]
    fn encodable(&self) -> own::Result<u8> {
        Err(Missing(2))
    }

    #[distributed]
    fn system_error(&self) -> Result<(), SystemError> {
        Err(SystemError::ShuttingDown)
    }

    #[distributed]
    fn plain(&self) {}

    #[distributed]
    async fn nested(&self, other: ActorRef<Self>) -> Result<u8, CallError<Missing>> {
        other.encodable().await
    }

    #[distributed]
    async fn nested_twice(&self, other: ActorRef<Self>, last: ActorRef<Self>) -> Result<u8, CallError<Missing>> {
        other.nested(last).await.map_err(CallError::flatten)
    }

    #[distributed]
    async fn nested_late(&self, other: ActorRef<Self>) -> Result<(), CallError> {
        other.plain().timeout(Duration::ZERO).await
    }

    #[distributed]
    async fn nested_io(&self, other: ActorRef<Self>) -> Result<(), CallError<io::Error>> {
        other.io().await
    }

    #[distributed]
    async fn nested_any(&self, other: ActorRef<Self>) -> Result<u8, CallError<anyhow::Error>> {
        other.any(false).await
    }
}

#[distributed_actor]
trait Read {
    async fn read(&self) -> anyhow::Result<u8>;
    fn load(&self) -> Result<u8, LoadError>;
}

#[distributed_actor]
impl Read for Disk {
    async fn read(&self) -> anyhow::Result<u8> {
        Ok(load()?)
    }

    fn load(&self) -> Result<u8, LoadError> {
        load()
    }
}

struct Shelf<T>(Option<T>);

#[distributed_actor]
impl<T: Send + Serialize + DeserializeOwned + 'static> Shelf<T> {
    #[distributed]
    fn take(&mut self) -> anyhow::Result<T> {
        self.0.take().context("it is empty")
    }

    #[distributed]
    fn load(&self) -> Result<T, LoadError> {
        load()
    }

    #[distributed]
    fn encodable(&self) -> own::Result<T> {
        Err(Missing(1))
    }

    #[distributed]
    fn nested(&self) -> Result<(), CallError<T>> {
        Err(SystemError::ShuttingDown.into())
    }
}

fn here_and_there<A: ?Sized + Callable<System = Node> + 'static>(node: &Node, actor: ActorRef<A>) -> [ActorRef<A>; 2] {
    [node.resolve(actor.id()).unwrap(), actor]
}

/// Returns the method's own error.
fn own<T: fmt::Debug, E: fmt::Debug>(result: Result<T, CallError<E>>) -> E {
    match result {
        Err(CallError::Actor(error)) => error,
        other => panic!("{other:?}"),
    }
}

fn texts(error: &(dyn Error + 'static)) -> Vec<String> {
    std::iter::successors(Some(error), |&error| error.source()).map(ToString::to_string).collect()
}

const LOAD: [&str; 2] = ["cannot load", "no such file"];

#[tokio::test(start_paused = true)]
async fn an_error_that_cannot_be_encoded_arrives_as_its_text_and_causes() {
    let [server, client] = Network::seeded(1).nodes().await;
    for disk in here_and_there(&client, server.spawn(Disk)) {
        assert_eq!(disk.any(true).await.unwrap(), 1);
        let any: anyhow::Error = own(disk.any(false).await);
        assert_eq!(texts(any.as_ref()), ["cannot start", "cannot load", "no such file"]);
        assert_eq!(any.downcast_ref::<TextError>().unwrap().io_kind(), Some(io::ErrorKind::NotFound));
        let report: eyre::Report = own(disk.report().await);
        assert_eq!(texts(report.as_ref()), LOAD);
        let boxed: Box<dyn Error + Send + Sync> = own(disk.boxed().await);
        assert_eq!(texts(&*boxed), LOAD);
        for error in [own(disk.io().await), own(disk.passed(server.spawn(Disk)).await)] {
            assert_eq!((error.kind(), texts(&error)), (io::ErrorKind::NotFound, vec!["no such file".into()]));
        }
        for error in [own(disk.own().await), own(disk.unsendable().await), own(disk.later().await)] {
            assert_eq!(texts(&error), LOAD);
            assert_eq!(error.io_kind(), Some(io::ErrorKind::NotFound));
        }
        assert_eq!(own(disk.shrug().await), TextError::new("no idea"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_that_can_be_encoded_keeps_its_type_and_value() {
    let [server, client] = Network::seeded(2).nodes().await;
    for disk in here_and_there(&client, server.spawn(Disk)) {
        assert_eq!(own(disk.encodable().await), Missing(2));
        // The method has run.
        assert_eq!(own(disk.system_error().await), SystemError::Opaque { text: "the node is shutting down".into() });
    }
    let index = server.spawn(Index(std::marker::PhantomData));
    assert_eq!(own(index.find('a').await), keyed::Unknown('a'));
    assert_eq!(server.spawn(Parsing('7')).parse().await.unwrap(), 7);
    assert_eq!(own(server.spawn(Parsing('x')).parse().await), 'x');
}

#[tokio::test(start_paused = true)]
async fn constructors_protocols_and_generic_actors_return_such_errors_too() {
    let [server, client] = Network::seeded(3).nodes().await;
    for node in [&client, &server] {
        let error = own(node.spawn_on(server.id(), Disk::spawn_mount(false)).await);
        assert_eq!(format!("{error:#}"), "cannot mount: cannot load: no such file");
        assert_eq!(texts(&own(node.spawn_on(server.id(), Disk::spawn_open()).await)), LOAD);
        let disk: ActorRef<dyn Read> = node.spawn_on(server.id(), Disk::spawn_mount(true)).await.unwrap().into();
        assert_eq!(texts(own(disk.read().await).as_ref()), LOAD);
        assert_eq!(texts(&own(disk.load().await)), LOAD);
        let kept = server.spawn(Shelf(Some(4_u8)));
        let shelf = node.resolve::<Shelf<u8>>(kept.id()).unwrap();
        assert_eq!(shelf.take().await.unwrap(), 4);
        assert_eq!(own(shelf.take().await).to_string(), "it is empty");
        assert_eq!(texts(&own(shelf.load().await)), LOAD);
        assert_eq!(own(shelf.encodable().await), Missing(1));
        assert_eq!(outcome(own(shelf.nested().await)), Outcome::Executed);
    }
}

fn outcome<E: fmt::Debug>(error: CallError<E>) -> Outcome {
    match error {
        CallError::System(error) => error.outcome(),
        CallError::Actor(error) => panic!("{error:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_nested_call_never_says_that_the_method_did_not_run() {
    let [server, client] = Network::seeded(4).nodes().await;
    let [middle, alive, ended] = [(); 3].map(|()| server.spawn(Disk));
    ended.stop().await;
    assert_eq!(outcome(ended.plain().await.unwrap_err()), Outcome::NotExecuted);
    for disk in here_and_there(&client, server.spawn(Disk)) {
        assert_eq!(own(disk.nested(alive.clone()).await), CallError::Actor(Missing(2)));
        assert_eq!(own(disk.nested_twice(middle.clone(), alive.clone()).await), CallError::Actor(Missing(2)));
        assert_eq!(own::<(), _>(Err(own(disk.nested_io(alive.clone()).await))).kind(), io::ErrorKind::NotFound);
        assert_eq!(own::<(), _>(Err(own(disk.nested_any(alive.clone()).await))).chain().count(), 3);
        for outcome in [
            outcome(own(disk.nested(ended.clone()).await)),
            outcome(own(disk.nested_twice(middle.clone(), ended.clone()).await)),
            outcome(own(disk.nested_twice(ended.clone(), alive.clone()).await)),
            outcome(own(disk.nested_io(ended.clone()).await)),
            outcome(own(disk.nested_any(ended.clone()).await)),
            outcome(own(disk.nested_late(alive.clone()).await)),
        ] {
            assert_ne!(outcome, Outcome::NotExecuted);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_question_mark_keeps_the_causes() {
    async fn with_anyhow(disk: &ActorRef<Disk>) -> anyhow::Result<u8> {
        Ok(disk.any(false).await?)
    }
    async fn with_a_box(disk: &ActorRef<Disk>) -> Result<(), Box<dyn Error>> {
        Ok(disk.own().await?)
    }
    let [server, client] = Network::seeded(5).nodes().await;
    for disk in here_and_there(&client, server.spawn(Disk)) {
        assert_eq!(with_anyhow(&disk).await.unwrap_err().to_string(), "cannot start: cannot load: no such file");
        assert_eq!(with_a_box(&disk).await.unwrap_err().to_string(), "cannot load: no such file");
    }
}

#[test]
fn a_long_chain_of_causes_keeps_its_root_and_a_cycle_ends() {
    #[derive(Debug)]
    struct Cycle;
    impl fmt::Display for Cycle {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("again")
        }
    }
    impl Error for Cycle {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(self)
        }
    }
    let long = (0..300).fold(anyhow::anyhow!("root"), anyhow::Error::context);
    let kept = texts(&TextError::of(long.as_ref()));
    assert_eq!((kept.len(), &*kept[0], &*kept[128]), (129, "299", "root"));
    assert_eq!(texts(&TextError::of(&Cycle)).len(), 129);
    let sent = serde_json::json!({ "text": "a", "causes": vec!["b"; 100_000], "io_kind": "OfALaterRust" });
    let received: TextError = serde_json::from_value(sent).unwrap();
    assert_eq!((texts(&received).len(), received.io_kind()), (129, Some(io::ErrorKind::Other)));
}
