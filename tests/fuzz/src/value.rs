//! Input from peers and users besides frames and plain values: references, system errors, chains, ids and addresses.

use std::{
    collections::BTreeMap,
    fmt::{Debug, Display},
    str::FromStr,
    sync::OnceLock,
    task::{Poll, Waker},
    time::Instant,
};

use actor_core::{
    ActorId, ActorRef, ActorSystem, CallScope, ChainLink, Codec, DecodeContext, DistributedActor, EncodeBuffer,
    InvocationEncoder, MethodSchema, NodeId, Postcard, SystemError, TraceParent, distributed_actor,
};
use actor_node::{
    Limits, Node,
    protocol::{Frame, MethodKey, OutgoingCall, Reply, Session},
};
use actor_transport::Address;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use crate::session::agreed;

/// Parses the input. The first byte selects the parser for the rest.
///
/// # Panics
/// If a parsed value changes when it is written and read again.
pub fn value(data: &[u8]) {
    let Some((kind, rest)) = data.split_first() else { return };
    match kind % 7 {
        0 => system_error(rest),
        1 => chain(rest),
        2 => trace(rest),
        3 => reference(rest),
        4 => references(rest),
        5 => text(rest),
        _ => another_version(rest),
    }
}

struct Probe;

#[distributed_actor(crate = actor_core, system = Node)]
impl Probe {
    #[distributed]
    fn nothing(&mut self) {}

    #[distributed]
    fn order(&mut self, order: Order, note: Option<String>) -> Order {
        drop(note);
        order
    }
}

/// A type of which peers may have another version.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    id: u64,
    #[serde(default)]
    items: Vec<Item>,
    tags: Option<BTreeMap<String, Bytes>>,
    next: Option<Box<Order>>,
}

#[derive(Serialize, Deserialize)]
enum Item {
    Nothing,
    Named(String),
    Sized { width: u8, height: i32 },
    Pair(f64, char),
}

struct World {
    _runtime: Runtime,
    node: Node,
    context: DecodeContext,
    probe: ActorRef<Probe>,
}

fn world() -> &'static World {
    static WORLD: OnceLock<World> = OnceLock::new();
    WORLD.get_or_init(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        let node = runtime.block_on(Node::builder().start()).expect("a node that neither listens nor dials");
        let probe = runtime.block_on(async { node.spawn(Probe) });
        World { context: DecodeContext::new(node.clone()), _runtime: runtime, node, probe }
    })
}

/// An error arrives as the reply to a call, and is then sent on as the reply to another call.
fn system_error(bytes: &[u8]) {
    let Ok(error) = fail_with(bytes) else { return };
    let mut callee = Callee::new();
    let again = fail_with(&callee.answer(error.clone())).expect("what a session writes can be read");
    assert_eq!(again, error);
    // This also holds for an error that is so long that it has to be clipped.
    if let SystemError::Opaque { text } = error {
        let long = SystemError::Opaque { text: text.repeat(1 + 20_000 / text.len().max(1)).into() };
        let clipped = fail_with(&Callee::new().answer(long.clone())).expect("it is clipped to what a frame carries");
        assert_eq!(clipped.outcome(), long.outcome());
        assert!(long.to_string().starts_with(&clipped.to_string()));
    }
}

/// Returns the input for a peer that has the same version of a method.
pub fn version() -> Vec<u8> {
    let schema = Probe::METHODS[1].types().schema(&world().context).to_bytes();
    let order = Order { id: 300, items: vec![Item::Named("tea".into()), Item::Nothing], tags: None, next: None };
    let mut arguments = EncodeBuffer::new();
    Postcard::encode(&order, &mut arguments).expect("it can be written");
    Postcard::encode(&Some("note".to_owned()), &mut arguments).expect("it can be written");
    [&[6][..], &(schema.len() as u16).to_le_bytes(), &schema, &arguments.into_bytes()].concat()
}

