//! The standard output of a child process, whose flush runs on another thread.

use std::{env, process::Stdio, time::Duration};

use distributed_actor::{ActorRef, Node, transport::stream_connection};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, stdin, stdout},
    process::Command,
    time::timeout,
};

use super::{Echo, without_timers};

const IS_PLUGIN: &str = "WAKES_IS_PLUGIN";
/// Follows what the test harness prints.
const READY: &str = "the plugin is ready\n";

#[tokio::test]
async fn calls_over_the_pipes_of_a_child_need_no_ping() {
    let node = Node::builder().limits(without_timers()).start().await.unwrap();
    if env::var_os(IS_PLUGIN).is_some() {
        node.register("echo", &node.spawn(Echo)).unwrap();
        let mut output = stdout();
        output.write_all(READY.as_bytes()).await.unwrap();
        output.flush().await.unwrap();
        node.accept(stream_connection(stdin(), output, "host", true)).await.unwrap().closed().await;
        return;
    }
    let mut child = Command::new(env::current_exe().unwrap())
        .args(["--exact", "wakes::child::calls_over_the_pipes_of_a_child_need_no_ping"])
        .env(IS_PLUGIN, "1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    let mut printed = String::new();
    while !printed.ends_with(READY) {
        assert!(output.read_line(&mut printed).await.unwrap() > 0, "{printed}");
    }
    let calls = async {
        let plugin = node.connect_over(stream_connection(output, child.stdin.take().unwrap(), "plugin", true)).await;
        let echo: ActorRef<Echo> = node.lookup(&plugin.unwrap(), "echo").await.unwrap();
        for number in 0..100 {
            assert_eq!(echo.echo(vec![number]).await.unwrap(), [number]);
        }
    };
    timeout(Duration::from_secs(30), calls).await.expect("a call waits for a ping");
}
