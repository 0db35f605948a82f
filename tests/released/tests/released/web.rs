//! Clients of entities on the web, as they were written and generated for the last release.

use std::{fs, path::Path};

use http_body_util::BodyExt;
use hyper::{Request, body::Incoming, http::request::Builder};
use released::{PATIENCE, rooms::remote};
use serde_json::{Value, json};
use tokio::{process::Command, time::timeout};

use crate::{
    gateway::{begin, send},
    program::{Build, Program},
    release::Release,
};

#[tokio::test]
async fn released_routes_of_entities_give_the_same_answers() {
    let host = remote::host().await;
    let (_node, address) = remote::gateway(host.address().as_str()).await;
    check_routes(&address.to_string()).await;
}

/// The last pair shows that the expected answers are those of the release.
#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_gateways_serve_each_others_entities() {
    for builds in Build::PAIRS.into_iter().chain([[Build::Released; 2]]) {
        let (_programs, address) = serve(builds).await;
        check_routes(&address).await;
    }
}

#[tokio::test]
#[ignore = "needs Node.js: see .ci/servers"]
async fn a_typescript_program_works_with_its_released_client_and_with_a_new_one() {
    let client_of = async |address: &str| send(address, Request::get("/client.ts"), "").await.1;
    let (_programs, address) = serve([Build::Today; 2]).await;
    let generate = async || {
        let (_programs, address) = serve([Build::Released; 2]).await;
        client_of(&address).await
    };
    let released = Release::last().fixture("client.ts", generate).await;
    let clients = [("today", client_of(&address).await), ("released", released)];
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("package.json"), r#"{ "type": "module" }"#).unwrap();
    let mut tsc =
        String::from("--yes --package typescript@7 tsc --strict --skipLibCheck --target es2022 --module nodenext");
    for (name, client) in &clients {
        let own = folder.path().join(name);
        fs::create_dir(&own).unwrap();
        fs::write(own.join("client.ts"), client).unwrap();
        fs::copy(Release::last().folder().join("program.ts"), own.join("program.ts")).unwrap();
        tsc += &format!(" {name}/program.ts");
    }
    run(folder.path(), "npx", &tsc.split(' ').collect::<Vec<_>>()).await;
    for (name, _) in clients {
        let script = format!("await (await import('./{name}/program.js')).check('http://{address}', '{name}')");
        assert_eq!(run(folder.path(), "node", &["--input-type=module", "-e", &script]).await, "all as expected\n");
    }
}

/// Starts a host and a gateway in front of it, and returns the gateway's address.
async fn serve([host, gateway]: [Build; 2]) -> ([Program; 2], String) {
    let mut host = host.start(&["host-rooms"]);
    let mut gateway = gateway.start(&["gateway-of-rooms", &host.read_line().await]);
    let address = gateway.read_line().await;
    ([host, gateway], address)
}

async fn run(folder: &Path, program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).current_dir(folder).kill_on_drop(true).output();
    let output = timeout(3 * PATIENCE, output).await.unwrap().unwrap();
    let [printed, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success(), "{program} {arguments:?}: {printed}{errors}");
    printed
}

const ROOM: &str = "/rooms/a%2Fb%20%C3%BC";

async fn check_routes(address: &str) {
    let by = |user: &str, request: Builder| request.header("authorization", format!("Bearer {user}"));
    let post = |method: &str| by("anna", Request::post(format!("{ROOM}/{method}")));
    let get = |method: &str| by("anna", Request::get(format!("{ROOM}/{method}")));
    let ask = async |request, body: Value| {
        let (status, answer) = send(address, request, &body.to_string()).await;
        (status, serde_json::from_str::<Value>(&answer).unwrap())
    };
    let events = async |request: Builder| {
        let response = begin(address, request.header("accept", "text/event-stream"), "").await;
        assert_eq!(response.status(), 200);
        Events { body: response.into_body(), unread: String::new() }
    };

    let (mut count, mut lines) = (events(get("count")).await, events(get("follow")).await);
    assert_eq!(count.next().await.1, json!(0));
    // Each user has keys of their own.
    for (user, expected) in [("anna", 1), ("anna", 1), ("bob", 2)] {
        let request = by(user, Request::post(format!("{ROOM}/say"))).header("idempotency-key", "first");
        assert_eq!(ask(request, json!({"text": user})).await, (200, json!(expected)));
    }
    while count.next().await.1 != json!(2) {}
    let (id, line) = lines.next().await;
    assert_eq!(line, json!([id, "anna"]));
    let mut resumed = events(get("follow").header("last-event-id", id)).await;
    assert_eq!(resumed.next().await.1[1], "bob");

    assert_eq!(send(address, get("count?plus=10"), "").await, (200, "12".into()));
    assert_eq!(send(address, Request::get(format!("{ROOM}/count?access_token=bob")), "").await, (200, "2".into()));
    let marked = post("count").header("accept", "application/json; numbers=marked");
    assert_eq!(send(address, marked, r#"{"plus": 9007199254740993}"#).await, (200, "9007199254740995E0".into()));
    assert_eq!(ask(post("speakers"), json!({})).await.1, json!([["anna", 1], ["bob", 1]]));

    for (request, body, expected) in [
        (post("say"), json!({"text": ""}), (422, "executed", json!("empty"))),
        (post("say"), json!({}), (400, "not-executed", Value::Null)),
        (post("say").header("idempotency-key", "first"), json!({"text": "other"}), (422, "not-executed", Value::Null)),
        (get("say?text=a"), json!({}), (405, "not-executed", Value::Null)),
        (Request::post(format!("{ROOM}/count")), json!({}), (401, "not-executed", Value::Null)),
        (by("anna", Request::post("/rooms/private/count")), json!({}), (403, "not-executed", Value::Null)),
    ] {
        let (status, answer) = ask(request, body).await;
        assert_eq!((status, answer["outcome"].as_str().unwrap(), answer["error"].clone()), expected, "{answer}");
    }
    assert_eq!(ask(post("act"), json!({"action": {"type": "Delete"}})).await, (200, Value::Null));
    assert_eq!(count.next().await.1, json!(0));

    for (path, part) in [
        ("/client.ts", "export interface Api"),
        ("/client.js", "export const connect"),
        ("/openapi.json", "\"/rooms/{key}/say\""),
        ("/rooms.proto", "rpc Say(SayRequest) returns (SayResponse);"),
    ] {
        let (status, answer) = send(address, Request::get(path), "").await;
        assert!(status == 200 && answer.contains(part), "{path}: {status} {answer}");
    }
}

/// A stream of server-sent events.
struct Events {
    body: Incoming,
    unread: String,
}

impl Events {
    /// Returns the id and the data of the next event.
    async fn next(&mut self) -> (String, Value) {
        loop {
            let Some(end) = self.unread.find("\n\n") else {
                let frame = timeout(PATIENCE, self.body.frame()).await.unwrap().unwrap().unwrap();
                self.unread += str::from_utf8(frame.data_ref().unwrap()).unwrap();
                continue;
            };
            let event: String = self.unread.drain(..end + 2).collect();
            let field = |name| event.lines().find_map(|line| line.strip_prefix(name));
            if let Some(data) = field("data: ") {
                return (field("id: ").unwrap_or_default().into(), serde_json::from_str(data).unwrap());
            }
        }
    }
}
