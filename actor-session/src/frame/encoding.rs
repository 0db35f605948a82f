//! How frames are written and read.

use actor_wire::{ExitReason, NodeId, Postcard, Terminated, compression::Compression};

use super::{
    ADDRESS_LENGTH_MAX, ADDRESSES_MAX, CHAIN_LENGTH_MAX, CallId, ChunkOf, ERROR_LENGTH_MAX, Frame, FrameError,
    GOODBYE_TEXT_LENGTH_MAX, METHOD_NAME_LENGTH_MAX, Request, SCHEMA_LENGTH_MAX, SIGNATURE_LENGTH_MAX,
};
use crate::wire::{Malformed, Put, Reader};

// The kinds of frames: the first byte of a body.
const CALL: u8 = 1;
const CAST: u8 = 2;
const REPLY: u8 = 3;
const THROW: u8 = 4;
const ERROR: u8 = 5;
const CHUNK: u8 = 6;
const CANCEL: u8 = 7;
const PING: u8 = 9;
const PONG: u8 = 10;
const CREDIT: u8 = 11;
const GOODBYE: u8 = 12;
const DEFINE_METHOD: u8 = 13;
const SCHEMA: u8 = 14;
const INTRODUCE: u8 = 15;
const WATCH: u8 = 16;
const UNWATCH: u8 = 17;
const TERMINATED: u8 = 18;
const SYSTEM: u8 = 19;
const ARRIVED: u8 = 20;
const BEHIND: u8 = 21;
const ITEMS: u8 = 22;
pub(crate) const ITEMS_END: u8 = 23;
const ITEMS_CREDIT: u8 = 24;
const ITEMS_CLOSE: u8 = 25;
const PAUSE: u8 = 26;
pub(crate) const COMPRESSED: u8 = 27;

const FLAG_CHUNKED: u8 = 1;
/// Only of ITEMS.
const FLAG_NEEDS_CREDIT: u8 = 2;
const FLAG_TRACE: u8 = 2;
const FLAG_CHAIN: u8 = 4;

impl<'a> Frame<'a> {
    /// Parses the body of a frame.
    ///
    /// # Errors
    /// Fails unless the body, to its last byte, is exactly one frame of this version.
    #[inline(always)]
    pub fn parse(body: &'a [u8]) -> Result<Self, FrameError> {
        let mut reader = Reader::new(body);
        let kind = reader.u8("kind").map_err(|Malformed(field)| FrameError::Malformed { kind: 0, field })?;
        match Self::fields(kind, &mut reader) {
            Ok(Some(frame)) => {
                reader.end().map(|()| frame).map_err(|Malformed(field)| FrameError::Malformed { kind, field })
            }
            Ok(None) => Err(FrameError::UnknownKind(kind)),
            Err(Malformed(field)) => Err(FrameError::Malformed { kind, field }),
        }
    }

    /// Parses the body if it is a valid call. This is faster than building a `Frame` and taking it apart.
    #[inline(always)]
    pub(crate) fn parse_call(body: &'a [u8]) -> Option<(CallId, Request<'a>)> {
        let reader = &mut Reader::new(body.strip_prefix(&[CALL])?);
        Some((CallId::read(reader).ok()?, Request::read(reader).ok()?))
    }

    /// Parses the body if it is a whole result of a method. Returns the call and the result.
    #[inline(always)]
    pub(crate) fn parse_result(body: &'a [u8]) -> Option<(CallId, &'a [u8])> {
        let reader = &mut Reader::new(body.strip_prefix(&[REPLY])?);
        let id = CallId::read(reader).ok()?;
        let is_whole = reader.u8("flags") == Ok(0);
        if is_whole { Some((id, reader.rest())) } else { None }
    }

    /// Returns `true` for the kinds of ping and pong.
    pub(crate) fn is_keepalive(kind: u8) -> bool {
        matches!(kind, PING | PONG)
    }

    /// Returns `true` if the body belongs to a frame that carries no call, cast or reply, and whose number neither
    /// credit nor slots limit. One read may contain thousands of them, so the session processes only a few at a time.
    #[inline]
    pub(crate) fn is_minor(body: &[u8]) -> bool {
        let Some(kind) = body.first() else { return false };
        matches!(*kind, DEFINE_METHOD | SCHEMA | INTRODUCE | WATCH | UNWATCH | TERMINATED | SYSTEM | BEHIND)
    }

