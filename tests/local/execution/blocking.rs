//! A method that blocks holds up only its actor.

use std::{
    future::poll_fn,
    sync::mpsc,
    task::Poll,
    thread,
    time::{Duration, Instant},
};

use actor_testkit::in_own_process;
use distributed_actor::{Dispatcher, Node, Publisher, SpawnOptions, snapshot::SnapshotRequest};
use futures::StreamExt;
use tokio::{
    runtime::Builder,
    task::{block_in_place, yield_now},
};

use super::{
    probe::{Probe, Script},
    scenarios::{blocks_on_calls, sends_and_blocks},
    way::{Age, Caller, KINDS, Kind, LONG, Route, Stage, Way},
};

#[test]
fn a_subscriber_gets_an_item_while_its_publisher_blocks() {
    // This holds for a method that has not proved short, and other tests would prove that for the whole process.
    in_own_process(publishes_and_blocks);
}

fn publishes_and_blocks() {
    for route in [Route::Local, Route::Remote, Route::Protocol, Route::Dispatcher, Route::BlockingDispatcher] {
        let stage = Stage::new(4, route);
        for (kind, awaits_first) in [(Kind::Plain, false), (Kind::Async, false), (Kind::Async, true)] {
            let scene = stage.scene(Way { kind, age: Age::New, route, caller: Caller::Worker });
            let publisher = Publisher::<u32>::new();
            let (tell, told) = mpsc::channel();
            let mut items = publisher.subscribe();
            let is_waiting = tell.clone();
            stage.runtime.spawn(poll_fn(move |cx| match items.poll_next_unpin(cx) {
                Poll::Ready(item) => {
                    tell.send(item).unwrap();
                    Poll::Ready(())
                }
                Poll::Pending => {
                    is_waiting.send(None).unwrap();
                    Poll::Pending
                }
            }));
            assert_eq!(told.recv_timeout(LONG), Ok(None));
            let publishes = Script::new(async move {
                if awaits_first {
                    yield_now().await;
                }
                publisher.publish(7);
                let received = told.recv_timeout(LONG / 2);
                // The method is long however soon the item has arrived.
                thread::sleep(Duration::from_millis(2));
                Ok(format!("{received:?}"))
            });
            assert_eq!(scene.call(publishes), "Ok(Some(Ok(7)))", "{:?}", scene.way);
        }
    }
}

#[test]
fn with_one_worker_a_method_that_blocks_in_place_holds_up_neither_its_connection_nor_other_actors() {
    let stage = Stage::new(1, Route::Remote);
    for (&kind, age) in KINDS.iter().flat_map(|kind| [(kind, Age::New), (kind, Age::Warm)]) {
        let scene = stage.scene(Way { kind, age, route: Route::Remote, caller: Caller::Main });
        let other = stage.node.spawn(Probe::default());
        assert_eq!(scene.call(blocks_on_calls(stage.client.resolve(other.id()).unwrap())), "served");
        assert_eq!(sends_and_blocks(&scene, false, true, false), "served");
    }
}

#[test]
fn a_method_that_blocks_is_listed_as_stuck_by_the_first_snapshot() {
    let ways =
        [Route::Local, Route::Protocol, Route::BlockingDispatcher].map(|route| [(route, Age::New), (route, Age::Warm)]);
    let stage = Stage::new(2, Route::Local);
    let scenes = Vec::from_iter(
        ways.concat()
            .into_iter()
            .map(|(route, age)| stage.scene(Way { kind: Kind::Plain, age, route, caller: Caller::Worker })),
    );
    let idle = stage.scene(Way { age: Age::Warm, ..scenes[0].way });
    let (tell, begun) = mpsc::channel();
    let releases = Vec::from_iter(scenes.iter().map(|scene| {
        let tell = tell.clone();
        let (release, released) = mpsc::channel::<()>();
        stage.runtime.spawn(scene.callee.call(Script::of(async move {
            tell.send(()).unwrap();
            block_in_place(|| released.recv().unwrap_err());
        })));
        begun.recv_timeout(LONG).unwrap();
        release
    }));
    // A method counts as stuck after 1 s. The watchdog, which keeps that time, can be late on a busy machine.
    let began = Instant::now();
    let stuck = || stage.node.snapshot(&SnapshotRequest::default()).stuck;
    thread::sleep(Duration::from_millis(1300));
    let mut listed = stuck();
    while listed.len() < scenes.len() && began.elapsed() < LONG {
        thread::sleep(Duration::from_millis(100));
        listed = stuck();
    }
    assert_eq!(listed.len(), scenes.len(), "{listed:#?}");
    for actor in &listed {
        let running = actor.running.as_ref().unwrap();
        assert!(running.method.starts_with("plain") && actor.id != idle.callee.probe.id().to_string(), "{actor:?}");
    }
    drop(releases);
    scenes.iter().for_each(|scene| assert_eq!(scene.call(Script::default()), ""));
    assert_eq!(stuck().len(), 0);
}

#[tokio::test]
async fn a_blocking_client_works_on_the_dispatchers_for_methods_that_block() {
    let node = Node::builder().start().await.unwrap();
    for dispatcher in [Dispatcher::thread("client").unwrap(), Dispatcher::blocking().unwrap()] {
        let probe = node.spawn_with(Probe::default(), SpawnOptions::new().dispatcher(&dispatcher));
        for round in 0..6 {
            let other = node.spawn(Probe::default());
            let client = Script::new(async move {
                let (answer, answered) = tokio::sync::oneshot::channel();
                tokio::spawn(async { answer.send("answered") });
                let own = Builder::new_current_thread().enable_all().build().unwrap();
                own.block_on(other.plain(Script::default())).unwrap();
                Ok(answered.blocking_recv().unwrap().into())
            });
            let seen = if round % 2 == 0 { probe.plain(client).await } else { probe.waits(client).await };
            assert_eq!(seen.unwrap(), "answered");
        }
    }
}
