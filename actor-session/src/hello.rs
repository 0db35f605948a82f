//! The messages that nodes exchange before a session begins (`docs/protocol.md`, section 3).

use actor_wire::NodeId;

use crate::{
    close::clip,
    connection_facts::{ConnectionFacts, SessionToken},
    frame::{clip_addresses, put_addresses, put_node, read_addresses, read_node},
    limits::Limits,
    secret::{PROOF_LENGTH, Secret},
    wire::{Malformed, Put, Reader},
};

/// The first bytes on every connection. They are not ASCII, so no text protocol begins with them.
pub(crate) const MAGIC: [u8; 4] = *b"\xdaCT1";
/// The versions of the protocol that this node speaks.
pub(crate) const VERSIONS: VersionRange = VersionRange { least: 1, most: 1 };
/// Longest hello or rejection, in bytes, including the header. This value is frozen: no version may change it.
pub const HELLO_LENGTH_MAX: usize = 4096;
/// Longest name of a node, in bytes.
pub const NODE_NAME_LENGTH_MAX: usize = 255;
/// Longest name of a cluster, in bytes.
pub const CLUSTER_NAME_LENGTH_MAX: usize = 255;

// The kinds of the handshake's messages: the first byte of a body.
const HELLO: u8 = 1;
const REJECT: u8 = 2;
const CHALLENGE: u8 = 3;
const PROOF: u8 = 4;
const TOKEN_QUESTION: u8 = 5;
const TOKEN_ANSWER: u8 = 6;
/// Tags of extensions. `connection_facts.rs` has the others. The tag 3 is reserved.
const EXTENSION_CLUSTER: u64 = 1;
const EXTENSION_EXPECTED: u64 = 2;
const EXTENSION_NONCE: u64 = 4;
const EXTENSION_PINGS: u64 = 8;
/// The pings that a node accepts in a second, unless its hello has another number.
const PINGS_PER_SECOND: u32 = 10;
const TEXT_LENGTH_MAX: usize = 256;
/// Longest addresses in total, in bytes. Sixteen addresses of maximum length would not leave room for the other fields.
const ADDRESSES_LENGTH_MAX: usize = 2048;

/// The information that a node sends about itself in the handshake.
#[derive(Debug, Clone)]
pub struct HelloConfig {
    /// The id of this incarnation of the node.
    pub node: NodeId,
    /// The human-readable name of the node. Only the first [`NODE_NAME_LENGTH_MAX`] bytes are sent.
    pub name: String,
    /// The addresses at which the node can be reached. Only the first [`ADDRESSES_MAX`](super::ADDRESSES_MAX) are sent.
    /// Addresses longer than [`ADDRESS_LENGTH_MAX`](super::ADDRESS_LENGTH_MAX) bytes are skipped.
    pub addresses: Vec<String>,
    /// The features that the node supports, one bit each. A feature is used only if both nodes support it.
    pub features: u64,
    /// The name of the cluster. Both nodes must have the same name, or none.
    pub cluster: Option<String>,
    /// For a dialer: the incarnation that must answer.
    pub expected: Option<NodeId>,
    /// The shared secret. If set, both nodes must prove that they know it.
    pub secret: Option<Secret>,
    /// The limits of this node. Those that a peer must respect are announced.
    pub limits: Limits,
}

impl HelloConfig {
    /// Creates the configuration for a node with this id and these limits. It has the [required](feature::REQUIRED) features,
    /// and all other fields are empty.
    #[must_use]
    pub fn new(node: NodeId, limits: Limits) -> Self {
        let limits = limits.effective();
        Self {
            node,
            name: String::new(),
            addresses: Vec::new(),
            features: feature::REQUIRED,
            cluster: None,
            expected: None,
            secret: None,
            limits,
        }
    }
}

/// The bits of [`HelloConfig::features`].
pub mod feature {
    use super::Limits;

