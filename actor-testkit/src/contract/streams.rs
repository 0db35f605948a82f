//! Streams, which a system carries with its holds and `remote_pull`.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{SpawnOptions, SystemError, Terminated, spawn_with};
use actor_node::{Publisher, Streaming};
use futures_core::Stream;
use tokio::{sync::oneshot, time::sleep};

use super::{
    ProbeActor, SystemUnderTest,
    expect::{ProbeRef, probe, seen_from},
};

/// More items than one batch has.
const MANY: u64 = 1500;
/// How long a case waits to see that something does not happen.
const SHORT: Duration = Duration::from_millis(40);
/// More items than may wait for a reader, on a way of two hops.
const UNREAD_MAX: u64 = 10_000;

pub async fn another_system_cannot_stop_an_actor_that_is_local_only<T: SystemUnderTest>(subject: T) {
    if !T::CARRIES_STREAMS || !T::ENDS_ACTORS_REMOTELY {
        return;
    }
    let (near, far) = subject.pair().await;
    let actor = spawn_with(&near, SpawnOptions::new().local_only(), |_| ProbeActor::plain());
    assert_eq!(seen_from::<T>(&far, &actor).stop().await, Terminated::NoSuchActor);
    assert_eq!(actor.add(1).await.unwrap(), 1);
}

pub async fn a_stream_goes_there_and_back<T: SystemUnderTest>(subject: T) {
    let Some(echo) = Echo::of(&subject).await else { return };
    let numbers = echo.pass_on(Streaming::from_iter(0..MANY)).await;
    assert_eq!(read(numbers).await, Vec::from_iter((0..MANY).map(Ok)));
}

pub async fn an_empty_stream_ends<T: SystemUnderTest>(subject: T) {
    let Some(echo) = Echo::of(&subject).await else { return };
    let echoed = read(echo.pass_on(Streaming::from_iter([])).await).await;
    assert!(echoed.is_empty(), "an empty stream has arrived as {echoed:?}");
}

pub async fn an_item_does_not_wait_for_the_next_one<T: SystemUnderTest>(subject: T) {
    let Some(echo) = Echo::of(&subject).await else { return };
    let publisher = Publisher::new();
    let mut numbers = echo.pass_on(publisher.subscribe()).await;
    for number in 0..3 {
        publisher.publish(number);
        assert_eq!(numbers.next().await, Some(Ok(number)));
    }
    drop(publisher);
    assert_eq!(numbers.next().await, None);
}

pub async fn the_error_of_a_source_follows_its_items<T: SystemUnderTest>(subject: T) {
    let Some(echo) = Echo::of(&subject).await else { return };
    let (source, _taken, _dropped) = Numbers::failing_at(2);
    let failed = SystemError::Opaque { text: "no more numbers".into() };
    assert_eq!(read(echo.pass_on(source).await).await, [Ok(0), Ok(1), Err(failed)]);
}

pub async fn a_reader_slows_its_source_and_drops_it<T: SystemUnderTest>(subject: T) {
    let Some(echo) = Echo::of(&subject).await else { return };
    let (source, taken, dropped) = Numbers::failing_at(UNREAD_MAX);
    let mut numbers = echo.pass_on(source).await;
    assert_eq!(numbers.next().await, Some(Ok(0)));
    sleep(SHORT).await;
    assert!(taken.load(Relaxed) < UNREAD_MAX, "the source has run ahead of its reader");
    drop(numbers);
    assert!(dropped.await.is_err(), "nothing is ever sent");
}

pub async fn references_in_items_keep_their_actors_alive<T: SystemUnderTest>(subject: T) {
    if !T::CARRIES_STREAMS {
        return;
    }
    let (near, far) = subject.pair().await;
    let (actor, _control) = probe::<T>(&near);
    let hired = read(seen_from::<T>(&far, &actor).hire_many(3).await.unwrap().into_inner()).await;
    assert_eq!(hired.len(), 3);
    sleep(SHORT).await;
    for actor in hired {
        assert_eq!(actor.unwrap().add(1).await.unwrap(), 1);
    }
}

pub async fn a_stream_goes_over_three_systems<T: SystemUnderTest>(subject: T) {
    if !T::CARRIES_STREAMS {
        return;
    }
    let (first, second) = subject.pair().await;
    let third = subject.beyond(&second).await;
    let (origin, _control) = probe::<T>(&first);
    let (last, _control) = probe::<T>(&third);
    let numbers = seen_from::<T>(&second, &origin).add_and_stream().await.unwrap();
    // The second system can reach the third once that has called it.
    let (between, _control) = probe::<T>(&second);
    seen_from::<T>(&third, &between).introduce(last.clone().into()).await.unwrap();
    let numbers = between.held().await.unwrap()[0].pass_on(numbers).await.unwrap();
    assert_eq!(read(numbers.into_inner()).await, [Ok(1)]);
}

/// A probe on another system, which returns the streams that it gets.
struct Echo<T: SystemUnderTest> {
    proxy: ProbeRef<T>,
    _actor: ProbeRef<T>,
    _systems: (T::System, T::System),
}

impl<T: SystemUnderTest> Echo<T> {
    /// Returns `None` if the system carries no streams.
    async fn of(subject: &T) -> Option<Self> {
        if !T::CARRIES_STREAMS {
            return None;
        }
        let (near, far) = subject.pair().await;
        let (actor, _control) = probe::<T>(&near);
        Some(Self { proxy: seen_from::<T>(&far, &actor), _actor: actor, _systems: (near, far) })
    }

    async fn pass_on(&self, numbers: Streaming<u64>) -> Streaming<u64> {
        self.proxy.pass_on(numbers.into()).await.unwrap().into_inner()
    }
}

async fn read<I>(mut stream: Streaming<I>) -> Vec<Result<I, SystemError>> {
    let mut items = Vec::new();
    while let Some(item) = stream.next().await {
        items.push(item);
    }
    items
}

/// A source that counts from 0, and then fails.
struct Numbers {
    taken: Arc<AtomicU64>,
    fails_at: u64,
    _alive: oneshot::Sender<()>,
}

impl Numbers {
    /// Returns the stream, the count of the numbers that were taken from it, and a receiver that fails when it is dropped.
    fn failing_at(fails_at: u64) -> (Streaming<u64>, Arc<AtomicU64>, oneshot::Receiver<()>) {
        let taken = Arc::<AtomicU64>::default();
        let (alive, dropped) = oneshot::channel();
        (Streaming::from_results(Self { taken: taken.clone(), fails_at, _alive: alive }), taken, dropped)
    }
}

impl Stream for Numbers {
    type Item = Result<u64, &'static str>;

    fn poll_next(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let number = self.taken.fetch_add(1, Relaxed);
        Poll::Ready(Some(if number < self.fails_at { Ok(number) } else { Err("no more numbers") }))
    }
}