    /// Reads the fields of a frame, or returns `None` for an unknown kind. Only the frequent kinds are inlined.
    #[inline(always)]
    fn fields(kind: u8, reader: &mut Reader<'a>) -> Result<Option<Self>, Malformed> {
        Ok(Some(match kind {
            CALL => Self::Call { id: CallId::read(reader)?, request: Request::read(reader)? },
            CAST => {
                let (request, slot) = Request::read_with_slot(reader)?;
                Self::Cast { slot, request }
            }
            REPLY | THROW => {
                let id = CallId::read(reader)?;
                Self::Reply {
                    id,
                    thrown: kind == THROW,
                    total: total_of(reader.u8("flags")?, reader)?,
                    payload: reader.rest(),
                }
            }
            ERROR => {
                Self::Error { id: CallId::read(reader)?, error: at_most(ERROR_LENGTH_MAX, reader.rest(), "error")? }
            }
            CHUNK => {
                let of = match reader.u8("message")? {
                    0 => ChunkOf::Call(CallId::read(reader)?),
                    1 => ChunkOf::Reply(CallId::read(reader)?),
                    2 => ChunkOf::Cast(reader.u16("slot")?),
                    3 => ChunkOf::Items(reader.varint("stream")?),
                    _ => return Err(Malformed("message")),
                };
                Self::Chunk { of, payload: reader.rest() }
            }
            _ => return Self::rare_fields(kind, reader),
        }))
    }

    fn rare_fields(kind: u8, reader: &mut Reader<'a>) -> Result<Option<Self>, Malformed> {
        Ok(Some(match kind {
            CANCEL => Self::Cancel { id: CallId::read(reader)? },
            PING => Self::Ping,
            PONG => Self::Pong,
            CREDIT => Self::Credit {
                requests: reader.varint("requests")?,
                replies: reader.varint("replies")?,
                casts: reader.varint_u32("casts")?,
            },
            GOODBYE => Self::Goodbye { code: reader.u8("code")?, text: reader.text(GOODBYE_TEXT_LENGTH_MAX, "text")? },
            DEFINE_METHOD => Self::DefineMethod {
                index: reader.varint_u32("index")?,
                hash: reader.u64("hash")?,
                name: reader.text(METHOD_NAME_LENGTH_MAX, "name")?,
                signature: reader.text(SIGNATURE_LENGTH_MAX, "signature")?,
                structure: reader.u64("structure")?,
            },
            SCHEMA => Self::Schema {
                structure: reader.u64("structure")?,
                is_answer: reader.bool("answer")?,
                schema: at_most(SCHEMA_LENGTH_MAX, reader.rest(), "schema")?,
            },
            INTRODUCE => Self::Introduce { node: read_node(reader)?, addresses: read_addresses(reader)? },
            WATCH => Self::Watch { instance: reader.varint("instance")? },
            UNWATCH => Self::Unwatch { instance: reader.varint("instance")? },
            TERMINATED => Self::Terminated {
                instance: reader.varint("instance")?,
                how: match reader.u8("how")? {
                    0 => Terminated::Stopped,
                    1 => Terminated::Panicked,
                    2 => Terminated::NoSuchActor,
                    3 => Terminated::Failed(Box::new(read_reason(reader)?)),
                    _ => return Err(Malformed("how")),
                },
            },
            SYSTEM => Self::System(reader.rest()),
            ARRIVED => Self::Arrived { stream: reader.varint_u32("stream")?, bytes: reader.varint("bytes")? },
            BEHIND => Self::Behind { bytes: reader.varint("bytes")? },
            ITEMS => {
                let stream = reader.varint("stream")?;
                let count = reader.varint_u32("number of items")?;
                let flags = reader.u8("flags")?;
                let needs_credit = flags & FLAG_NEEDS_CREDIT != 0;
                let total = total_of(flags & !FLAG_NEEDS_CREDIT, reader)?;
                Self::Items { stream, count, needs_credit, total, payload: reader.rest() }
            }
            ITEMS_END => Self::ItemsEnd {
                stream: reader.varint("stream")?,
                error: at_most(ERROR_LENGTH_MAX, reader.rest(), "error")?,
            },
            ITEMS_CREDIT => Self::ItemsCredit {
                stream: reader.varint("stream")?,
                count: reader.varint_u32("number of items")?,
                bytes: reader.varint("bytes")?,
            },
            ITEMS_CLOSE => Self::ItemsClose { stream: reader.varint("stream")? },
            PAUSE => Self::Pause { instance: reader.varint("instance")?, is_paused: reader.bool("paused")? },
            COMPRESSED => {
                let algorithm = Compression::from_code(reader.u8("algorithm")?).ok_or(Malformed("algorithm"))?;
                let wrapped = reader.rest();
                if !matches!(wrapped.first().copied(), Some(CALL | CAST | REPLY | THROW | ITEMS)) {
                    return Err(Malformed("wrapped frame"));
                }
                Self::Compressed { algorithm, wrapped }
            }
            _ => return Ok(None),
        }))
    }