    /// The bits that each node announces, and demands of its peers: 0 to 2, 5 to 8, 10, 11, and 14 to 16.
    pub const REQUIRED: u64 = 0b1_1100_1101_1110_0111;
    /// The node serves calls whose arguments and results are the pieces of JSON.
    pub const JSON: u64 = 1 << 3;
    /// The node accepts a reserve of credit beyond its inbound bytes, with which its peer fills a long path.
    pub(crate) const RESERVE: u64 = 1 << 9;
    /// Concerns one connection: its dialer must not use the login of another one.
    #[doc(hidden)]
    pub const LOGIN: u64 = 1 << 12;
    /// Concerns one connection: its acceptor does not take it for a serial line, which all connections would share.
    /// So the dialer may make its next connection while this one is open.
    #[doc(hidden)]
    pub const SEPARATE: u64 = 1 << 13;
    /// The node reads messages that are compressed with LZ4. It depends on how the program was built, so [`ALL`] lacks it.
    #[doc(hidden)]
    pub const LZ4: u64 = 1 << 18;
    /// Concerns one connection: its dialer listens and may not trust the acceptor, which may then be its guest, too.
    #[doc(hidden)]
    pub const TAKES_GUESTS: u64 = 1 << 19;
    /// The features that a node with the default limits announces.
    pub const ALL: u64 = REQUIRED | JSON | RESERVE;

    /// Returns the features of a node with these limits. A limit on inbound bytes that was lowered has no reserve, and a page reads no JSON.
    #[doc(hidden)]
    #[must_use]
    pub fn of(limits: &Limits) -> u64 {
        let all = if actor_wire::IN_PAGE { ALL & !JSON } else { ALL };
        let all = if actor_wire::compression::IS_AVAILABLE { all | LZ4 } else { all };
        if limits.inbound_bytes_max >= Limits::default().inbound_bytes_max { all } else { all & !RESERVE }
    }
}

/// A range of protocol versions, inclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VersionRange {
    /// The oldest version.
    pub least: u16,
    /// The newest version.
    pub most: u16,
}

impl VersionRange {
    /// Returns the newest version in both ranges, or `None` if they do not overlap.
    #[must_use]
    pub fn newest_in_common(self, other: Self) -> Option<u16> {
        let newest = self.most.min(other.most);
        (newest >= self.least && newest >= other.least).then_some(newest)
    }
}

/// The information that a peer sent about itself in the handshake.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerHello {
    /// The id of this incarnation of the peer.
    pub node: NodeId,
    /// The human-readable name of the peer.
    pub name: String,
    /// The addresses at which the peer claims to be reachable.
    pub addresses: Vec<String>,
    /// The protocol versions that the peer speaks.
    pub versions: VersionRange,
    /// The features that the peer supports, one bit each.
    pub features: u64,
    /// The name of the peer's cluster.
    pub cluster: Option<String>,
    /// The incarnation that the peer wants to reach.
    pub expected: Option<NodeId>,
    /// Random bits for the acceptor's proof, sent by a dialer that has a shared secret.
    pub nonce: Option<[u8; 32]>,
    /// The limits that the peer announced.
    pub announced: Announced,
    #[doc(hidden)]
    pub connection: ConnectionFacts,
    /// The token that a dialer has shown, when it was asked whether it has lost an earlier session.
    #[doc(hidden)]
    pub lost_token: Option<SessionToken>,
    /// The peer's [`Limits::pings_per_second_max`].
    pub(crate) pings_per_second_max: u32,
}

/// The limits that a node announces to its peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Announced {
    /// See [`Limits::message_length_max`].
    pub message_length_max: u64,
    /// See [`Limits::chunk_length_max`].
    pub chunk_length_max: u32,
    /// See [`Limits::inbound_bytes_max`].
    pub inbound_bytes_max: u64,
    /// See [`Limits::calls_in_flight_max`].
    pub calls_in_flight_max: u32,
    /// See [`Limits::casts_in_flight_max`].
    pub casts_in_flight_max: u32,
    /// See [`Limits::methods_max`].
    pub methods_max: u32,
    /// See [`Limits::streams_max`].
    pub streams_max: u32,
    /// See [`Limits::stream_items_max`].
    pub stream_items_max: u32,
    /// See [`Limits::stream_bytes_max`].
    pub stream_bytes_max: u64,
}

