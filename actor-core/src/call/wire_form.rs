//! What version 1 of the wire protocol has no field or variant for, and the forms in which it travels all the same.
//!
//! Released nodes expect these bytes. No other module knows them: the rest of the code sees fields and variants.
//!
//! | what | travels as |
//! |---|---|
//! | metadata, the id of a call that takes effect once, the mark of a call in JSON | links at the end of the chain of calls, in this order |
//! | the id of a post | the first link of the chain |
//! | a [`Refusal`] | `BadArguments` or `Overloaded` with a fixed reason |
//! | [`StoreNews`] | the look-up of a name that no actor can have |

use serde::{Deserialize, Serialize};

use super::metadata::Metadata;
use crate::{CallScope, OnceId, Peer, SystemError};

/// The beginning of the method of a link that holds one key of the metadata.
const METADATA: &str = "metadata ";
/// The methods of the other links that stand for no call.
const ONCE: &str = "exactly once";
const JSON: &str = "json";
const POSTED: &str = "posted call";

/// One call of a chain, in the form that is sent to other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ChainLink {
    /// The call's unique number.
    pub call: u64,
    /// The actor's id, as printed.
    pub actor: String,
    /// The method's mangled name.
    pub method: String,
}

/// What a call between nodes carries in its chain.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct ChainContent {
    /// The calls that have led to this one, and their metadata.
    pub parent: Option<CallScope>,
    /// Set for a call that is to take effect once.
    pub once: Option<OnceId>,
    /// `true` if the arguments are the pieces of JSON, and the result has to be, too.
    pub is_json: bool,
}

impl ChainContent {
    /// Reads the chain of a call that came from `peer`.
    #[must_use]
    pub fn from_links(mut links: Vec<ChainLink>, peer: Option<Peer>) -> Self {
        let is_json = links.pop_if(|link| link.method == JSON).is_some();
        let once = OnceId::take_from(&mut links);
        Self { parent: CallScope::from_links(links, peer), once, is_json }
    }

    /// Returns the chain that is sent.
    #[must_use]
    pub fn to_links(&self) -> Vec<ChainLink> {
        let mut links = self.parent.as_ref().map(CallScope::to_links).unwrap_or_default();
        links.extend(self.once.map(OnceId::to_link));
        links.extend(self.is_json.then(|| ChainLink { call: 0, actor: String::new(), method: JSON.into() }));
        links
    }
}

impl Metadata {
    /// Returns the links of a call's chain that carry this to other nodes.
    pub(super) fn to_links(&self) -> impl Iterator<Item = ChainLink> {
        self.iter().map(|(key, value)| ChainLink { call: 0, actor: value.into(), method: format!("{METADATA}{key}") })
    }

    /// Removes the metadata from the links of a chain.
    pub(super) fn take_from(links: &mut Vec<ChainLink>) -> Option<Self> {
        let mut metadata = Self::default();
        links.retain(|link| link.method.strip_prefix(METADATA).map(|key| metadata.push(key, &link.actor)).is_none());
        (!metadata.is_empty()).then_some(metadata)
    }
}

impl OnceId {
    /// Returns the id as a link at the end of a call's chain, for systems that send the chain.
    #[must_use]
    pub fn to_link(self) -> ChainLink {
        ChainLink { call: self.caller, actor: format!("{} {}", self.number, self.oldest), method: ONCE.into() }
    }

    /// Removes the id from the end of a call's chain.
    pub fn take_from(links: &mut Vec<ChainLink>) -> Option<Self> {
        let link = links.pop_if(|link| link.method == ONCE)?;
        let (number, oldest) = link.actor.split_once(' ')?;
        Some(Self { caller: link.call, number: number.parse().ok()?, oldest: oldest.parse().ok()? })
    }

    /// Returns `true` if a call has failed because another call has used its key.
    #[must_use]
    pub fn is_reused_key(error: &SystemError) -> bool {
        Refusal::of(error) == Some(Refusal::ReusedKey)
    }
}

impl CallScope {
    /// Creates the scope for a call that is an attempt of the post with this id. For actor systems.
    #[must_use]
    pub fn of_post(id: String, call: u64, peer: Option<Peer>) -> Option<Self> {
        Self::from_links(vec![ChainLink { call, actor: id, method: POSTED.into() }], peer)
    }

