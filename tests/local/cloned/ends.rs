//! How a cloned server ends.

use std::sync::Arc;

use distributed_actor::{ActorRef, CallError, Node, Outcome, SystemError, Terminated};
use tokio::time::{sleep, timeout};

use super::{SECOND, Server, Shared, server};

async fn started() -> (Node, ActorRef<Server>, Arc<Shared>) {
    let node = Node::builder().start().await.unwrap();
    let (server, shared) = server();
    let server = node.spawn_cloned(server);
    (node, server, shared)
}

#[tokio::test(start_paused = true)]
async fn the_stop_hook_runs_once_after_the_running_calls_however_long_they_take() {
    for way in ["stop", "from within", "after queue", "last reference"] {
        let (node, server, shared) = started().await;
        (0..2).for_each(|_| server.add_later(1).send().unwrap());
        shared.until_begun(2).await;
        let ended = server.terminated();
        match way {
            "stop" => drop(crate::stopping::stop_after_method(&server)),
            "from within" => server.with_context(Box::new(|ctx| ctx.stop())).await.unwrap(),
            "after queue" => drop(server.stop()),
            _ => drop(server),
        }
        sleep(60 * SECOND).await;
        shared.gate.add_permits(2);
        assert_eq!(ended.await, Terminated::Stopped, "{way}");
        assert_eq!(shared.log(), ["started", "1", "1", "Stopped with 100"], "{way}");
        assert_eq!((Arc::strong_count(&shared), node.actor_count()), (1, 0), "{way}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_running_call_can_call_its_server_while_that_stops_and_others_cannot() {
    for stop in [ActorRef::stop, crate::stopping::stop_after_method] {
        let (_node, server, shared) = started().await;
        let stops = async {
            shared.until_begun(1).await;
            let ended = stop(&server);
            let refused = SystemError::ActorStopped { outcome: Outcome::NotExecuted };
            assert_eq!(server.add(1).await, Err(CallError::System(refused)));
            shared.gate.add_permits(1);
            ended.await
        };
        assert_eq!(tokio::join!(server.add_nested(), stops), (Ok(Some(102)), Terminated::Stopped));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_can_wait_for_the_timer_of_a_server_without_references() {
    let (_node, server, _) = started().await;
    server.with_context(Box::new(|ctx| drop(ctx.call_every(SECOND, |me| me.open_gate())))).await.unwrap();
    (0..5).for_each(|_| server.add_later(1).send().unwrap());
    let ended = server.terminated();
    drop(server);
    assert_eq!(timeout(6 * SECOND, ended).await, Ok(Terminated::Stopped));
}

#[tokio::test(start_paused = true)]
async fn a_stop_runs_the_calls_whose_condition_has_become_true() {
    let (_node, server, shared) = started().await;
    (0..5).for_each(|_| server.take_item().send().unwrap());
    sleep(SECOND).await;
    shared.items.lock().unwrap().extend(0..4);
    server.put(4).send().unwrap();
    server.stop().await;
    assert_eq!(shared.items.lock().unwrap().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn idle_waits_for_the_calls_that_run() {
    let (_node, server, shared) = started().await;
    server.add_later(1).send().unwrap();
    let mut idle = std::pin::pin!(ActorRef::local(&server).unwrap().idle());
    assert!(timeout(SECOND, &mut idle).await.is_err());
    shared.gate.add_permits(1);
    timeout(SECOND, idle).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_kill_cuts_all_calls_short_and_drops_their_clones() {
    let (_node, server, shared) = started().await;
    let kills = async {
        shared.until_begun(2).await;
        ActorRef::kill(&server).await.unwrap();
        assert_eq!(Arc::strong_count(&shared), 1);
    };
    let (first, second, ()) = tokio::join!(server.add_later(1), server.add_later(2), kills);
    let cut = Err(CallError::System(SystemError::ActorStopped { outcome: Outcome::Unknown }));
    assert_eq!((first, second, shared.log()), (cut.clone(), cut, vec!["started".into()]));
}

#[tokio::test(start_paused = true)]
async fn a_stop_or_a_shutdown_wakes_a_method_that_waits_for_it() {
    for shuts_down in [false, true] {
        let (node, server, shared) = started().await;
        server.until_stopping().send().unwrap();
        shared.until_begun(1).await;
        let ends = async { if shuts_down { node.shutdown().await } else { drop(server.stop().await) } };
        timeout(SECOND, ends).await.unwrap();
        assert_eq!(shared.log(), ["started", "Stopped with 100"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_outlives_its_call_and_ends_with_the_server() {
    let (_node, server, _) = started().await;
    let held = Arc::new(());
    let of_task = held.clone();
    let task = async move {
        std::future::pending::<()>().await;
        drop(of_task)
    };
    server.with_context(Box::new(|ctx| drop(ctx.spawn_task(task)))).await.unwrap();
    sleep(SECOND).await;
    assert_eq!(Arc::strong_count(&held), 2);
    server.stop().await;
    assert_eq!(Arc::strong_count(&held), 1);
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_the_main_task_ends_the_server() {
    let (_node, server, _) = started().await;
    server.with_context(Box::new(|ctx| drop(ctx.spawn_main(|_| async { panic!("main") })))).await.unwrap();
    assert_eq!(timeout(SECOND, server.terminated()).await, Ok(Terminated::Panicked));
}

#[tokio::test(start_paused = true)]
async fn inputs_that_overlap_do_not_keep_the_server_alive() {
    let (_node, server, shared) = started().await;
    for _ in 0..2 {
        let calls = server.with_context(Box::new(|ctx| drop(ctx.call_every(SECOND / 10, |me| me.add_later(1)))));
        calls.await.unwrap();
    }
    let mut ended = server.terminated();
    drop(server);
    let opens = async {
        loop {
            sleep(SECOND).await;
            shared.gate.add_permits(1);
        }
    };
    let ends = async {
        tokio::select! { how = &mut ended => how, () = opens => unreachable!() }
    };
    assert_eq!(timeout(20 * SECOND, ends).await, Ok(Terminated::Stopped));
}

#[test]
fn the_end_of_the_runtime_drops_the_server_and_its_clones() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (_node, _server, shared) = runtime.block_on(async {
        let (node, server, shared) = started().await;
        server.add_later(1).send().unwrap();
        shared.until_begun(1).await;
        (node, server, shared)
    });
    drop(runtime);
    assert_eq!(Arc::strong_count(&shared), 1);
}
