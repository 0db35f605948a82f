//! Evaluates JavaScript in Chromium and Firefox, each by its own protocol for remote control.

use std::process::Stdio;

use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::TcpStream,
    process::{Child, Command},
};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    Chromium,
    Firefox,
}

/// A browser with one tab.
pub(crate) struct Browser {
    kind: Kind,
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    /// The tab's session in Chromium, and its context in Firefox.
    tab: Value,
    _process: (Child, tempfile::TempDir),
}

impl Browser {
    pub(crate) async fn start(kind: Kind) -> Self {
        let home = tempfile::tempdir().unwrap();
        let (program, options, profile) = match kind {
            Kind::Chromium => ("chromium", &["--no-sandbox", "--ignore-certificate-errors"][..], "--user-data-dir="),
            Kind::Firefox => ("firefox-esr", &["--no-remote"][..], "--profile="),
        };
        let mut command = Command::new(program);
        command.args(options).args(["--headless", "--remote-debugging-port=0"]);
        command.arg(format!("{profile}{}", home.path().display())).env("HOME", home.path());
        let mut process = command.stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(process.stderr.take().unwrap()).lines();
        let address = loop {
            if let Some((_, address)) = lines.next_line().await.unwrap().unwrap().split_once(" listening on ") {
                break format!("{address}{}", if kind == Kind::Firefox { "/session" } else { "" });
            }
        };
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        let socket = connect_async(address).await.unwrap().0;
        let mut browser = Self { kind, socket, tab: Value::Null, _process: (process, home) };
        browser.tab = if kind == Kind::Chromium {
            let target = browser.ask("Target.createTarget", json!({ "url": "about:blank" })).await["targetId"].take();
            browser.ask("Target.attachToTarget", json!({ "targetId": target, "flatten": true })).await["sessionId"]
                .take()
        } else {
            browser
                .ask("session.new", json!({ "capabilities": { "alwaysMatch": { "acceptInsecureCerts": true } } }))
                .await;
            browser.ask("browsingContext.create", json!({ "type": "tab" })).await["context"].take()
        };
        match kind {
            Kind::Chromium => browser.ask("Runtime.enable", json!({})).await,
            Kind::Firefox => browser.ask("session.subscribe", json!({ "events": ["log.entryAdded"] })).await,
        };
        browser
    }

    pub(crate) async fn open(&mut self, url: &str) {
        match self.kind {
            Kind::Chromium => self.ask("Page.navigate", json!({ "url": url })).await,
            Kind::Firefox => {
                self.ask("browsingContext.navigate", json!({ "context": self.tab, "url": url, "wait": "complete" }))
                    .await
            }
        };
    }

    /// Returns the value of an expression, which may await, as text.
    pub(crate) async fn evaluate(&mut self, expression: &str) -> String {
        let expression = format!("(async () => `${{await ({expression})}}`)()");
        let mut parameters = json!({ "expression": expression, "awaitPromise": true });
        let answer = if self.kind == Kind::Chromium {
            self.ask("Runtime.evaluate", parameters).await
        } else {
            parameters["target"] = json!({ "context": self.tab });
            self.ask("script.evaluate", parameters).await
        };
        answer["result"]["value"].as_str().unwrap_or_else(|| panic!("{expression}: {answer}")).into()
    }

    /// Waits until an expression is true.
    pub(crate) async fn until(&mut self, condition: &str) {
        let check = format!("() => ({condition}) && done(clearInterval(timer))");
        self.evaluate(&format!("new Promise((done) => {{ const timer = setInterval({check}, 20) }})")).await;
    }

    async fn ask(&mut self, method: &str, parameters: Value) -> Value {
        let mut request = json!({ "id": 1, "method": method, "params": parameters });
        if self.kind == Kind::Chromium && !self.tab.is_null() {
            request["sessionId"] = self.tab.clone();
        }
        self.socket.send(request.to_string().into()).await.unwrap();
        loop {
            let answer = crate::soon(&request, self.socket.next()).await.unwrap().unwrap();
            let mut answer: Value = serde_json::from_slice(&answer.into_data()).unwrap();
            if answer["id"] == 1 {
                assert!(answer["error"].is_null(), "{request}: {answer}");
                return answer["result"].take();
            }
            // The page's console, which has the text of a panic.
            answer["params"]["args"]
                .as_array()
                .into_iter()
                .flatten()
                .for_each(|text| println!("{:.500}", text["value"].to_string()));
        }
    }
}
