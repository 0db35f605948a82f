//! A node is one user for its life.

use std::fmt::Debug;

use distributed_actor::{ActorRef, Node, Outcome, SystemError};
use tokio::time::{Instant, sleep, timeout};

use super::site::{Account, BALANCER, Desk, MS, Screen, Site, URLS, is_unauthorized, user_at};
use crate::support::outcome;

/// Returns a service at the first server that logs in as a user, or with the cookie if that is empty.
type Enter = fn(&Site, &Node, &'static str) -> ActorRef<Desk>;

const BY_DIAL: Enter = |site, client, user| client.service(site.dial(0, user), "desk").unwrap();
const BY_URL: Enter = |_, client, user| client.service(format!("{}{user}", URLS[0]), "desk").unwrap();
const REPLICAS_BY_DIAL: Enter = |site, client, user| client.replicas(site.dial(0, user), "desk").unwrap();
const REPLICAS_BY_URL: Enter = |_, client, user| client.replicas(format!("{}{user}", URLS[0]), "desk").unwrap();
const WAYS: [Enter; 4] = [BY_DIAL, BY_URL, REPLICAS_BY_DIAL, REPLICAS_BY_URL];

/// The cookie for which a server names no user.
const NO_USER: &str = "guest";

/// Returns a client that has passed a callback as Anna, and so keeps her connection.
async fn logged_in(enter: Enter) -> (Site, Node, ActorRef<Desk>) {
    let site = Site::start().await;
    let client = site.client().await;
    let desk = enter(&site, &client, "");
    desk.join(client.spawn(Screen)).await.unwrap();
    (site, client, desk)
}

#[track_caller]
fn assert_needs_new_node<T: Debug>(result: Result<T, impl Into<SystemError>>) {
    let result = result.map_err(Into::into);
    let Err(SystemError::Unauthorized { why }) = &result else { panic!("{result:?}") };
    assert!(why.contains("start a new node"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn after_a_change_of_the_cookie_no_request_runs_until_the_same_user_is_back() {
    for enter in WAYS {
        for (cookie, restarts) in [("ben", false), (NO_USER, false), ("ben", true), (NO_USER, true)] {
            let (site, client, desk) = logged_in(enter).await;
            let plain = desk.plain().await.unwrap();
            let account: ActorRef<Account> = client.entity("old");
            account.reader().await.unwrap();
            site.state().cookie = Some(cookie);
            if restarts {
                site.restart(0).await;
            }
            site.cut(0);
            sleep(100 * MS).await;

            assert_needs_new_node(user_at(&desk).await);
            assert_needs_new_node(desk.work("anna".into(), 0).exactly_once().await);
            assert_needs_new_node(desk.work("anna".into(), 0).cast().await);
            assert_needs_new_node(desk.ticks("anna".into()).await.map(drop));
            assert_needs_new_node(account.reader().await);
            assert_needs_new_node(account.work("anna".into(), 0).exactly_once().await);
            assert_needs_new_node(account.reader().live().await.map(drop));
            assert_needs_new_node(client.entity::<Account>("new").reader().await);
            assert_eq!(outcome(user_at(&plain).await), Outcome::NotExecuted);
            if !restarts {
                assert_needs_new_node(user_at(&plain).await);
            }
            desk.work("anna".into(), 0).send().unwrap();
            account.work("anna".into(), 0).send().unwrap();
            sleep(1000 * MS).await;
            assert_eq!((site.take_runs(), client.dead_letters()), (Vec::new(), 2));
            assert_eq!(site.server(0).dismiss_user("ben"), 0);

            site.state().cookie = Some("anna");
            assert_eq!(user_at(&desk).await, Ok("anna".into()));
            assert_eq!(account.reader().await, Ok("anna".into()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_requests_that_wait_through_an_outage_run_only_if_the_same_user_comes_back() {
    // The calls of replicas do not wait for the end of an outage.
    for enter in [BY_DIAL, BY_URL] {
        for cookie in [Some("anna"), Some("ben"), Some(NO_USER), None] {
            let (site, client, desk) = logged_in(enter).await;
            let account: ActorRef<Account> = client.entity("a");
            account.reader().await.unwrap();
            site.begin_outage();
            sleep(MS).await;
            desk.work("anna".into(), 0).send().unwrap();
            account.work("anna".into(), 0).send().unwrap();
            let come_back = async {
                sleep(1000 * MS).await;
                site.state().cookie = cookie;
                site.end_outage();
            };
            let once = account.work("anna".into(), 0).exactly_once();
            let (of_service, of_entity, ()) = tokio::join!(desk.work("anna".into(), 0), once, come_back);
            sleep(5000 * MS).await;
            let is_back = cookie == Some("anna");
            for result in [of_service, of_entity] {
                assert!(if is_back { result.is_ok() } else { is_unauthorized(&result) }, "{cookie:?}: {result:?}");
            }
            let runs = if is_back { 4 } else { 0 };
            assert_eq!(site.take_runs(), vec![("anna".to_owned(), "anna".to_owned()); runs], "{cookie:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn live_values_streams_and_callbacks_do_not_go_on_as_another_user() {
    for enter in WAYS {
        for cookie in ["ben", NO_USER] {
            let (site, client, desk) = logged_in(enter).await;
            let mut subscription = client.entity::<Account>("a").reader().live().await.unwrap();
            let mut ticks = desk.ticks("anna".into()).await.unwrap();
            assert_eq!(subscription.next().await, Some(Ok("anna".into())));
            assert_eq!(ticks.next().await, Some(Ok("anna".into())));
            site.state().cookie = Some(cookie);
            site.cut(0);
            assert!(ticks.next().await.unwrap().is_err());
            assert_needs_new_node(timeout(5000 * MS, subscription.next()).await.unwrap().unwrap());
            assert_eq!(site.server(0).find::<Desk>("desk").unwrap().show_latest().await, Ok(None));

            // The node dials only for a request.
            let dials = site.state().dials;
            sleep(60_000 * MS).await;
            assert_eq!(site.state().dials, dials);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_refused_login_only_the_same_user_gets_in_again() {
    for enter in WAYS {
        let (site, _client, desk) = logged_in(enter).await;
        site.state().cookie = None;
        site.server(0).dismiss_user("anna");
        sleep(100 * MS).await;
        assert!(is_unauthorized(&user_at(&desk).await));
        site.state().cookie = Some("ben");
        assert_needs_new_node(user_at(&desk).await);
        site.state().cookie = Some("anna");
        assert_eq!(user_at(&desk).await, Ok("anna".into()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_refused_or_had_no_user_takes_the_first_one_that_is_named() {
    for enter in WAYS {
        for first in [None, Some(NO_USER)] {
            let site = Site::start().await;
            let client = site.client().await;
            site.state().cookie = first;
            let desk = enter(&site, &client, "");
            assert_eq!(user_at(&desk).await.ok(), first.map(|_| String::new()));
            for (cookie, user) in [("ben", Some("ben")), ("anna", None)] {
                site.state().cookie = Some(cookie);
                site.cut(0);
                sleep(100 * MS).await;
                assert_eq!(user_at(&desk).await.ok().as_deref(), user);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_ends_the_requests_of_its_user_and_a_new_node_is_the_next_user() {
    for enter in WAYS {
        let (site, client, desk) = logged_in(enter).await;
        let mut subscription = client.entity::<Account>("a").reader().live().await.unwrap();
        subscription.next().await;
        site.state().cookie = Some("ben");
        let begun = Instant::now();
        client.shutdown().await;
        assert!(site.server(0).entity::<Account>("a").present().await.unwrap().is_empty());
        assert!(begun.elapsed() < 100 * MS, "{:?}", begun.elapsed());
        assert!(!matches!(subscription.next().await, Some(Ok(_))));
        assert!(user_at(&desk).await.is_err());

        let next = site.client().await;
        let desk = enter(&site, &next, "");
        assert_eq!(desk.show_latest().await, Ok(None));
        assert_eq!((user_at(&desk).await, site.state().dials), (Ok("ben".into()), 2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_dial_or_url_with_the_same_user_shares_the_connection() {
    for first in WAYS {
        for second in WAYS {
            for is_at_once in [false, true] {
                let site = Site::start().await;
                let client = site.client().await;
                let one = first(&site, &client, "");
                if !is_at_once {
                    user_at(&one).await.unwrap();
                }
                let other = second(&site, &client, "anna");
                for _ in 0..2 {
                    let users = tokio::join!(user_at(&one), user_at(&other));
                    assert_eq!(users, (Ok("anna".into()), Ok("anna".into())), "{is_at_once}");
                    assert_eq!(site.server(0).dismiss_user("anna"), 1);
                    sleep(100 * MS).await;
                }
                user_at(&one).await.unwrap();
                user_at(&other).await.unwrap();
                drop(one);
                assert_eq!(other.work("anna".into(), 4000).await, Ok("anna".into()));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_dial_or_url_with_another_user_or_none_fails_and_leaves_the_first_alone() {
    for first in WAYS {
        for second in WAYS {
            for user in ["ben", NO_USER] {
                let (site, client, annas) = logged_in(first).await;
                let plain = annas.plain().await.unwrap();
                let other = second(&site, &client, user);
                let (running, refused) = tokio::join!(annas.work("anna".into(), 500), user_at(&other));
                assert_eq!(running, Ok("anna".into()));
                assert_needs_new_node(refused);

                site.begin_outage();
                sleep(100 * MS).await;
                site.end_outage();
                assert_needs_new_node(user_at(&other).await);
                sleep(3000 * MS).await;
                assert_eq!(user_at(&plain).await, Ok("anna".into()));
                assert_eq!(client.entity::<Account>("a").reader().await, Ok("anna".into()));
                assert_eq!(user_at(&annas).await, Ok("anna".into()));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn of_two_users_who_log_in_at_once_one_is_refused() {
    for first in WAYS {
        for second in WAYS {
            let site = Site::start().await;
            let client = site.client().await;
            let annas = first(&site, &client, "anna");
            let bens = second(&site, &client, "ben");
            match tokio::join!(user_at(&annas), user_at(&bens)) {
                (Ok(user), refused) => assert!(user == "anna" && is_unauthorized(&refused), "{user}, {refused:?}"),
                (refused, user) => assert!(user == Ok("ben".into()) && is_unauthorized(&refused), "{user:?}"),
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn another_server_may_name_the_same_user_or_none_but_no_other() {
    for (user, seen) in [("anna", Some("anna")), (NO_USER, Some("")), ("ben", None)] {
        let (site, client, annas) = logged_in(BY_DIAL).await;
        let other: ActorRef<Desk> = client.service(site.dial(1, user), "desk").unwrap();
        assert_eq!(user_at(&other).await.ok().as_deref(), seen);
        assert_eq!(user_at(&annas).await, Ok("anna".into()));
    }
}

#[tokio::test(start_paused = true)]
async fn replicas_keep_their_user_and_outlast_the_refusal_of_one() {
    for cookie in [Some("ben"), Some(NO_USER), None] {
        let site = Site::start().await;
        let client = site.client().await;
        let desk: ActorRef<Desk> = client.replicas(URLS, "desk").unwrap();
        user_at(&desk).await.unwrap();
        sleep(1000 * MS).await;
        site.state().cookie = cookie;
        site.cut(0);
        sleep(1000 * MS).await;
        for _ in 0..50 {
            assert_eq!(user_at(&desk).await, Ok("anna".into()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_of_a_service_moves_to_another_server_only_as_its_own_user() {
    for next in ["anna", "ben"] {
        let site = Site::start().await;
        let client = site.client().await;
        let desk: ActorRef<Desk> = client.service(URLS, "desk").unwrap();
        user_at(&desk).await.unwrap();
        site.state().cookie = Some(next);
        site.server(0).unregister("desk");
        let moved = user_at(&desk).await;
        assert!(if next == "anna" { moved == Ok(next.into()) } else { moved.is_err() }, "{moved:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_keeps_its_user_through_restarts_behind_a_balancer() {
    let by_dial: Enter = |site, client, user| client.service(site.dial(BALANCER, user), "desk").unwrap();
    let by_url: Enter = |_, client, _| client.service(format!("site://{BALANCER}:80/"), "desk").unwrap();
    for enter in [by_dial, by_url] {
        let (site, _client, desk) = logged_in(enter).await;
        for (round, cookie) in ["anna", "ben", "anna", NO_USER, "anna", "anna"].into_iter().enumerate() {
            site.state().cookie = Some(cookie);
            site.restart(round % 2).await;
            site.cut(1 - round % 2);
            sleep(1000 * MS).await;
            let user = user_at(&desk).await;
            if cookie == "anna" {
                assert_eq!(user, Ok("anna".into()), "round {round}");
            } else {
                assert_needs_new_node(user);
            }
        }
    }
}

/// Each server looks like the successor of the other one.
#[tokio::test(start_paused = true)]
async fn an_entity_is_reached_after_a_failover_and_a_failback() {
    let site = Site::start().await;
    site.state().active = Some(0);
    let client = site.client().await;
    client.connect(format!("site://{BALANCER}:80/")).await.unwrap();
    let account: ActorRef<Account> = client.entity("kept");
    for (round, active) in [0, 1, 0, 1].into_iter().enumerate() {
        site.state().active = Some(active);
        site.cut(1 - active);
        sleep(1000 * MS).await;
        assert_eq!(account.reader().await, Ok("anna".into()), "round {round}");
    }
}

/// Returns a service and replicas at both servers.
fn at_both_servers(client: &Node) -> [ActorRef<Desk>; 2] {
    [client.service(URLS, "desk").unwrap(), client.replicas(URLS, "desk").unwrap()]
}

#[tokio::test(start_paused = true)]
async fn a_call_does_not_move_to_another_server_of_its_service_that_names_no_user() {
    for way in 0..2 {
        let site = Site::start().await;
        site.state().is_offline[1] = true;
        let client = site.client().await;
        let desk = at_both_servers(&client)[way].clone();
        assert_eq!(user_at(&desk).await, Ok("anna".into()));
        site.take_runs();
        site.state().cookie = Some(NO_USER);
        site.state().is_offline = [true, false];
        site.cut(0);
        sleep(100 * MS).await;
        for _ in 0..3 {
            assert_eq!(outcome(user_at(&desk).await), Outcome::NotExecuted);
        }
        assert_eq!(site.take_runs(), []);
        site.state().cookie = Some("anna");
        sleep(10_000 * MS).await;
        assert_eq!(user_at(&desk).await, Ok("anna".into()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_a_user_ends_when_another_server_of_its_service_names_one() {
    let site = Site::start().await;
    site.state().cookie = Some(NO_USER);
    let client = site.client().await;
    let desk: ActorRef<Desk> = client.replicas(URLS, "desk").unwrap();
    assert_eq!(user_at(&desk).await, Ok(String::new()));
    sleep(100 * MS).await;
    site.state().cookie = Some("anna");
    site.cut(1);
    // A call makes the replicas dial again.
    drop(user_at(&desk).await);
    sleep(10_000 * MS).await;
    for _ in 0..20 {
        assert_eq!(user_at(&desk).await, Ok("anna".into()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_url_that_was_refused_does_not_keep_a_node_from_dialing_the_one_that_has_replaced_it() {
    let (site, client, desk) = logged_in(BY_URL).await;
    site.state().cookie = None;
    site.cut(0);
    sleep(100 * MS).await;
    assert!(is_unauthorized(&user_at(&desk).await));
    drop(desk);
    let renewed = BY_URL(&site, &client, "anna");
    renewed.join(client.spawn(Screen)).await.unwrap();
    site.cut(0);
    sleep(5000 * MS).await;
    assert!(site.server(0).find::<Desk>("desk").unwrap().show_latest().await.unwrap().is_some());
}
