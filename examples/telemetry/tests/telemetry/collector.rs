//! What a collector receives from this program. The collector is Rotel, which the first run installs from PyPI into the
//! target directory.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, channel},
    thread,
    time::{Duration, Instant},
};

/// The attributes and other properties of a span, by name.
type Span = BTreeMap<String, String>;

#[test]
#[ignore = "needs a collector server: see .ci/servers"]
fn a_collector_receives_the_spans_of_both_processes_as_one_trace() {
    let mut collector = Collector::start();
    let shop = Command::new(env!("CARGO_BIN_EXE_telemetry"))
        .env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{}", collector.address))
        .output()
        .expect("the example starts");
    let log = String::from_utf8_lossy(&shop.stderr);
    assert!(log.contains("has started") && log.lines().all(|line| line.contains(" INFO ")), "{log}");
    let spans = collector.spans(7);

    let find = |service: &str, kind: &str, name: &str| -> Vec<&Span> {
        let kind = format!("SPAN_KIND_{kind}");
        let is_it = |span: &&Span| span["service.name"] == service && span["Kind"] == kind && span["Name"] == name;
        let mut found: Vec<_> = spans.iter().filter(is_it).collect();
        found.sort_by_key(|span| &span["Start time"]);
        found
    };
    let visit = find("shop", "INTERNAL", "visit");
    let orders = find("shop", "SERVER", "telemetry::Shop/order");
    let requests = find("shop", "CLIENT", "telemetry::Stock/take");
    let taken = find("stock", "SERVER", "telemetry::Stock/take");
    assert_eq!([visit.len(), orders.len(), requests.len(), taken.len()], [1, 2, 2, 2], "{spans:#?}");

    for call in 0..2 {
        let way = [visit[0], orders[call], requests[call], taken[call]];
        for (caller, callee) in way.iter().zip(&way[1..]) {
            assert_eq!(callee["Trace ID"], caller["Trace ID"]);
            assert_eq!(callee["Parent ID"], caller["ID"]);
            assert_eq!(callee["rpc.system.name"], "distributed_actor");
            assert_eq!(callee["rpc.method"], callee["Name"]);
        }
        assert_eq!(requests[call]["server.address"], "127.0.0.1");
        assert!(requests[call].contains_key("server.port"));
    }
    // The second order fails, because the stock is too small. The shop handles that error, so its own span has none.
    let errors = |spans: &[&Span]| -> Vec<_> {
        spans.iter().map(|span| (span["Status code"].clone(), span.get("error.type").cloned())).collect()
    };
    let unset = ("STATUS_CODE_UNSET".to_owned(), None);
    let failed = ("STATUS_CODE_ERROR".to_owned(), Some("alloc::string::String".to_owned()));
    assert_eq!(errors(&orders), [unset.clone(), unset.clone()]);
    assert_eq!(errors(&requests), [unset.clone(), failed.clone()]);
    assert_eq!(errors(&taken), [unset, failed]);
}

/// A running collector that prints what it receives.
struct Collector {
    process: Child,
    address: String,
    lines: Receiver<String>,
}

impl Collector {
    fn start() -> Self {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("collector");
        let python = folder.join("bin/python");
        let install = |program: &Path, arguments: &[&str]| {
            let status = Command::new(program).args(arguments).status().expect("Python starts");
            assert!(status.success(), "the collector cannot be installed");
        };
        install(Path::new("python3"), &["-m", "venv", &folder.to_string_lossy()]);
        install(&python, &["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "rotel==0.0.1a15"]);
        let found = Command::new(&python)
            .args(["-c", "import os, rotel; print(os.path.dirname(rotel.__file__) + '/rotel-agent', end='')"])
            .output()
            .expect("Python starts");
        let free = || TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr()).expect("a free port");
        let address = free().to_string();
        let http = free().to_string();
        let mut process = Command::new(String::from_utf8_lossy(&found.stdout).as_ref())
            .args(["start", "--exporter", "blackhole", "--debug-log", "traces", "--debug-log-verbosity", "detailed"])
            .args(["--otlp-grpc-endpoint", &address, "--otlp-http-endpoint", &http])
            .stdout(Stdio::piped())
            .spawn()
            .expect("the collector starts");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let (sender, lines) = channel();
        thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        let collector = Self { process, address, lines };
        let begun = Instant::now();
        while TcpStream::connect(&collector.address).is_err() {
            assert!(begun.elapsed() < Duration::from_secs(30), "the collector does not listen");
            thread::yield_now();
        }
        collector
    }

    /// Waits until the collector has printed this many spans.
    fn spans(&mut self, count: usize) -> Vec<Span> {
        let mut resource = Span::new();
        let mut spans = Vec::<Span>::new();
        let mut is_resource = true;
        loop {
            let line = match self.lines.recv_timeout(Duration::from_secs(30)) {
                Ok(line) => line,
                Err(_) => panic!("{} of {count} spans were received: {spans:#?}", spans.len()),
            };
            if line.starts_with("ResourceSpans #") {
                resource = Span::new();
                is_resource = true;
            } else if line.starts_with("Span #") {
                spans.push(resource.clone());
                is_resource = false;
            }
            let attribute = line.trim_start().strip_prefix("-> ").and_then(|text| text.split_once(": "));
            let attribute = attribute.map(|(name, value)| {
                // The value stands in brackets behind its type, as in `Str(text)`.
                (name, value.split_once('(').map_or(value, |(_, value)| value.trim_end_matches(')')))
            });
            if let Some((name, value)) = attribute.or_else(|| line.split_once(':')) {
                let described = spans.last_mut().filter(|_| !is_resource).unwrap_or(&mut resource);
                described.insert(name.trim().into(), value.trim().into());
            }
            // The last attribute of each span.
            if spans.len() == count && spans.iter().all(|span| span.contains_key("idle_ns")) {
                return spans;
            }
        }
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
