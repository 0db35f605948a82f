//! Two processes: one is this test, the other the same binary started again.

use std::{
    env,
    io::{BufRead, BufReader, Lines, Read, Write},
    process::{Child, ChildStdout, Command, Stdio},
    time::{Duration, Instant},
};

use distributed_actor::{ActorRef, Limits, Node, Outcome, SystemError, Terminated};
use tokio::time::timeout;

use crate::support::{self, REFUSAL_TIME_MAX, Worker, system};

const LISTEN: &str = "TEST_LISTEN";
/// Where the certificates are, if they are needed.
#[cfg(feature = "optional")]
const CERTIFICATES: &str = "TEST_CERTIFICATES";

/// The other process: does nothing unless it was started by one of the tests.
#[test]
fn the_other_process() {
    let Ok(listen) = env::var(LISTEN) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let builder = Node::builder();
        #[cfg(feature = "optional")]
        let builder = match env::var(CERTIFICATES) {
            Ok(directory) => builder.transport(quic::transport_from(directory.as_ref())),
            Err(_) => builder,
        };
        let node = builder.listen(listen).start().await.unwrap();
        let worker = node.spawn(Worker::default());
        node.register("worker", &worker).unwrap();
        println!("\nlistens {} {}", node.address(), node.id());
        std::io::stdout().flush().unwrap();
        // Until the test's process ends, or closes the pipe.
        tokio::task::spawn_blocking(|| std::io::stdin().read_to_end(&mut Vec::new()).unwrap()).await.unwrap();
        node.shutdown().await;
    });
}

struct Other {
    process: Child,
    /// Kept open: the process writes to it when it ends.
    _output: Lines<BufReader<ChildStdout>>,
    address: String,
    id: String,
}

impl Other {
    fn start(listen: &str) -> Self {
        Self::start_with(listen, &[])
    }

    fn start_with(listen: &str, environment: &[(&str, &str)]) -> Self {
        let mut process = Command::new(env::current_exe().unwrap())
            .args(["processes::the_other_process", "--exact", "--nocapture"])
            .env(LISTEN, listen)
            .envs(environment.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let line = lines.find_map(|line| Some(line.unwrap().strip_prefix("listens ")?.to_owned())).unwrap();
        let (address, id) = line.split_once(' ').unwrap();
        Self { process, _output: lines, address: address.into(), id: id.into() }
    }

    fn signal(&self, signal: &str) {
        // The shell's own: not every machine has the program.
        let command = format!("kill {signal} {}", self.process.id());
        let status = Command::new("sh").args(["-c", &command]).status().unwrap();
        assert!(status.success());
    }

    /// Stops all threads, and waits until they have stopped.
    fn freeze(&self) {
        self.signal("-STOP");
        let tasks = || std::fs::read_dir(format!("/proc/{}/task", self.process.id())).unwrap();
        let runs = |status: &str| status.lines().any(|line| line.starts_with("State:") && !line.contains("stopped"));
        while tasks().any(|task| runs(&std::fs::read_to_string(task.unwrap().path().join("status")).unwrap())) {
            std::thread::yield_now();
        }
    }
}

impl Drop for Other {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The death of a process is noticed at once, and its replacement is a different node.
#[tokio::test]
async fn a_process_that_is_killed_is_lost_at_once_and_its_successor_is_another_node() {
    let mut other = Other::start("tcp://127.0.0.1:0");
    let client = Node::builder().start().await.unwrap();
    let remote: ActorRef<Worker> = client.lookup(&other.address, "worker").await.unwrap();
    assert_eq!(remote.halve(8).await.unwrap(), 4);
    assert_eq!(remote.id().node().to_string(), other.id);
    let call = tokio::spawn({
        let remote = remote.clone();
        async move { remote.hang().await }
    });
    let watch = tokio::spawn(remote.terminated());
    // A call waits behind it: it runs.
    while remote.halve(8).timeout(Duration::from_millis(50)).await.is_ok() {}
    let started = Instant::now();
    other.process.kill().unwrap();
    match system(call.await.unwrap()) {
        error @ SystemError::Network(_) => {
            assert_eq!(error.outcome(), Outcome::Unknown);
            assert!(error.to_string().contains(&other.id), "{error}");
        }
        other => panic!("{other:?}"),
    }
    assert!(matches!(watch.await.unwrap(), Terminated::NodeLost(lost) if lost.node().to_string() == other.id));
    assert!(started.elapsed() < Duration::from_secs(1), "{:?}", started.elapsed());
    let error = system(timeout(REFUSAL_TIME_MAX, remote.halve(8)).await.unwrap());
    assert!(matches!(&error, SystemError::Connect { .. }), "{error:?}");
    other.process.wait().unwrap();

    let again = Other::start(&other.address);
    assert_eq!(again.address, other.address);
    // For a moment after the last attempt calls fail without another one.
    let mut error = system(remote.halve(8).await);
    while matches!(error, SystemError::Connect { .. }) && started.elapsed() < Duration::from_secs(10) {
        tokio::time::sleep(Duration::from_millis(10)).await;
        error = system(remote.halve(8).await);
    }
    match error {
        SystemError::NodeReplaced { old, new } => {
            assert_eq!((old.to_string(), new.to_string()), (other.id.clone(), again.id.clone()));
        }
        other => panic!("{other:?}"),
    }
    let new: ActorRef<Worker> = client.lookup(&again.address, "worker").await.unwrap();
    assert_eq!(new.seen().await.unwrap(), Vec::<u64>::new());
    assert!(matches!(system(remote.seen().await), SystemError::NodeReplaced { .. }));
}

/// A process that shuts down gracefully tells its peers.
#[tokio::test]
async fn a_process_that_shuts_down_says_so() {
    let mut other = Other::start("tcp://127.0.0.1:0");
    let client = Node::builder().start().await.unwrap();
    let remote: ActorRef<Worker> = client.lookup(&other.address, "worker").await.unwrap();
    let watch = tokio::spawn(remote.terminated());
    tokio::task::yield_now().await;
    remote.seen().await.unwrap();
    drop(other.process.stdin.take());
    let ended = timeout(Duration::from_secs(2), watch).await.unwrap().unwrap();
    assert!(matches!(ended, Terminated::Stopped | Terminated::NodeLost(_)), "{ended:?}");
    assert!(other.process.wait().unwrap().success());
}

/// A frozen process is considered lost, and may reconnect when it resumes.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs signals and /proc")]
async fn a_process_that_is_frozen_is_given_up_and_comes_back() {
    let mut limits = Limits::default();
    limits.ping_interval = Duration::from_millis(50);
    limits.silence_max = Duration::from_millis(400);
    limits.dial_time_max = Duration::from_millis(400);
    let other = Other::start("tcp://127.0.0.1:0");
    let client = Node::builder().limits(limits).start().await.unwrap();
    let remote: ActorRef<Worker> = client.lookup(&other.address, "worker").await.unwrap();
    assert_eq!(remote.halve(8).await.unwrap(), 4);
    other.freeze();
    let started = Instant::now();
    match system(remote.halve(8).await) {
        SystemError::Network(lost) => assert!(lost.to_string().contains("silent"), "{lost}"),
        other => panic!("{other:?}"),
    }
    assert!(started.elapsed() < Duration::from_secs(3), "{:?}", started.elapsed());
    // The kernel still accepts for it; the handshake does not come.
    let error = system(remote.halve(8).await);
    assert!(matches!(error, SystemError::Connect { .. }), "{error:?}");
    other.signal("-CONT");
    loop {
        match remote.halve(8).await {
            Ok(half) => break assert_eq!(half, 4),
            Err(error) => assert!(started.elapsed() < support::LONG, "{error}"),
        }
    }
    assert_eq!(support::sessions(&client), 1);
}

#[cfg(feature = "optional")]
mod quic {
    use std::path::Path;