    /// Returns the id of the post, if this scope stands for one.
    pub(crate) fn post_id(&self) -> Option<String> {
        (self.method() == POSTED).then(|| self.actor())
    }
}

/// A reason to refuse a call that the calling side acts on.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// Another call has used the idempotency key.
    ReusedKey,
    /// The call is in JSON, and has to be sent again with its types.
    NeedsTypes,
    /// The entity keeps no further idempotency key of the call's user.
    TooManyKeys,
}

impl Refusal {
    /// Returns the refusal that an error stands for.
    #[must_use]
    pub fn of(error: &SystemError) -> Option<Self> {
        match error {
            SystemError::BadArguments { why, .. } if **why == *Self::ReusedKey.reason() => Some(Self::ReusedKey),
            // A decoder that gives this reason adds the place in the value.
            SystemError::BadArguments { why, .. } if why.contains(Self::NeedsTypes.reason()) => Some(Self::NeedsTypes),
            SystemError::Overloaded { what } if **what == *Self::TooManyKeys.reason() => Some(Self::TooManyKeys),
            _ => None,
        }
    }

    /// Returns the error of a call of `method`.
    #[must_use]
    pub fn error(self, method: &str) -> SystemError {
        match self {
            Self::TooManyKeys => SystemError::Overloaded { what: self.reason().into() },
            _ => SystemError::BadArguments { method: method.into(), why: self.reason().into() },
        }
    }

    /// Returns the reason in words, for a decoder that refuses an argument.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::ReusedKey => "its idempotency key was used before, with other arguments or for another method",
            Self::NeedsTypes => "this node does not take the call in JSON",
            Self::TooManyKeys => "the entity has as many idempotency keys of this user as `Entities::keys_max` allows",
        }
    }
}

/// A member's report on whether it reaches the store of a kind of entities.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreNews<'a> {
    /// The kind of the entities.
    pub kind: &'a str,
    /// `false` if the member has lost the store.
    pub has_store: bool,
}

impl<'a> StoreNews<'a> {
    /// Returns the report that a look-up of this name stands for.
    #[must_use]
    pub fn from_name(name: &'a str) -> Option<Self> {
        match name.strip_prefix("entity://?")?.split_once('=')? {
            ("with-store", kind) => Some(Self { kind, has_store: true }),
            ("without-store", kind) => Some(Self { kind, has_store: false }),
            _ => None,
        }
    }

    /// Returns the name to look up.
    #[must_use]
    pub fn to_name(self) -> String {
        format!("entity://?{}={}", if self.has_store { "with-store" } else { "without-store" }, self.kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(call: u64, actor: &str, method: &str) -> ChainLink {
        ChainLink { call, actor: actor.into(), method: method.into() }
    }

    #[test]
    fn the_links_of_a_chain_are_those_that_released_nodes_send() {
        let links = vec![
            link(7, "a", "m"),
            link(0, "north", "metadata tenant"),
            link(3, "5 4", "exactly once"),
            link(0, "", "json"),
        ];
        let content = ChainContent::from_links(links.clone(), None);
        assert!(content.is_json);
        assert_eq!(content.once, Some(OnceId { caller: 3, number: 5, oldest: 4 }));
        let parent = content.parent.as_ref().unwrap();
        assert_eq!((parent.depth(), parent.metadata_value("tenant")), (1, Some("north")));
        assert_eq!(content.to_links(), links);
    }

    #[test]
    fn refusals_and_news_are_read_as_they_were_written() {
        for refusal in [Refusal::ReusedKey, Refusal::NeedsTypes, Refusal::TooManyKeys] {
            assert_eq!(Refusal::of(&refusal.error("m")), Some(refusal));
        }
        assert_eq!(Refusal::of(&SystemError::BadArguments { method: "m".into(), why: "too long".into() }), None);
        let news = StoreNews { kind: "a=b", has_store: false };
        assert_eq!(news.to_name(), "entity://?without-store=a=b");
        assert_eq!(StoreNews::from_name(&news.to_name()), Some(news));
        assert_eq!(StoreNews::from_name("entity://room/lobby"), None);
    }
}
