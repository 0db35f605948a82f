//! What the `Deserialize` of a type expects, in a form that the serializer can check while it writes.
//!
//! The compact encoding has no names, so it is read correctly only if `Serialize` writes what `Deserialize` asks for, in
//! the same order. The kinds and names that a struct writes add up to a signature. For most types that is a constant to
//! the compiler, which leaves one comparison for each struct.
//!
//! A plan follows from its type alone. Its atomics only save the time of looking a signature or a name up again.
//!
//! If a value is not written as the plan expects, the sender reads it back (`choice.rs`).

use std::{
    any::TypeId,
    cell::Cell,
    collections::{BTreeMap, HashMap},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use crate::{
    codec::{
        DecodeContext, Member, Schema, Shape,
        erased::UserType,
        schema::{Quirk, trace_for_writing},
        stack::{SHALLOW, UNMEASURED},
        trial::Trial,
    },
    lock::lock,
};

/// The number of ways to name the fields of a struct with aliases that are known.
const SIGNATURES_MAX: usize = 1024;

/// What a value is written as. Each kind has a bit of its own.
pub(super) type Kind = u32;

pub(super) mod kind {
    macro_rules! bits {
        ($($name:ident $bit:literal)*) => { $(pub(crate) const $name: u32 = 1 << $bit;)* };
    }
    bits!(UNIT 0 BOOL 1 U8 2 U16 3 U32 4 U64 5 U128 6 I8 7 I16 8 I32 9 I64 10 I128 11 F32 12 F64 13 CHAR 14 TEXT 15);
    bits!(BYTES 16 OPTION 17 LIST 18 MAP 19 TUPLE 20 STRUCT 21 ENUM 22);

    /// Returns the number of bytes that a number of this kind takes at least, or 0 for other kinds.
    pub(crate) fn usual_length(kind: u32) -> usize {
        match kind {
            F64 => 8,
            F32 => 4,
            BOOL..=I128 => 1,
            _ => 0,
        }
    }
}

/// One place in a type.
pub(super) struct Plan {
    /// 0 if nothing is known.
    pub(super) kind: Kind,
    /// The content of an option, the element of a list, the key and the value of a map, fields, or variants.
    pub(super) parts: &'static [Plan],
    /// The signature that the fields of a struct or a tuple are known to be read with.
    pub(super) signature: AtomicU64,
    /// The signatures that they may have, with each alias. There are none if their visitor is not derived: it may read a
    /// list of fields in any way, so each value is read back.
    signatures: &'static [u64],
    /// `true` if they have the form of a `SocketAddrV6`, in which serde leaves out the scope.
    pub(super) is_socket_address: bool,
    /// `true` if a value with fields or variants has to measure the stack here: the place is deep, or should have no parts.
    pub(super) measures_stack: bool,
    /// The hashes of the names by which the variant is read, if this is the content of one.
    names: &'static [u64],
    /// The [`address`] of a text with such a hash.
    variant_address: AtomicU64,
}

pub(super) static UNKNOWN: Plan = Plan::leaf(0);
/// For the options and lists among the plain types, whose own kind is not checked.
pub(super) static OF_TEXT: Plan = Plan { parts: &TEXT, ..Plan::leaf(0) };
pub(super) static OF_U64: Plan = Plan { parts: &U64, ..Plan::leaf(0) };
static TEXT: [Plan; 1] = [Plan::leaf(kind::TEXT)];
static U64: [Plan; 1] = [Plan::leaf(kind::U64)];

/// What is known of a type.
struct TypePlan {
    plan: Plan,
    /// The parts of the structure that hold for every value.
    schema: Schema,
    takes_no_bytes: bool,
    /// `true` if references could be made up, which shows what follows them in tuples.
    had_system: bool,
}

static PLANS: Mutex<BTreeMap<TypeId, &'static TypePlan>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// The plans that this thread has used recently, so that most values need no lock.
    static RECENT: [Cell<Option<(TypeId, &'static TypePlan)>>; 64] = const { [const { Cell::new(None) }; 64] };
}

impl Plan {
    const fn leaf(kind: Kind) -> Self {
        Self {
            kind,
            parts: &[],
            signature: AtomicU64::new(0),
            signatures: &[],
            is_socket_address: false,
            measures_stack: true,
            names: &[],
            variant_address: AtomicU64::new(0),
        }
    }

    /// Returns the plan of a type, which is made at its first use.
    #[inline(never)]
    pub(super) fn of(ty: UserType) -> &'static Self {
        match recent(ty.id) {
            Some(known) => &known.plan,
            None => &find(ty, None).plan,
        }
    }

    /// Completes the plan of a type with references, for which `context` has the system.
    pub(super) fn complete(ty: UserType, context: &DecodeContext) {
        find(ty, Some(context));
    }

    /// Returns `true` if all values of the type are written as nothing.
    pub(super) fn takes_no_bytes(ty: UserType) -> bool {
        find(ty, None).takes_no_bytes
    }

    /// Returns what another version can know of the type.
    pub(super) fn schema(ty: UserType) -> &'static Schema {
        &find(ty, None).schema
    }

    /// Returns the plan of a field, a variant or an element, or `UNKNOWN` if there is none at this position.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn part(&self, position: usize) -> &'static Self {
        self.parts.get(position).unwrap_or(&UNKNOWN)
    }

    /// Returns `true` if fields with this signature are read correctly, although it is not the expected one.
    pub(super) fn accepts(&self, signature: u64) -> bool {
        let is_possible = self.signatures.contains(&signature);
        // That of a socket address is not remembered, so that each such value is checked for a scope.
        if is_possible && !self.is_socket_address {
            self.signature.store(signature, Ordering::Relaxed);
        }
        is_possible
    }

    /// Returns `true` if this variant was last written with this very text, which saves hashing it.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn was_named(&self, name: &'static str) -> bool {
        self.variant_address.load(Ordering::Relaxed) == address(name)
    }

    /// Returns `true` if this variant is read by the name.
    pub(super) fn is_named(&self, name: &'static str) -> bool {
        let is_expected = self.names.contains(&hash(name));
        // A deep variant is not remembered, so that each one takes the path that measures the stack.
        if is_expected && !self.is_deep() {
            self.variant_address.store(address(name), Ordering::Relaxed);
        }
        is_expected
    }

    fn is_deep(&self) -> bool {
        self.measures_stack && !self.parts.is_empty()
    }
}

