//! Entities with tables, logs, posts, idempotency keys, deletion, expiry and live values.
//!
//! Stored posts name these methods and their types, so those never change.

pub mod load;
pub mod remote;
pub mod stored;

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use distributed_actor::{ActorRef, Context, Cursor, Log, Streaming, Table, distributed_actor};
use serde::{Deserialize, Serialize};

use crate::{values::Varied, wire::Named};

/// While this is set, a room refuses the results of its posts, which then stay in the store.
static REFUSES_RESULTS: AtomicBool = AtomicBool::new(false);

#[derive(Default, Serialize, Deserialize)]
pub struct Room {
    /// The number of lines of each user.
    speakers: Table<String, u64>,
    things: Table<(u8, String), Varied>,
    lines: Log<String>,
    bookmark: Cursor,
    /// This and the next field need version 2 of the stored format.
    neighbor: Option<ActorRef<Room>>,
    nested: Option<Option<u8>>,
}

/// The tag makes this travel with the names of its fields.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
pub enum Action {
    Furnish { neighbor: String },
    PostToRoom { key: String, text: String },
    PostToInbox { key: String, text: String, after: Option<Duration> },
    PostToService,
    Expire { after: Duration },
    Delete,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Content {
    speakers: Vec<(String, u64)>,
    things: Vec<((u8, String), Varied)>,
    lines: Vec<String>,
    behind_bookmark: usize,
    neighbor: Option<ActorRef<Room>>,
    is_nested: bool,
}

#[distributed_actor]
impl Room {
    /// Adds a line, and returns how many there are.
    #[distributed]
    fn say(&mut self, #[ctx] ctx: &Context<Self>, text: String) -> Result<u64, String> {
        if text.is_empty() {
            return Err("empty".into());
        }
        *self.speakers.entry(ctx.metadata("user").unwrap_or("anyone").into()).or_default() += 1;
        self.lines.push(text);
        Ok(self.lines.len() as u64)
    }

    #[distributed]
    fn act(&mut self, #[ctx] ctx: &Context<Self>, action: Action) {
        match action {
            Action::Furnish { neighbor } => {
                self.things.insert((0, "removed".into()), Varied::default());
                self.things.insert((1, "Zoë 名前".into()), Varied::full());
                self.things.insert((255, String::new()), Varied::default());
                if self.neighbor.replace(ctx.entity(neighbor)).is_some() {
                    self.things.remove(&(0, String::from("removed")));
                    self.lines.truncate(2);
                } else {
                    self.bookmark = self.lines.end();
                }
                self.nested = Some(None);
            }
            Action::PostToRoom { key, text } => {
                ctx.post(ctx.entity::<Room>(key).say(text.clone())).then(Self::reply_delivered(text));
            }
            Action::PostToInbox { key, text, after } => {
                let post = ctx.post(ctx.entity::<Inbox>(key).deliver(text.clone(), Varied::full()));
                let post = post.then(Self::reply_delivered(text));
                after.map(|time| post.after(time));
            }
            Action::PostToService => {
                ctx.post(ctx.service::<dyn Named>("peer").name()).then(Self::reply_named());
            }
            Action::Expire { after } => ctx.expire_after(after),
            Action::Delete => ctx.delete(),
        }
    }

    #[on_reply]
    fn delivered(&mut self, text: String, result: Result<u64, String>) {
        assert!(!REFUSES_RESULTS.load(Ordering::Relaxed), "this panic is on purpose");
        self.lines.push(format!("{text}: {result:?}"));
    }

    #[on_reply]
    fn named(&mut self, name: String) {
        self.lines.push(name);
    }

    #[distributed]
    fn count(&self, plus: Option<u64>) -> u64 {
        self.lines.len() as u64 + plus.unwrap_or(0)
    }

    #[distributed]
    fn follow(&self, after: Cursor) -> Streaming<(Cursor, String)> {
        self.lines.follow(after)
    }

    #[distributed]
    fn speakers(&self) -> Vec<(String, u64)> {
        self.speakers.iter().map(|(name, count)| (name.clone(), *count)).collect()
    }

    #[distributed]
    fn content(&self) -> Content {
        Content {
            speakers: self.speakers(),
            things: self.things.iter().map(|(key, thing)| (key.clone(), thing.clone())).collect(),
            lines: self.lines.iter().cloned().collect(),
            behind_bookmark: self.lines.after(self.bookmark).unwrap().len(),
            neighbor: self.neighbor.clone(),
            is_nested: self.nested == Some(None),
        }
    }
}

/// Receives posts. They stay open while no node hosts this type.
#[derive(Default, Serialize, Deserialize)]
pub struct Inbox {
    texts: Log<String>,
}

#[distributed_actor]
impl Inbox {
    #[distributed]
    fn deliver(&mut self, text: String, varied: Varied) -> Result<u64, String> {
        if text.is_empty() || varied != Varied::full() {
            return Err("refused".into());
        }
        self.texts.push(text);
        Ok(self.texts.len() as u64)
    }

    #[distributed]
    fn forward(&mut self, #[ctx] ctx: &Context<Self>, key: String, text: String) {
        ctx.post(ctx.entity::<Inbox>(key).deliver(text, Varied::full())).then(Self::reply_forwarded());
    }

    #[on_reply]
    fn forwarded(&mut self, result: Result<u64, String>) {
        self.texts.push(format!("{result:?}"));
    }

    #[distributed]
    fn texts(&self) -> Vec<String> {
        self.texts.iter().cloned().collect()
    }
}

/// Expires by the time that is set for its type.
#[derive(Default, Serialize, Deserialize)]
pub struct Visit {
    count: u32,
}

#[distributed_actor]
impl Visit {
    #[distributed]
    fn add(&mut self) -> u32 {
        self.count += 1;
        self.count
    }
}