/// The schema of a peer's version of a method, after its length in two bytes, and the arguments that the peer sends.
fn another_version(bytes: &[u8]) {
    let Some((length, rest)) = bytes.split_first_chunk() else { return };
    let Some((schema, arguments)) = rest.split_at_checked(u16::from_le_bytes(*length).into()) else { return };
    let Ok(theirs) = MethodSchema::from_bytes(Bytes::copy_from_slice(schema)) else { return };
    assert_eq!(MethodSchema::from_bytes(theirs.to_bytes().into()).as_ref(), Ok(&theirs));
    let ours = Probe::METHODS[1].types().schema(&world().context);
    let _ = ours.results_of(&theirs);
    let Ok(written) = ours.accept(&theirs) else { return };
    let context = &world().context;
    let mut input = Bytes::copy_from_slice(arguments);
    let context = |index: usize| context.clone().with_written(written[index].clone());
    let order: Result<Order, _> = Postcard::decode(&mut input, &context(0));
    if order.is_ok() {
        let _: Result<Option<String>, _> = Postcard::decode(&mut input, &context(1));
    }
}

/// Returns the error that a caller gets if the session receives these bytes as an error reply.
fn fail_with(bytes: &[u8]) -> Result<SystemError, ()> {
    let now = Instant::now();
    let mut session = Session::new(Limits::default());
    session.attach(now, agreed(), false);
    let method = MethodKey { hash: 1, name: "method", signature: "", structure: 0 };
    let timeout = std::time::Duration::from_secs(1);
    let call =
        OutgoingCall { instance: 1, method, deadline: now + timeout, timeout, overtime_ms: 0, trace: None, chain: &[] };
    let key = session.call(now, &call, EncodeBuffer::new()).map_err(|_| ())?;
    let id = actor_node::protocol::CallId { slot: 0, generation: 0 };
    session.receive(now, &mut framed(&Frame::Error { id, error: bytes })).map_err(|_| ())?;
    match session.poll_reply(key, Waker::noop()) {
        Poll::Ready(Err(error)) => Ok(error),
        other => panic!("the call was answered with an error, and hears {other:?}"),
    }
}

/// A session that has received one call.
struct Callee {
    now: Instant,
    session: Session,
}

impl Callee {
    fn new() -> Self {
        let now = Instant::now();
        let mut session = Session::new(Limits::default());
        session.attach(now, agreed(), false);
        Self { now, session }
    }

    /// Replies to the call with an error, and returns its bytes from the frame that the session sends.
    fn answer(&mut self, error: SystemError) -> Vec<u8> {
        use actor_node::protocol::{CallId, Event, Request};
        let id = CallId { slot: 0, generation: 0 };
        let payload = &[];
        let request =
            Request { instance: 1, method: 0, remaining_ms: 1000, trace: None, chain: &[], total: None, payload };
        for frame in [
            Frame::DefineMethod { index: 0, hash: 1, name: "method", signature: "", structure: 0 },
            Frame::Call { id, request },
        ] {
            self.session.receive(self.now, &mut framed(&frame)).expect("a call that is no different from others");
        }
        let Some(Event::Call(key, _)) = self.session.poll_event() else { unreachable!("it has arrived") };
        self.session.reply(key, Reply::System(error));
        let mut out = Default::default();
        self.session.transmit(self.now, usize::MAX, &mut out);
        let bytes: Vec<u8> = out.into_iter().flatten().collect();
        let mut rest = &bytes[..];
        while let Some((length, after)) = rest.split_first_chunk::<4>() {
            let (body, after) = after.split_at(u32::from_le_bytes(*length) as usize);
            if let Ok(Frame::Error { error, .. }) = Frame::parse(body) {
                return error.to_vec();
            }
            rest = after;
        }
        unreachable!("a call is answered")
    }
}

fn framed(frame: &Frame<'_>) -> BytesMut {
    let mut body = Vec::new();
    frame.encode(&mut body);
    let mut bytes = BytesMut::from(&(body.len() as u32).to_le_bytes()[..]);
    bytes.extend_from_slice(&body);
    bytes
}