/// Returns the place of a type among the recent ones, which is a constant to the compiler.
#[cfg_attr(not(debug_assertions), inline(always))]
fn slot(id: TypeId) -> usize {
    // A `TypeId` shows its bits only to a hasher.
    struct Bits(u64);
    impl std::hash::Hasher for Bits {
        #[cfg_attr(not(debug_assertions), inline(always))]
        fn write_u64(&mut self, bits: u64) {
            self.0 = bits;
        }
        fn write(&mut self, bytes: &[u8]) {
            self.0 = crate::hash::hash_bytes(bytes);
        }
        fn finish(&self) -> u64 {
            self.0
        }
    }
    let mut bits = Bits(0);
    std::hash::Hash::hash(&id, &mut bits);
    bits.0 as usize % 64
}

/// Returns the plan from the cache of the thread or of the process, or else traces the type to make one.
///
/// A plan that was made without a system is replaced once `with_system` provides one.
#[cold]
fn find(ty: UserType, with_system: Option<&DecodeContext>) -> &'static TypePlan {
    let id = ty.id;
    let is_enough = |known: &&TypePlan| known.had_system || with_system.is_none();
    if let Some(known) = recent(id).filter(is_enough) {
        return known;
    }
    let known = lock(&PLANS).get(&id).copied().filter(is_enough);
    let known = known.unwrap_or_else(|| {
        let context = with_system.cloned().unwrap_or_else(|| DecodeContext::new(()));
        let schema = Trial::run(|| context.scope(|| trace_for_writing(ty))).without_tagged_contents();
        let mut plans = lock(&PLANS);
        // Plans are never freed, so only one of several threads makes one.
        let known = plans.get(&id).copied().filter(is_enough).unwrap_or_else(|| {
            let plan = Builder { schema: &schema, parts: HashMap::new() }.plan(0, 0);
            Box::leak(Box::new(TypePlan {
                plan,
                takes_no_bytes: schema.takes_no_bytes(),
                had_system: with_system.is_some(),
                schema,
            }))
        });
        plans.insert(id, known);
        known
    });
    RECENT.with(|recent| {
        if let Some(slot) = recent.get(slot(id)) {
            slot.set(Some((id, known)));
        }
    });
    known
}

/// Returns the plan of a type if this thread's cache has it.
#[cfg_attr(not(debug_assertions), inline(always))]
fn recent(id: TypeId) -> Option<&'static TypePlan> {
    let (recent, known) = RECENT.with(|recent| recent.get(slot(id)).and_then(Cell::get))?;
    (recent == id).then_some(known)
}

/// Identifies a constant text by its place and its length. Is never 0.
#[cfg_attr(not(debug_assertions), inline(always))]
fn address(name: &'static str) -> u64 {
    name.as_ptr().addr() as u64 ^ (name.len() as u64).rotate_right(8)
}

/// Adds a field to a signature.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn sign(signature: u64, name: u64, kind: Kind) -> u64 {
    (signature.rotate_left(23) ^ name).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(kind.into())
}

/// Returns a hash of a name: of its first and last 16 bytes. It has no loop, so that it is a constant to the compiler.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(in crate::codec) fn hash(name: &str) -> u64 {
    let name = name.as_bytes();
    // The branches infer chunks of 16, 8 and 4 bytes: the longest that the name has.
    let [first, last] = if let (Some(first), Some(last)) = (name.first_chunk(), name.last_chunk()) {
        let fold = |bits: u128| sign(bits as u64, (bits >> 64) as u64, 0);
        [fold(u128::from_le_bytes(*first)), fold(u128::from_le_bytes(*last))]
    } else if let (Some(first), Some(last)) = (name.first_chunk(), name.last_chunk()) {
        [u64::from_le_bytes(*first), u64::from_le_bytes(*last)]
    } else if let (Some(first), Some(last)) = (name.first_chunk(), name.last_chunk()) {
        [u32::from_le_bytes(*first).into(), u32::from_le_bytes(*last).into()]
    } else {
        let byte = |at: usize| name.get(at).copied().unwrap_or(0);
        [u32::from_le_bytes([byte(0), byte(1), byte(2), 1]).into(), 0]
    };
    sign(sign(0, first, name.len() as u32), last, 0)
}

