//! The values, and what each contender of this section implements.

use serde::{Deserialize, Serialize};

use crate::subject::Kept;

/// Methods in another process that return their argument.
pub(crate) trait Carrier: Clone + Send + Sync + 'static {
    /// Serves at an address until what comes with it is dropped.
    fn serve() -> impl Future<Output = (String, Kept)> + Send;
    fn connect(address: String) -> impl Future<Output = Self> + Send;
    /// Calls the method for this kind of value.
    fn echo(&self, sample: Sample) -> impl Future<Output = Sample> + Send;
}

#[derive(Clone, PartialEq)]
pub(crate) enum Sample {
    Records(Vec<Record>),
    Embedding(Vec<f32>),
    Tagged(Vec<Event>),
    Json(serde_json::Value),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    id: u64,
    name: String,
    email: String,
    score: f64,
    tags: Vec<String>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub(crate) enum Event {
    Joined { user: u64, name: String },
    Said { user: u64, text: String, at: u64 },
    Moved { user: u64, x: f64, y: f64 },
    Left { user: u64 },
}

pub(super) fn records(count: u32) -> Vec<Record> {
    let record = |number: u32| Record {
        id: 1_000_000 + u64::from(number),
        name: format!("Customer {number}"),
        email: format!("customer-{number}@example.com"),
        score: f64::from(number) * 0.25,
        tags: vec!["active".into(), "newsletter".into()],
    };
    (0..count).map(record).collect()
}

pub(super) fn embedding() -> Vec<f32> {
    (0..1536_u16).map(|number| f32::from(number).sin()).collect()
}

pub(super) fn events() -> Vec<Event> {
    let event = |number: u32| {
        let user = 1_000_000 + u64::from(number);
        match number % 4 {
            0 => Event::Joined { user, name: format!("Customer {number}") },
            1 => Event::Said { user, text: "Is the lamp still in stock?".into(), at: 1_790_000_000_000 },
            2 => Event::Moved { user, x: f64::from(number) * 0.25, y: 12.5 },
            _ => Event::Left { user },
        }
    };
    (0..20).map(event).collect()
}
