//! Failing calls have a line in the log, and a healthy server has none.

use distributed_actor::{ActorRef, Node, Overflow, SpawnOptions};
use tokio::time::sleep;

use super::{Desk, Office, TOKEN, ms};
use crate::{isolated::isolated_in_virtual_time, observer::Observer};

#[test]
fn wrong_tokens_have_one_warning_a_minute_that_quotes_none() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let intercepted = Office::start(&observer).await;
        let admitted = Office::start_with(&observer, Desk::default(), |builder| {
            builder.admit(|call| match call.credential() {
                Some(TOKEN) => Ok(call),
                other => Err(format!("unknown token {other:?}")),
            })
        })
        .await;
        for office in [intercepted, admitted] {
            for second in 0..90 {
                let quote = ["", "\""][second % 2];
                let end = ["\n", "", " "][second % 3];
                let desk = office.with_token(&format!("{quote}secret-{second}{quote}{end}"));
                desk.work(0).await.unwrap_err();
                desk.decline().await.unwrap_err();
                sleep(ms(1000)).await;
            }
            let warnings = observer.warnings();
            assert_eq!(warnings.len(), 2, "{warnings:?}");
            assert!(warnings[1].contains("unknown token") && warnings[1].contains("skipped=119"), "{warnings:?}");
            let failures = office.server.snapshot(&Default::default()).failures;
            let shown = format!("{warnings:?} {:?} {failures:?}", observer.server_spans());
            assert!(!shown.contains("secret-"), "{shown}");
        }
    });
}

#[test]
fn each_kind_of_failure_has_a_warning_with_its_cause() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let office = Office::start(&observer).await;
        let assert_warning = |words: &[&str]| {
            let warnings = observer.warnings();
            assert!(warnings.len() == 1 && words.iter().all(|word| warnings[0].contains(word)), "{warnings:?}");
        };
        office.with_token("greedy").work(0).await.unwrap_err();
        assert_warning(&["was refused", "Desk::work", "too many calls"]);
        for _ in 0..3 {
            assert!(observer.warnings().is_empty());
            office.desk.work(1000).timeout(ms(200)).await.unwrap_err();
            sleep(ms(10)).await;
        }
        assert_warning(&["has failed", "Desk::work", "no reply within"]);
        office.desk.crash().await.unwrap_err();
        assert_warning(&["has failed", "Desk::crash", "panicked: expected"]);

        let nowhere: ActorRef<Desk> = office.client.service("mem://nowhere", "desk").unwrap();
        nowhere.work(0).await.unwrap_err();
        assert_warning(&["no server", "Desk::work", "mem://nowhere"]);
    });
}

#[test]
fn own_errors_dropped_calls_tools_and_a_restart_have_no_warning() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let start = async || {
            let server = Node::builder().listen("mem://quiet").guests().start().await.unwrap();
            server.register("desk", &server.spawn_cloned(Desk::default())).unwrap();
            server
        };
        let server = start().await;
        let client = Node::builder().start().await.unwrap();
        let desk: ActorRef<Desk> = client.service("mem://quiet", "desk").unwrap();
        desk.decline().await.unwrap_err();
        tokio::time::timeout(ms(100), desk.work(1000)).await.unwrap_err();
        client.snapshot_of(server.id(), &Default::default()).await.unwrap_err();

        let restart = async {
            server.shutdown().await;
            start().await
        };
        let calls = async {
            for _ in 0..20 {
                desk.work(50).await.unwrap();
            }
        };
        let _server = tokio::join!(calls, restart);
        assert_eq!(observer.warnings(), [""; 0]);
    });
}

#[test]
fn messages_that_find_the_mailbox_full_have_a_warning() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let office = Office::start_with(&observer, Desk::default(), |builder| builder).await;
        let options = SpawnOptions::new().mailbox(2).overflow(Overflow::Reject);
        office.server.register("small", &office.server.spawn_with(Desk::default(), options)).unwrap();
        let small: ActorRef<Desk> = office.client.lookup(office.server.address(), "small").await.unwrap();
        for _ in 0..20 {
            small.work(100).cast().await.unwrap();
        }
        sleep(ms(1000)).await;
        let warnings = observer.warnings();
        assert!(warnings.len() == 1 && warnings[0].contains("is full"), "{warnings:?}");
    });
}
