//! Spans under the usual filter of `INFO`.

use distributed_actor::{ActorRef, Node, TraceParent};
use tokio::time::sleep;

use super::{Desk, Office, login, ms};
use crate::{isolated::isolated_in_virtual_time, observer::Observer};

/// Starts an office whose desk passes calls on to that of a second one.
async fn two_offices(observer: &Observer) -> [Office; 2] {
    let back = Office::start(observer).await;
    let desk = Desk { next: Some(back.local.clone()) };
    [Office::start_with(observer, desk, |builder| builder.intercept(login)).await, back]
}

#[test]
fn a_request_has_one_trace_with_its_callers_decision_on_sampling() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let [front, _back] = two_offices(&observer).await;
        for flags in [0, 1] {
            let trace = TraceParent::new(0xabc, 1, flags).unwrap();
            front.desk.pass_on().trace_parent(trace).await.unwrap();
            front.desk.later("well".into()).trace_parent(trace).await.unwrap();
            front.desk.pass_on().trace_parent(trace).cast().await.unwrap();
            front.with_token("wrong").pass_on().trace_parent(trace).await.unwrap_err();
            let long = front.desk.work(1000).trace_parent(trace);
            let (_, refused) = tokio::join!(long, front.desk.pass_on().trace_parent(trace));
            refused.unwrap_err();
            sleep(ms(1000)).await;

            let spans = observer.spans();
            let count = |name: &str| spans.iter().filter(|span| span.name == name).count();
            assert_eq!([count("actor_call_out"), count("actor_call"), count("look_up")], [9; 3], "{spans:#?}");
            for span in &spans {
                assert_eq!((span.trace.trace_id(), span.trace.flags()), (0xabc, flags), "{span:?}");
            }
        }
    });
}

#[test]
fn without_a_propagator_spans_stay_below_info() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let _traced = Office::start(&observer).await;
        let server = Node::builder().listen("mem://?").start().await.unwrap();
        server.register("desk", &server.spawn(Desk::default())).unwrap();
        let client = Node::builder().start().await.unwrap();
        let desk: ActorRef<Desk> = client.lookup(server.address(), "desk").await.unwrap();
        desk.work(1).await.unwrap();
        desk.crash().await.unwrap_err();
        desk.work(1).await.unwrap_err();
        assert_eq!(observer.spans().len(), 0);
    });
}

#[test]
fn the_span_of_a_delegated_reply_lasts_until_that_and_has_its_error() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let office = Office::start(&observer).await;
        for desk in [&office.desk, &office.local] {
            for (end, limit, lasts, error) in [
                ("well", 1000, 300, ""),
                ("error", 1000, 300, "alloc::string::String"),
                ("panic", 1000, 300, "Panicked"),
                ("well", 200, 200, "Deadline"),
            ] {
                let result = desk.later(end.into()).timeout(ms(limit)).await;
                assert_eq!(result.is_ok(), error.is_empty());
                sleep(ms(500)).await;
                let spans = observer.server_spans();
                let seen: Vec<_> = spans.iter().map(|span| span.fields.get("error.type")).collect();
                assert_eq!(seen, [error]);
                assert!(spans[0].lasted.abs_diff(ms(lasts)) <= ms(2), "{spans:?}");
            }
            let mut work = observer.lines();
            work.retain(|line| line.text.contains("the work goes on"));
            assert!(work.len() == 3 && work.iter().all(|line| line.method.ends_with("Desk/later")), "{work:?}");
        }
    });
}

#[test]
fn the_error_of_an_actor_without_spans_does_not_mark_its_caller() {
    isolated_in_virtual_time(async {
        let observer = Observer::install();
        let office = Office::start(&observer).await;
        office.desk.handle_error().await.unwrap();
        office.desk.decline().await.unwrap_err();
        let spans = observer.server_spans();
        let errors: Vec<_> = spans.iter().map(|span| span.fields.get("error.type")).collect();
        assert_eq!(errors, ["", "alloc::string::String"]);
    });
}
