//! Two versions of an entity with tables and logs, and what each store has to do with them.

use std::assert_matches;

use distributed_actor::{
    ActorRef, CallError, Cursor, Log, MemoryStore, Node, Outcome, SystemError, Table, distributed_actor,
    entities::{CursorError, Entities, EntityId, Record, StateStore, copy_store},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) number: u32,
    pub(crate) is_rated: bool,
}

/// The newer program gives each of its lines as many stars as its number.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RatedLine {
    pub(crate) number: u32,
    pub(crate) is_rated: bool,
    #[serde(default)]
    pub(crate) stars: u32,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Adds a line to the log, to the table and to a thread.
    Say(u32),
    /// Builds the table or the log again, without the multiples of a number.
    FilterTable(u32),
    FilterLog(u32),
    Clone,
    /// Removes a row, and inserts it under the second key.
    Move(u32, u32),
    Truncate(usize),
    Bookmark,
}

macro_rules! chat {
    ($name:ident, $line:ident, $new_line:expr) => {
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
        #[serde(default)]
        pub(crate) struct $name {
            pub(crate) lines: Log<$line>,
            pub(crate) rows: Table<u32, $line>,
            /// The even and the odd lines.
            pub(crate) threads: Table<u32, Log<$line>>,
            pub(crate) bookmark: Cursor,
        }

        #[distributed_actor(name = "Chat")]
        impl $name {
            /// Returns the end of the log.
            #[distributed]
            pub(crate) fn change(&mut self, steps: Vec<Step>) -> Cursor {
                let new_line: fn(u32) -> $line = $new_line;
                for step in steps {
                    match step {
                        Step::Say(number) => {
                            self.lines.push(new_line(number));
                            self.rows.insert(number, new_line(number));
                            self.threads.entry(number % 2).or_default().push(new_line(number));
                        }
                        Step::FilterTable(divisor) => {
                            let rows = std::mem::take(&mut self.rows).into_iter();
                            self.rows = rows.filter(|(key, _)| key % divisor != 0).collect();
                        }
                        Step::FilterLog(divisor) => {
                            self.lines = self.lines.iter().filter(|line| line.number % divisor != 0).cloned().collect();
                        }
                        Step::Clone => *self = self.clone(),
                        Step::Move(from, to) => drop(self.rows.remove(&from).map(|row| self.rows.insert(to, row))),
                        Step::Truncate(count) => {
                            self.lines.truncate(count);
                            self.threads.values_mut().for_each(|thread| thread.truncate(count));
                        }
                        Step::Bookmark => self.bookmark = self.lines.end(),
                    }
                }
                self.lines.end()
            }

            /// Returns the numbers behind a cursor, and the end of the log or the thread.
            #[distributed]
            pub(crate) fn after(&self, thread: Option<u32>, cursor: Cursor) -> Result<(Vec<u32>, Cursor), CursorError> {
                let lines = thread.map_or(&self.lines, |thread| &self.threads[&thread]);
                Ok((lines.after(cursor)?.map(|(_, line)| line.number).collect(), lines.end()))
            }

            #[distributed]
            pub(crate) fn read(&self) -> $name {
                self.clone()
            }
        }
    };
}

chat!(OlderChat, Line, |number| Line { number, is_rated: false });
chat!(Chat, RatedLine, |number| RatedLine { number, is_rated: true, stars: number });

pub(crate) async fn chat(store: impl Into<Entities<Chat>>) -> (Node, ActorRef<Chat>) {
    let node = Node::builder().entities::<Chat>("Chat", store).start().await.unwrap();
    let chat = node.entity("a");
    (node, chat)
}

pub(crate) async fn say(chat: &ActorRef<Chat>, numbers: impl IntoIterator<Item = u32>) -> Cursor {
    chat.change(numbers.into_iter().map(Step::Say).collect()).await.unwrap()
}

pub(crate) async fn after(chat: &ActorRef<Chat>, thread: Option<u32>, cursor: Cursor) -> Result<Vec<u32>, CursorError> {
    match chat.after(thread, cursor.to_string().parse().unwrap()).await {
        Ok((numbers, _)) => Ok(numbers),
        Err(CallError::Actor(error)) => Err(error),
        Err(error) => panic!("{error}"),
    }
}

