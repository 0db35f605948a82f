//! What an untrusted peer reaches and sees, whichever side has dialed.

use std::sync::{Arc, atomic::Ordering};

use actor_core::{ActorId, AnyLocal, EncodeBuffer, OneLine, SystemError};
use actor_wire::forms;

use crate::{
    connect::identity::PeerIdentity,
    message::{
        passing::{Audience, noting_for},
        payload::Payload,
    },
    node::{Node, PeerLink},
    weak_table::WeakTable,
};

/// The actors that a peer may call without holding a reference, for as long as an extension keeps their entries.
#[derive(Default)]
struct Passes(WeakTable<u64, ()>);

impl PeerLink {
    /// Returns `false` if the peer reaches only what it was given, and until the link has a connection.
    #[inline]
    pub(crate) fn is_trusted(&self) -> bool {
        self.is_trusted.load(Ordering::Acquire)
    }

    /// Returns the error for something that only a trusted peer may do.
    #[cold]
    pub(crate) fn lacks_trust(&self, what: &str) -> SystemError {
        let why = format!("{what}: guests may only look up, call and watch actors; {}", self.cure_of_trust());
        forms::forbidden(&why)
    }

    /// Returns `true` if the peer may call and watch this actor of the node.
    pub(crate) fn may_reach(&self, instance: u64) -> bool {
        if self.is_trusted() {
            return true;
        }
        !self.has_left() && (self.was_given(instance) || self.state::<Passes>().0.get(&instance).is_some())
    }

    /// Returns `true` if an actor of this node is on loan to the peer, or is registered under a name that the peer may use.
    pub(super) fn was_given(&self, instance: u64) -> bool {
        let inner = &self.inner;
        inner.kept.is_registered(instance, |name| self.may_name(name))
            || inner.lent.get(self.key(), &ActorId::new(inner.id, instance)).is_some()
    }

    /// Returns `false` for a visitor of `Pages`, unless that exposes this name.
    #[inline]
    pub(crate) fn may_name(&self, name: &str) -> bool {
        self.exposed_names.get().is_none_or(|names| names.contains(name))
    }

    /// Checks that the peer may look this name up. A visitor does not learn which other names there are.
    pub(crate) fn check_name(&self, name: &str) -> Result<(), SystemError> {
        if self.may_name(name) {
            return Ok(());
        }
        if self.inner.kept.id(name).is_some()
            && let Some(line) = self.inner.guests.reach_lines.admit(name)
        {
            tracing::warn!(
                name = %OneLine(name),
                skipped = line.skipped,
                "a visitor has asked for an actor that is not exposed; if it is meant for pages, list it with `Pages::expose`"
            );
        }
        Err(SystemError::UnknownName { name: name.into() })
    }

    fn has_left(&self) -> bool {
        self.guest.as_ref().is_some_and(|guest| guest.has_left())
    }

    /// Returns an actor of this node that the peer [may reach](Self::may_reach). Any other one counts as unknown.
    pub(crate) fn given_actor(&self, instance: u64) -> Result<AnyLocal<Node>, SystemError> {
        // Most calls are for registered actors, so one look-up finds both the actor and the right to it.
        let registered = self.inner.kept.registered(instance, |name| self.may_name(name));
        let registered = registered.filter(|actor| !actor.is_local_only() && !self.has_left());
        let given = || self.inner.actors.open_to_peers(instance).filter(|_| self.may_reach(instance));
        registered.or_else(given).ok_or_else(|| self.not_given(instance))
    }

    #[cold]
    fn not_given(&self, instance: u64) -> SystemError {
        let cure = self.cure_of_trust();
        // The caller cannot tell this from an actor that has ended, and may take it for that.
        if !self.has_left()
            && self.inner.actors.open_to_peers(instance).is_some()
            && let Some(line) = self.inner.guests.reach_lines.admit(())
        {
            let peer = self.peer();
            let actor = ActorId::new(self.inner.id, instance);
            tracing::warn!(
                %peer,
                %actor,
                skipped = line.skipped,
                "a guest has called an actor that it was not given, or that it has lost in an outage; if the peer \
                 may call any actor, {cure}"
            );
        }
        let cause = format!("it has ended, or its node has not given it to the caller; to use any reference, {cure}");
        SystemError::ended_because(&ActorId::new(self.inner.id, instance), &cause)
    }

    /// Lets the peer call an actor without a reference, until the result is dropped. Returns `None` if it needs no pass.
    pub(crate) fn pass_for(&self, instance: u64) -> Option<Arc<()>> {
        if self.is_trusted() { None } else { Some(self.state::<Passes>().0.get_or_add(instance, || ())) }
    }

    /// Returns for whom the peer's replies and items are encoded.
    #[inline]
    pub(crate) fn audience(&self) -> Audience {
        match &self.guest {
            Some(guest) => Audience::Guest(guest.alias),
            None if self.is_trusted() => Audience::Trusted,
            None => Audience::Stranger,
        }
    }

    /// Returns an error or an actor's end as the peer may see it. A guest learns neither addresses nor causes from it.
    pub(crate) fn as_shown<T: Payload>(&self, report: T) -> T {
        if self.is_trusted() {
            return report;
        }
        // Errors leave out addresses only while they are encoded in a message for a guest. The session encodes the report
        // later, outside of that. So it is encoded here, and read back without the addresses.
        let mut encoded = EncodeBuffer::new();
        if noting_for(self.audience(), &mut None, || report.write(&mut encoded)).is_err() {
            return report;
        }
        T::read(&encoded.into_bytes()).unwrap_or(report)
    }

    /// Returns the advice that ends the text of each failure for lack of trust.
    pub(crate) fn cure_of_trust(&self) -> String {
        let inner = &self.inner;
        let name = if inner.name.is_empty() { String::new() } else { format!(" `{}`", inner.name) };
        let more = if inner.connector.trust.is_set() {
            " so that its hook accepts the peer, which must not be a page or come through `guests()`"
        } else {
            ""
        };
        format!("set `NodeBuilder::trust` on node {}{name}{more}; {}", inner.id, self.proven_names())
    }

    /// Describes the names that the peer has proved.
    pub(crate) fn proven_names(&self) -> String {
        self.identity.get().map_or_else(|| "the peer is not connected".into(), PeerIdentity::describe_proof)
    }
}