    use distributed_actor::{
        QuicTransport,
        security::{DevelopmentCa, Identity, Tls, Trust},
    };

    use super::*;

    pub(super) fn transport_from(directory: &Path) -> QuicTransport {
        let identity = Identity::from_pem_files(directory.join("server.pem"), directory.join("server.key")).unwrap();
        QuicTransport::new(Tls::mutual(identity, Trust::from_pem_file(directory.join("ca.pem")).unwrap()).unwrap())
    }

    /// Nothing tells a QUIC client that the process is gone but the answer to the next packet: a ping after 1 s.
    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "only Linux reports that a port is closed")]
    async fn a_killed_process_is_noticed_over_quic_with_the_next_packet() {
        let ca = DevelopmentCa::new().unwrap();
        let directory = env::temp_dir().join(format!("killed-over-quic-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();
        ca.write_to(&directory).unwrap();
        ca.issue("server").unwrap().write_to(&directory).unwrap();
        let mut other = Other::start_with("quic://127.0.0.1:0", &[(CERTIFICATES, directory.to_str().unwrap())]);
        std::fs::remove_dir_all(&directory).unwrap();

        let client = Node::builder().transport(QuicTransport::new(ca.tls("client").unwrap())).start().await.unwrap();
        let remote: ActorRef<Worker> = client.lookup(&other.address, "worker").await.unwrap();
        let call = tokio::spawn({
            let remote = remote.clone();
            async move { remote.hang().await }
        });
        while remote.halve(8).timeout(Duration::from_millis(50)).await.is_ok() {}
        other.process.kill().unwrap();
        other.process.wait().unwrap();
        let killed = Instant::now();
        let lost = system(call.await.unwrap());
        assert!(matches!(lost, SystemError::Network(_)), "{lost:?}");
        assert!(killed.elapsed() < Duration::from_secs(2), "{:?}", killed.elapsed());
        let later = Instant::now();
        for _ in 0..100 {
            let error = system(remote.halve(8).await);
            assert!(matches!(error, SystemError::Connect { .. }), "{error:?}");
            assert_eq!(error.outcome(), Outcome::NotExecuted);
        }
        assert!(later.elapsed() < Duration::from_secs(1), "{:?}", later.elapsed());
    }
}