impl Default for Announced {
    fn default() -> Self {
        Self::of(&Limits::default())
    }
}

impl Announced {
    /// Returns those of a node's limits that it announces.
    pub(crate) fn of(limits: &Limits) -> Self {
        Self {
            message_length_max: limits.message_length_max,
            chunk_length_max: limits.chunk_length_max,
            inbound_bytes_max: limits.inbound_bytes_max,
            calls_in_flight_max: limits.calls_in_flight_max,
            casts_in_flight_max: limits.casts_in_flight_max,
            methods_max: limits.methods_max,
            streams_max: limits.streams_max,
            stream_items_max: limits.stream_items_max,
            stream_bytes_max: limits.stream_bytes_max,
        }
    }

    /// Returns the smaller of each limit. Messages are limited to half of the inbound bytes, because requests and
    /// replies each get half of them as credit.
    pub(crate) fn agree(self, other: Self) -> Self {
        let inbound_bytes_max = self.inbound_bytes_max.min(other.inbound_bytes_max);
        let message_length_max = self.message_length_max.min(other.message_length_max);
        Self {
            message_length_max: message_length_max.min(inbound_bytes_max / 2),
            chunk_length_max: self.chunk_length_max.min(other.chunk_length_max),
            inbound_bytes_max,
            calls_in_flight_max: self.calls_in_flight_max.min(other.calls_in_flight_max),
            casts_in_flight_max: self.casts_in_flight_max.min(other.casts_in_flight_max),
            methods_max: self.methods_max.min(other.methods_max),
            streams_max: self.streams_max.min(other.streams_max),
            stream_items_max: self.stream_items_max.min(other.stream_items_max),
            stream_bytes_max: self.stream_bytes_max.min(other.stream_bytes_max),
        }
    }

    /// Reads the limits of a peer, and refuses those that are out of range or contradict each other.
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let announced = Self {
            message_length_max: reader.varint("message length")?,
            chunk_length_max: reader.varint_u32("chunk length")?,
            inbound_bytes_max: reader.varint("inbound bytes")?,
            calls_in_flight_max: reader.varint_u32("calls in flight")?,
            casts_in_flight_max: reader.varint_u32("casts in flight")?,
            methods_max: reader.varint_u32("methods")?,
            streams_max: reader.varint_u32("streams")?,
            stream_items_max: reader.varint_u32("items of a stream")?,
            stream_bytes_max: reader.varint("bytes of a stream")?,
        };
        let slots = 1..=Limits::SLOTS_MOST;
        for (field, holds) in [
            ("message length", announced.message_length_max > 0),
            ("chunk length", announced.chunk_length_max >= Limits::CHUNK_LENGTH_LEAST),
            ("inbound bytes", announced.inbound_bytes_max / 2 >= announced.message_length_max),
            ("calls in flight", slots.contains(&announced.calls_in_flight_max)),
            ("casts in flight", slots.contains(&announced.casts_in_flight_max)),
            ("methods", slots.contains(&announced.methods_max)),
            ("streams", announced.streams_max <= Limits::SLOTS_MOST),
            ("items of a stream", announced.stream_items_max >= Limits::STREAM_ITEMS_LEAST),
            ("bytes of a stream", announced.stream_bytes_max >= Limits::STREAM_BYTES_LEAST),
        ] {
            if !holds {
                return Err(Malformed(field));
            }
        }
        Ok(announced)
    }

    fn put(self, out: &mut impl Put) {
        out.put_varint(self.message_length_max);
        out.put_varint(self.chunk_length_max.into());
        out.put_varint(self.inbound_bytes_max);
        out.put_varint(self.calls_in_flight_max.into());
        out.put_varint(self.casts_in_flight_max.into());
        out.put_varint(self.methods_max.into());
        out.put_varint(self.streams_max.into());
        out.put_varint(self.stream_items_max.into());
        out.put_varint(self.stream_bytes_max);
    }
}

