//! A NATS server for one test.

use std::{
    fs,
    io::{BufRead, BufReader},
    net::TcpStream,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use tempfile::TempDir;

/// Longer than a server takes to start on a busy machine.
const START_TIME: Duration = Duration::from_secs(20);

/// A server on a free port of this machine. It ends when this is dropped.
pub(crate) struct Server {
    process: Child,
    folder: TempDir,
    port: u16,
}

impl Server {
    pub(crate) fn start() -> Self {
        Self::with("")
    }

    /// Starts a server with these lines of configuration.
    pub(crate) fn with(configuration: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("nats.conf"), configuration).unwrap();
        let process = spawn(&folder, -1);
        let mut server = Self { process, folder, port: 0 };
        let began = Instant::now();
        server.port = loop {
            let ports = fs::read_to_string(server.ports_file()).unwrap_or_default();
            // `{"nats":["nats://127.0.0.1:4222"]}`
            if let Some(port) = ports.split('"').find_map(|url| url.rsplit_once(':')?.1.parse().ok()) {
                break port;
            }
            assert!(began.elapsed() < START_TIME, "the server does not start");
            sleep(Duration::from_millis(2));
        };
        server
    }

    /// Starts three servers, and waits until each has a route to both others.
    pub(crate) fn cluster(configuration: &str) -> [Self; 3] {
        let first = Self::member(configuration, "", None);
        let [second, third] = [(); 2].map(|()| Self::member(configuration, "", Some(&first)));
        let servers = [first, second, third];
        let began = Instant::now();
        while !servers.iter().all(|server| server.announced() == 3) {
            assert!(began.elapsed() < START_TIME, "the servers do not find each other");
            sleep(Duration::from_millis(10));
        }
        servers
    }

    /// Starts a server of a cluster, with more settings for that. It joins `other`.
    pub(crate) fn member(configuration: &str, settings: &str, other: Option<&Self>) -> Self {
        let route = other.map_or(String::new(), |other| {
            let ports = fs::read_to_string(other.ports_file()).unwrap();
            serde_json::from_str::<serde_json::Value>(&ports).unwrap()["cluster"][0].to_string()
        });
        let cluster = format!("cluster {{ name: test, listen: \"127.0.0.1:-1\", routes: [{route}]\n{settings} }}");
        Self::with(&format!("{configuration}\nlame_duck_grace_period: 3s\nlame_duck_duration: 30s\n{cluster}"))
    }

    /// Returns how many servers the greeting names.
    fn announced(&self) -> usize {
        let mut greeting = String::new();
        BufReader::new(TcpStream::connect(self.authority()).unwrap()).read_line(&mut greeting).unwrap();
        let info: serde_json::Value = serde_json::from_str(greeting.trim_start_matches("INFO")).unwrap();
        info["connect_urls"].as_array().map_or(0, Vec::len)
    }

    fn ports_file(&self) -> PathBuf {
        self.folder.path().join(format!("nats-server_{}.ports", self.process.id()))
    }

    /// Lets the server warn its clients, close their connections after three seconds, and end.
    pub(crate) fn retire(&self) {
        let signal = Command::new("nats-server").args(["--signal", &format!("ldm={}", self.process.id())]).status();
        assert!(signal.unwrap().success());
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.process.try_wait().unwrap().is_some()
    }

    /// Returns `host:port`.
    pub(crate) fn authority(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub(crate) fn stop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Starts the server again, on the same port.
    pub(crate) fn start_again(&mut self) {
        self.process = spawn(&self.folder, self.port.into());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn spawn(folder: &TempDir, port: i32) -> Child {
    Command::new("nats-server")
        .args(["--addr", "127.0.0.1", "--port", &port.to_string(), "--config", "nats.conf"])
        .args(["--ports_file_dir", ".", "--log", "nats.log"])
        .current_dir(folder)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("nats-server is installed")
}
