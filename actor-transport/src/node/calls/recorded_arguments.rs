//! Keeps the arguments of a call, for a route that may have to send it again.

use std::sync::Mutex;

use actor_core::ActorId;
use actor_wire::{KeptMessage, lock};

use super::{arguments::NodeEncoder, passing::Passed};
use crate::node::{Node, actors::lent::KeepAlive};

/// An encoded invocation, which can be sent several times.
pub(crate) struct RecordedArguments {
    body: KeptMessage,
    actors: Vec<(ActorId, Option<KeepAlive<Node>>)>,
    /// The streams among the arguments. `None` once they were sent: then the invocation cannot be repeated.
    streams: Mutex<Option<Vec<Passed>>>,
    is_json: bool,
    failed: Option<Box<str>>,
}

impl RecordedArguments {
    pub(crate) fn new(NodeEncoder { body, references, is_json, failed }: NodeEncoder) -> Self {
        let (mut actors, mut streams) = (Vec::new(), Vec::new());
        for passed in references {
            match passed {
                Passed::Actor { id, keep } => actors.push((id, keep)),
                stream => streams.push(stream),
            }
        }
        Self { body: body.keep(), actors, streams: Mutex::new(Some(streams)), is_json, failed }
    }

    /// Returns the length of the encoded arguments, in bytes.
    pub(crate) fn length(&self) -> u64 {
        self.body.length() as u64
    }

    pub(crate) fn has_streams(&self) -> bool {
        lock(&self.streams).as_ref().is_none_or(|streams| !streams.is_empty())
    }

    pub(crate) fn copy(&self) -> NodeEncoder {
        let (body, failed) = (self.body.copy(), self.failed.clone());
        let mut copy = NodeEncoder { body, references: Vec::new(), is_json: self.is_json, failed };
        copy.references = self.actors.iter().map(|(id, keep)| Passed::Actor { id: *id, keep: keep.clone() }).collect();

        let mut streams = lock(&self.streams);
        match streams.take() {
            Some(sent) if sent.is_empty() => *streams = Some(sent),
            Some(sent) => copy.references.extend(sent),
            None => copy.failed = Some("its streams were sent already".into()),
        }
        copy
    }
}