/// Makes a plan for each part of a type at each depth. So writing counts no levels: a deep value runs out of plan.
struct Builder<'a> {
    schema: &'a Schema,
    parts: HashMap<(u32, u32), PlannedParts>,
}

/// The parts of a plan, and its signatures.
type PlannedParts = (&'static [Plan], &'static [u64]);

impl Builder<'_> {
    /// Returns the plan of a node of the schema. Its parts are made once for each depth, and are never freed.
    fn plan(&mut self, node: u32, depth: u32) -> Plan {
        let shape = self.schema.shape(node);
        let inside = depth.saturating_add(1);
        let (kind, parts): (_, Vec<u32>) = match shape {
            _ if depth > SHALLOW || self.schema.has(node, Quirk::AsksSometimes) => return Plan::leaf(0),
            Shape::Newtype(_, inner) => return self.plan(*inner, inside),
            Shape::Option(inner) => (kind::OPTION, vec![*inner]),
            Shape::List(element) => (kind::LIST, vec![*element]),
            Shape::Map(key, value) => (kind::MAP, vec![*key, *value]),
            Shape::Tuple(parts) => (kind::TUPLE, parts.clone()),
            Shape::Struct(_, fields) => (kind::STRUCT, fields.iter().map(Member::node).collect()),
            Shape::Enum(_, variants) => (kind::ENUM, variants.iter().map(Member::node).collect()),
            simple => return Plan::leaf(kind_of(simple)),
        };
        let (parts, signatures) = self.parts.get(&(node, depth)).copied().unwrap_or_else(|| {
            let parts = parts.iter().map(|part| self.plan(*part, inside)).collect::<Vec<_>>().leak();
            if let Shape::Enum(_, variants) = shape {
                for (position, (part, variant)) in parts.iter_mut().zip(variants).enumerate() {
                    let names = self.schema.names_of_variant(node, position).unwrap_or_else(|| vec![variant.name()]);
                    part.names = names.into_iter().map(hash).collect::<Vec<_>>().leak();
                }
            }
            let is_by_hand = self.schema.has(node, Quirk::ByHand);
            let accepted = if is_by_hand { &[][..] } else { &*signatures(shape, parts).leak() };
            let made = (&*parts, accepted);
            self.parts.insert((node, depth), made);
            made
        });
        let is_socket_address = kind == kind::TUPLE && is_socket_address(parts);
        let measures_stack = depth > UNMEASURED;
        Plan { parts, signatures, is_socket_address, measures_stack, ..Plan::leaf(kind) }
    }
}

/// Returns `true` for the fields of an IPv6 address and a port.
fn is_socket_address(fields: &[Plan]) -> bool {
    let is_ip = |ip: &Plan| ip.parts.len() == 16 && ip.parts.iter().all(|part| part.kind == kind::U8);
    matches!(fields, [ip, port] if port.kind == kind::U16 && is_ip(ip))
}

/// Returns the signatures of a struct or a tuple. Which of the names of a field is written is not known.
fn signatures(shape: &Shape, parts: &[Plan]) -> Vec<u64> {
    match shape {
        Shape::Tuple(_) => vec![parts.iter().fold(kind::TUPLE.into(), |so_far, part| sign(so_far, 0, part.kind))],
        Shape::Struct(_, fields) => {
            fields.iter().zip(parts).fold(vec![kind::STRUCT.into()], |so_far, (field, part)| {
                let with = |so_far| field.names().map(move |name| sign(so_far, hash(name), part.kind));
                so_far.into_iter().flat_map(with).take(SIGNATURES_MAX).collect()
            })
        }
        _ => Vec::new(),
    }
}

fn kind_of(simple: &Shape) -> Kind {
    match simple {
        Shape::Unit | Shape::Follows(_) => kind::UNIT,
        Shape::Bool => kind::BOOL,
        Shape::U8 => kind::U8,
        Shape::U16 => kind::U16,
        Shape::U32 => kind::U32,
        Shape::U64 => kind::U64,
        Shape::U128 => kind::U128,
        Shape::I8 => kind::I8,
        Shape::I16 => kind::I16,
        Shape::I32 => kind::I32,
        Shape::I64 => kind::I64,
        Shape::I128 => kind::I128,
        Shape::F32 => kind::F32,
        Shape::F64 => kind::F64,
        Shape::Char => kind::CHAR,
        Shape::String => kind::TEXT,
        Shape::Bytes => kind::BYTES,
        _ => 0,
    }
}