/// The reason why a node rejected a connection.
///
/// Usually the acceptor sends it. A dialer sends one only if the acceptor has not proved the shared secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Reject {
    /// The acceptor speaks none of the dialer's versions.
    #[error("it only speaks protocol versions {least} to {most}")]
    VersionUnsupported {
        /// The oldest version that the acceptor speaks.
        least: u16,
        /// The newest version.
        most: u16,
    },
    /// Another connection between the two nodes exists, or takes precedence over this one.
    #[error("another connection between the two nodes is used")]
    Duplicate,
    /// The acceptor is not the incarnation that the dialer expected.
    #[error("node {actual} answers at that address now")]
    NodeReplaced {
        /// The incarnation that answered.
        actual: NodeId,
    },
    /// The acceptor is shutting down.
    #[error("it is shutting down")]
    ShuttingDown,
    /// The acceptor has reached one of its connection limits.
    #[error("it has too many connections")]
    TooManyConnections,
    /// The dialer is not authorized to connect, for this reason.
    #[error("not authorized: {0}")]
    Unauthorized(String),
    /// The dialer has dialed itself.
    #[error("it is this node itself")]
    SelfConnection,
    /// The hello was invalid, for this reason.
    #[error("it did not understand the hello: {0}")]
    Malformed(String),
    /// The node requires proof of a shared secret.
    #[error("it requires a shared secret")]
    SecretRequired,
    /// The proof of the shared secret was wrong. The peer has another secret, or the connection is being intercepted.
    #[error("it has a different shared secret")]
    SecretDiffers,
    /// The acceptor was asked to prove a shared secret and has none.
    #[error("it has no shared secret")]
    NoSecret,
    /// The dialer's certificate does not match the name or the id that the dialer announced.
    #[error("the certificate is for another name")]
    NotItsName,
    /// The dialer belongs to another cluster.
    #[error("it belongs to {}, and this node does not", in_words(.0.as_deref()))]
    OtherCluster(Option<String>),
    /// The acceptor cannot check the dialer's login at present. The dialer tries again, as in an outage.
    #[error("it cannot check logins at present")]
    LoginUnavailable,
}

/// Describes a cluster for an error message.
pub(super) fn in_words(cluster: Option<&str>) -> String {
    cluster.map_or_else(|| "no named cluster".into(), |name| format!("the cluster `{name}`"))
}

impl Reject {
    fn put(&self, out: &mut impl Put) {
        match self {
            Self::VersionUnsupported { least, most } => {
                out.put_u8(0);
                out.put(&least.to_le_bytes());
                out.put(&most.to_le_bytes());
            }
            Self::Duplicate => out.put_u8(1),
            Self::NodeReplaced { actual } => {
                out.put_u8(2);
                put_node(*actual, out);
            }
            Self::ShuttingDown => out.put_u8(3),
            Self::TooManyConnections => out.put_u8(4),
            Self::Unauthorized(text) => {
                out.put_u8(5);
                out.put_bytes(clip(text, TEXT_LENGTH_MAX).as_bytes());
            }
            Self::SelfConnection => out.put_u8(6),
            Self::Malformed(text) => {
                out.put_u8(7);
                out.put_bytes(clip(text, TEXT_LENGTH_MAX).as_bytes());
            }
            Self::SecretRequired => out.put_u8(8),
            Self::SecretDiffers => out.put_u8(9),
            Self::NoSecret => out.put_u8(10),
            Self::NotItsName => out.put_u8(11),
            Self::LoginUnavailable => out.put_u8(13),
            Self::OtherCluster(name) => {
                out.put_u8(12);
                out.put_bytes(clip(name.as_deref().unwrap_or_default(), CLUSTER_NAME_LENGTH_MAX).as_bytes());
            }
        }
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match reader.u8("reason")? {
            0 => Self::VersionUnsupported { least: reader.u16("version")?, most: reader.u16("version")? },
            1 => Self::Duplicate,
            2 => Self::NodeReplaced { actual: read_node(reader)? },
            3 => Self::ShuttingDown,
            4 => Self::TooManyConnections,
            5 => Self::Unauthorized(reader.text(TEXT_LENGTH_MAX, "text")?.into()),
            6 => Self::SelfConnection,
            7 => Self::Malformed(reader.text(TEXT_LENGTH_MAX, "text")?.into()),
            8 => Self::SecretRequired,
            9 => Self::SecretDiffers,
            10 => Self::NoSecret,
            11 => Self::NotItsName,
            12 => {
                let name = reader.text(CLUSTER_NAME_LENGTH_MAX, "cluster")?;
                let cluster = if name.is_empty() { None } else { Some(name.into()) };
                Self::OtherCluster(cluster)
            }
            13 => Self::LoginUnavailable,
            _ => return Err(Malformed("reason")),
        })
    }
}

