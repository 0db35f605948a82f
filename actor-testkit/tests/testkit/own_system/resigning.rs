//! An actor that loses its last reference keeps its id until its `Drop` has ended.

use std::{sync::OnceLock, thread};

use distributed_actor::system::{shutdown, spawn_cloned, spawn_pool};
use tokio::{runtime::Builder, task::yield_now};

use super::*;

/// Long enough for another thread to resign the id too early.
const DROP_TIME: Duration = Duration::from_millis(20);

/// A part of an actor's state. Its `Drop` reports whether the station still has the actor's id.
#[derive(Clone)]
struct Witness {
    station: Station,
    id: Arc<OnceLock<ActorId>>,
    had_id: mpsc::UnboundedSender<bool>,
}

impl Drop for Witness {
    fn drop(&mut self) {
        let Some(id) = self.id.get() else { return };
        thread::sleep(DROP_TIME);
        let _ = self.had_id.send(self.station.actors.lock().unwrap().contains_key(id));
    }
}

#[derive(Clone)]
struct Plain(Witness);

#[distributed_actor(system = Station)]
impl Plain {
    #[distributed]
    fn nothing(&self) {}
}

struct Hooked(Witness);

#[distributed_actor(system = Station)]
impl Hooked {
    #[on_stop]
    async fn leave(&mut self) {
        yield_now().await;
    }

    #[distributed]
    fn nothing(&self) {}
}

#[derive(Clone, Copy, Debug)]
enum Release {
    InRuntime,
    OnPlainThread,
}

/// An actor whose last reference was just dropped.
struct Released {
    station: Station,
    had_id: mpsc::UnboundedReceiver<bool>,
    case: String,
}

type Start<A> = fn(&Station, Witness) -> ActorRef<A>;

fn in_each_case<A: DistributedActor<System = Station>>(start: Start<A>, check: impl AsyncFn(Released)) {
    for mut builder in [Builder::new_current_thread(), Builder::new_multi_thread()] {
        let runtime = builder.worker_threads(2).enable_all().build().unwrap();
        let _entered = runtime.enter();
        for release in [Release::InRuntime, Release::OnPlainThread] {
            let station = Station::new();
            let id = Arc::new(OnceLock::new());
            let (report, had_id) = mpsc::unbounded_channel();
            let actor = start(&station, Witness { station: station.clone(), id: id.clone(), had_id: report });
            id.set(*actor.id()).unwrap();
            let case = format!("{:?}, {release:?}", runtime.handle().runtime_flavor());
            let run = async {
                match release {
                    Release::InRuntime => drop(actor),
                    Release::OnPlainThread => thread::spawn(|| drop(actor)).join().unwrap(),
                }
                check(Released { station, had_id, case: case.clone() }).await;
            };
            assert!(runtime.block_on(timeout(HUNG_AFTER, run)).is_ok(), "{case} hangs");
        }
    }
}

async fn resigns_after_drop(mut actor: Released) {
    while let Some(had_id) = actor.had_id.recv().await {
        assert!(had_id, "{}", actor.case);
    }
    while !actor.station.actors.lock().unwrap().is_empty() {
        yield_now().await;
    }
}

async fn shutdown_waits(actor: Released) {
    let actors = actor.station.actors.clone();
    shutdown(&actor.station, Duration::from_secs(10), move || actors.lock().unwrap().values().cloned().collect()).await;
    assert!(actor.had_id.is_closed(), "{}", actor.case);
}

macro_rules! kinds {
    ($($kind:ident: $start:expr;)*) => {$(
        mod $kind {
            use super::*;

            #[test]
            fn the_id_is_resigned_after_the_drop() {
                in_each_case($start, resigns_after_drop);
            }

            #[test]
            fn a_shutdown_waits_for_the_drop() {
                in_each_case($start, shutdown_waits);
            }
        }
    )*};
}

kinds! {
    plain: |station, witness| spawn(station, Plain(witness));
    with_hook: |station, witness| spawn(station, Hooked(witness));
    pool: |station, witness| pool_of(station, vec![Plain(witness.clone()), Plain(witness)]);
    pool_with_hook: |station, witness| pool_of(station, vec![Hooked(witness.clone()), Hooked(witness)]);
    cloned_server: |station, witness| spawn_cloned(station, Plain(witness));
}

/// Spawns a pool whose constructor keeps no witness of its own.
fn pool_of<A: DistributedActor<System = Station>>(station: &Station, workers: Vec<A>) -> ActorRef<A> {
    let count = workers.len();
    let workers = Mutex::new(workers);
    spawn_pool(station, count, move || workers.lock().unwrap().pop().unwrap())
}

/// Runs a closure in its `Drop`.
struct Last(Box<dyn FnMut() + Send>);

#[distributed_actor(system = Station)]
impl Last {}

impl Drop for Last {
    fn drop(&mut self) {
        (self.0)();
    }
}

struct Waver(std::sync::mpsc::Sender<()>);

#[distributed_actor(system = Station)]
impl Waver {
    #[on_stop]
    fn wave(&mut self) {
        let _ = self.0.send(());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_blocked_drop_does_not_hold_up_the_hook_of_another_actor() {
    let station = Station::new();
    let (wave, waved) = std::sync::mpsc::channel();
    let (report, mut saw_hook) = mpsc::unbounded_channel();
    let _waver = spawn(&station, Waver(wave));
    drop(spawn(&station, Last(Box::new(move || report.send(waved.recv_timeout(HUNG_AFTER)).unwrap()))));
    let actors = station.actors.clone();
    shutdown(&station, Duration::ZERO, move || actors.lock().unwrap().values().cloned().collect()).await;
    assert_eq!(saw_hook.recv().await, Some(Ok(())));
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_drops_many_released_actors() {
    let station = Station::new();
    let released: Vec<_> = (0..50_000).map(|_| spawn(&station, Last(Box::new(|| ())))).collect();
    drop(released);
    let actors = station.actors.clone();
    shutdown(&station, Duration::from_secs(1), move || actors.lock().unwrap().values().cloned().collect()).await;
    assert_eq!(station.actors.lock().unwrap().len(), 0);
}
