//! Calls keep their order, although their checks run side by side.

use std::sync::Arc;

use distributed_actor::{
    ActorRef, SystemError, Terminated,
    intercept::{Intercepted, Interceptor, Rejection},
};
use futures::{FutureExt, future::join_all};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};

use super::{List, MS, SECOND, Shop, Till, log, wait};
use crate::support::system;

/// Returns a shop for each side on which the interceptor `wait` can be.
async fn on_both_sides() -> [Shop; 2] {
    // A test stops the till from its client.
    let mut of_client = Shop::start(|builder| builder.trust(|_| true)).await;
    of_client.till = ActorRef::with_interceptor(&of_client.till, wait);
    [Shop::start(|builder| builder.trust(|_| true).intercept(wait)).await, of_client]
}

#[tokio::test(start_paused = true)]
async fn calls_and_messages_wait_for_earlier_ones_that_pass_or_are_rejected() {
    for shop in on_both_sides().await {
        let till = &shop.till;
        till.pay(0).metadata("wait", "30").send().unwrap();
        till.pay(9).metadata("wait", "50").metadata("reject", "").send().unwrap();
        till.pay(1).send().unwrap();
        let calls = [till.pay(2).metadata("wait", "40"), till.pay(3), till.pay(4).metadata("wait", "1")];
        let begun = Instant::now();
        assert_eq!(join_all(calls).await, [Ok(2), Ok(3), Ok(4)]);
        assert!((50 * MS..55 * MS).contains(&begun.elapsed()), "{:?}", begun.elapsed());
        assert_eq!(shop.paid.items(), [0, 1, 2, 3, 4]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_expires_or_is_dropped_lets_the_next_one_go_on() {
    for shop in on_both_sides().await {
        let mut dropped = shop.till.pay(0).metadata("wait", "9000");
        assert!((&mut dropped).now_or_never().is_none());
        let expiring = shop.till.pay(1).metadata("wait", "9000").timeout(SECOND);
        let give_up = async {
            sleep(2 * SECOND).await;
            drop(dropped);
        };
        let begun = Instant::now();
        let (expired, next, ()) = tokio::join!(biased; expiring, shop.till.pay(2), give_up);
        assert!(expired.is_err() && next.is_ok());
        assert!(begun.elapsed() < 3 * SECOND);
        assert_eq!(shop.paid.at_rest().await, [2]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_its_caller_does_not_poll_holds_up_no_later_one() {
    for shop in on_both_sides().await {
        let mut neglected = shop.till.pay(0).metadata("wait", "10");
        assert!((&mut neglected).now_or_never().is_none());
        assert_eq!(shop.till.pay(1).await, Ok(1));
        assert_eq!(neglected.await, Ok(0));
        assert_eq!(shop.paid.items(), [0, 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_check_holds_up_no_other_actor_and_no_call_of_a_cloned_server() {
    let shop = Shop::with(wait).await;
    shop.server.register("cloned", &shop.server.spawn_cloned(Till(List::default()))).unwrap();
    let cloned: ActorRef<Till> = shop.client.lookup(shop.server.address(), "cloned").await.unwrap();
    shop.till.pay(0).metadata("wait", "5000").send().unwrap();
    cloned.pay(0).metadata("wait", "5000").send().unwrap();
    let begun = Instant::now();
    assert_eq!(cloned.pay(1).await, Ok(1));
    assert!(begun.elapsed() < 10 * MS);
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_messages_in_interceptors() {
    for shop in on_both_sides().await {
        shop.till.pay(0).metadata("wait", "500").send().unwrap();
        shop.till.pay(1).send().unwrap();
        assert_eq!(shop.till.stop().await, Terminated::Stopped);
        assert_eq!(shop.paid.items(), [0, 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiting_message_keeps_its_actor_and_those_in_its_arguments_alive() {
    for is_guest in [false, true] {
        let shop = Shop::start(|builder| if is_guest { builder.guests() } else { builder }.intercept(wait)).await;
        let called = shop.till.drawer().await.unwrap();
        let passed = shop.till.drawer().await.unwrap();
        called.pay_into(passed, 7).metadata("wait", "3000").cast().await.unwrap();
        drop(called);
        assert_eq!(shop.paid.at_rest().await, [7]);
        assert_eq!(shop.server.actor_count(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn calls_of_a_service_keep_their_order_if_its_actor_is_replaced_during_a_check() {
    let shop = Shop::with(wait).await;
    let service: ActorRef<Till> = shop.client.service(shop.server.address(), "till").unwrap();
    service.pay(0).await.unwrap();
    let replace_and_call = async {
        sleep(10 * MS).await;
        shop.server.find::<Till>("till").unwrap().stop().await;
        shop.server.register("till", &shop.server.spawn(Till(shop.paid.clone()))).unwrap();
        service.pay(2).await
    };
    assert_eq!(tokio::join!(service.pay(1).metadata("wait", "100"), replace_and_call), (Ok(1), Ok(2)));
    assert_eq!(shop.paid.items(), [0, 1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_order_holds_on_several_threads() {
    for shop in on_both_sides().await {
        for number in 0..500 {
            let message = shop.till.pay(number);
            let message = if number % 7 == 0 { message.metadata("wait", &(number % 3).to_string()) } else { message };
            message.send().unwrap();
        }
        shop.till.pay(500).await.unwrap();
        assert_eq!(shop.paid.items(), Vec::from_iter(0..=500));
    }
}

/// Lets this many calls run at a time. The others wait.
fn limit(permits: usize) -> impl Interceptor {
    let permits = Arc::new(Semaphore::new(permits));
    move |mut call: Intercepted| {
        let permits = permits.clone();
        async move {
            let _permit = permits.acquire().await.unwrap();
            Ok(call.run().await)
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_limit_behind_a_check_gives_its_permits_in_the_order_of_the_calls() {
    for is_on_server in [true, false] {
        let shop =
            Shop::start(|builder| if is_on_server { builder.intercept(wait).intercept(limit(2)) } else { builder })
                .await;
        let limited = ActorRef::with_interceptor(&ActorRef::with_interceptor(&shop.till, limit(2)), wait);
        let till = if is_on_server { &shop.till } else { &limited };
        let begun = Instant::now();
        // The first check is the slowest.
        let pay = |number: u32| till.pay(number).metadata("wait", &(100 - number).to_string());
        (0..10).try_for_each(|number| pay(number).send()).unwrap();
        assert!(join_all((10..20).map(pay)).await.iter().all(Result::is_ok));
        assert!(begun.elapsed() < 200 * MS);
        assert_eq!(shop.paid.items(), Vec::from_iter(0..20));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_limit_around_a_check_serves_callers_on_several_threads() {
    let shop = Shop::start(|builder| builder).await;
    let check = async |mut call: Intercepted| {
        tokio::task::yield_now().await;
        Ok(call.run().await)
    };
    let till = ActorRef::with_interceptor(&ActorRef::with_interceptor(&shop.till, check), limit(1));
    let callers = (0..8).map(|_| {
        let till = till.clone();
        tokio::spawn(async move {
            for number in 0..200 {
                till.pay(number).await.unwrap();
            }
        })
    });
    assert!(join_all(callers).await.iter().all(Result::is_ok));
    assert_eq!(shop.paid.items().len(), 1600);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_waits_for_its_turn_at_an_inner_interceptor_ends_at_its_deadline() {
    let lines = List::default();
    let shop = Shop::start(|builder| builder.intercept(log(&lines)).intercept(wait).intercept(limit(2))).await;
    let slow = shop.till.pay(0).metadata("wait", "2000");
    let (slow, hasty) = tokio::join!(slow, shop.till.pay(1).timeout(SECOND));
    assert!(slow.is_ok() && matches!(system(hasty), SystemError::Deadline { .. }));
    assert_eq!(shop.paid.at_rest().await, [0]);
    assert_eq!(lines.items(), ["- pay Deadline", "- pay ok"]);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_repeated_after_a_rejection_waits_for_no_earlier_one() {
    let shop = Shop::start(|builder| builder).await;
    let reject_once = async |call: Intercepted| {
        if call.metadata("try") == Some("first") {
            return Err(Rejection::overloaded("busy"));
        }
        wait(call).await
    };
    let retry = async |mut call: Intercepted| {
        let _ = call.run().await;
        call.set_metadata("try", "second");
        Ok(call.run().await)
    };
    let till = ActorRef::with_interceptor(&shop.till, limit(2));
    let till = ActorRef::with_interceptor(&ActorRef::with_interceptor(&till, reject_once), retry);
    let paid = tokio::join!(till.pay(0).metadata("wait", "2000"), till.pay(1).metadata("try", "first"));
    assert_eq!((paid, shop.paid.items()), ((Ok(0), Ok(1)), vec![1, 0]));
}
