//! A page's stack, its pauses and its dials, in the browsers and in Node.js.

use std::{
    process::Stdio,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use axum::{
    extract::Request,
    response::Html,
    routing::{any, get},
};
use distributed_actor::{ActorRef, Bytes, CallError, Compression, Node, Pages, SystemError};
use page_tests::{Chain, Glass, Mirror};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
    process::{Child, Command},
    time::sleep,
};
use tower::Service;

use crate::{
    CHECKS, KINDS, Site,
    browser::{Browser, Kind},
    soon,
};

/// A server whose node can be replaced. It counts the sockets that pages open.
struct Restartable {
    host: String,
    node: Arc<Mutex<Node>>,
    sockets: Arc<AtomicUsize>,
}

impl Restartable {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let node = Arc::new(Mutex::new(start_node().await));
        let sockets = Arc::new(AtomicUsize::new(0));
        let server = Self { host, node: node.clone(), sockets: sockets.clone() };
        let accept = move |request: Request| {
            sockets.fetch_add(1, Relaxed);
            Pages::new(&node.lock().unwrap()).expose("mirror").call(request)
        };
        let app = CHECKS.clone().route("/", get(Html("<!doctype html>"))).route("/actors", any(accept));
        tokio::spawn(axum::serve(listener, app).into_future());
        server
    }

    /// Returns the actor that the page has passed.
    async fn page(&self) -> ActorRef<dyn Mirror> {
        let mirror: ActorRef<dyn Mirror> = self.node.lock().unwrap().find("mirror").unwrap();
        mirror.met().await.unwrap().unwrap()
    }

    /// Ends the page's connection without a goodbye of its node, and has another node answer from then on.
    async fn restart(&self, page: &ActorRef<dyn Mirror>) {
        let next = start_node().await;
        let former = std::mem::replace(&mut *self.node.lock().unwrap(), next);
        self.sockets.store(0, Relaxed);
        assert!(former.dismiss(page.id().node()));
    }

    async fn check_sockets(&self) {
        // The page goes on looking for the former node after it has found the new one.
        sleep(Duration::from_secs(3)).await;
        let sockets = self.sockets.load(Relaxed);
        assert!((1..=4).contains(&sockets), "{sockets}");
    }
}

async fn start_node() -> Node {
    let node = Node::builder().compression(Compression::Lz4).start().await.unwrap();
    node.register("mirror", &node.spawn(Glass::default())).unwrap();
    node
}

/// Checks that the page reads and writes a deep value or refuses it, and lives on.
async fn check_nesting(page: &ActorRef<dyn Mirror>) {
    for length in [50, 230, 500, 1000] {
        match page.measure(Chain::of(length)).await {
            Ok(measured) => assert_eq!(measured, length as usize),
            Err(CallError::System(SystemError::BadArguments { .. } | SystemError::Unencodable { .. }))
                if length > 50 => {}
            Err(error) => panic!("{length}: {error}"),
        }
        match page.chain(length).await {
            Ok(_) => {}
            Err(CallError::System(SystemError::BadReply { .. })) if length > 50 => {}
            Err(error) => panic!("{length}: {error}"),
        }
    }
    assert_eq!(page.reflect(Bytes::new()).await, Ok(Bytes::new()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_outlives_deep_values_and_a_pause_of_some_seconds() {
    for kind in KINDS {
        let site = Site::start().await;
        let browser = &mut Browser::start(kind).await;
        let page = site.meet(browser).await;
        let end = tokio::spawn(page.terminated());
        check_nesting(&page).await;
        browser.evaluate("(() => { for (const end = Date.now() + 8000; Date.now() < end; ); })()").await;
        assert_eq!(page.reflect(Bytes::new()).await, Ok(Bytes::new()));
        assert!(!end.is_finished(), "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_opens_few_sockets_after_a_restart_of_its_server() {
    let server = Restartable::start().await;
    let browser = &mut Browser::start(Kind::Chromium).await;
    browser.open(&format!("http://{}/", server.host)).await;
    let start = "async (page) => (await page.default(), self.checks = await page.Checks.start('/actors'))";
    browser.evaluate(&format!("import('/page.js').then({start})")).await;
    browser.evaluate("checks.meet()").await;
    server.restart(&server.page().await).await;
    soon("the new node", async { while !browser.evaluate("checks.call(false)").await.starts_with("Ok") {} }).await;
    server.check_sockets().await;
}

/// Loads the page's module, and evaluates each line of its input.
const SCRIPT: &str = r#"
    import { createInterface } from "node:readline";
    const source = await (await fetch(`${process.env.SITE}/page.js`)).text();
    const page = await import(`data:text/javascript,${encodeURIComponent(source)}`);
    await page.default({ module_or_path: `${process.env.SITE}/page_bg.wasm` });
    let checks;
    for await (const line of createInterface({ input: process.stdin })) console.log(`${await eval(line)}`);
"#;

struct NodeJs(Child);

impl NodeJs {
    fn start(host: &str) -> Self {
        let mut command = Command::new("node");
        command.args(["--input-type=module", "--eval", SCRIPT]);
        command.env("SITE", format!("http://{host}")).stdin(Stdio::piped()).stdout(Stdio::piped());
        Self(command.kill_on_drop(true).spawn().unwrap())
    }

    async fn evaluate(&mut self, expression: &str) -> String {
        self.0.stdin.as_mut().unwrap().write_all(format!("{expression}\n").as_bytes()).await.unwrap();
        let mut lines = BufReader::new(self.0.stdout.as_mut().unwrap()).lines();
        soon(expression, lines.next_line()).await.unwrap().unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_code_of_a_page_runs_in_node_js() {
    let server = Restartable::start().await;
    let mut script = NodeJs::start(&server.host);
    assert!(script.evaluate("page.Checks.address('/actors')").await.contains("give the whole address"));
    script.evaluate("globalThis.location = { origin: 'https://shop.example' }").await;
    assert_eq!(script.evaluate("page.Checks.address('/actors')").await, "wss://shop.example/actors");

    script.evaluate("location.origin = process.env.SITE").await;
    script.evaluate("page.Checks.start('/actors').then((started) => checks = started)").await;
    script.evaluate("checks.local()").await;
    script.evaluate("checks.compress()").await;
    script.evaluate("checks.meet()").await;
    let page = server.page().await;
    check_nesting(&page).await;

    let end = tokio::spawn(page.terminated());
    script.evaluate("for (const end = Date.now() + 8000; Date.now() < end; );").await;
    assert_eq!(page.reflect(Bytes::new()).await, Ok(Bytes::new()));
    assert!(!end.is_finished());

    server.restart(&page).await;
    soon("the new node", async { while !script.evaluate("checks.call(false)").await.starts_with("Ok") {} }).await;
    server.check_sockets().await;
}
