//! What users may see, and for how long.

use std::{assert_matches, time::Duration};

use distributed_actor::{Cursor, Gateway, Log, SystemError, gateway::GatewayError};
use hyper::Request;
use serde_json::{Value, json};

use super::{
    Events, ask,
    browser::until,
    count, get, post, soon,
    team::{Team, gateway, nodes},
};
use crate::web::Web;

#[tokio::test]
async fn a_follower_whom_the_method_refuses_gets_no_further_line_and_is_not_present() {
    // One of the two gateways is on the entity's node.
    for node in &nodes(true).await {
        let web = Web::of(gateway(node)).await;
        let team = node.entity::<Team>("a");
        let before = node.id().to_string();
        team.ban([].into()).await.unwrap();
        team.say(before.clone()).await.unwrap();
        let mut followers = Vec::new();
        for user in ["anna", "bob"] {
            followers.push(Events::open(web, get("/teams/a/follow", user)).await);
            while !followers.last_mut().unwrap().data().await.contains(&before) {}
        }
        let mut in_rust = team.follow(Cursor::START).metadata("user", "bob").await.unwrap();
        team.ban(["bob".into()].into()).await.unwrap();
        team.say("secret".into()).await.unwrap();
        assert!(followers[0].data().await.contains("secret"));
        assert_eq!(followers[1].error().await["status"], 403);
        assert_matches!(in_rust.next().await, Some(Err(SystemError::Unauthorized { .. })));
        until(async || team.present().await.unwrap() == ["anna"]).await;
    }
}

#[tokio::test]
async fn a_subscriber_is_present_only_while_the_method_accepts_it() {
    for node in &nodes(true).await {
        let web = Web::of(gateway(node)).await;
        let team = node.entity::<Team>(node.id().to_string());
        let path = |method: &str| format!("/teams/{}/{method}", node.id());
        team.ban(["mallory".into()].into()).await.unwrap();
        let _watching = team.present().live().await.unwrap();
        for method in ["last", "follow"].repeat(10) {
            assert_eq!(ask(web, get(&path(method), "mallory").header("accept", "text/event-stream"), "").await.0, 422);
        }
        let mut refused = team.last().metadata("user", "mallory").live().await.unwrap();
        let mut accepted = team.last().metadata("user", "trent").live().await.unwrap();
        assert!(refused.next().await.unwrap().is_err() && accepted.next().await.unwrap().is_ok());
        assert_eq!((team.present().await.unwrap(), count("saw mallory".into(), 0)), (vec!["trent".into()], 0));
        // Neither has to read for this.
        team.ban(["mallory".into(), "trent".into()].into()).await.unwrap();
        until(async || team.present().await.unwrap().is_empty()).await;
        team.ban(["mallory".into()].into()).await.unwrap();
        until(async || team.present().await.unwrap() == ["trent"]).await;
    }
}

#[tokio::test]
async fn only_methods_that_ask_who_is_present_run_again_when_users_come() {
    for node in &nodes(true).await {
        let team = node.entity::<Team>("a");
        let line = node.id().to_string();
        team.say(line.clone()).await.unwrap();
        until(async || team.present().await.unwrap().is_empty()).await;
        let mut present = team.present().live().await.unwrap();
        let mut all = Vec::new();
        for user in 0..200 {
            all.push(team.last().metadata("user", &user.to_string()).live().await.unwrap());
        }
        while soon(present.next()).await.unwrap().unwrap().len() < 200 {}
        assert_eq!(count(format!("read {line}"), 0), 200);
    }
}

