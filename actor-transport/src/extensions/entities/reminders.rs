//! Passes due entities from the member that reads a type's reminders to the members that run them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use actor_core::{BoxFuture, NodeId, Postcard, RemoteCall, SystemError};
use actor_entity::EntityId;

use super::names::label;
use crate::{
    node::{
        Inner, Link,
        calls::{operation::Operation, reply::NodeReply},
    },
    protocol::feature::REMINDERS,
};

/// How long a member may take to answer. Its entities are passed again if they are still due.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// Maximum number of keys in one message.
const KEYS_MAX: usize = 1024;

impl Inner {
    /// Returns the member that reads the reminders of a kind.
    fn reminder_reader(&self, kind: &str) -> Option<NodeId> {
        self.owner_of(&EntityId::new(kind, ""))
    }

    /// Returns `true` if this node reads the reminders of a kind for all members.
    pub(crate) fn reads_reminders(&self, kind: &str) -> bool {
        let view = self.board.view();
        let is_joining = view.others().next().is_none() && !(self.contacts.is_empty() && self.discoveries.is_empty());
        !is_joining && self.reminder_reader(kind).is_none_or(|reader| reader == self.id)
    }

    /// Returns a request for each other member that hosts the kind, with those of `ids` that it runs.
    pub(crate) fn pass_reminders(self: &Arc<Self>, kind: &str, ids: &[EntityId]) -> Vec<BoxFuture<'static, ()>> {
        let (view, label) = (self.board.view(), label(kind));
        let hosts = view.others().filter(|member| member.labels().contains_key(&label));
        let mut keys: BTreeMap<_, _> = hosts.map(|member| (member.id(), Vec::new())).collect();
        if keys.is_empty() {
            return Vec::new();
        }
        for id in ids {
            if let Some(keys) = self.owner_of(id).and_then(|owner| keys.get_mut(&owner)) {
                keys.push(id.key().to_owned());
            }
        }
        let requests = keys.into_iter().filter_map(|(member, keys)| {
            let (link, due) = (self.link_by_id(member).ok()?, (kind.to_owned(), keys));
            // A member that gets nothing reads the store itself.
            link.session.peek(|session| session.features()).filter(|features| features & REMINDERS != 0)?;
            Some(Box::pin(async move {
                let _ = link.ask_within::<_, ()>(Operation::Remind, &due, &RemoteCall::new(ANSWER_TIME_MAX)).await;
            }) as BoxFuture<'static, ()>)
        });
        requests.collect()
    }
}

impl Link {
    /// Calls the reminders of the entities that a member has found to be due.
    pub(crate) fn remind(&self, body: &[u8], reply: NodeReply) {
        match self.begin_reminders(body) {
            Ok(called) => drop(self.inner.run(Box::pin(async move {
                called.await;
                reply.encoded(&());
            }))),
            Err(error) => reply.fail(error),
        }
    }

    fn begin_reminders(&self, body: &[u8]) -> Result<BoxFuture<'static, ()>, SystemError> {
        self.may_ask(Operation::Remind)?;
        let bad = |why: &dyn std::fmt::Display| Operation::Remind.bad_arguments(why);
        let (kind, keys): (String, Vec<String>) = Postcard::read_own(body).map_err(|error| bad(&error))?;
        if keys.len() > KEYS_MAX {
            return Err(bad(&format_args!("more than {KEYS_MAX} keys")));
        }
        let kind = &*kind;
        let view = self.inner.board.view();
        let is_host = view.get(self.peer()).is_some_and(|member| member.labels().contains_key(&label(kind)));
        // If several members take the reader's place at once, one of them must go on.
        let reads_for_all = self.peer() > self.inner.id || self.inner.reminder_reader(kind) == Some(self.peer());
        let ids = keys.iter().map(|key| EntityId::new(kind, key));
        match self.inner.entities.host(kind).filter(|_| is_host) {
            Some(host) => Ok(host.call_reminders(ids.collect(), reads_for_all)),
            None => Err(SystemError::Unauthorized { why: "only members that host a type share its reminders".into() }),
        }
    }
}
