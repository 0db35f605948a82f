//! The open posts and the marks of an entity in its export.
//!
//! They are `"posts": {"sender": key, "open": [{"to": receiver, "method": name, "data": ..}, ..], "marks": ..}`. `to` and
//! `method` are for people. `data` is an [`Exported`] post and `marks` a list of [`Mark`]s, in postcard and base64.

use actor_core::{PostAddress, PostNumber, Postcard, StoredValues};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    ledger::{
        Ledger,
        posts::{lane::Unsent, listing::next_method, outbox::Place, signatures::Values},
    },
    record::json::Json,
};

/// The open posts and the marks of an export.
pub(super) struct Posts {
    pub(super) sender: String,
    open: Vec<(PostAddress, Exported)>,
    marks: Vec<Mark>,
}

#[derive(Serialize, Deserialize)]
enum Exported {
    Sending { number: PostNumber, call: StoredValues, reply: Option<StoredValues> },
    Replying { number: PostNumber, reply: StoredValues, result: StoredValues },
    Delayed { at: u64, call: StoredValues, reply: Option<StoredValues> },
}

/// A sender, the last of its posts that has run, and the results that it has not confirmed.
type Mark = (u128, PostNumber, Vec<(PostNumber, StoredValues)>);

/// Returns `None` if the entity has neither posts nor marks.
pub(super) fn to_json(key: &str, ledger: &Ledger) -> Option<Json> {
    let get = |values: &Values| ledger.signatures.get(values);
    let open = ledger.outbox.all().filter_map(|post @ (to, place, call, reply)| {
        let (call, reply) = (call.and_then(get), reply.and_then(get));
        let exported = match place {
            Place::Lane(number) => Exported::Sending { number, call: call?, reply },
            Place::Replies(number, result) => Exported::Replying { number, reply: reply?, result: get(result)? },
            Place::Delayed(at, _) => Exported::Delayed { at, call: call?, reply },
        };
        let (receiver, method) = (Json::Text(to.to_string()), Json::Text(next_method(ledger, post)));
        Some(Json::Object(vec![
            ("to".into(), receiver),
            ("method".into(), method),
            ("data".into(), encode(&(to, exported))),
        ]))
    });
    let marks = ledger.marks.all().map(|(sender, mark)| {
        (sender, mark.last, mark.results.iter().filter_map(|(number, result)| Some((*number, get(result)?))).collect())
    });
    let (open, marks): (Vec<_>, Vec<Mark>) = (open.collect(), marks.collect());
    (!open.is_empty() || !marks.is_empty()).then(|| {
        let sender = Json::Text(key.into());
        Json::Object(vec![
            ("sender".into(), sender),
            ("open".into(), Json::List(open)),
            ("marks".into(), encode(&marks)),
        ])
    })
}

impl Posts {
    pub(super) fn from_json(json: &Json) -> Option<Self> {
        let (Json::Text(sender), Json::List(open)) = (json.get("sender")?, json.get("open")?) else { return None };
        let mut open = open.iter().map(|post| decode(post.get("data")?)).collect::<Option<Vec<(_, Exported)>>>()?;
        // A lane has each number once, and in order, however the list was edited.
        open.sort_by_key(|(_, post)| post.number());
        open.dedup_by(|(to, post), (other, before)| {
            to == other && post.number().is_some_and(|it| Some(it) == before.number())
        });
        Some(Self { sender: sender.clone(), open, marks: decode(json.get("marks")?)? })
    }

    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    /// Adds all to a ledger without open posts. The posts keep their numbers, and so their ids.
    pub(super) fn add_to(self, Ledger { outbox, marks, signatures, .. }: &mut Ledger) {
        for (to, post) in self.open {
            let mut unsent = |call, reply: Option<_>| Unsent {
                call: signatures.add(call),
                reply: reply.map(|it| signatures.add(it)),
            };
            match post {
                Exported::Sending { number, call, reply } => outbox.adopt(&to, number, Ok(unsent(call, reply))),
                Exported::Delayed { at, call, reply } => outbox.delay(at.min(i64::MAX as u64), to, unsent(call, reply)),
                Exported::Replying { number, reply, result } => {
                    outbox.adopt(&to, number, Err((signatures.add(reply), signatures.add(result))));
                }
            }
        }
        for (sender, last, mut results) in self.marks {
            if marks.open(sender).is_none() {
                results.sort_by_key(|(number, _)| *number);
                results.dedup_by_key(|(number, _)| *number);
                results.into_iter().for_each(|(number, it)| marks.add(sender, number, Some(signatures.add(it)), 0));
                marks.add(sender, last, None, 0);
            }
        }
    }
}

impl Exported {
    fn number(&self) -> Option<PostNumber> {
        match self {
            Self::Sending { number, .. } | Self::Replying { number, .. } => Some(*number),
            Self::Delayed { .. } => None,
        }
    }
}

fn encode(value: &impl Serialize) -> Json {
    // It consists of numbers, texts and collections of a known length, so encoding it cannot fail.
    Json::Text(STANDARD.encode(postcard::to_allocvec(value).unwrap_or_default()))
}

fn decode<T: DeserializeOwned>(json: &Json) -> Option<T> {
    let Json::Text(text) = json else { return None };
    Postcard::read_own(&STANDARD.decode(text).ok()?).ok()
}
