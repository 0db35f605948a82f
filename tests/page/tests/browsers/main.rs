//! A node in a page, in a debug build, and the example `page`.

#![cfg(not(target_family = "wasm"))]

mod browser;
mod runtime;

use std::{
    assert_matches,
    fmt::Display,
    net::SocketAddr,
    process::Stdio,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{Router, http::header::COOKIE, response::Html, routing::get};
use browser::{Browser, Kind};
use distributed_actor::{ActorRef, Bytes, CallError, Limits, Login, Node, Pages, SystemError, Terminated};
use page_tests::{Glass, Mirror, Token, exercise};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::{TcpListener, TcpStream},
    process::{Child, Command},
};
use tokio_rustls::{TlsAcceptor, rustls::ServerConfig};

const KINDS: [Kind; 2] = [Kind::Chromium, Kind::Firefox];

static CHECKS: LazyLock<Router> = LazyLock::new(|| {
    server::build_page(&["--package", "page-tests", "--example", "checks"], "debug/examples/checks.wasm").unwrap()
});

async fn soon<T>(what: impl Display, work: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(40), work).await.unwrap_or_else(|_| panic!("no answer: {what}"))
}

/// A server with pages at `/actors`, at `/foreign` for another site, and at `/members` for those with the cookie `user`.
struct Site {
    /// The address of a proxy with TLS.
    secure: SocketAddr,
    mirror: ActorRef<dyn Mirror>,
    host: String,
    /// How often the login hook has run.
    logins: Arc<AtomicUsize>,
}

impl Site {
    async fn start() -> Self {
        Self::with(Limits::default()).await
    }

    async fn with(limits: Limits) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let node = Node::builder().limits(limits).admit(|call| {
            let token = Token(call.credential().unwrap_or_default().into());
            Ok::<_, String>(call.with(token))
        });
        let node = node.call_timeout(Duration::from_mins(1)).start().await.unwrap();
        let mirror: ActorRef<dyn Mirror> = node.spawn(Glass::default()).into();
        node.register("mirror", &mirror).unwrap();
        let app = CHECKS
            .clone()
            .route("/", get(Html("<!doctype html>")))
            .nest_service("/actors", Pages::new(&node).expose("mirror").origin(format!("http://{host}")));
        let app = app.nest_service("/foreign", Pages::new(&node).expose("mirror").origin("https://shop.example"));
        let logins = Arc::new(AtomicUsize::new(0));
        let counter = logins.clone();
        let members = Pages::new(&node).expose("mirror").login(async move |request| {
            counter.fetch_add(1, Ordering::Relaxed);
            let cookie = request.headers().get(COOKIE)?.to_str().ok()?;
            cookie.strip_prefix("user=").map(Login::new)
        });
        tokio::spawn(axum::serve(listener, app.nest_service("/members", members)).into_future());
        Self { secure: secure_proxy(host.clone()).await, mirror, host, logins }
    }

    /// Loads the page anew, with a node `checks` that dials this address.
    async fn visit(&self, browser: &mut Browser, address: &str) {
        browser.open(&format!("http://{}/", self.host)).await;
        let start =
            format!("async (page) => (await page.default(), self.checks = await page.Checks.start('{address}'))");
        browser.evaluate(&format!("import('/page.js').then({start})")).await;
    }

    /// Returns the page's actor.
    async fn meet(&self, browser: &mut Browser) -> ActorRef<dyn Mirror> {
        self.visit(browser, "/actors").await;
        browser.evaluate("checks.meet()").await;
        self.mirror.met().await.unwrap().unwrap()
    }
}

