//! A second process, which is the same test program started again.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::{
    env,
    io::{BufRead, BufReader, Lines, Read, Write},
    process::{Child, ChildStdout, Command, Stdio},
};

use distributed_actor::{Node, NodeBuilder};

use crate::support::Worker;

const LISTEN: &str = "TEST_LISTEN";

/// Serves a worker if a test has started this process. The test `processes::the_other_process` has to call this.
pub(crate) fn serve(builder: impl FnOnce() -> NodeBuilder) {
    serve_node(
        |listen| builder().listen(listen),
        |node| node.register("worker", &node.spawn(Worker::default())).unwrap(),
    );
}

/// Serves the actors that `register` adds, if [`Other::start_test`] has started this process. `configure` gets a builder that
/// has its listener.
pub(crate) fn serve_with(configure: impl FnOnce(NodeBuilder) -> NodeBuilder, register: impl FnOnce(&Node)) {
    serve_node(|listen| configure(Node::builder().listen(listen)), register);
}

fn serve_node(builder: impl FnOnce(String) -> NodeBuilder, register: impl FnOnce(&Node)) {
    let Ok(listen) = env::var(LISTEN) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let node = builder(listen).start().await.unwrap();
        register(&node);
        println!("\nlistens {} {}", node.address(), node.id());
        std::io::stdout().flush().unwrap();
        // Until the test's process ends, or closes the pipe.
        tokio::task::spawn_blocking(|| std::io::stdin().read_to_end(&mut Vec::new()).unwrap()).await.unwrap();
        node.shutdown().await;
    });
}

pub(crate) struct Other {
    pub(crate) process: Child,
    /// Kept open: the process writes to it when it ends.
    _output: Lines<BufReader<ChildStdout>>,
    pub(crate) address: String,
    pub(crate) id: String,
}

impl Other {
    pub(crate) fn start(listen: &str) -> Self {
        Self::start_with(listen, &[])
    }

    pub(crate) fn start_with(listen: &str, environment: &[(&str, &str)]) -> Self {
        Self::start_test("processes::the_other_process", listen, environment)
    }

    /// Runs the test with this name, which has to serve a node.
    pub(crate) fn start_test(test: &str, listen: &str, environment: &[(&str, &str)]) -> Self {
        let mut process = Command::new(env::current_exe().unwrap())
            .args([test, "--exact", "--nocapture"])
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

    pub(crate) fn signal(&self, signal: &str) {
        // The shell's own: not every machine has the program.
        let command = format!("kill {signal} {}", self.process.id());
        let status = Command::new("sh").args(["-c", &command]).status().unwrap();
        assert!(status.success());
    }

    /// Stops all threads, and waits until they have stopped.
    pub(crate) fn freeze(&self) {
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
