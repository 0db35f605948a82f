//! A client logs out, or changes to another user.

use std::{future::pending, io};

use distributed_actor::{ActorRef, CallError, Dial, Node, Outcome, SystemError};
use tokio::{
    io::DuplexStream,
    time::{Instant, sleep},
};

use super::site::{Account, Desk, MS, Screen, Site, URLS, is_unauthorized, user_at};
use crate::support::outcome;

type Enter = fn(&Site, &Node, &'static str) -> ActorRef<Desk>;

const BY_DIAL: Enter = |site, client, user| client.service(site.dial(0, user), "desk").unwrap();
const BY_URL: Enter = |_, client, user| client.service(format!("{}{user}", URLS[0]), "desk").unwrap();

/// Returns a client that has passed a callback as Anna, and so keeps her connection.
async fn logged_in(enter: Enter, user: &'static str) -> (Site, Node, ActorRef<Desk>) {
    let site = Site::start().await;
    let client = site.client().await;
    let desk = enter(&site, &client, user);
    desk.join(client.spawn(Screen)).await.unwrap();
    (site, client, desk)
}

#[tokio::test(start_paused = true)]
async fn after_a_change_of_the_dial_or_the_url_the_first_request_of_any_kind_runs_as_the_next_user() {
    for (first, second) in [(BY_DIAL, BY_DIAL), (BY_URL, BY_URL), (BY_URL, BY_DIAL)] {
        for way in 0..4 {
            let (site, client, annas) = logged_in(first, "anna").await;
            let plain = annas.plain().await.unwrap();
            let account: ActorRef<Account> = client.entity("old");
            let mut subscription = account.reader().live().await.unwrap();
            assert_eq!(subscription.next().await, Some(Ok("anna".into())));
            drop(annas);
            let _bens = second(&site, &client, "ben");
            let user = match way {
                0 => user_at(&plain).await,
                1 => account.reader().await,
                2 => client.entity::<Account>("new").reader().await,
                _ => account.reader().live().await.unwrap().next().await.unwrap(),
            };
            assert_eq!(user, Ok("ben".into()), "way {way}");
            assert_eq!(subscription.next().await, Some(Ok("ben".into())));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_dial_that_is_refused_does_not_fall_back_to_the_former_user() {
    let (site, client, annas) = logged_in(BY_DIAL, "anna").await;
    let plain = annas.plain().await.unwrap();
    drop(annas);
    site.state().cookie = None;
    let _unused = BY_DIAL(&site, &client, "admin");
    let _refused = BY_DIAL(&site, &client, "");
    assert!(is_unauthorized(&user_at(&plain).await));
    assert!(is_unauthorized(&client.entity::<Account>("a").reader().await));
}

#[tokio::test(start_paused = true)]
async fn a_new_service_at_another_server_leaves_the_login_and_the_order_of_its_messages_alone() {
    let (site, client, annas) = logged_in(BY_DIAL, "anna").await;
    let plain = annas.plain().await.unwrap();
    drop(annas);
    let dial = site.dial(1, "ben");
    let other: ActorRef<Desk> = client.service(dial.clone(), "desk").unwrap();
    for number in 0..20 {
        plain.work(number.to_string(), 0).send().unwrap();
        sleep(MS).await;
    }
    plain.work("20".into(), 0).await.unwrap();
    let expected: Vec<_> = (0..=20).map(|number| (number.to_string(), "anna".to_owned())).collect();
    assert_eq!(site.take_runs(), expected);

    site.state().is_offline[1] = true;
    drop(other);
    site.cut(1);
    sleep(MS).await;
    let _known: ActorRef<Desk> = client.service(dial, "desk").unwrap();
    let _down: ActorRef<Desk> = client.service(URLS[1], "desk").unwrap();
    assert_eq!(user_at(&plain).await, Ok("anna".into()));
}

#[tokio::test(start_paused = true)]
async fn a_logout_fails_the_calls_that_wait_at_once_and_the_next_call_logs_in_anew() {
    for next in ["anna", "ben"] {
        let (site, client, desk) = logged_in(BY_URL, "").await;
        let plain = desk.plain().await.unwrap();
        let account: ActorRef<Account> = client.entity("a");
        site.begin_outage();
        sleep(MS).await;
        desk.work("anna".into(), 0).send().unwrap();
        account.work("anna".into(), 0).send().unwrap();
        let log_out = async {
            sleep(2000 * MS).await;
            site.state().cookie = Some(next);
            site.end_outage();
            client.log_out(URLS[0]).await;
            Instant::now()
        };
        let (of_service, of_entity, logged_out_at) = tokio::join!(user_at(&desk), account.reader(), log_out);
        assert!(is_unauthorized(&of_service) && is_unauthorized(&of_entity), "{of_service:?}, {of_entity:?}");
        assert_eq!(logged_out_at, Instant::now());
        assert_eq!(user_at(&plain).await, Ok(next.into()));
        assert_eq!((site.take_runs().len(), client.dead_letters()), (1, 2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_logout_leaves_the_outcome_of_running_calls_unknown_and_ends_callbacks_and_subscriptions() {
    let (site, client, desk) = logged_in(BY_URL, "").await;
    let account: ActorRef<Account> = client.entity("a");
    let mut subscription = account.reader().live().await.unwrap();
    subscription.next().await;
    let log_out = async {
        sleep(100 * MS).await;
        client.log_out(URLS[0]).await;
    };
    let repeated = account.work("anna".into(), 500).exactly_once();
    let (plain, repeated, ()) = tokio::join!(desk.work("anna".into(), 500), repeated, log_out);
    assert_eq!([outcome(plain), outcome(repeated)], [Outcome::Unknown; 2]);
    assert!(is_unauthorized(&subscription.next().await.unwrap()));
    assert_eq!(site.state().dials, 1);
    assert_eq!(desk.show_latest().await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_dial_that_has_begun_before_a_logout_does_not_log_in() {
    let site = Site::start().await;
    let client = site.client().await;
    let desk = BY_URL(&site, &client, "");
    let change = async {
        sleep(MS).await;
        site.state().cookie = Some("ben");
        client.log_out(URLS[0]).await;
        user_at(&desk).await
    };
    let (annas, bens) = tokio::join!(user_at(&desk), change);
    assert!(is_unauthorized(&annas), "{annas:?}");
    assert_eq!(bens, Ok("ben".into()));
}

#[tokio::test(start_paused = true)]
async fn a_logout_concerns_only_its_own_address() {
    let (site, client, annas) = logged_in(BY_URL, "anna").await;
    drop(annas);
    let bens = BY_URL(&site, &client, "ben");
    let log_out = async {
        sleep(100 * MS).await;
        for address in ["site://0:80/anna", URLS[1], "no address"] {
            client.log_out(address).await;
        }
    };
    assert_eq!(tokio::join!(bens.work("ben".into(), 500), log_out).0, Ok("ben".into()));
}

#[tokio::test(start_paused = true)]
async fn replicas_change_their_user_together_and_outlast_the_refusal_of_one() {
    for (cookie, user) in [(Some("ben"), "ben"), (None, "anna")] {
        let site = Site::start().await;
        let client = site.client().await;
        let desk: ActorRef<Desk> = client.replicas(URLS, "desk").unwrap();
        user_at(&desk).await.unwrap();
        site.state().cookie = cookie;
        site.cut(0);
        sleep(1000 * MS).await;
        for _ in 0..50 {
            assert_eq!(user_at(&desk).await, Ok(user.into()));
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
        assert!(if next == "anna" { moved == Ok(next.into()) } else { is_unauthorized(&moved) }, "{moved:?}");
        assert_eq!(user_at(&desk).await, Ok(next.into()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_calls_that_cause_the_first_dial_after_an_outage_run_as_the_next_user() {
    let site = Site::start().await;
    let client = site.client().await;
    let desk = BY_DIAL(&site, &client, "");
    user_at(&desk).await.unwrap();
    site.begin_outage();
    sleep(MS).await;
    user_at(&desk).await.unwrap_err();
    sleep(2000 * MS).await;
    site.state().cookie = Some("ben");
    site.end_outage();
    assert_eq!(tokio::join!(user_at(&desk), user_at(&desk)), (Ok("ben".into()), Ok("ben".into())));
}

#[tokio::test(start_paused = true)]
async fn the_messages_for_a_new_dial_never_use_the_former_login_whatever_the_program_does_next() {
    for next in 0..3 {
        let (site, client, annas) = logged_in(BY_DIAL, "anna").await;
        let plain = annas.plain().await.unwrap();
        drop(annas);
        let mut services = vec![BY_DIAL(&site, &client, "ben")];
        plain.work("ben".into(), 0).send().unwrap();
        client.entity::<Account>("a").work("ben".into(), 0).send().unwrap();
        match next {
            0 => services.clear(),
            1 => services[0] = BY_DIAL(&site, &client, "cleo"),
            _ => services.push(client.service(site.dial(1, "ben"), "desk").unwrap()),
        }
        sleep(1000 * MS).await;
        let runs = if next == 2 { 2 } else { 0 };
        assert_eq!(site.take_runs(), vec![("ben".to_owned(), "ben".to_owned()); runs], "{next}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_logout_does_not_fall_back_to_another_service_that_the_program_still_has() {
    let (site, client, _admins) = logged_in(BY_URL, "admin").await;
    client.log_out("site://0:80/admin").await;
    let desk = BY_URL(&site, &client, "");
    user_at(&desk).await.unwrap();
    let _unused = BY_DIAL(&site, &client, "root");
    site.state().cookie = Some("ben");
    client.log_out(URLS[0]).await;
    assert_eq!(client.entity::<Account>("a").reader().await, Ok("ben".into()));
}

#[tokio::test(start_paused = true)]
async fn another_name_at_a_lost_server_does_not_fail_the_calls_that_wait_for_a_restart() {
    let (site, client, _desk) = logged_in(BY_URL, "anna").await;
    let account: ActorRef<Account> = client.entity("a");
    account.reader().await.unwrap();
    let other: ActorRef<Desk> = client.service(site.dial(1, "anna@corp"), "desk").unwrap();
    user_at(&other).await.unwrap();
    site.begin_outage();
    site.restart(0).await;
    let come_back = async {
        sleep(100 * MS).await;
        site.state().is_offline[0] = false;
    };
    assert_eq!(tokio::join!(account.work("anna".into(), 0).exactly_once(), come_back).0, Ok("anna".into()));
}

#[tokio::test(start_paused = true)]
async fn a_user_who_has_logged_out_and_dropped_its_services_is_not_logged_in_again() {
    for enter in [BY_DIAL, BY_URL] {
        let (site, client, annas) = logged_in(BY_URL, "anna").await;
        client.log_out("site://0:80/anna").await;
        drop(annas);
        site.state().cookie = None;
        assert!(is_unauthorized(&user_at(&enter(&site, &client, "")).await));
        assert_eq!(outcome(client.entity::<Account>("a").reader().await), Outcome::NotExecuted);
    }
}

#[tokio::test(start_paused = true)]
async fn a_logout_makes_way_for_the_user_who_was_refused_because_of_it() {
    let (site, client, _annas) = logged_in(BY_URL, "anna").await;
    let bens = BY_URL(&site, &client, "ben");
    assert!(is_unauthorized(&user_at(&bens).await));
    client.log_out("site://0:80/anna").await;
    assert_eq!(client.entity::<Account>("a").reader().await, Ok("ben".into()));
}

#[tokio::test(start_paused = true)]
async fn a_service_that_never_connects_leaves_earlier_requests_alone() {
    let (site, client, annas) = logged_in(BY_URL, "anna").await;
    drop(annas);
    client.entity::<Account>("a").work("anna".into(), 0).send().unwrap();
    drop(BY_DIAL(&site, &client, "ben"));
    sleep(1000 * MS).await;
    assert_eq!(site.take_runs(), [("anna".into(), "anna".into())]);
}

#[tokio::test(start_paused = true)]
async fn after_a_refusal_a_message_that_waits_through_an_outage_does_not_run_as_the_next_user() {
    for enter in [BY_DIAL, BY_URL] {
        for (sender, next) in [("ben", "cleo"), ("anna", "anna")] {
            let (site, client, desk) = logged_in(enter, "").await;
            let account: ActorRef<Account> = client.entity("a");
            account.reader().await.unwrap();
            site.state().cookie = None;
            site.server(0).dismiss_user("anna");
            sleep(100 * MS).await;
            assert!(is_unauthorized(&user_at(&desk).await));

            site.begin_outage();
            site.state().cookie = Some(sender);
            site.take_runs();
            desk.work(sender.into(), 0).send().unwrap();
            account.work(sender.into(), 0).send().unwrap();
            sleep(1000 * MS).await;
            site.state().cookie = Some(next);
            site.end_outage();
            sleep(5000 * MS).await;
            let runs = if sender == next { 2 } else { 0 };
            assert_eq!(site.take_runs(), vec![(sender.to_owned(), sender.to_owned()); runs]);
            assert_eq!(user_at(&desk).await, Ok(next.into()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_references_of_a_login_go_on_in_order_while_a_new_dial_cannot_connect() {
    for is_silent in [false, true] {
        let (site, client, annas) = logged_in(BY_DIAL, "anna").await;
        let session = annas.plain().await.unwrap();
        drop(annas);
        site.state().is_offline[1] = true;
        let dial = if is_silent { Dial::with(pending::<io::Result<DuplexStream>>) } else { site.dial(1, "anna") };
        let _printer: ActorRef<Desk> = client.service(dial, "desk").unwrap();
        for number in 0..20 {
            session.work(number.to_string(), 0).send().unwrap();
            sleep(400 * MS).await;
        }
        session.work("20".into(), 0).await.unwrap();
        let expected: Vec<_> = (0..=20).map(|number| (number.to_string(), "anna".to_owned())).collect();
        assert_eq!(site.take_runs(), expected);

        let of_entity = client.entity::<Account>("a").reader().await;
        assert_eq!(outcome(of_entity), Outcome::NotExecuted);
        site.cut(0);
        sleep(100 * MS).await;
        assert_eq!(user_at(&session).await, Ok("anna".into()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_references_of_a_connected_login_wait_only_for_the_first_attempt_of_a_silent_dial() {
    let (_site, client, annas) = logged_in(BY_DIAL, "anna").await;
    let session = annas.plain().await.unwrap();
    drop(annas);
    let printer: ActorRef<Desk> = client.service(Dial::with(pending::<io::Result<DuplexStream>>), "desk").unwrap();
    session.work("first".into(), 0).await.unwrap();
    for _ in 0..20 {
        session.work("later".into(), 0).timeout(100 * MS).await.unwrap();
        sleep(700 * MS).await;
    }
    let (result, ()) = tokio::join!(session.work("last".into(), 50), async {
        sleep(10 * MS).await;
        drop(printer);
    });
    result.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_references_of_a_login_stop_using_it_once_the_new_dial_logs_in_or_is_refused() {
    for cookie in [Some("ben"), None] {
        let (site, client, annas) = logged_in(BY_DIAL, "anna").await;
        let session = annas.plain().await.unwrap();
        drop(annas);
        // Only new connections fail.
        site.state().is_offline[0] = true;
        site.state().cookie = cookie;
        let _next = BY_DIAL(&site, &client, "");
        assert_eq!(user_at(&session).await, Ok("anna".into()));
        site.end_outage();
        sleep(5000 * MS).await;
        // This call causes the next attempt, and does not wait for it.
        drop(user_at(&session).await);
        sleep(100 * MS).await;
        let user = user_at(&session).await;
        assert!(if cookie.is_some() { user == Ok("ben".into()) } else { is_unauthorized(&user) }, "{user:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dial_that_cannot_connect_brings_back_no_login_that_was_ended_or_given_up_for_another() {
    for logs_out in [true, false] {
        let (site, client, annas) = logged_in(BY_URL, "anna").await;
        let session = annas.plain().await.unwrap();
        let _kept = if logs_out {
            client.log_out("site://0:80/anna").await;
            annas
        } else {
            drop(annas);
            BY_DIAL(&site, &client, "ben")
        };
        site.state().is_offline[1] = true;
        let _printer: ActorRef<Desk> = client.service(site.dial(1, "ben"), "desk").unwrap();
        let user = user_at(&session).await;
        assert!(matches!(user, Err(CallError::System(SystemError::Connect { .. }))), "{user:?}");
    }
}