async fn secure_proxy(server: String) -> SocketAddr {
    let issued = rcgen::generate_simple_self_signed(["localhost".into()]).unwrap();
    let chain = vec![issued.cert.der().clone()];
    let key = issued.signing_key.into();
    #[allow(deprecated, reason = "the transports use this provider, too")]
    let provider = tokio_rustls::rustls::crypto::ring::default_provider();
    let config = ServerConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions().unwrap();
    let tls = TlsAcceptor::from(Arc::new(config.with_no_client_auth().with_single_cert(chain, key).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let client = tls.accept(stream);
            let server = TcpStream::connect(server.clone());
            tokio::spawn(async { tokio::io::copy_bidirectional(&mut client.await?, &mut server.await?).await });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_runs_actors_calls_its_server_and_is_called_back() {
    for kind in KINDS {
        let site = Site::start().await;
        let browser = &mut Browser::start(kind).await;
        let page = site.meet(browser).await;
        browser.evaluate("checks.local()").await;
        soon("the timers", browser.evaluate("checks.share_the_thread()")).await;
        browser.evaluate("checks.remote()").await;
        exercise(&page).await;
        let end = page.terminated();
        browser.evaluate("checks.shut_down()").await;
        soon("the end", end).await;

        site.visit(browser, &format!("wss://{}/actors", site.secure)).await;
        browser.evaluate("checks.remote()").await;
        site.visit(browser, &format!("ws://{}/foreign", site.host)).await;
        let refusal = browser.evaluate("checks.call(false)").await;
        assert!(refusal.contains("its log has the reason"), "{kind:?}: {refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_panic_the_server_sees_the_page_leave_and_calls_fail() {
    for kind in KINDS {
        let site = Site::start().await;
        let browser = &mut Browser::start(kind).await;
        // In a method, in a handler of the page, and in one whose script catches it. The last is an exception in a method.
        for crash in [None, Some("checks.crash()"), Some("{ try { checks.crash() } catch {} }"), Some("checks.throw()")]
        {
            let page = site.meet(browser).await;
            browser.evaluate("(self.pending = checks.call(true), self.local = checks.call_locally(), 0)").await;
            let end = page.terminated();
            let lost = match crash {
                None => page.crash().await,
                Some(crash) => {
                    let script = format!("setTimeout(() => {crash}, 100)");
                    tokio::join!(page.hang(), browser.evaluate(&script)).0
                }
            };
            assert_matches!(lost, Err(CallError::System(SystemError::Network(_))), "{kind:?} {crash:?}");
            assert_matches!(end.await, Terminated::NodeLost(_));
            let pending = browser.evaluate("pending").await;
            assert!(pending.contains("the page has panicked"), "{kind:?} {crash:?}: {pending}");
            let local = soon("local calls", browser.evaluate("local")).await;
            assert_eq!(local.matches("Err(System(").count(), 2, "{kind:?} {crash:?}: {local}");
            let later = browser.evaluate("checks.call(false)").await;
            assert!(later.contains("ShuttingDown"), "{kind:?} {crash:?}: {later}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_that_has_slept_comes_back_as_the_same_guest() {
    for kind in KINDS {
        let mut limits = Limits::default();
        limits.silence_max = Duration::from_secs(6);
        let site = Site::with(limits).await;
        let browser = &mut Browser::start(kind).await;
        let page = site.meet(browser).await;
        let end = page.terminated();
        browser.evaluate("(() => { for (const end = Date.now() + 8000; Date.now() < end; ); })()").await;
        assert_matches!(soon("the loss", end).await, Terminated::NodeLost(_));
        soon("the return", async {
            while page.reflect(Bytes::new()).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
        .await;
        assert_eq!(browser.evaluate("checks.call(false)").await, "Ok(b\"\")");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_page_learns_of_it_with_one_socket_and_gets_in_as_soon_as_it_has_a_cookie() {
    for kind in KINDS {
        let site = Site::start().await;
        let browser = &mut Browser::start(kind).await;
        site.visit(browser, &format!("ws://{}/members", site.host)).await;
        // After so many failed sockets, Firefox would delay the next one for longer than a call waits.
        for call in 1..=20 {
            let refusal = browser.evaluate("checks.call(false)").await;
            assert!(refusal.contains("Unauthorized"), "{kind:?}: {refusal}");
            assert_eq!(site.logins.load(Ordering::Relaxed), call, "{kind:?}");
        }
        browser.evaluate("document.cookie = 'user=anna'").await;
        assert_eq!(browser.evaluate("checks.call(false)").await, "Ok(b\"\")", "{kind:?}");
    }
}

/// Starts the example as its reader does, and returns its address.
async fn run_example(address: &str) -> (Child, String) {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["run", "--quiet", address]).current_dir("../../examples/page");
    let mut server = cargo.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let line = BufReader::new(server.stdout.take().unwrap()).lines().next_line().await.unwrap().unwrap();
    (server, line.strip_prefix("open http://").unwrap().into())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_works_in_both_browsers_through_logouts_and_a_restart_of_its_server() {
    let (mut server, address) = run_example("127.0.0.1:0").await;
    let mut browsers = [Browser::start(Kind::Chromium).await, Browser::start(Kind::Firefox).await];
    for browser in &mut browsers {
        browser.open(&format!("http://{address}/")).await;
    }
    let status = |text| format!("document.getElementById('status')?.textContent == '{text}'");
    for (round, names) in [
        ("before", ["anna", "ben"]),
        ("after a logout", ["cleo", "dora"]),
        ("over another login", ["emil", "finn"]),
        ("after", ["anna", "ben"]),
    ] {
        for (browser, name) in browsers.iter_mut().zip(names) {
            browser.until("document.forms.login?.onsubmit").await;
            // The status of the former login must not count.
            browser.evaluate("document.getElementById('status').textContent = ''").await;
            browser
                .evaluate(&format!("(document.forms.login[0].value = '{name}', document.forms.login[1].click())"))
                .await;
            browser.until(&status("connected")).await;
        }
        for speaker in 0..2 {
            let text = format!("<b>{round} {speaker}</b>");
            browsers[speaker]
                .evaluate(&format!("(document.forms[0][0].value = '{text}', document.forms[0][1].click())"))
                .await;
            for browser in &mut browsers {
                browser.until(&format!("lines.textContent.endsWith('{}: {text}\\n')", names[speaker])).await;
            }
        }
        if round == "before" {
            for browser in &mut browsers {
                assert_eq!(browser.evaluate(&status("connected")).await, "true");
                browser.evaluate("document.forms.talk.logout.click()").await;
                browser.until(&status("logged out")).await;
            }
            continue;
        }
        if round == "after a logout" {
            continue;
        }
        // The sessions end with the server.
        server.kill().await.unwrap();
        for browser in &mut browsers {
            browser.until(&status("connecting")).await;
        }
        server = run_example(&address).await.0;
    }
    for browser in &mut browsers {
        assert_eq!(browser.evaluate("lines.textContent.match(/^\\w+: /gm).length").await, "8");
    }
}

/// Counts the page's open sockets and pending timers. `pages()` measures the module's memory, and `objects()` its tables.
const COUNTERS: &str = r"import('/page.js').then((page) => page.default()).then((module) => {
    const sockets = [], timers = new Set(), set = setTimeout, clear = clearTimeout;
    self.WebSocket = class extends WebSocket {
        constructor(...all) { super(...all); sockets.push(this) }
    };
    self.setTimeout = (run, ms) => {
        const timer = set(() => (timers.delete(timer), run()), ms);
        timers.add(timer);
        return timer;
    };
    self.clearTimeout = (timer) => (timers.delete(timer), clear(timer));
    self.sockets = () => sockets.filter((socket) => socket.readyState != WebSocket.CLOSED).length;
    self.timers = () => timers.size;
    const tables = Object.values(module).filter((item) => item instanceof WebAssembly.Table);
    self.pages = () => module.memory.buffer.byteLength / 65536;
    self.objects = () => tables.map((table) => table.length);
})";

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_changes_of_the_user_leave_no_socket_timer_or_growing_memory_in_the_example() {
    const WARM_UP: usize = 10;
    let (_server, address) = run_example("127.0.0.1:0").await;
    for kind in KINDS {
        let browser = &mut Browser::start(kind).await;
        browser.open(&format!("http://{address}/")).await;
        browser.until("document.getElementById('status')?.textContent == 'logged out'").await;
        browser.evaluate(COUNTERS).await;
        let mut pages = String::new();
        let mut objects = String::new();
        for change in 0..WARM_UP + 100 {
            if change == WARM_UP {
                pages = browser.evaluate("pages()").await;
                objects = browser.evaluate("objects()").await;
            }
            let log_in = format!("(document.forms.login[0].value = 'user{change}', document.forms.login[1].click())");
            browser.evaluate(&log_in).await;
            browser.until("document.getElementById('status').textContent == 'connected'").await;
            browser.evaluate("(document.forms.talk[0].value = 'hello', document.forms.talk[1].click())").await;
            browser.until(&format!("lines.textContent.endsWith('user{change}: hello\\n')")).await;
            assert_ne!(browser.evaluate("sockets()").await, "0", "{kind:?}");
            browser.evaluate("document.forms.talk.logout.click()").await;
            browser.until("document.getElementById('status').textContent == 'logged out'").await;
        }
        // The last node is still running. All its timers share one of the browser.
        browser.until("sockets() == 0 && timers() <= 1").await;
        assert_eq!(browser.evaluate("objects()").await, objects, "{kind:?}");
        // Memory grows in whole pages, so a slightly higher peak can add one.
        let added: u32 = browser.evaluate(&format!("pages() - {pages}")).await.parse().unwrap();
        assert!(added <= 1, "{kind:?}: {added} more pages of memory");
    }
}
