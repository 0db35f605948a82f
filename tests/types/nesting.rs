//! A nested value arrives or is refused, however much stack each of its levels takes.
//!
//! That depends on the profile. The levels are largest with `--config profile.dev.package.actor-wire.debug-assertions=false`.

use std::{hint::black_box, mem, thread};

use distributed_actor::system::{Codec, DecodeContext, EncodeBuffer, Postcard};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

/// The stack of a thread of tokio.
const STACK: usize = 2 << 20;

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged {
    Leaf { value: u64 },
    Not { inner: Box<Tagged> },
    All { of: Vec<Tagged> },
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Pairs {
    End(u8),
    Pair(u8, Box<Pairs>),
}

/// Takes this many bytes of stack to write and to read, as a type with many fields does without optimization.
struct Large<T, const WRITING: usize, const READING: usize>(Box<T>);

impl<T: Serialize, const WRITING: usize, const READING: usize> Serialize for Large<T, WRITING, READING> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let frame = [0_u8; WRITING];
        let written = self.0.serialize(serializer);
        black_box(&frame);
        written
    }
}

impl<'de, T: Deserialize<'de>, const WRITING: usize, const READING: usize> Deserialize<'de>
    for Large<T, WRITING, READING>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let frame = [0_u8; READING];
        let read = Box::deserialize(deserializer);
        black_box(&frame);
        read.map(Self)
    }
}

#[derive(Serialize, Deserialize)]
struct Chain<const WRITING: usize, const READING: usize> {
    next: Option<Large<Self, WRITING, READING>>,
}

#[derive(Serialize, Deserialize)]
struct NamedChain<const WRITING: usize, const READING: usize> {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next: Option<Large<Self, WRITING, READING>>,
}

#[derive(Serialize, Deserialize)]
enum Tree<const WRITING: usize, const READING: usize> {
    Leaf,
    Branch(Large<Self, WRITING, READING>),
}

/// Wraps `leaf` this many times, and sends the result on a thread with a usual stack.
fn send<T: Serialize + DeserializeOwned + Send + 'static>(
    depth: usize,
    leaf: T,
    wrap: fn(Box<T>) -> T,
) -> Result<(), String> {
    let sending = move || {
        let value = (0..depth).fold(leaf, |inner, _| wrap(Box::new(inner)));
        let mut out = EncodeBuffer::new();
        let encoded = Postcard::encode(&value, &mut out);
        // Dropping it could overflow the stack.
        mem::forget(value);
        encoded.map_err(|error| error.to_string())?;
        let decoded = <Postcard as Codec<T>>::decode(&mut out.into_bytes(), &DecodeContext::new(()));
        decoded.map(drop).map_err(|error| error.to_string())
    };
    thread::Builder::new().stack_size(STACK).spawn(sending).unwrap().join().unwrap()
}

/// Returns the result for each type whose levels are this large.
fn send_large<const WRITING: usize, const READING: usize>(depth: usize) -> [Result<(), String>; 3] {
    [
        send(depth, Chain::<WRITING, READING> { next: None }, |inner| Chain { next: Some(Large(inner)) }),
        send(depth, NamedChain::<WRITING, READING> { next: None }, |inner| NamedChain { next: Some(Large(inner)) }),
        send(depth, Tree::<WRITING, READING>::Leaf, |inner| Tree::Branch(Large(inner))),
    ]
}

fn assert_too_deep(result: Result<(), String>) {
    let error = result.unwrap_err();
    assert!(error.contains("nested too deeply"), "{error}");
}

#[test]
fn a_tagged_enum_that_is_nested_60_deep_arrives() {
    send(60, Tagged::Leaf { value: 1 }, |inner| Tagged::Not { inner }).unwrap();
    send(60, Tagged::Leaf { value: 1 }, |inner| Tagged::All { of: vec![*inner] }).unwrap();
}

#[test]
fn a_tagged_or_untagged_enum_of_any_depth_is_refused() {
    for depth in [300, 1000, 100_000] {
        assert_too_deep(send(depth, Tagged::Leaf { value: 1 }, |inner| Tagged::Not { inner }));
        assert_too_deep(send(depth, Tagged::Leaf { value: 1 }, |inner| Tagged::All { of: vec![*inner] }));
        assert_too_deep(send(depth, Pairs::End(1), |inner| Pairs::Pair(1, inner)));
    }
}

#[test]
fn a_value_with_large_levels_is_refused_before_it_overflows_the_stack() {
    const LARGE: usize = 36 << 10;
    // On Windows, a value may take half as much stack.
    const FITTING: usize = if cfg!(windows) { 10 } else { 20 };
    for send_all in [send_large::<LARGE, 0>, send_large::<0, LARGE>] {
        send_all(FITTING).into_iter().for_each(Result::unwrap);
        for depth in [62, 100, 1000] {
            send_all(depth).into_iter().for_each(assert_too_deep);
        }
    }
}
