//! Encodes and decodes the arguments of calls.

use std::{
    cell::Cell,
    mem::{self, DropGuard},
    sync::Arc,
};

use actor_core::{
    __json::JsonForms, Codec, CodecError, DecodeContext, DecodeMemory, EncodeBuffer, InvocationDecoder,
    InvocationEncoder, MethodInfo, Permit, Postcard, SystemError,
};
use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::{
    any_value::{Decodable, Encodable},
    encoded::{EncodedItems, WrittenArguments},
    passing::{Audience, Passed, noting, noting_for},
};
use crate::{
    connect::logouts::CallLogin, link::memory::MemoryShare, message::stream_list::is_stream_list, node::PeerLink,
};

/// Encodes the arguments of one call.
#[derive(Default)]
pub struct NodeEncoder {
    pub(crate) body: EncodeBuffer,
    /// The references and streams among the arguments, if there are any.
    pub(crate) references: Option<Vec<Passed>>,
    /// Why an argument could not be encoded. The node adds the method's name, which is not known here.
    pub(crate) failed: Option<Box<str>>,
    /// `None` for a trusted peer. Boxed, to keep the encoder small.
    pub(crate) audience: Option<Box<Audience>>,
}

impl NodeEncoder {
    /// Wraps arguments that refer to nothing.
    pub(crate) fn of(body: EncodeBuffer) -> Self {
        Self { body, references: None, failed: None, audience: None }
    }

    /// Checks that all arguments of this method could be encoded.
    #[inline]
    pub(crate) fn check(&self, method: &str) -> Result<(), SystemError> {
        match &self.failed {
            Some(why) => Err(SystemError::Unencodable { method: method.into(), why: why.clone() }),
            None => Ok(()),
        }
    }

    /// Appends an argument. The first failure is kept for `check`, which knows the method's name.
    fn record(&mut self, value: &dyn Encodable) {
        let audience = self.audience.as_deref().copied().unwrap_or_default();
        if let Err(error) = noting_for(audience, &mut self.references, || value.encode(&mut self.body)) {
            self.failed.get_or_insert_with(|| error.to_string().into());
        }
    }
}

impl InvocationEncoder for NodeEncoder {
    type Requirement = Postcard;
    type Error = SystemError;

    const CARRIES_STREAMS: bool = true;

    #[inline]
    fn __has_streams(&self) -> bool {
        let Some(references) = &self.references else { return false };
        references.iter().any(|passed| matches!(passed, Passed::Departing(_)))
    }

    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), SystemError>
    where
        Postcard: Codec<T>,
    {
        self.record(value);
        Ok(())
    }

    fn done(&mut self) -> Result<(), SystemError> {
        Ok(())
    }
}

/// Decodes the arguments of one call.
pub struct NodeDecoder {
    body: Bytes,
    source: ArgumentSource,
    /// How the caller writes the arguments, if not as this version of the method does.
    written: Option<WrittenArguments>,
    /// Number of arguments that were read.
    read: usize,
    /// The part of the node's memory that the arguments take up, in bytes.
    held: u64,
}

/// Where a call comes from.
enum ArgumentSource {
    /// This node. The arguments do not count towards the node's memory, because no peer controls their size.
    /// Boxed, so that the decoder of a peer's call is cheap to move.
    Here(Box<(DecodeContext, Vec<Option<EncodedItems>>)>),
    Peer(Arc<PeerLink>, CallLogin),
    /// A gateway on a peer.
    Json(Box<(Arc<PeerLink>, DecodeContext)>),
}

impl ArgumentSource {
    /// Returns the link whose share of memory the arguments count towards.
    #[inline]
    fn link(&self) -> Option<&PeerLink> {
        match self {
            Self::Here(_) => None,
            Self::Peer(link, _) => Some(link),
            Self::Json(json) => Some(&json.0),
        }
    }
}

thread_local! {
    /// The part of the node's memory taken by the value that this thread is decoding, in bytes.
    static TAKEN: Cell<u64> = const { Cell::new(0) };
    /// `true` if the value needed more memory than it was allowed.
    static REFUSED: Cell<bool> = const { Cell::new(false) };
}

impl NodeDecoder {
    /// Decodes arguments that were encoded on this node, and refer to these streams.
    pub(crate) fn new(body: Bytes, streams: Vec<EncodedItems>, context: DecodeContext) -> Self {
        let source = ArgumentSource::Here(Box::new((context, streams.into_iter().map(Some).collect())));
        Self { body, source, written: None, read: 0, held: 0 }
    }

    /// Decodes the arguments of a peer's call. They count towards the peer's share of the node's memory.
    #[inline]
    pub(crate) fn of_peer(
        body: Bytes,
        link: Arc<PeerLink>,
        login: CallLogin,
        written: Option<WrittenArguments>,
    ) -> Self {
        Self { body, source: ArgumentSource::Peer(link, login), written, read: 0, held: 0 }
    }

    /// Decodes the pieces of JSON that a peer has passed on.
    pub(crate) fn of_json(body: Bytes, link: Arc<PeerLink>, forms: &'static JsonForms) -> Self {
        let context = link.context_of_arguments.clone().with_json(Some(forms));
        Self { body, source: ArgumentSource::Json(Box::new((link, context))), written: None, read: 0, held: 0 }
    }