/// The call chain that is sent with a call, up to its maximum length.
fn chain(bytes: &[u8]) {
    let bytes = &bytes[..bytes.len().min(8192)];
    let context = &world().context;
    let Ok(links): Result<Vec<ChainLink>, _> = Postcard::decode(&mut Bytes::copy_from_slice(bytes), context) else {
        return;
    };
    let scope = CallScope::from_links(links.clone(), None);
    assert_eq!(scope.is_none(), links.is_empty());
    // Metadata travels in links, too. These are sent on after the calls, and without a number.
    let (metadata, mut expected): (Vec<_>, _) =
        links.into_iter().partition(|link| link.method.starts_with("metadata "));
    for mut link in metadata {
        link.call = 0;
        expected.push(link);
    }
    assert_eq!(scope.map(|scope| scope.to_links()).unwrap_or_default(), expected);
}

fn trace(bytes: &[u8]) {
    if let Some(trace) = bytes.first_chunk().and_then(TraceParent::from_bytes) {
        assert_eq!(trace.to_bytes()[..], bytes[..TraceParent::LENGTH]);
        assert_eq!(trace.to_string().parse(), Ok(trace));
        assert!(trace.child(0).span_id() != 0 && trace.child(5).trace_id() == trace.trace_id());
    }
}

/// A reference is encoded as its id, and decodes even if the actor does not exist. A node id of zeros stands for this
/// node's own id, which the fuzzer cannot guess.
fn reference(bytes: &[u8]) {
    let world = world();
    let mut bytes = bytes.to_vec();
    if let Some(node) = bytes.first_chunk_mut::<16>()
        && *node == [0; 16]
    {
        *node = world.node.id().to_bits().to_be_bytes();
    }
    let Ok(reference) = decode::<ActorRef<Probe>>(&bytes) else { return };
    assert_eq!(reference.is_local(), reference.id() == world.probe.id());
    let again: ActorRef<Probe> = decode(&encode(&reference)).expect("what was written can be read");
    assert_eq!(again, reference);
    let id: ActorId = decode(&bytes).expect("a reference is an id");
    assert_eq!(id, *reference.id());
}

/// References within a value.
fn references(bytes: &[u8]) {
    type Value = (Vec<Option<ActorRef<Probe>>>, Result<ActorRef<Probe>, String>, Vec<(u8, ActorRef<Probe>)>);
    let Ok(value) = decode::<Value>(bytes) else { return };
    let written = encode(&value);
    let again: Value = decode(&written).expect("what was written can be read");
    assert_eq!(encode(&again), written);
    assert_eq!(again.0.len(), value.0.len());
}

fn decode<T: 'static>(bytes: &[u8]) -> Result<T, actor_core::CodecError>
where
    Postcard: Codec<T>,
{
    Postcard::decode(&mut Bytes::copy_from_slice(bytes), &world().context)
}

fn encode<T: 'static>(value: &T) -> Vec<u8>
where
    Postcard: Codec<T>,
{
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).expect("what was read can be written");
    // The node keeps track of encoded references until an invocation takes them.
    let mut invocation = world().node.make_invocation_encoder();
    invocation.record_argument(value).expect("what was read can be recorded");
    out.into_bytes().to_vec()
}

/// Text from people and configuration files.
fn text(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    printed_as_parsed::<Address>(text);
    printed_as_parsed::<ActorId>(text);
    printed_as_parsed::<NodeId>(text);
    if let Ok(parent) = text.parse::<TraceParent>() {
        // A later version is printed as version 00, with its ids but only the flags that 00 has.
        let ids = format!("-{:032x}-{:016x}-", parent.trace_id(), parent.span_id());
        assert!(text.contains(&ids), "{text} is printed as {parent}");
        assert_eq!(parent.to_string().parse(), Ok(parent));
    }
    if text.starts_with("00-") {
        printed_as_parsed::<TraceParent>(text);
    }
    if let Ok(address) = text.parse::<Address>() {
        assert_eq!(format!("{}://{}", address.scheme(), address.rest()), text);
        assert!(text.len() <= 256);
    }
}

fn printed_as_parsed<T: FromStr + Display + Debug + PartialEq>(text: &str) {
    if let Ok(parsed) = text.parse::<T>() {
        let printed = parsed.to_string();
        assert!(printed.eq_ignore_ascii_case(text) || printed.len() < text.len(), "{text} is printed as {printed}");
        assert_eq!(printed.parse::<T>().ok(), Some(parsed));
    }
}