    /// Appends the frame's body to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        self.put_fields(out);
        let (chain, payload) = self.tail();
        out.extend_from_slice(chain);
        out.extend_from_slice(payload);
    }

    /// Appends the whole frame to `out`, as it is sent: the length, the checksum if `checksum` is set, and the body.
    ///
    /// This is for peers that are driven by hand. A session uses a faster way.
    pub fn enclose(&self, checksum: bool, out: &mut Vec<u8>) {
        let mut body = Vec::new();
        self.encode(&mut body);
        out.put(&u32::try_from(body.len()).unwrap_or(u32::MAX).to_le_bytes());
        if checksum {
            out.put(&crate::checksum::hash(&body).to_le_bytes());
        }
        out.put(&body);
    }

    /// Writes everything except the [tail](Self::tail).
    #[inline(always)]
    pub(crate) fn put_fields(&self, out: &mut impl Put) {
        match self {
            Self::Call { id, request } => {
                out.put_u8(CALL);
                id.put(out);
                request.put(None, out);
            }
            Self::Cast { slot, request } => {
                out.put_u8(CAST);
                request.put(Some(*slot), out);
            }
            Self::Reply { id, thrown, total, .. } => {
                out.put_u8(if *thrown { THROW } else { REPLY });
                id.put(out);
                put_total(0, *total, out);
            }
            Self::Chunk { of, .. } => {
                out.put_u8(CHUNK);
                match of {
                    ChunkOf::Call(id) => {
                        out.put_u8(0);
                        id.put(out);
                    }
                    ChunkOf::Reply(id) => {
                        out.put_u8(1);
                        id.put(out);
                    }
                    ChunkOf::Cast(slot) => {
                        out.put_u8(2);
                        out.put(&slot.to_le_bytes());
                    }
                    ChunkOf::Items(stream) => {
                        out.put_u8(3);
                        out.put_varint(*stream);
                    }
                }
            }
            _ => self.put_rare_fields(out),
        }
    }

    fn put_rare_fields(&self, out: &mut impl Put) {
        match self {
            Self::Call { .. } | Self::Cast { .. } | Self::Reply { .. } | Self::Chunk { .. } => {}
            Self::Error { id, .. } => {
                out.put_u8(ERROR);
                id.put(out);
            }
            Self::Cancel { id } => {
                out.put_u8(CANCEL);
                id.put(out);
            }
            Self::Ping => out.put_u8(PING),
            Self::Pong => out.put_u8(PONG),
            Self::Credit { requests, replies, casts } => {
                out.put_u8(CREDIT);
                out.put_varint(*requests);
                out.put_varint(*replies);
                out.put_varint((*casts).into());
            }
            Self::Goodbye { code, text } => {
                out.put_u8(GOODBYE);
                out.put_u8(*code);
                out.put_bytes(text.as_bytes());
            }
            Self::DefineMethod { index, hash, name, signature, structure } => {
                out.put_u8(DEFINE_METHOD);
                out.put_varint((*index).into());
                out.put(&hash.to_le_bytes());
                out.put_bytes(name.as_bytes());
                out.put_bytes(signature.as_bytes());
                out.put(&structure.to_le_bytes());
            }
            Self::Schema { structure, is_answer, .. } => {
                out.put_u8(SCHEMA);
                out.put(&structure.to_le_bytes());
                out.put_u8((*is_answer).into());
            }
            Self::Introduce { node, addresses } => {
                out.put_u8(INTRODUCE);
                put_node(*node, out);
                put_addresses(addresses, out);
            }
            Self::Watch { instance } => {
                out.put_u8(WATCH);
                out.put_varint(*instance);
            }
            Self::Unwatch { instance } => {
                out.put_u8(UNWATCH);
                out.put_varint(*instance);
            }
            Self::Terminated { instance, how } => {
                out.put_u8(TERMINATED);
                out.put_varint(*instance);
                out.put_u8(match how {
                    Terminated::Panicked => 1,
                    Terminated::NoSuchActor => 2,
                    Terminated::Failed(_) => 3,
                    // A node never reports itself as lost. Variants added by later versions are sent as a normal stop.
                    _ => 0,
                });
                if let Terminated::Failed(reason) = how {
                    // A reason contains only text and numbers, so encoding cannot fail.
                    out.put(&postcard::to_vec(&**reason).unwrap_or_default());
                }
            }
            Self::System(_) => out.put_u8(SYSTEM),
            Self::Arrived { stream, bytes } => {
                out.put_u8(ARRIVED);
                out.put_varint((*stream).into());
                out.put_varint(*bytes);
            }
            Self::Behind { bytes } => {
                out.put_u8(BEHIND);
                out.put_varint(*bytes);
            }
            Self::Items { stream, count, needs_credit, total, .. } => {
                out.put_u8(ITEMS);
                out.put_varint(*stream);
                out.put_varint((*count).into());
                put_total(if *needs_credit { FLAG_NEEDS_CREDIT } else { 0 }, *total, out);
            }
            Self::ItemsEnd { stream, .. } => {
                out.put_u8(ITEMS_END);
                out.put_varint(*stream);
            }
            Self::ItemsCredit { stream, count, bytes } => {
                out.put_u8(ITEMS_CREDIT);
                out.put_varint(*stream);
                out.put_varint((*count).into());
                out.put_varint(*bytes);
            }
            Self::ItemsClose { stream } => {
                out.put_u8(ITEMS_CLOSE);
                out.put_varint(*stream);
            }
            Self::Pause { instance, is_paused } => {
                out.put_u8(PAUSE);
                out.put_varint(*instance);
                out.put_u8((*is_paused).into());
            }
            Self::Compressed { algorithm, .. } => out.put(&[COMPRESSED, algorithm.code()]),
        }
    }

    /// Returns the parts that follow the other fields: the call chain and the payload.
    #[inline(always)]
    pub(crate) fn tail(&self) -> (&'a [u8], &'a [u8]) {
        match self {
            Self::Call { request, .. } | Self::Cast { request, .. } => (request.chain, request.payload),
            Self::Reply { payload, .. } | Self::Chunk { payload, .. } | Self::Items { payload, .. } => (&[], payload),
            Self::Error { error, .. } | Self::ItemsEnd { error, .. } => (&[], error),
            Self::System(payload) | Self::Compressed { wrapped: payload, .. } => (&[], payload),
            Self::Schema { schema, .. } => (&[], schema),
            _ => (&[], &[]),
        }
    }

    /// Returns `true` if the fields are few and short enough to be written on the stack. The other frames contain text.
    #[inline]
    pub(crate) fn fits_head(&self) -> bool {
        match self {
            Self::Goodbye { .. } | Self::DefineMethod { .. } | Self::Introduce { .. } => false,
            Self::Terminated { how, .. } => !matches!(how, Terminated::Failed(_)),
            _ => true,
        }
    }
}