    /// Sets how the caller writes the arguments, if it has another version of the method.
    #[inline]
    pub(crate) fn set_written(&mut self, written: Option<WrittenArguments>) {
        self.written = written;
    }

    /// Reads a value of the node's own that precedes the arguments.
    pub(crate) fn header<T: DeserializeOwned>(&mut self) -> Result<T, CodecError> {
        let (header, rest) = Postcard::take_own(&self.body)?;
        self.body = self.body.slice_ref(rest);
        Ok(header)
    }

    /// Decodes the next argument into `value`, and adds the memory that it takes up to `held`.
    fn decode_next(&mut self, value: &mut dyn Decodable) -> Result<(), CodecError> {
        REFUSED.set(false);
        // Records how much memory was taken, even if a `Deserialize` impl panics.
        let _note = DropGuard::new(&mut self.held, |held| *held += TAKEN.take());
        let position = self.read;
        self.read += 1;
        let mut decode = |body: &mut Bytes, context: &DecodeContext| match &self.written {
            None => value.decode(body, context),
            Some(written) => {
                let written = written.get(position).cloned().flatten();
                value.decode(body, &context.clone().with_written(written))
            }
        };
        match &mut self.source {
            ArgumentSource::Here(here) => {
                let (context, streams) = &mut **here;
                decode_here(streams, context, || decode(&mut self.body, context))
            }
            ArgumentSource::Peer(link, login) => {
                link.decode(&mut self.body, login.get(), |body| decode(body, &link.context_of_arguments))
            }
            ArgumentSource::Json(json) => decode(&mut self.body, &json.1),
        }
    }
}

/// The codec charges the memory of a value here. `TAKEN` and `REFUSED` pass the outcome on to the `NodeDecoder`.
impl DecodeMemory for MemoryShare {
    fn take(&self, bytes: usize) -> bool {
        let is_taken = MemoryShare::take(self, bytes as u64);
        if is_taken {
            TAKEN.update(|taken| taken + bytes as u64);
        } else {
            REFUSED.set(true);
        }
        is_taken
    }

    fn give_back(&self, bytes: usize) {
        MemoryShare::give_back(self, bytes as u64);
        TAKEN.update(|taken| taken.saturating_sub(bytes as u64));
    }
}

impl InvocationDecoder for NodeDecoder {
    type Requirement = Postcard;
    type Error = CodecError;

    fn next_argument<T: 'static>(&mut self) -> Result<T, CodecError>
    where
        Postcard: Codec<T>,
    {
        let mut value = None;
        match (self.decode_next(&mut value), value) {
            (Ok(()), Some(value)) => Ok(value),
            (Ok(()), None) => Err(CodecError::new("an argument is missing")),
            (Err(error), _) => Err(error),
        }
    }

    #[inline]
    fn done(&mut self) -> Result<(), CodecError> {
        match self.body.len() {
            0 => Ok(()),
            // The numbers of a message's streams follow its last argument.
            _ if is_stream_list(&self.body) => Ok(()),
            // The peer's version of the method has more parameters.
            _ if self.written.is_some() => Ok(()),
            left => Err(CodecError::new(format_args!("{left} bytes follow the last argument"))),
        }
    }

    fn failure(&self, method: &'static MethodInfo, error: &CodecError) -> SystemError {
        if REFUSED.take() {
            return SystemError::Overloaded { what: error.to_string().into() };
        }
        // In an opaque type, only a value shows that the caller lacks a field.
        if let (ArgumentSource::Peer(link, _), Some(field)) = (&self.source, error.missing_field()) {
            let why = format_args!("the peer does not send the field `{field}`, and it has no default");
            link.inner.failure_log.note_other_version(link, method, &why);
        }
        SystemError::BadArguments { method: method.name().into(), why: error.to_string().into() }
    }

    #[inline]
    fn into_permit(mut self) -> Option<Permit> {
        let bytes = mem::take(&mut self.held);
        if bytes == 0 {
            return None;
        }
        Some(Box::new(ArgumentMemory { share: self.source.link()?.session.inbound.clone(), bytes }))
    }
}

impl Drop for NodeDecoder {
    /// Frees the memory of arguments that could not be decoded or were dropped.
    #[inline]
    fn drop(&mut self) {
        if self.held > 0
            && let Some(link) = self.source.link()
        {
            link.session.inbound.give_back(self.held);
        }
    }
}

/// The memory that the arguments of a call take up, freed on drop.
struct ArgumentMemory {
    share: Arc<MemoryShare>,
    bytes: u64,
}

impl Drop for ArgumentMemory {
    fn drop(&mut self) {
        self.share.give_back(self.bytes);
    }
}

/// Decodes a value that was encoded on this node, and begins to read those of `streams` that it refers to.
pub(crate) fn decode_here<T>(
    streams: &mut [Option<EncodedItems>],
    context: &DecodeContext,
    decode: impl FnOnce() -> T,
) -> T {
    if streams.is_empty() {
        return decode();
    }
    let (decoded, passed) = noting(decode);
    for passed in passed.unwrap_or_default() {
        if let Passed::Arriving(stream) = passed {
            stream.read_here(streams, context);
        }
    }
    decoded
}
