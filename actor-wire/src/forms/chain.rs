//! The options of a call that travel in its chain of calls (`docs/protocol.md`, section 5).
//!
//! A chain is a list of links. Links that stand for no call follow those of the calls: the metadata, the mark of a
//! subscription's call, the id of a call that takes effect once, and the mark of a call in JSON, in this order.
//!
//! A credential stands before the list, behind a byte 0. An empty list is that byte alone, so more bytes behind a 0 are a
//! credential. The mark of a follow-up stands before all that.
//!
//! The fields of a nested call follow the list. A receiver ignores bytes there that it does not know.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{CodecError, Credential, OnceId, RareFields};

/// The key of the metadata in which the user of a call travels.
pub const USER: &str = "user";

/// The beginning of the method of a link that holds one key of the metadata.
const METADATA: &str = "metadata ";
/// The methods of the other links that stand for no call.
const ONCE: &str = "exactly once";
const JSON: &str = "json";
const LIVE: &str = "metadata distributed_actor.live";
const POSTED: &str = "posted call";

/// The mark of a follow-up. It is a length of 0 in two bytes, which no encoder writes.
const FOLLOW_UP: &[u8] = &[0x80, 0];

/// The bytes of a chain that fit into its buffer without growing it.
const USUAL_LENGTH: usize = 256;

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

/// The calls that have led to a call, root first, and its metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chain<'a> {
    /// The calls.
    pub calls: Vec<ChainLink>,
    /// The keys with their values.
    pub metadata: Vec<(&'a str, &'a str)>,
    /// Set if a method makes the call.
    pub nested: Option<NestedCall>,
}

/// What the callee of a nested call has to know of the calling method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NestedCall {
    /// The timeout that the call would have without the deadline that it inherits. It is rounded up to milliseconds.
    pub own_timeout: Duration,
    /// `true` if the request would be left half done without this call.
    pub finishes_work: bool,
}

/// Returns the bytes of a chain.
#[must_use]
pub fn encode_chain(parent: Option<&Chain<'_>>, rare: &RareFields, is_follow_up: bool) -> Vec<u8> {
    let (calls, metadata) = parent.map_or((&[][..], &[][..]), |parent| (&parent.calls, &parent.metadata));
    let marks = usize::from(rare.is_live) + usize::from(rare.once.is_some()) + usize::from(rare.is_json);
    let mark = if is_follow_up { FOLLOW_UP } else { &[] };
    if parent.is_none() && marks == 0 && rare.credential.is_none() {
        return mark.to_vec();
    }
    let mut bytes = Vec::with_capacity(USUAL_LENGTH);
    bytes.extend_from_slice(mark);
    if let Some(credential) = &rare.credential {
        let secret = credential.reveal().as_bytes();
        // A chain with a longer one is refused for its length.
        let length = u16::try_from(secret.len()).unwrap_or(u16::MAX);
        bytes.push(0);
        bytes.extend_from_slice(&length.to_le_bytes());
        bytes.extend_from_slice(secret);
    }
    put_number(&mut bytes, (calls.len() + metadata.len() + marks) as u64);
    for link in calls {
        put_link(&mut bytes, link.call, &link.actor, ["", &link.method]);
    }
    for (key, value) in metadata {
        put_link(&mut bytes, 0, value, [METADATA, key]);
    }
    if rare.is_live {
        put_link(&mut bytes, 0, "", ["", LIVE]);
    }
    if let Some(link) = rare.once.map(OnceId::to_link) {
        put_link(&mut bytes, link.call, &link.actor, ["", &link.method]);
    }
    if rare.is_json {
        put_link(&mut bytes, 0, "", ["", JSON]);
    }
    if let Some(NestedCall { own_timeout, finishes_work }) = parent.and_then(|parent| parent.nested) {
        put_number(&mut bytes, u64::try_from(own_timeout.as_micros().div_ceil(1000)).unwrap_or(u64::MAX));
        // The mark of a follow-up says so already.
        bytes.push(u8::from(finishes_work && !is_follow_up));
    }
    bytes
}

