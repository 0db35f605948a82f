//! The texts of system errors.

use std::{
    fmt::{self, Display},
    sync::OnceLock,
};

use super::{Outcome, SystemError};
use crate::{concealed, deadline_hint::limits_of_deadline, forms};

static FIND_UNEXECUTED: OnceLock<fn(&SystemError) -> Unexecuted> = OnceLock::new();

/// The call of which an error says that it has not run.
///
/// A text that is written inside a method may reach that method's caller, for whom "the method did not run" would be false. An
/// error has no field for its method, so the running method is asked.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unexecuted {
    /// The text is written outside of any method.
    OwnCall,
    /// A call of the method with this name, which the running method has made.
    Method(&'static str),
    /// The running method does not know the call.
    NestedCall,
}

impl Unexecuted {
    /// Sets the function that asks the running method. Only the first call counts.
    pub fn find_with(find: fn(&SystemError) -> Self) {
        FIND_UNEXECUTED.get_or_init(|| find);
    }

    fn of(error: &SystemError) -> Self {
        FIND_UNEXECUTED.get().map_or(Self::OwnCall, |find| find(error))
    }
}

impl Display for SystemError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_cause(self, f)?;
        let has_outcome = matches!(
            self,
            Self::Deadline { .. } | Self::ActorStopped { .. } | Self::Storage { .. } | Self::Service { .. }
        );
        match self.outcome() {
            Outcome::NotExecuted => match Unexecuted::of(self) {
                Unexecuted::Method(method) => write!(f, " (`{method}` did not run)")?,
                Unexecuted::NestedCall if has_outcome => f.write_str(" (a nested call did not run)")?,
                Unexecuted::OwnCall if has_outcome => f.write_str(" (the method did not run)")?,
                Unexecuted::NestedCall | Unexecuted::OwnCall => {}
            },
            Outcome::Unknown if has_outcome => f.write_str(" (the method may have run)")?,
            Outcome::Executed if has_outcome => f.write_str(" (the method ran)")?,
            Outcome::Unknown | Outcome::Executed => {}
        }
        match self {
            Self::Deadline { after, outcome } => f.write_str(limits_of_deadline(*after, *outcome)),
            _ => Ok(()),
        }
    }
}

fn write_cause(error: &SystemError, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    use SystemError as E;
    match error {
        E::UnknownActor { actor } => write!(f, "no actor {actor}{}", unless_explained(actor)),
        E::UnknownMethod { method } => {
            write!(f, "the actor has no distributed method `{method}`; do both sides run the same version?")
        }
        E::SignatureMismatch { method, ours, theirs } => {
            write!(f, "`{method}` has different signatures: `{ours}` here, `{theirs}` there")
        }
        E::BadArguments { method, why } => write!(f, "the arguments of `{method}` could not be decoded: {why}"),
        E::Unencodable { method, why } => write!(f, "the arguments of `{method}` could not be encoded: {why}"),
        E::Overloaded { what } => write!(f, "overloaded: {what}"),
        E::ShuttingDown => f.write_str("the node is shutting down"),
        E::Deadlock { chain } => write!(f, "deadlock: the call would wait for itself ({})", chain.join(" -> ")),
        E::ChainTooLong { limit } => {
            write!(f, "more than {limit} calls are nested; is this a loop? (see `Limits::call_chain_length_max`)")
        }
        E::MessageTooLarge { length, limit } => write!(
            f,
            "the arguments take {length} bytes, and the limit of a message is {limit} \
             (raise `Limits::message_length_max` on both nodes)"
        ),
        E::Connect { address, why } => write!(f, "cannot connect to {address}: {}", concealed::displayed(why)),
        E::Unauthorized { why } => write!(f, "not authorized: {}", forms::denial_in(why).unwrap_or(why)),
        E::NodeReplaced { old, new } => write!(
            f,
            "node {old} has been replaced by {new} at its address (look the name up again, or use `node.service`, whose \
             references outlive restarts); its actors are gone"
        ),
        E::UnknownName { name } => write!(f, "nothing is registered as `{name}`"),
        E::NameTaken { name } => write!(f, "the name `{name}` is taken by another actor"),
        E::UnknownNode { node } => write!(
            f,
            "unknown node {node}: unless it has ended or restarted, connect to its address first; a node that passes a \
             reference on has to `trust` both the actor's node and the receiver"
        ),
        E::WrongType { actor, expected } => f.write_str(&wrong_type(actor, expected)),
        E::BadAddress { address, why } => f.write_str(&bad_address(address, why)),
        E::BadLimits { why } => write!(f, "bad limits: {why}"),
        E::Deadline { after, .. } => write!(f, "no reply within {} ms", after.as_millis()),
        E::ActorStopped { .. } => f.write_str("the actor stopped before it replied"),
        E::Network(error) => write!(f, "{error}"),
        E::Panicked { method, message: Some(message) } => write!(f, "`{method}` panicked: {message}"),
        E::Panicked { method, message: None } => write!(f, "`{method}` panicked"),
        E::BadReply { method, why } => write!(f, "the reply of `{method}` could not be decoded: {why}"),
        E::ReplyTooLarge { length, limit } => {
            write!(
                f,
                "the result takes {length} bytes, but there is room for only {limit} (raise `Limits::message_length_max` on both \
                 nodes; if that allows more, see `inbound_bytes_per_node_max` of the caller's)"
            )
        }
        E::Opaque { text } => f.write_str(text),
        E::Cancelled => f.write_str("the call was cancelled"),
        E::UnknownConstructor { constructor, node, why } => {
            write!(f, "node {node} cannot start an actor by `{constructor}`: {why}")
        }
        E::StartFailed { why } => write!(f, "the actor could not start: {why}"),
        E::Storage { actor, why, .. } => write!(f, "{actor}: {}", concealed::displayed(why)),
        E::Service { method, why, .. } if forms::is_refused_change(error) => {
            write!(f, "`{method}` has run, but {}", concealed::displayed(why))
        }
        E::Service { method, why, .. } => {
            write!(f, "the service has failed at `{method}`: {}", concealed::displayed(why))
        }
        E::WrongNode { actor, why } => write!(f, "no actor {actor} of this node: {why}"),
    }
}

/// Returns the usual reasons why an actor is unknown, unless its id comes [with a cause](SystemError::ended_because).
fn unless_explained(actor: &str) -> &'static str {
    if actor.contains(" (") {
        return "";
    }
    ": it has ended or never existed (an actor ends if it is stopped or panics, or once the last reference to it was \
     dropped, unless `retain` or `register` keeps it)"
}

fn wrong_type(actor: &str, expected: &str) -> String {
    match expected.split_once(" in ") {
        Some((method, protocol)) => {
            format!("actor {actor} has no method `{method}` of `{protocol}`: it has another version, or another type")
        }
        None => format!("actor {actor} is not a `{expected}`"),
    }
}

fn bad_address(address: &str, why: &str) -> String {
    if address.is_empty() { why.into() } else { format!("`{address}` is not an address this node can use: {why}") }
}