/// A message of the handshake.
#[derive(Debug)]
pub(crate) enum Greeting {
    Hello(Box<PeerHello>),
    /// A hello in versions that this node does not speak. The rest of it cannot be read.
    Unknown(VersionRange),
    Reject(Reject),
    /// The acceptor proves its secret, and asks for the dialer's proof.
    Challenge {
        nonce: [u8; 32],
        proof: [u8; PROOF_LENGTH],
    },
    /// The dialer proves its secret.
    Proof([u8; PROOF_LENGTH]),
    /// The acceptor asks whether the dialer has lost the session with this tag.
    TokenQuestion(u64),
    /// The dialer shows its token for that session, if it has lost it.
    TokenAnswer(Option<SessionToken>),
}

impl Greeting {
    /// Parses the body of a message, whose header and checksum the caller has checked.
    pub(crate) fn read(body: &[u8]) -> Result<Self, Malformed> {
        let reader = &mut Reader::new(body);
        let greeting = match reader.u8("kind")? {
            HELLO => return read_hello(reader),
            REJECT => Self::Reject(Reject::read(reader)?),
            CHALLENGE => Self::Challenge { nonce: reader.array("nonce")?, proof: reader.array("proof")? },
            PROOF => Self::Proof(reader.array("proof")?),
            TOKEN_QUESTION => Self::TokenQuestion(reader.u64("tag")?),
            TOKEN_ANSWER => {
                let has_token = reader.end().is_err();
                let token = if has_token { Some(SessionToken::read(reader)?) } else { None };
                Self::TokenAnswer(token)
            }
            _ => return Err(Malformed("kind")),
        };
        reader.end().map(|()| greeting)
    }
}

/// Reads a hello: its fixed fields, and then extensions until the body ends. Each known extension may occur once.
fn read_hello(reader: &mut Reader<'_>) -> Result<Greeting, Malformed> {
    let versions = VersionRange { least: reader.u16("version")?, most: reader.u16("version")? };
    if versions.least == 0 || versions.least > versions.most {
        return Err(Malformed("version"));
    }
    if versions.newest_in_common(VERSIONS).is_none() {
        return Ok(Greeting::Unknown(versions));
    }
    let mut hello = PeerHello {
        node: read_node(reader)?,
        name: reader.text(NODE_NAME_LENGTH_MAX, "name")?.into(),
        addresses: read_addresses(reader)?.into_iter().map(String::from).collect(),
        versions,
        features: reader.u64("features")?,
        cluster: None,
        expected: None,
        nonce: None,
        announced: Announced::read(reader)?,
        connection: ConnectionFacts::default(),
        lost_token: None,
        pings_per_second_max: PINGS_PER_SECOND,
    };
    if hello.addresses.iter().map(String::len).sum::<usize>() > ADDRESSES_LENGTH_MAX {
        return Err(Malformed("length of addresses"));
    }
    let mut pings = None;
    while reader.end().is_err() {
        let tag = reader.varint("extension")?;
        let mut value = Reader::new(reader.bytes(HELLO_LENGTH_MAX, "extension")?);
        match tag {
            EXTENSION_CLUSTER if hello.cluster.is_none() => {
                let name = std::str::from_utf8(value.rest()).ok();
                let name = name.filter(|name| (1..=CLUSTER_NAME_LENGTH_MAX).contains(&name.len()));
                hello.cluster = Some(name.ok_or(Malformed("cluster"))?.into());
            }
            EXTENSION_EXPECTED if hello.expected.is_none() => hello.expected = Some(read_node(&mut value)?),
            EXTENSION_NONCE if hello.nonce.is_none() => hello.nonce = Some(value.array("nonce")?),
            EXTENSION_PINGS if pings.is_none() => pings = Some(u32::from_le_bytes(value.array("pings")?)),
            EXTENSION_CLUSTER | EXTENSION_EXPECTED | EXTENSION_NONCE | EXTENSION_PINGS => {
                return Err(Malformed("repeated extension"));
            }
            // This also skips unknown tags, so that later releases can add extensions.
            _ => hello.connection.read(tag, &mut value)?,
        }
        value.end()?;
    }
    hello.pings_per_second_max = pings.unwrap_or(PINGS_PER_SECOND);
    Ok(Greeting::Hello(Box::new(hello)))
}