#[tokio::test]
async fn a_program_ends_the_streams_of_one_user_who_has_a_limit() {
    let node = &nodes(false).await[0];
    let handle = gateway(node).streams_max(4).serve("127.0.0.1:0").await.unwrap();
    let web = Web(handle.address());
    let team = node.entity::<Team>("a");
    let mut bobs = [
        Events::open(web, get("/teams/a/follow", "bob")).await,
        Events::open(web, get("/teams/b/follow", "bob")).await,
    ];
    let third = web.send(get("/teams/a/last", "bob").header("accept", "text/event-stream"), "").await;
    assert_eq!((third.status, &third.json()["code"]), (429, &json!("too-many-streams")));
    let mut annas = Events::open(web, get("/teams/a/follow", "anna")).await;
    assert_eq!([handle.end_streams("bob"), handle.end_streams("bob")], [2, 0]);
    team.say("later".into()).await.unwrap();
    for events in &mut bobs {
        let error = events.error().await;
        assert_eq!((&error["status"], &error["code"]), (&json!(401), &json!("expired")));
    }
    assert!(annas.data().await.contains("later"));
    assert_eq!(Events::open(web, get("/teams/a/last", "bob")).await.data().await, r#""later for bob""#);
}

#[tokio::test]
async fn the_hook_is_asked_again_and_nobody_flickers() {
    let node = &nodes(false).await[0];
    let web = Web::of(gateway(node).readmit_every(Duration::from_millis(10))).await;
    let mut leaves = Events::open(web, get("/teams/a/follow", "leaver")).await;
    let mut demoted = Events::open(web, get("/teams/a/follow", "demoted")).await;
    let mut present = Events::open(web, get("/teams/a/present", "stayer")).await;
    assert_eq!(present.data().await, r#"["demoted","leaver","stayer"]"#);
    until(async || count("asked again leaver".into(), 0) > 5).await;
    count("logout leaver".into(), 1);
    assert_eq!((&leaves.error().await["status"], &*present.data().await), (&json!(403), r#"["demoted","stayer"]"#));
    count("role demoted".into(), 1);
    assert_eq!((&demoted.error().await["status"], &*present.data().await), (&json!(401), r#"["stayer"]"#));
}

#[tokio::test]
async fn a_stream_that_is_not_read_ends_when_its_admission_expires() {
    let node = &nodes(false).await[0];
    let web = Web::of(gateway(node).streams_max(1)).await;
    let team = node.entity::<Team>("a");
    // More than the buffers of a connection hold.
    for _ in 0..10 {
        team.say("x".repeat(1 << 20)).await.unwrap();
    }
    let _unread = Events::open(web, get("/teams/a/follow", "brief")).await;
    until(async || team.present().await.unwrap().is_empty()).await;
    assert_eq!(Events::open(web, get("/teams/b/present", "anna")).await.data().await, r#"["anna"]"#);
}

#[tokio::test]
async fn only_pages_of_known_sites_bring_cookies_and_no_error_is_cached() {
    let node = &nodes(false).await[0];
    let web = Web::of(gateway(node).allow_origin("*").allow_origin("null").allow_origin("https://app.example")).await;
    let form = |origin| {
        Request::post("/teams/a/last")
            .header("origin", origin)
            .header("cookie", "user=anna")
            .header("content-type", "text/plain")
    };
    for origin in ["https://other.example", "null", "http://gateway:81"] {
        let answer = web.send(form(origin), "").await;
        assert_eq!(
            (answer.status, &answer.headers["cache-control"]),
            (401, &"no-store".try_into().unwrap()),
            "{origin}"
        );
        assert_eq!(ask(web, form(origin).header("authorization", "Bearer bob"), "").await.1, r#"" for bob""#);
    }
    for origin in ["https://app.example", "http://gateway"] {
        assert_eq!(ask(web, form(origin), "").await.1, r#"" for anna""#);
    }
    let behind_proxy = Web::of(gateway(node)).await.send(form("http://gateway:81"), "").await;
    assert!(behind_proxy.json()["code"] == "foreign-origin" && behind_proxy.text().contains("Host $http_host"));
}

#[tokio::test]
async fn only_listed_methods_are_exposed_and_a_wrong_list_is_refused() {
    let node = &nodes(false).await[0];
    let teams = Gateway::new(node).expose_entities::<Team>("teams").admit(super::anyone);
    let listing = teams.expose_methods("teams", ["say"]).expose_methods("teams", ["last"]);
    assert!(listing.typescript().contains("\"say\"") && !listing.typescript().contains("\"ban\""));
    let web = Web::of(listing).await;
    assert_eq!(ask(web, post("/teams/a/ban", "anna"), r#"{"users": []}"#).await.0, 404);
    assert_eq!(ask(web, get("/teams/a/last", "anna"), "").await.0, 200);
    assert_eq!(ask(web, get("/teams/a/scores", "anna").header("accept", "text/event-stream"), "").await.0, 404);
    assert_eq!(web.openapi().await["paths"].as_object().unwrap().len(), 2);
    let status = crate::grpc::wire::unary(web.0, "teams.Teams/Ban", &[]).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::Unimplemented);
    for (name, method) in [("team", "say"), ("teams", "sya")] {
        let started = gateway(node).expose_methods(name, [method]).into_service();
        assert_matches!(started, Err(GatewayError::UnknownMethod { .. }));
    }
}

#[tokio::test]
async fn a_truncated_log_has_a_code_and_event_source_is_not_invited_back() {
    for node in &nodes(true).await {
        let web = Web::of(gateway(node)).await;
        let team = node.entity::<Team>("a");
        team.say("old".into()).await.unwrap();
        let old = Events::open(web, get("/teams/a/follow", "anna")).await.next().await.remove("id").unwrap();
        for _ in 0..11 {
            team.say("new".into()).await.unwrap();
        }
        let again = |id: &str| get("/teams/a/follow", "anna").header("last-event-id", id);
        let last = Events::open(web, again(&old)).await.next().await;
        assert_eq!(serde_json::from_str::<Value>(&last["data"]).unwrap()["code"], "log-truncated");
        assert_eq!(ask(web, again(&last["id"]).header("accept", "text/event-stream"), "").await.0, 204);
    }
}

#[tokio::test]
async fn hash_maps_and_sets_are_not_sent_again_for_their_order() {
    let node = &nodes(false).await[0];
    let web = Web::of(gateway(node)).await;
    let team = node.entity::<Team>("a");
    let mut scores = Events::open(web, get("/teams/a/scores", "anna")).await;
    assert!(scores.data().await.contains(r#""7":0"#));
    for line in ["unrelated", "also unrelated"] {
        team.say(line.into()).await.unwrap();
        until(async || count(format!("scored {:?}", Some(line)), 0) > 0).await;
    }
    team.ban(["bob".into()].into()).await.unwrap();
    assert!(scores.data().await.contains(r#""7":1"#));
}

#[tokio::test]
async fn a_key_that_an_ordinary_actor_ignores_is_reported() {
    let node = &nodes(false).await[0];
    let gateway =
        Gateway::new(node).expose_entities::<Team>("teams").expose_actor("team", &node.spawn(Team::default()));
    let web = Web::of(gateway.expose_methods("teams", ["say"]).admit(super::anyone)).await;
    let key = "0198c0de-5b1e-7c3a-9f00-000000000001";
    for (path, status) in [("/team/say", Some("ignored")), ("/teams/a/say", None)] {
        let answer = web.send(Request::post(path).header("idempotency-key", key), r#"{"text": "a"}"#).await;
        assert_eq!(answer.headers.get("idempotency-status").map(|value| value.to_str().unwrap()), status);
    }
    let reused = web.send(Request::post("/teams/a/say").header("idempotency-key", key), r#"{"text": "b"}"#).await;
    assert_eq!((reused.status, &reused.json()["code"]), (422, &json!("key-reused")));
}

#[tokio::test]
async fn tagged_enums_and_flattened_structs_are_unions() {
    let client = gateway(&nodes(false).await[0]).typescript();
    let task = r#""owner"?: string | null; "type": "task"; "urgency": "Low" | { "Within": bigint; }; }"#;
    for expected in [
        r#"export type Kind = { "first": Kind; "others": Array<Kind>; "type": "group"; } | { "due": bigint; "#,
        task,
        r#"{ "extra": unknown; "range": [number, number]; "type": "poll"; "votes": { [key: string]: bigint }; }"#,
        r#"{ "id": bigint; "note"?: string | null; "type": "unknown"; };"#,
        r#"export type Edit = { "op": "Rename"; "with": string; } | { "op": "Move"; "with": { "to": bigint; }; } | "#,
        r#"{ "op": "Assign"; "with"?: bigint | null; } | { "op": "Delete"; };"#,
        r#"export type Plan = { "cards": Array<Card>; "edits": Array<Edit>; "kind": Kind; "title": string; };"#,
    ] {
        assert!(client.contains(expected), "{expected}\n{}", client.split_once("// The exposed methods.").unwrap().1);
    }
}

#[test]
fn a_log_is_paged_backwards_to_its_oldest_line() {
    let mut log: Log<u32> = (0..10).collect();
    let page = |log: &Log<u32>, cursor| {
        log.before(cursor).unwrap().take(3).map(|(cursor, line)| (cursor, *line)).unzip::<_, _, Vec<_>, Vec<_>>()
    };
    let (cursors, newest) = page(&log, log.end());
    log.push(10);
    log.truncate(6);
    let (older_cursors, older) = page(&log, cursors[2]);
    assert_eq!((newest, older), (vec![9, 8, 7], vec![6, 5]));
    assert!(log.after(older_cursors[1]).unwrap().map(|(_, line)| *line).eq(5..=10));
    log.truncate(1);
    assert_eq!([page(&log, cursors[2]).1.len(), page(&log, Cursor::START).1.len()], [0, 0]);
    assert!(Log::from_iter([1]).before(log.end()).is_err());
}