/// Appends a link as postcard writes it. Its method consists of two parts.
fn put_link(bytes: &mut Vec<u8>, call: u64, actor: &str, [prefix, method]: [&str; 2]) {
    put_number(bytes, call);
    put_number(bytes, actor.len() as u64);
    bytes.extend_from_slice(actor.as_bytes());
    put_number(bytes, (prefix.len() + method.len()) as u64);
    bytes.extend_from_slice(prefix.as_bytes());
    bytes.extend_from_slice(method.as_bytes());
}

fn put_number(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// Returns the calls and the metadata of a chain, and puts its rest into `rare`.
///
/// # Errors
/// If the bytes are no chain.
#[allow(clippy::disallowed_methods, reason = "the links are not nested, and borrow their texts")]
pub fn decode_chain<'a>(bytes: &'a [u8], rare: &mut RareFields) -> Result<Chain<'a>, CodecError> {
    let (credential, links) = split_credential(bytes);
    let (mut links, rest): (Vec<(u64, &str, &str)>, _) = if links.is_empty() {
        (Vec::new(), links)
    } else {
        postcard::take_from_bytes(links).map_err(|_| CodecError::new("the chain of calls is damaged"))?
    };
    rare.credential = credential.and_then(|secret| str::from_utf8(secret).ok()).map(Credential::new);
    let mut take_last = |wanted: &str| links.pop_if(|(_, _, method)| *method == wanted);
    rare.is_json = take_last(JSON).is_some();
    rare.once = take_last(ONCE).and_then(|(caller, numbers, _)| OnceId::of_link(caller, numbers));
    rare.is_live = take_last(LIVE).is_some();
    let mut chain = Chain::default();
    if let Ok(((milliseconds, finishes_work), _)) = postcard::take_from_bytes::<(u64, bool)>(rest) {
        let finishes_work = finishes_work || is_follow_up(bytes);
        chain.nested = Some(NestedCall { own_timeout: Duration::from_millis(milliseconds), finishes_work });
    }
    for (call, actor, method) in links {
        match method.strip_prefix(METADATA) {
            Some(key) => chain.metadata.push((key, actor)),
            None => chain.calls.push(link(call, actor.into(), method.into())),
        }
    }
    Ok(chain)
}

/// Returns `true` if a chain has the mark of a follow-up.
#[inline]
#[must_use]
pub fn is_follow_up(chain: &[u8]) -> bool {
    chain.starts_with(FOLLOW_UP)
}

/// Returns `true` if a chain begins with a credential.
#[must_use]
pub fn has_credential(chain: &[u8]) -> bool {
    split_credential(chain).0.is_some()
}

/// Splits a chain into its credential and its links. A credential is a byte 0, a length of 16 bits, and the secret.
#[inline]
fn split_credential(chain: &[u8]) -> (Option<&[u8]>, &[u8]) {
    let chain = chain.trim_prefix(FOLLOW_UP);
    if let [0, low, high, rest @ ..] = chain
        && let Some((credential, links)) = rest.split_at_checked(u16::from_le_bytes([*low, *high]).into())
    {
        return (Some(credential), links);
    }
    (None, chain)
}

/// Returns the link of a call.
#[must_use]
pub fn link(call: u64, actor: String, method: String) -> ChainLink {
    ChainLink { call, actor, method }
}

/// Returns the link that carries one key of the metadata.
#[must_use]
pub fn metadata_link(key: &str, value: &str) -> ChainLink {
    link(0, value.into(), format!("{METADATA}{key}"))
}

/// Returns the key and the value that a link carries, if it stands for metadata.
#[must_use]
pub fn metadata_in(link: &ChainLink) -> Option<(&str, &str)> {
    Some((link.method.strip_prefix(METADATA)?, &link.actor))
}

/// Returns the first link of a call that is an attempt of the post with this id. Its actor is the id.
#[must_use]
pub fn post_link(call: u64, id: String) -> ChainLink {
    link(call, id, POSTED.into())
}

/// Returns `true` if the link with this method stands for a post.
#[must_use]
pub fn is_post(method: &str) -> bool {
    method == POSTED
}