/// Encodes the hello of a node, ready to be sent.
pub(crate) fn write_hello(config: &HelloConfig, connection: &ConnectionFacts) -> Vec<u8> {
    let mut body = vec![HELLO];
    body.put(&VERSIONS.least.to_le_bytes());
    body.put(&VERSIONS.most.to_le_bytes());
    put_node(config.node, &mut body);
    body.put_bytes(clip(&config.name, NODE_NAME_LENGTH_MAX).as_bytes());
    let mut addresses = clip_addresses(&config.addresses);
    while addresses.iter().map(|address| address.len()).sum::<usize>() > ADDRESSES_LENGTH_MAX {
        addresses.pop();
    }
    put_addresses(&addresses, &mut body);
    body.put(&config.features.to_le_bytes());
    Announced::of(&config.limits).put(&mut body);
    if let Some(cluster) = &config.cluster {
        body.put_varint(EXTENSION_CLUSTER);
        body.put_bytes(clip(cluster, CLUSTER_NAME_LENGTH_MAX).as_bytes());
    }
    if let Some(expected) = config.expected {
        body.put_varint(EXTENSION_EXPECTED);
        // The length of the extension's value, which is a node id.
        body.put_varint(16);
        put_node(expected, &mut body);
    }
    if let Some(secret) = &config.secret {
        body.put_varint(EXTENSION_NONCE);
        body.put_bytes(secret.nonce());
    }
    if config.limits.pings_per_second_max != PINGS_PER_SECOND {
        body.put_varint(EXTENSION_PINGS);
        body.put_bytes(&config.limits.pings_per_second_max.to_le_bytes());
    }
    connection.put(&mut body);
    enclose(&body)
}

/// Encodes an acceptor's proof, with the random bits for the dialer's proof.
pub(crate) fn write_challenge(nonce: &[u8; 32], proof: &[u8; PROOF_LENGTH]) -> Vec<u8> {
    enclose(&[&[CHALLENGE][..], nonce, proof].concat())
}

/// Encodes a dialer's proof.
pub(crate) fn write_proof(proof: &[u8; PROOF_LENGTH]) -> Vec<u8> {
    enclose(&[&[PROOF][..], proof].concat())
}

/// Encodes an acceptor's question about an earlier session.
pub(crate) fn write_token_question(tag: u64) -> Vec<u8> {
    enclose(&[&[TOKEN_QUESTION][..], &tag.to_le_bytes()].concat())
}

/// Encodes the dialer's answer about an earlier session. It is empty if the dialer has no token to show.
pub(crate) fn write_token_answer(token: Option<SessionToken>) -> Vec<u8> {
    let token = token.map(SessionToken::to_bytes).unwrap_or_default();
    enclose(&[vec![TOKEN_ANSWER], token].concat())
}

/// Encodes a rejection, ready to be sent.
pub(crate) fn write_reject(reject: &Reject) -> Vec<u8> {
    let mut body = vec![REJECT];
    reject.put(&mut body);
    enclose(&body)
}

/// Adds the header: magic, length of the body (16 bits) and CRC32 of the body.
fn enclose(body: &[u8]) -> Vec<u8> {
    let length = u16::try_from(body.len()).unwrap_or(u16::MAX);
    [&MAGIC[..], &length.to_le_bytes(), &crate::checksum::hash(body).to_le_bytes(), body].concat()
}
