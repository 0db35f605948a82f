//! Streams, futures and timers that call their actor.

use std::{future::pending, sync::Arc};

use distributed_actor::{ExitReason, Overflow, SpawnOptions, Terminated, system::RestartableActor};
use futures::{StreamExt, channel::mpsc, stream};
use tokio::{sync::oneshot, time::sleep};

use super::{
    probe::Log,
    rig::{Rig, SECOND, node},
};

#[tokio::test(start_paused = true)]
async fn an_item_is_taken_when_the_call_before_has_ended_however_long_that_takes() {
    let node = node().await;
    let log = Log::default();
    let taken = log.clone();
    let items = stream::iter(1..=3).inspect(move |item| taken.note(format!("take {item}")));
    let _rig = node.spawn(Rig::starting(&log, |ctx| {
        ctx.attach(items, |me, item| me.takes(item, 7200)).on_end(|me| me.takes(0, 0));
    }));
    sleep(30_000 * SECOND).await;
    assert_eq!(log.entries(), ["take 1", "1", "take 2", "2", "take 3", "3", "0"]);
    assert_eq!(node.dead_letters(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_end_is_reported_to_a_late_listener_and_not_after_a_cancel() {
    let node = node().await;
    let log = Log::default();
    let (give, given) = oneshot::channel();
    let (sender, items) = mpsc::unbounded();
    let _rig = node.spawn(Rig::starting(&log, |ctx| {
        let [empty, open] =
            [stream::empty().boxed(), items.boxed()].map(|of| ctx.attach(of, |me, item| me.takes(item, 0)));
        give.send((empty, open.on_end(|me| me.takes(2, 0)))).unwrap();
    }));
    let (empty, open) = given.await.unwrap();
    sleep(SECOND).await;
    empty.on_end(|me| me.takes(1, 0));
    open.cancel();
    sleep(SECOND).await;
    assert!(sender.is_closed());
    assert_eq!(log.entries(), ["1"]);
}

#[tokio::test(start_paused = true)]
async fn no_input_keeps_its_actor_alive_and_each_is_dropped_with_it() {
    let node = node().await;
    let log = Log::default();
    let held = Arc::new(());
    let [of_stream, of_future, of_period, of_delay] = [(); 4].map(|()| held.clone());
    let rig = node.spawn(Rig::starting(&log, move |ctx| {
        ctx.attach(stream::repeat(of_stream), |me, _| me.takes(1, 1));
        ctx.pipe(pending::<()>(), move |me, ()| me.takes(Arc::strong_count(&of_future) as u32, 0));
        ctx.call_every(3600 * SECOND, move |me| me.takes(Arc::strong_count(&of_period) as u32, 0));
        ctx.call_after(3600 * SECOND, move |me| me.takes(Arc::strong_count(&of_delay) as u32, 0));
    }));
    sleep(SECOND * 5 / 2).await;
    let ended = rig.terminated();
    drop(rig);
    assert_eq!(ended.await, Terminated::Stopped);
    sleep(SECOND).await;
    assert_eq!(log.entries(), ["1", "1", "1", "stop"]);
    assert_eq!(Arc::strong_count(&held), 1);
}

#[tokio::test(start_paused = true)]
async fn timers_skip_missed_calls_and_can_be_cancelled() {
    let node = node().await;
    let log = Log::default();
    let (give, given) = oneshot::channel();
    let _rig = node.spawn(Rig::starting(&log, |ctx| {
        ctx.call_after(SECOND, |me| me.takes(1, 0));
        ctx.call_after(SECOND, |me| me.takes(2, 0)).cancel();
        ctx.pipe(sleep(2 * SECOND), |me, ()| me.takes(3, 0));
        // Runs from 10 s to 35 s, and from 40 s to 65 s.
        give.send(ctx.call_every(10 * SECOND, |me| me.takes(4, 25))).unwrap();
    }));
    sleep(66 * SECOND).await;
    given.await.unwrap().cancel();
    sleep(100 * SECOND).await;
    assert_eq!(log.entries(), ["1", "3", "4", "4"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_loses_no_item_but_a_timeout_of_the_call_does() {
    let node = node().await;
    let log = Log::default();
    let rig = Rig::starting(&log, |ctx| {
        ctx.attach(stream::iter([1, 2]), |me, item| me.takes(item, 5));
        ctx.attach(stream::iter([3]), |me, item| me.takes(item, 0));
        ctx.attach(stream::iter([(4, 1), (5, 100)]), |me, (item, time)| me.takes(item, 0).timeout(time * SECOND));
    });
    let _rig = node.spawn_with(rig, SpawnOptions::new().mailbox(1).overflow(Overflow::Reject));
    sleep(60 * SECOND).await;
    assert_eq!(log.entries(), ["1", "3", "2", "5"]);
    assert_eq!(node.dead_letters(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_inputs_of_a_state_that_has_crashed_do_not_reach_the_next_one() {
    let node = node().await;
    let log = Log::default();
    let taken = log.clone();
    let items = stream::iter([13, 14]).inspect(move |item| taken.note(format!("take {item}")));
    let first = Rig::starting(&log, |ctx| {
        ctx.attach(items, |me, item| me.takes(item, 0)).on_end(|me| me.takes(0, 0));
        ctx.pipe(async {}, |me, ()| me.takes(1, 0));
        ctx.call_every(SECOND, |me| me.takes(2, 0));
    });
    let mut actor = RestartableActor::of(&node, first, SpawnOptions::new());
    actor.vacant().await;
    let next = Rig::new(&log);
    actor.restart_with("next", Box::pin(async { Ok::<_, String>(next) })).await.unwrap();
    sleep(10 * SECOND).await;
    assert_eq!(log.entries(), ["take 13"]);
    assert_eq!(node.dead_letters(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_endless_stream_holds_up_neither_a_stop_after_the_queue_nor_a_shutdown() {
    for is_shutdown in [false, true] {
        let node = node().await;
        let log = Log::default();
        let rig =
            node.spawn(Rig::starting(&log, |ctx| drop(ctx.attach(stream::repeat(1), |me, item| me.takes(item, 0)))));
        rig.takes(2, 0).await.unwrap();
        if is_shutdown {
            node.shutdown().await;
        } else {
            rig.stop().await;
        }
        assert_eq!(log.entries().last().unwrap(), "stop");
        assert!(node.dead_letters() <= 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_input_that_panics_makes_its_actor_fail() {
    let node = node().await;
    let log = Log::default();
    let rig =
        node.spawn(Rig::starting(&log, |ctx| drop(ctx.pipe(async { panic!("expected") }, |me, ()| me.takes(1, 0)))));
    let reason = ExitReason::from(&rig.terminated().await);
    assert!(!reason.is_normal() && reason.why().starts_with("one of its inputs panicked"), "{reason}");
}
