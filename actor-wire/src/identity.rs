//! The ids of nodes and actors.

use std::{
    fmt::{self, Debug, Display},
    hash::Hash,
    str::FromStr,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The id of a node: 128 random bits, chosen at each start.
///
/// A node that restarts at the same address gets a new `NodeId`, so a reference from before the restart can never reach
/// an actor from after it. The id is printed as 32 hexadecimal digits, and parsed from them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId([u8; 16]);

impl NodeId {
    /// Creates an id from these bits. For a new id, take them from a random source.
    #[must_use]
    pub const fn from_bits(bits: u128) -> Self {
        Self(bits.to_be_bytes())
    }

    /// Returns the id as a number.
    #[must_use]
    pub const fn to_bits(self) -> u128 {
        u128::from_be_bytes(self.0)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.to_bits())
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeId({self})")
    }
}

impl FromStr for NodeId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let is_hexadecimal = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let bits = if is_hexadecimal { u128::from_str_radix(text, 16).ok() } else { None };
        bits.map(Self::from_bits).ok_or_else(|| ParseIdError { text: text.into(), expected: "32 hexadecimal digits" })
    }
}

/// The id of an actor: the id of its node, and the actor's number on that node.
///
/// A node never uses an instance number twice. The id is printed as `<node>.<instance>`, and parsed from that.
///
#[doc = include_str!("examples/id.md")]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ActorId {
    node: NodeId,
    instance: u64,
}

/// The first bits of the number in an entity's id. Other actors are counted from one, and do not get that far.
const ENTITY: u64 = 0xe471;

impl ActorId {
    /// Creates the id of an actor on this node.
    #[must_use]
    pub const fn new(node: NodeId, instance: u64) -> Self {
        Self { node, instance }
    }

    /// Creates the id of references to an entity, from a hash of its name. It is the same on all nodes.
    #[doc(hidden)]
    #[must_use]
    pub const fn of_entity(hash: u128, more: u64) -> Self {
        Self { node: NodeId::from_bits(hash), instance: more >> 16 | ENTITY << 48 }
    }

    /// Returns `true` if this is the id of references to an entity.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_entity(&self) -> bool {
        self.instance >> 48 == ENTITY
    }

    /// Returns the node that the actor lives on.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the actor's number on its node.
    #[must_use]
    pub const fn instance(&self) -> u64 {
        self.instance
    }
}

impl fmt::Display for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.instance)
    }
}

impl fmt::Debug for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ActorId({self})")
    }
}

impl FromStr for ActorId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let expected = "32 hexadecimal digits, a dot and a number";
        let wrong = || ParseIdError { text: text.into(), expected };
        let (node, instance) = text.split_once('.').ok_or_else(wrong)?;
        Ok(Self { node: node.parse().map_err(|_| wrong())?, instance: instance.parse().map_err(|_| wrong())? })
    }
}

/// The error for a text that is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not an id: expected {expected}")]
pub struct ParseIdError {
    text: String,
    expected: &'static str,
}

/// The traits that an actor system's id type must implement.
///
/// Every type that implements them is an `ActorIdentity`.
pub trait ActorIdentity:
    Clone + Eq + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T: Clone + Eq + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + Send + Sync + 'static> ActorIdentity
    for T
{
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_parsed_from_what_it_prints() {
        let id = ActorId::new(NodeId::from_bits(0xfeed), 42);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(id.node().to_string().parse(), Ok(id.node()));
    }

    #[test]
    fn a_text_that_is_no_id_is_refused_with_what_was_expected() {
        for text in ["", ".", "12.3", "+0000000000000000000000000000feed", "0000000000000000000000000000feed.x"] {
            let error = text.parse::<ActorId>().unwrap_err();
            assert!(error.to_string().contains("expected 32 hexadecimal digits"), "{error}");
        }
    }
}
