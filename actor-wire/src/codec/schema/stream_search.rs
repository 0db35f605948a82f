//! Searches the structure of a type for a stream, without making a value of it.
//!
//! Local calls need this, and a trace would not do for them: it makes up whole values, whose conversions and `Drop` may
//! have effects. Each run of this search follows one way into the type, and unwinds at its end. An error would
//! not do: a lenient type replaces it with a default value, or tries again.

use std::{
    any::type_name,
    collections::HashSet,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

use serde::{Serialize, de::DeserializeOwned};

use super::{Shape, trace::panic_hook};
use crate::codec::{
    erased::{UseSlot, with_slot},
    named::Token,
    postcard::Fault,
    source::{Entered, Following, Name, Parts, Source, Type, Want},
};

/// The maximum number of ways into one type.
const RUNS_MAX: usize = 100_000;

// The search tells only these kinds of places apart.
const SEARCHED: u32 = 0;
/// The fields of a variant, which share the type of their enum.
const IN_VARIANT: u32 = 1;
/// An element of a tuple or the key of a map, which has to be read to reach the part behind it.
const SKIPPED: u32 = 2;

/// The type of a parameter.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct ParameterType(Option<fn(UseSlot<'_>)>);

impl ParameterType {
    /// A type whose codec does not show its structure.
    pub(in crate::codec) const OPAQUE: Self = Self(None);

    pub(in crate::codec) const fn of<T: Serialize + DeserializeOwned>() -> Self {
        Self(Some(with_slot::<T>))
    }

    /// Returns whether the type has a place for a stream. `None` if none was found, but some parts stay hidden.
    #[must_use]
    pub fn can_hold_stream(self) -> Option<bool> {
        if !cfg!(panic = "unwind") {
            return None;
        }
        let with_slot = self.0?;
        let _quiet = panic_hook::quiet("a parameter");
        let mut search = Search::default();
        let mut has_hidden_parts = false;
        for _ in 0..RUNS_MAX {
            let ended = catch_unwind(AssertUnwindSafe(|| with_slot(&mut |slot| drop(slot.fill(&mut search)))));
            match ended.as_ref().err().and_then(|payload| payload.downcast_ref()) {
                Some(End::Stream) => return Some(true),
                Some(End::Nothing) => {}
                // A type that has ended the run by itself has not shown the rest of the way.
                Some(End::Hidden) | None => has_hidden_parts = true,
            }
            if !search.take_next_way() {
                return if has_hidden_parts { None } else { Some(false) };
            }
        }
        None
    }
}

#[derive(Default)]
struct Search {
    /// The way of the present run, from the outside in.
    way: Vec<Fork>,
    /// How many forks that run has passed.
    depth: usize,
    /// The types that were entered, each with its name for serde. So a type that contains itself is searched once.
    seen: HashSet<(&'static str, &'static str)>,
}

/// What a run finds at the end of its way.
enum End {
    Stream,
    Nothing,
    Hidden,
}

/// Ends the run. This does not call the panic hook.
fn end(found: End) -> ! {
    resume_unwind(Box::new(found))
}

/// A value with `count` parts, and the part that is searched.
struct Fork {
    part: usize,
    count: usize,
}

impl Search {
    /// Returns which part of a value this run searches. Ends the run if there is nothing new in the value.
    fn choose(&mut self, at: u32, parts: &Parts<'_>, count: usize) -> usize {
        if self.depth == self.way.len() {
            let is_new = at == IN_VARIANT || self.seen.insert((parts.ty.name, parts.name));
            if !is_new || count == 0 {
                end(End::Nothing);
            }
            self.way.push(Fork { part: 0, count });
        }
        let part = self.way[self.depth].part;
        self.depth += 1;
        part
    }

    /// Prepares the next run. Returns `false` if all ways were taken.
    fn take_next_way(&mut self) -> bool {
        self.depth = 0;
        while let Some(Fork { part, count }) = self.way.pop() {
            if part + 1 < count {
                self.way.push(Fork { part: part + 1, count });
                return true;
            }
        }
        false
    }
}

/// `Parts::value` holds the position of the part that is searched.
impl<'de> Source<'de> for Search {
    fn enter(&mut self, _: u32, _: Type) -> Result<Entered, Fault> {
        Ok(Entered::at(SEARCHED))
    }

    fn leave(&mut self, _: Entered, _: bool) -> Result<(), Fault> {
        Ok(())
    }

    fn scalar(&mut self, at: u32, want: Want) -> Result<Token<'de>, Fault> {
        match want {
            Want::Simple(_) if at != SKIPPED => end(End::Nothing),
            Want::Simple(Shape::String) => Ok(Token::Text("")),
            Want::Simple(Shape::Bool) => Ok(Token::Bool(false)),
            Want::Simple(_) => Ok(Token::U8(0)),
            _ => end(End::Hidden),
        }
    }

    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        let (token, count) = match parts.want {
            Want::Any | Want::Ignored | Want::Identifier | Want::Simple(_) => end(End::Hidden),
            Want::Bytes => end(End::Nothing),
            Want::Option | Want::Newtype => (Token::Some, 1),
            Want::List => (Token::List, 1),
            Want::Map => (Token::Map, 2),
            Want::Tuple | Want::TupleStruct => (Token::List, parts.length),
            Want::Struct | Want::StructVariant | Want::Enum => (Token::Map, parts.members.len()),
        };
        parts.value = self.choose(at, parts, count) as u32;
        parts.inner = Entered::at(SEARCHED);
        Ok(token)
    }

    fn close(&mut self, _: &mut Parts<'de>, _: bool) -> Result<(), Fault> {
        Ok(())
    }

    fn element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Option<Entered>, Fault> {
        let position = parts.position as u32;
        parts.position += 1;
        if position == parts.value {
            Ok(Some(Entered::at(SEARCHED)))
        } else if position < parts.value && is_primitive(ty) {
            Ok(Some(Entered::at(SKIPPED)))
        } else {
            end(End::Hidden)
        }
    }

    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        if parts.is_over {
            end(End::Hidden);
        }
        parts.is_over = true;
        self.variant(parts).map(Some)
    }

    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault> {
        let Some(name) = parts.members.get(parts.value as usize) else { end(End::Hidden) };
        Ok(Name::Text(name))
    }

    fn value(&mut self, _: &mut Parts<'de>, _: Type) -> Result<Entered, Fault> {
        Ok(Entered::at(SEARCHED))
    }

    fn content(&mut self, _: &mut Parts<'de>) -> Result<u32, Fault> {
        Ok(IN_VARIANT)
    }

    fn no_content(&mut self, _: &mut Parts<'de>) -> Result<(), Fault> {
        end(End::Nothing)
    }

    fn follows(&mut self, _: u32, _: Type) -> Result<Following, Fault> {
        end(End::Stream)
    }

    fn is_readable(&self) -> bool {
        false
    }
}

/// Returns `true` for the types whose values can be made without running any code of the user.
fn is_primitive(ty: Type) -> bool {
    macro_rules! names {
        ($($ty:ty)*) => { [$(type_name::<$ty>()),*] };
    }
    names!(String bool u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize f32 f64).contains(&ty.name)
}
