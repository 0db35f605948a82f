//! A load that notices each post that is lost or doubled, and each line that a follower misses.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use distributed_actor::{Cursor, Node};
use tokio::sync::watch;

use super::{Action, Room};

/// Has one room post to another until `ends` is set. Each round waits until the receiver's log and the sender's live value show it.
pub(crate) async fn post(node: Node, key: String, counted: watch::Sender<u64>, ends: Arc<AtomicBool>) {
    let other = format!("{key} receiver");
    let (sender, receiver) = (node.entity::<Room>(&key), node.entity::<Room>(&other));
    let mut lines = receiver.follow(Cursor::START).await.unwrap();
    let mut replies = sender.count(None).live().await.unwrap();
    assert_eq!(replies.next().await, Some(Ok(0)));
    let mut count = 0;
    while !ends.load(Ordering::Relaxed) {
        count += 1;
        // The second call has the same key, and must have no effect.
        for _ in 0..2 {
            let action = Action::PostToRoom { key: other.clone(), text: count.to_string() };
            sender.act(action).exactly_once().key(count).await.unwrap();
        }
        assert_eq!(lines.next().await.unwrap().unwrap().1, count.to_string());
        assert_eq!(replies.next().await, Some(Ok(count)));
        counted.send_replace(count);
    }
    let expected: Vec<_> = (1..=count).map(|number| format!("{number}: Ok({number})")).collect();
    assert_eq!(sender.content().await.unwrap().lines, expected);
    assert_eq!(receiver.content().await.unwrap().speakers, [("anyone".into(), count)]);
}