impl CallId {
    #[inline]
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let [s0, s1, g0, g1] = reader.array("call id")?;
        Ok(Self { slot: u16::from_le_bytes([s0, s1]), generation: u16::from_le_bytes([g0, g1]) })
    }

    #[inline]
    fn put(self, out: &mut impl Put) {
        let [s0, s1] = self.slot.to_le_bytes();
        let [g0, g1] = self.generation.to_le_bytes();
        out.put(&[s0, s1, g0, g1]);
    }
}

impl<'a> Request<'a> {
    #[inline(always)]
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        let flags = read_flags(reader)?;
        Self::read_after_flags(reader, flags)
    }

    /// Reads a cast, which names its slot only if more chunks follow.
    #[inline]
    fn read_with_slot(reader: &mut Reader<'a>) -> Result<(Self, u16), Malformed> {
        let flags = read_flags(reader)?;
        let slot = if flags & FLAG_CHUNKED != 0 { reader.u16("slot")? } else { 0 };
        Ok((Self::read_after_flags(reader, flags)?, slot))
    }

    #[inline(always)]
    fn read_after_flags(reader: &mut Reader<'a>, flags: u8) -> Result<Self, Malformed> {
        let method = reader.varint_u32("method")?;
        let instance = reader.varint("instance")?;
        let remaining_ms = reader.varint("remaining time")?;
        let total = if flags & FLAG_CHUNKED != 0 { Some(reader.varint("total length")?) } else { None };
        let trace = if flags & FLAG_TRACE != 0 { Some(reader.array("trace")?) } else { None };
        let chain = if flags & FLAG_CHAIN != 0 { reader.bytes(CHAIN_LENGTH_MAX, "chain")? } else { &[] };
        if chain.is_empty() && flags & FLAG_CHAIN != 0 {
            // Every frame has exactly one valid encoding.
            return Err(Malformed("chain"));
        }
        Ok(Self { instance, method, remaining_ms, trace, chain, total, payload: reader.rest() })
    }

    /// Writes the fields up to the length of the chain. The chain and the payload follow as the frame's tail.
    #[inline(always)]
    fn put(&self, slot: Option<u16>, out: &mut impl Put) {
        let chunked = if self.total.is_some() { FLAG_CHUNKED } else { 0 };
        let trace = if self.trace.is_some() { FLAG_TRACE } else { 0 };
        let chain = if self.chain.is_empty() { 0 } else { FLAG_CHAIN };
        out.put_u8(chunked | trace | chain);
        if let (Some(slot), Some(_)) = (slot, self.total) {
            out.put(&slot.to_le_bytes());
        }
        out.put_varint(self.method.into());
        out.put_varint(self.instance);
        out.put_varint(self.remaining_ms);
        if let Some(total) = self.total {
            out.put_varint(total);
        }
        if let Some(trace) = &self.trace {
            out.put(trace);
        }
        if !self.chain.is_empty() {
            out.put_varint(self.chain.len() as u64);
        }
    }
}

