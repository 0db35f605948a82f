//! Stopping loses no message that was accepted.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Node, Outcome, Overflow, SpawnOptions, SystemError, Terminated};
use tokio::time::{Instant, sleep};

use super::{
    giving_up::Lines,
    probe::{Begin, Hooked, Log, Probe, Script, Scripted},
    scenarios::{numbers, slowly},
};
use crate::isolated::isolated_in_virtual_time;

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

async fn node() -> Node {
    Node::builder().start().await.unwrap()
}

/// Returns a script that sends itself on, from each of `probes` to the next.
fn passes_on(probes: &[ActorRef<Probe>], last: Script) -> Script {
    probes
        .iter()
        .rev()
        .cloned()
        .fold(last, |script, next| Script::of(async move { next.waits(script).send().unwrap() }))
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_runs_what_accepted_messages_send_on() {
    let node = node().await;
    let log = Log::default();
    let probes = Vec::from_iter((0..500).map(|_| node.spawn(Probe::default())));
    for number in 0..3 {
        probes[0].waits(passes_on(&probes[1..], slowly(&log, number))).send().unwrap();
    }
    node.shutdown().await;
    assert_eq!((log.entries(), node.dead_letters()), (numbers(3), 0));
}

#[tokio::test(start_paused = true)]
async fn an_actor_that_lives_only_by_its_queue_runs_it_and_its_hook() {
    let node = node().await;
    let log = Log::default();
    let actor: ActorRef<dyn Scripted> = node.spawn(Hooked { at_stop: slowly(&log, 100), _next: None }).into();
    (0..100).for_each(|number| actor.waits_too(slowly(&log, number)).send().unwrap());
    drop(actor);
    node.shutdown().await;
    assert_eq!(log.entries(), numbers(101));
}

#[tokio::test(start_paused = true)]
async fn neither_steady_calls_nor_a_method_that_waits_for_its_stop_use_up_the_drain_time() {
    let node = node().await;
    let log = Log::default();
    let called = node.spawn(Probe::default());
    let worker = node.spawn(Hooked { at_stop: log.noting("stop"), _next: None });
    tokio::spawn(async move { while called.waits(Script::of(sleep(MILLI))).await.is_ok() {} });
    worker.begin(Begin::WorkUntilStopped).send().unwrap();
    sleep(SECOND).await;
    let began = Instant::now();
    node.shutdown().await;
    assert!(began.elapsed() < 3 * SECOND, "{:?}", began.elapsed());
    assert_eq!(log.entries(), ["stop"]);
}

/// A stop hook that can be given its script later.
fn hook() -> (Script, tokio::sync::oneshot::Sender<futures::future::BoxFuture<'static, ()>>) {
    let (set, script) = tokio::sync::oneshot::channel::<futures::future::BoxFuture<'static, ()>>();
    (Script::of(async { script.await.unwrap().await }), set)
}

#[tokio::test(start_paused = true)]
async fn parents_stop_first_and_what_their_hooks_send_is_served() {
    for is_spawned_by_method in [false, true] {
        let node = node().await;
        let log = Log::default();
        let (of_parent, parent_does) = hook();
        let (of_child, child_does) = hook();
        let mut child = None;
        let parent = node.try_spawn(|ctx| {
            child = (!is_spawned_by_method).then(|| ctx.spawn(Hooked { at_stop: of_child, _next: None }));
            Ok::<_, ()>(Hooked { at_stop: of_parent, _next: None })
        });
        let parent = parent.unwrap();
        let child = match child {
            Some(child) => child,
            None => parent.begin(Begin::Child(of_child)).await.unwrap().unwrap(),
        };
        let grandchild = child.begin(Begin::Child(log.noting("grandchild stops"))).await.unwrap().unwrap();
        let other = node.spawn(Probe::default());
        for (name, does, below) in [("parent", parent_does, child), ("child", child_does, grandchild)] {
            let log = log.clone();
            let below = ActorRef::<dyn Scripted>::from(below);
            let other = other.clone();
            let stops = async move {
                sleep(SECOND).await;
                below.plain_too(log.noting(format!("{name} calls"))).await.unwrap();
                below.waits_too(slowly(&log, format!("{name} sends"))).send().unwrap();
                other
                    .waits(Script::of(async move {
                        sleep(3 * SECOND).await;
                        log.note(format!("{name} is gone"));
                    }))
                    .send()
                    .unwrap();
            };
            assert!(does.send(Box::pin(stops)).is_ok());
        }
        node.shutdown().await;
        let of_hooks = ["parent calls", "parent sends", "child calls", "child sends", "grandchild stops"];
        assert_eq!(log.entries(), [&of_hooks[..], &["parent is gone", "child is gone"]].concat());
    }
}

#[tokio::test(start_paused = true)]
async fn a_parent_that_hangs_does_not_cost_its_child_the_hook() {
    let node = node().await;
    let log = Log::default();
    let parent = node.spawn(Hooked::default());
    parent.begin(Begin::Child(slowly(&log, "child stops"))).await.unwrap();
    ActorRef::<dyn Scripted>::from(&parent).waits_too(Script::of(std::future::pending())).send().unwrap();
    node.shutdown().await;
    assert_eq!(log.entries(), ["child stops"]);
}

#[tokio::test(start_paused = true)]
async fn a_method_that_shuts_its_node_down_does_not_wait_for_itself() {
    for is_remote in [false, true] {
        let [node, client] = Network::seeded(53).nodes().await;
        let log = Log::default();
        let actor = node.spawn(Hooked { at_stop: slowly(&log, "stop"), _next: None });
        let called: ActorRef<dyn Scripted> = if is_remote { &client } else { &node }.resolve(actor.id()).unwrap();
        let own = node.clone();
        let began = Instant::now();
        called.waits_too(Script::of(async move { own.shutdown().await })).await.unwrap();
        assert!(!node.is_running());
        node.all_actors_ended().await;
        assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
        assert_eq!(log.entries(), ["stop"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_shuts_another_node_down_waits_for_that() {
    let node = node().await;
    let other = self::node().await;
    let log = Log::default();
    let _kept = other.spawn(Hooked { at_stop: slowly(&log, "stop"), _next: None });
    let shuts_down = Script::new(async move {
        other.shutdown().await;
        Ok(log.entries().concat())
    });
    assert_eq!(node.spawn(Probe::default()).waits(shuts_down).await.unwrap(), "stop");
}

#[tokio::test(start_paused = true)]
async fn an_actor_can_finish_its_queue_before_it_stops() {
    let [node, client] = Network::seeded(53).nodes().await;
    // More messages than a connection has in flight.
    for (caller, count) in [(&node, 0), (&node, 100), (&client, 0), (&client, 3000)] {
        let log = Log::default();
        let actor = node.spawn(Hooked { at_stop: log.noting(count), _next: None });
        let called: ActorRef<dyn Scripted> = caller.resolve(actor.id()).unwrap();
        (0..count).for_each(|number| called.waits_too(slowly(&log, number)).send().unwrap());
        let stopped = called.stop();
        assert_eq!(stopped.await, Terminated::Stopped);
        assert_eq!((log.entries(), node.dead_letters()), (numbers(count + 1), 0));
    }
}

#[tokio::test(start_paused = true)]
async fn what_comes_after_the_request_to_stop_does_not_run() {
    let node = node().await;
    let log = Log::default();
    let probe = node.spawn(Probe::default());
    probe.waits(slowly(&log, "before")).send().unwrap();
    let stopped = probe.stop();
    let refused = SystemError::ActorStopped { outcome: Outcome::NotExecuted };
    assert_eq!(probe.plain(log.noting("sent")).send(), Err(refused.clone()));
    assert_eq!(probe.waits(log.noting("with options")).timeout(SECOND).send(), Err(refused.clone()));
    assert_eq!(ActorRef::<dyn Scripted>::from(&probe).plain_too(log.noting("too")).send(), Err(refused.clone()));
    assert_eq!(probe.plain(log.noting("cast")).cast().await, Err(refused.clone()));
    assert_eq!(probe.plain(log.noting("called")).await, Err(refused.into()));
    stopped.await;
    assert_eq!((log.entries(), node.dead_letters()), (vec!["before".into()], 0));
}

#[tokio::test(start_paused = true)]
async fn what_comes_after_the_request_to_stop_evicts_nothing() {
    let node = node().await;
    let log = Log::default();
    let options = SpawnOptions::new().mailbox(4).overflow(Overflow::DropOldest);
    let probe = node.spawn_with(Probe::default(), options);
    // The first one has found the actor idle, and takes no room.
    (0..5).for_each(|number| probe.waits(slowly(&log, number)).send().unwrap());
    let stopped = probe.stop();
    (0..10).for_each(|_| drop(probe.plain(log.noting("after")).send().unwrap_err()));
    assert_eq!(stopped.await, Terminated::Stopped);
    assert_eq!((log.entries(), node.dead_letters()), (numbers(5), 0));
}

#[test]
fn a_warning_names_the_child_that_its_parent_has_waited_for_in_vain() {
    isolated_in_virtual_time(async {
        let lines = Lines::default();
        let writer = lines.clone();
        tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(move || writer.clone()).init();
        let node = node().await;
        let parent = node.spawn(Hooked { at_stop: Script::of(async {}), _next: None });
        let bear = async || parent.begin(Begin::Child(Script::of(async {}))).await.unwrap().unwrap();
        let _kept = bear().await;
        let stuck: ActorRef<dyn Scripted> = bear().await.into();
        stuck.waits_too(Script::of(std::future::pending::<()>())).send().unwrap();
        let name = format!("its child {stuck} (");
        drop(stuck);
        parent.stop().await;
        let text = String::from_utf8(lines.0.lock().unwrap().clone()).unwrap();
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(text.contains(&name) && text.contains("Hooked`),") && text.contains("is_stopping"), "{text}");
    });
}