/// Lets a store go back in time under a running node. `back_up` returns what restores the store.
pub(crate) async fn survives_a_restore<R: AsyncFnOnce()>(
    store: impl StateStore + Clone,
    back_up: impl AsyncFnOnce() -> R,
) {
    let (node, room) = chat(store.clone()).await;
    let kept = say(&room, [1]).await;
    let other = node.entity::<Chat>("b");
    say(&other, [1]).await;
    let restore = back_up().await;
    let lost = say(&room, [2]).await;
    other.change(vec![Step::Say(2), Step::Bookmark]).await.unwrap();
    restore().await;
    // The second call sets what only the node has.
    for (chat, step) in [(&room, Step::Say(3)), (&other, Step::Bookmark)] {
        let Err(CallError::System(error)) = chat.change(vec![step]).await else { panic!("{step:?} was confirmed") };
        assert_matches!(error, SystemError::Storage { .. } if error.to_string().contains("gone back"));
        assert_eq!(error.outcome(), Outcome::NotExecuted);
    }
    assert_eq!(other.read().await.unwrap().bookmark, Cursor::START);
    other.change(vec![]).await.unwrap();
    say(&room, [4, 5]).await;
    node.shutdown().await;

    let (node, room) = chat(store).await;
    assert_eq!(after(&room, None, kept).await, Ok(vec![4, 5]));
    assert_eq!(after(&room, None, lost).await, Err(CursorError::OtherLog));
    assert!(room.read().await.unwrap().rows.keys().eq(&[1, 4, 5]));
    assert!(node.export_entity::<Chat>("a").await.unwrap().is_some());
}

/// Copies entities to an empty store, and from there to another one.
pub(crate) async fn is_copied_to_and_from(store: impl StateStore + Clone) {
    let first = MemoryStore::new();
    let last = MemoryStore::new();
    let (node, room) = chat(first.clone()).await;
    let cursor = say(&room, 1..=3).await;
    room.change(vec![Step::Say(4), Step::Truncate(2)]).await.unwrap();
    let expected = room.read().await.unwrap();
    // Its rows keep their owner.
    node.close();
    let state = Record { bytes: "any".into(), version: 7, remind_at: Some(5) };
    let others: Vec<_> = (0..300).map(|key| (EntityId::new("Other", &key.to_string()), state.clone())).collect();
    let deleted = (EntityId::new("Gone", "a"), Record::deleted(b"posts", Some(0)));
    let rows = [others, vec![deleted]].concat();
    put(&first, &rows).await;

    for _ in 0..2 {
        assert_eq!(copy_store(&first, &store).await, Ok(302), "a second attempt finds its rows");
    }
    let mut kinds = store.inventory().unwrap().kinds().await.unwrap();
    kinds.sort();
    assert_eq!(kinds, ["Chat", "Other", "distributed-actor"], "the last one has the names of the fields");
    assert_eq!(copy_store(&store, &last).await, Ok(302));
    assert!(put(&last, &rows).await.into_iter().eq(rows.into_iter().map(|(_, record)| Some(record))));
    for entities in [Entities::new(last), Entities::new(store.clone())] {
        let (node, room) = chat(entities).await;
        assert_eq!(room.read().await.as_ref(), Ok(&expected));
        say(&room, [5]).await;
        assert_eq!(after(&room, None, cursor).await, Ok(vec![4, 5]));
        node.shutdown().await;
    }
    let error = copy_store(&first, &store).await.unwrap_err();
    assert!(error.to_string().contains("another state of Chat/a"), "{error}");
    assert_eq!(after(&chat(store).await.1, None, cursor).await, Ok(vec![4, 5]));
}

/// Writes rows that have no owner, and returns their former records.
async fn put(store: &MemoryStore, rows: &[(EntityId, Record)]) -> Vec<Option<Record>> {
    use distributed_actor::entities::{Change, Claim, Claimed};
    let mut former = Vec::new();
    for (id, record) in rows.iter().cloned() {
        let claims = vec![Claim { id: id.clone(), replaces: None }];
        let claimed = store.claim(distributed_actor::NodeId::from_bits(1), claims).await.unwrap().remove(0);
        let Claimed::Won { epoch, record: before } = claimed else { panic!("{id} has an owner") };
        store.save(vec![Change { id, epoch, record }]).await.unwrap();
        former.push(before);
    }
    former
}