#[inline]
fn read_flags(reader: &mut Reader<'_>) -> Result<u8, Malformed> {
    let flags = reader.u8("flags")?;
    if flags & !(FLAG_CHUNKED | FLAG_TRACE | FLAG_CHAIN) == 0 { Ok(flags) } else { Err(Malformed("flags")) }
}

/// Reads the total length of a reply or of items, if their flags say that more chunks follow.
#[inline]
fn total_of(flags: u8, reader: &mut Reader<'_>) -> Result<Option<u64>, Malformed> {
    match flags {
        0 => Ok(None),
        FLAG_CHUNKED => reader.varint("total length").map(Some),
        _ => Err(Malformed("flags")),
    }
}

/// Writes the flags of a reply or of items, and the total length if more chunks follow.
#[inline]
fn put_total(flags: u8, total: Option<u64>, out: &mut impl Put) {
    match total {
        None => out.put_u8(flags),
        Some(total) => {
            out.put_u8(flags | FLAG_CHUNKED);
            out.put_varint(total);
        }
    }
}

fn at_most<'a>(length_max: usize, bytes: &'a [u8], field: &'static str) -> Result<&'a [u8], Malformed> {
    if bytes.len() <= length_max { Ok(bytes) } else { Err(Malformed(field)) }
}

/// Reads the exit reason of an actor, which extends to the end of the frame.
fn read_reason(reader: &mut Reader<'_>) -> Result<ExitReason, Malformed> {
    let bytes = at_most(ERROR_LENGTH_MAX, reader.rest(), "reason")?;
    match Postcard::read_own::<ExitReason>(bytes) {
        // Only the canonical encoding is valid, without trailing bytes.
        Ok(reason) if postcard::to_vec(&reason).is_ok_and(|again| again == bytes) => Ok(reason),
        _ => Err(Malformed("reason")),
    }
}

pub(crate) fn read_node(reader: &mut Reader<'_>) -> Result<NodeId, Malformed> {
    reader.array("node id").map(|bits| NodeId::from_bits(u128::from_be_bytes(bits)))
}

pub(crate) fn put_node(node: NodeId, out: &mut impl Put) {
    out.put(&node.to_bits().to_be_bytes());
}

pub(crate) fn read_addresses<'a>(reader: &mut Reader<'a>) -> Result<Vec<&'a str>, Malformed> {
    let count = reader.varint("number of addresses")?;
    if count > ADDRESSES_MAX as u64 {
        return Err(Malformed("number of addresses"));
    }
    (0..count).map(|_| reader.text(ADDRESS_LENGTH_MAX, "address")).collect()
}

pub(crate) fn put_addresses(addresses: &[&str], out: &mut impl Put) {
    out.put_varint(addresses.len() as u64);
    for address in addresses {
        out.put_bytes(address.as_bytes());
    }
}

/// Returns the addresses that can be sent: the first sixteen that are not too long.
pub(crate) fn clip_addresses(addresses: &[String]) -> Vec<&str> {
    let fitting = addresses.iter().map(String::as_str).filter(|address| address.len() <= ADDRESS_LENGTH_MAX);
    fitting.take(ADDRESSES_MAX).collect()
}
