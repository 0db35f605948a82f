//! The methods and their values. tarpc's server calls the same methods, as plain functions.

use std::collections::HashMap;

use distributed_actor::distributed_actor;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::sync::oneshot;

use crate::work::{self, Backend};

const NAME: &str = "a name of some length";

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) backend: Backend,
}

#[distributed_actor]
impl Api {
    #[distributed]
    pub(crate) async fn get(&self, id: u64) -> Record {
        Record::new(id)
    }

    #[distributed]
    pub(crate) async fn query(&self, id: u64) -> Record {
        let (reply_to, reply) = oneshot::channel();
        self.backend.send((id, reply_to)).unwrap();
        Record::new(reply.await.unwrap())
    }

    #[distributed]
    pub(crate) async fn compute(&self, id: u64) -> Record {
        work::compute(40_000);
        Record::new(id)
    }

    #[distributed]
    pub(crate) async fn list(&self, count: u64) -> Vec<Record> {
        (0..count).map(Record::new).collect()
    }

    #[distributed]
    pub(crate) async fn profiles(&self, count: u64) -> Vec<Profile> {
        (0..count).map(Profile::new).collect()
    }

    #[distributed]
    pub(crate) async fn label(&self, labels: HashMap<String, String>) -> usize {
        labels.len()
    }

    #[distributed]
    pub(crate) async fn upload(&self, data: ByteBuf) -> usize {
        data.len()
    }

    #[distributed]
    pub(crate) async fn download(&self, length: usize) -> ByteBuf {
        bytes(length)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) id: u64,
    name: String,
    price: f64,
    tags: Vec<String>,
}

impl Record {
    fn new(id: u64) -> Self {
        Self { id, name: NAME.into(), price: 9.5, tags: vec!["new".into(), "sale".into()] }
    }
}

/// A type that a program shares with its JSON API. Its attributes need an encoding with field names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Profile {
    id: u64,
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    phone: Option<String>,
    plan: Plan,
}

impl Profile {
    fn new(id: u64) -> Self {
        let phone = if id.is_multiple_of(2) { Some("555 0100".into()) } else { None };
        let plan = if id.is_multiple_of(3) { Plan::Free } else { Plan::Paid { seats: 5 } };
        Self { id, name: NAME.into(), phone, plan }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Plan {
    Free,
    Paid { seats: u32 },
}

pub(crate) fn labels(count: usize) -> HashMap<String, String> {
    (0..count).map(|number| (number.to_string(), "a value".into())).collect()
}

pub(crate) fn bytes(length: usize) -> ByteBuf {
    ByteBuf::from(vec![7; length])
}
