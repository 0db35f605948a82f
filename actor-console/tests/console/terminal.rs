//! The program `actor-console`, which shows a cluster as text.

use std::time::Duration;

use distributed_actor::{Node, distributed_actor};
use tokio::process::Command;

struct Counter(u64);

#[distributed_actor]
impl Counter {
    #[distributed]
    fn add(&mut self, number: u64) -> u64 {
        self.0 += number;
        self.0
    }
}

/// Returns what the program prints, if it succeeds, or else its error.
async fn console(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(env!("CARGO_BIN_EXE_actor-console")).args(arguments).output().await.unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[tokio::test(flavor = "multi_thread")]
async fn any_member_shows_the_whole_cluster_in_a_terminal() {
    let first = Node::builder().name("one").listen("tcp://127.0.0.1:0").join(None::<&str>).start().await.unwrap();
    let second = Node::builder().name("two").listen("tcp://127.0.0.1:0").join([first.address()]).start().await.unwrap();
    first.cluster().wait_until(|view| view.alive() == 2, Duration::from_secs(30)).await.unwrap();
    let counter = second.spawn(Counter(0));
    second.register("visits", &counter).unwrap();
    counter.add(1).await.unwrap();

    let address = first.address().as_str();
    for (view, expected) in [
        (&["overview"][..], &["one", "two"][..]),
        (&["methods"], &["Counter", "add"]),
        (&["actors", "visits"], &["Counter", "visits"]),
        (&["nodes"], &["one", "two"]),
        (&["supervision"], &[]),
        (&["stuck"], &[]),
        (&["failures"], &[]),
        (&["calls"], &[]),
    ] {
        let text = console(&[&[address], view].concat()).await.unwrap();
        for word in expected {
            assert!(text.contains(word), "{view:?} does not show {word}:\n{text}");
        }
    }
}

#[tokio::test]
async fn wrong_arguments_are_answered_with_the_right_ones() {
    assert!(console(&[]).await.unwrap_err().starts_with("usage: actor-console"));
    assert!(console(&["tcp://127.0.0.1:1", "weather"]).await.unwrap_err().contains("views: overview"));
}
