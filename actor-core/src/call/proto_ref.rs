//! References as fields of Protocol Buffers.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

use bytes::{Buf, BufMut, Bytes};
use prost::{
    DecodeError, Message,
    encoding::{self, WireType},
};

use crate::{ActorRef, ActorSystem, Callable, Codec, CodecError, DecodeContext, EncodeBuffer, Postcard, Trial};

const EMPTY: &str = "the message has no reference in this `ProtoRef`";
const ON_NODE: &str = "a `Node` carries no `ProtoRef`: pass the `ActorRef` as an argument of its own";
const UNSENDABLE: &str =
    "the sender could not encode the reference: it belongs to a `Node`, or its id cannot be serialized";

/// A reference to an actor, as a message of the crate `prost`.
///
/// It is for actor systems with the requirement [`Protobuf`](crate::Protobuf). It can be a parameter or a result, or a field of
/// any kind in another message. `A` may be a protocol. It keeps its actor alive as an [`ActorRef`] does, also on its way.
///
#[doc = include_str!("../examples/proto_ref.md")]
///
/// # In a `.proto` file
/// Declare one such message for each type of actor, and map it with `extern_path` of `prost-build`:
///
/// ```proto
/// message WorkerRef {
///   optional bytes id = 1; // the system's actor id, as `Postcard` encodes it
///   bool is_unsendable = 2; // set in place of an id that could not be encoded
/// }
/// ```
///
/// # Limits
/// - Every message has a default, so a `ProtoRef` can be empty. That is the value of a required field which the sender has left out.
/// - A message with a damaged id fails to decode. So does one that is decoded outside a [`DecodeContext::scope`] of its system.
/// - A `Node` carries no `ProtoRef`, not even in a [`Via`](crate::Via). Its guests and its gateway could otherwise forge references.
pub struct ProtoRef<A: ?Sized + Callable>(Option<ActorRef<A>>);

/// The fields that travel.
#[derive(Message)]
struct Fields {
    #[prost(bytes = "bytes", optional, tag = "1")]
    id: Option<Bytes>,
    /// A message cannot fail to encode, so the receiver has to report the failure.
    #[prost(bool, tag = "2")]
    is_unsendable: bool,
}

impl<A: ?Sized + Callable> ProtoRef<A> {
    /// Wraps a reference.
    pub const fn new(actor: ActorRef<A>) -> Self {
        Self(Some(actor))
    }

    /// Returns the reference.
    ///
    /// # Errors
    /// If this is the empty default.
    pub fn get(&self) -> Result<&ActorRef<A>, CodecError> {
        self.0.as_ref().ok_or_else(|| CodecError::new(EMPTY))
    }

    /// Unwraps the reference.
    ///
    /// # Errors
    /// If this is the empty default.
    pub fn into_inner(self) -> Result<ActorRef<A>, CodecError> {
        self.0.ok_or_else(|| CodecError::new(EMPTY))
    }

    /// Returns what travels. This has no side effect, because `prost` asks for the length of a message any number of times.
    fn fields(&self) -> Fields {
        let Some(actor) = &self.0 else { return Fields::default() };
        let mut id = EncodeBuffer::new();
        if is_node(actor.system()) || Postcard::encode(actor.id(), &mut id).is_err() {
            return Fields { id: None, is_unsendable: true };
        }
        Fields { id: Some(id.into_bytes()), is_unsendable: false }
    }
}

impl<A: ?Sized + Callable + 'static> Message for ProtoRef<A> {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        let Some(actor) = &self.0 else { return };
        let fields = self.fields();
        // A trial is never sent, so it must not keep the actor alive. A `Via` learns by it that it holds a reference.
        let is_trial = Trial::meets(actor.system());
        if !is_trial && !fields.is_unsendable {
            actor.system().reference_encoded(actor.id());
        }
        fields.encode_raw(buffer);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buffer: &mut impl Buf,
        context: encoding::DecodeContext,
    ) -> Result<(), DecodeError> {
        let mut fields = Fields::default();
        fields.merge_field(tag, wire_type, buffer, context)?;
        if fields.is_unsendable {
            return Err(decode_error(UNSENDABLE));
        }
        if let Some(id) = fields.id {
            self.0 = Some(resolve(id).map_err(decode_error)?);
        }
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        self.fields().encoded_len()
    }

    fn clear(&mut self) {
        self.0 = None;
    }
}

/// Returns the reference with an encoded id, in the system that is decoding.
fn resolve<A: ?Sized + Callable + 'static>(mut id: Bytes) -> Result<ActorRef<A>, CodecError> {
    let system = DecodeContext::current_system::<A::System>().map_err(CodecError::new)?;
    if is_node(&system) {
        return Err(CodecError::new(ON_NODE));
    }
    let limits = DecodeContext::current().map(|outer| outer.limits().clone()).unwrap_or_default();
    let context = DecodeContext::new(system).with_limits(limits);
    let damaged = |why: &dyn fmt::Display| CodecError::new(format_args!("the id of a reference is damaged: {why}"));
    let actor = Postcard::decode(&mut id, &context).map_err(|error| damaged(&error))?;
    if !id.is_empty() {
        return Err(damaged(&format_args!("{} bytes follow it", id.len())));
    }
    Ok(actor)
}

/// A gateway finds references by the structure of serde types. To it, a message of `prost` is bytes that any client may send.
fn is_node<S: ActorSystem>(system: &S) -> bool {
    system.internals().is_some()
}

#[allow(deprecated, reason = "prost has no other constructor for an error with a text")]
fn decode_error(why: impl fmt::Display) -> DecodeError {
    DecodeError::new(why.to_string())
}

impl<A: ?Sized + Callable> From<ActorRef<A>> for ProtoRef<A> {
    fn from(actor: ActorRef<A>) -> Self {
        Self::new(actor)
    }
}

// Derived impls would demand these traits of `A`, too.

impl<A: ?Sized + Callable> Default for ProtoRef<A> {
    fn default() -> Self {
        Self(None)
    }
}

impl<A: ?Sized + Callable> Clone for ProtoRef<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<A: ?Sized + Callable> PartialEq for ProtoRef<A> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<A: ?Sized + Callable> Eq for ProtoRef<A> {}

impl<A: ?Sized + Callable> Hash for ProtoRef<A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl<A: ?Sized + Callable> fmt::Debug for ProtoRef<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(actor) => write!(f, "ProtoRef({actor})"),
            None => f.write_str("ProtoRef(empty)"),
        }
    }
}