impl Chain<'_> {
    /// Removes what methods believe: the id of a post, and the user that a gateway has admitted.
    pub fn remove_claims(&mut self) {
        self.calls.retain(|link| !is_post(&link.method));
        self.metadata.retain(|(key, _)| !matches!(*key, USER | OnceId::OWNER));
    }
}

impl OnceId {
    /// Returns the id as a link at the end of a call's chain, for systems that send the chain.
    #[must_use]
    pub fn to_link(self) -> ChainLink {
        link(self.caller, format!("{} {}", self.number, self.oldest), ONCE.into())
    }

    /// Removes the id from the end of a call's chain.
    pub fn take_from(links: &mut Vec<ChainLink>) -> Option<Self> {
        let link = links.pop_if(|link| link.method == ONCE)?;
        Self::of_link(link.call, &link.actor)
    }

    fn of_link(caller: u64, numbers: &str) -> Option<Self> {
        let (number, oldest) = numbers.split_once(' ')?;
        Some(Self { caller, number: number.parse().ok()?, oldest: oldest.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn calls() -> Chain<'static> {
        Chain { calls: vec![link(7, "a".into(), "m".into())], metadata: vec![("tenant", "north")], nested: None }
    }

    #[test]
    fn long_numbers_and_texts_are_written_as_postcard_does() {
        for length in [0, 118, 119, 127, 128, 16_383, 16_384] {
            let text = "x".repeat(length);
            let call = link(u64::MAX >> (length % 64), text.clone(), text.clone());
            let chain = Chain { calls: vec![call.clone()], metadata: vec![(&text, &text)], nested: None };
            let expected = postcard::to_vec(&vec![call, metadata_link(&text, &text)]).unwrap();
            assert_eq!(encode_chain(Some(&chain), &RareFields::default(), false), expected);
        }
    }

    #[test]
    fn a_chain_has_the_bytes_that_released_nodes_send() {
        let once = Some(OnceId { caller: 3, number: 5, oldest: 4 });
        let rare =
            RareFields { credential: Some(Credential::new("key")), once, is_json: true, ..RareFields::default() };
        let links = b"\x04\x07\x01a\x01m\x00\x05north\x0fmetadata tenant\x03\x035 4\x0cexactly once\x00\x00\x04json";
        let chain = encode_chain(Some(&calls()), &rare, false);
        assert_eq!(chain, [&b"\x00\x03\x00key"[..], links].concat());
    }

    #[test]
    fn each_set_of_options_is_read_as_it_was_written() {
        for bits in 0..96 {
            let written = RareFields {
                is_json: bits & 1 != 0,
                is_live: bits & 8 != 0,
                once: (bits & 2 != 0).then_some(OnceId { caller: 1, number: 2, oldest: 1 }),
                credential: [None, Some(""), Some(&*"\0".repeat(300))][bits / 32].map(Credential::new),
                ..RareFields::default()
            };
            let parent = (bits & 4 != 0).then(calls);
            let chain = encode_chain(parent.as_ref(), &written, bits & 16 != 0);
            let mut read = RareFields::default();
            assert_eq!(decode_chain(&chain, &mut read).unwrap(), parent.unwrap_or_default());
            assert_eq!((has_credential(&chain), chain.is_empty()), (bits >= 32, bits == 0));
            assert_eq!((read, is_follow_up(&chain)), (written, bits & 16 != 0));
        }
    }

    #[test]
    fn what_a_nested_call_adds_follows_the_links() {
        let rare = RareFields { is_json: true, ..RareFields::default() };
        let nested = NestedCall { own_timeout: Duration::from_millis(300), finishes_work: true };
        let chain = Chain { nested: Some(nested), ..calls() };
        let bytes = encode_chain(Some(&chain), &rare, false);
        assert_eq!(bytes, [&encode_chain(Some(&calls()), &rare, false)[..], b"\xac\x02\x01"].concat());
        assert_eq!(decode_chain(&bytes, &mut RareFields::default()).unwrap(), chain);
    }

    #[test]
    fn a_chain_without_a_credential_stays_whole() {
        for chain in [&[][..], &[0], &[1, 0, 0, 0], &[0, 9, 0, 1]] {
            assert_eq!(split_credential(chain), (None, chain));
        }
    }
}
