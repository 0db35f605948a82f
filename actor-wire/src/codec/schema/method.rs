//! The types of whole methods, and how the values of another version of a method are read.

use std::{
    any::{Any, type_name},
    cell::Cell,
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    Mismatch, Schema,
    compare::{Chance, Cure, compare},
    notes::Note,
    shape::Shape,
};
use crate::{
    Arguments, DecodeContext, DecodeLimits, MethodInfo, NameTable, Reply, Trial,
    assumptions::type_names,
    catch_panic,
    codec::{CodecError, postcard::deserialize},
    hash::hash_bytes,
    lock::lock,
};

/// The types of a method, which are described when another node needs to know them.
///
/// Every node sends the [`structure`](Self::structure) of a method with its name. If two nodes have different ones, they
/// exchange their [`schema`](Self::schema)s.
#[derive(Clone, Copy)]
pub struct MethodTypes {
    describe: fn(with_defaults: bool) -> MethodSchema,
    error: &'static ErrorParts,
}

/// What is known of the type of a method's error. It is behind a pointer, because each call copies its `MethodTypes`.
struct ErrorParts {
    name: fn() -> &'static str,
    /// Set if the error's code depends on its value.
    decode: Option<DecodeError>,
}

type DecodeError = fn(Bytes, &DecodeContext) -> Option<Box<dyn Any>>;

impl ErrorParts {
    const fn of<Q, M: Described<Q>>() -> Self {
        let decode: Option<DecodeError> =
            if M::INFO.error_rules().code.is_some() { Some(decode_error::<Q, M::Reply>) } else { None };
        Self { name: type_name::<<M::Reply as Reply<Q>>::Error>, decode }
    }
}

fn decode_error<Q, R: Reply<Q>>(mut body: Bytes, context: &DecodeContext) -> Option<Box<dyn Any>> {
    // Without `ok` and `map`, which would be compiled for each type.
    match R::decode_error(&mut body, context) {
        Ok(error) => Some(Box::new(error)),
        Err(_) => None,
    }
}

/// The structures that were found out in this process, by the addresses of the functions that describe them.
static STRUCTURES: Mutex<BTreeMap<usize, Known>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Copy)]
struct Known {
    types: MethodTypes,
    structure: u64,
    /// The structure of the results alone.
    results: u64,
    has_flat_arguments: bool,
}

thread_local! {
    /// The addresses and structures that this thread has used recently, so that most calls need no lock.
    static RECENT: [Cell<(usize, u64)>; 64] = const { [const { Cell::new((0, 0)) }; 64] };
}

impl MethodTypes {
    #[doc(hidden)]
    pub const fn of<Q, M: Described<Q>>() -> Self {
        Self { describe: MethodSchema::of::<Q, M>, error: &const { ErrorParts::of::<Q, M>() } }
    }

    /// Returns the name of the method's own error type.
    #[doc(hidden)]
    #[must_use]
    pub fn error_name(self) -> &'static str {
        (self.error.name)()
    }

    /// Returns a copy of the method's own error, if its code depends on its value. The references and streams in it are inert.
    #[doc(hidden)]
    #[must_use]
    pub fn error_for_code(self, body: &Bytes, context: &DecodeContext) -> Option<Box<dyn Any>> {
        let decode = self.error.decode?;
        let names = NameTable::at_end_of(body);
        catch_panic(|| Trial::run(|| NameTable::scope(names.as_ref(), || decode(body.clone(), context)))).ok()?
    }

    /// Stands for the types of a method that no other node can call.
    #[doc(hidden)]
    pub const UNDESCRIBED: Self = Self {
        describe: |_| {
            let value = Schema::opaque::<()>();
            let error = Schema::opaque::<()>();
            MethodSchema { method: "".into(), parameters: Vec::new(), value, error }
        },
        error: &ErrorParts { name: type_name::<()>, decode: None },
    };

    /// Returns a hash of the method's name and the structure of all parameters and results. It is never 0.
    ///
    /// The first call for a method takes some microseconds: it calls the types' `Deserialize` with made-up values, in a
    /// scope of `context`.
    #[must_use]
    #[inline]
    pub fn structure(self, context: &DecodeContext) -> u64 {
        let address = self.describe as usize;
        RECENT.with(|recent| {
            let slot = &recent[(address >> 4) % recent.len()];
            let (known, structure) = slot.get();
            if known == address {
                return structure;
            }
            let structure = self.find_out(context).structure;
            slot.set((address, structure));
            structure
        })
    }

    /// Returns a hash of the structure of the method's value and of its error.
    #[doc(hidden)]
    pub fn structure_of_results(self, context: &DecodeContext) -> u64 {
        self.find_out(context).results
    }

    /// Returns `true` if the arguments take about as long to decode as to copy: they have no lists or maps, but for a
    /// whole argument that is a list of bytes.
    #[doc(hidden)]
    pub fn has_flat_arguments(self, context: &DecodeContext) -> bool {
        self.find_out(context).has_flat_arguments
    }

    /// Returns what is known of the method, and traces its types the first time. The lock is not held while user code runs.
    fn find_out(self, context: &DecodeContext) -> Known {
        let address = self.describe as usize;
        let structures = || lock(&STRUCTURES);
        if let Some(known) = structures().get(&address) {
            return *known;
        }
        let with_defaults = false;
        let schema = context.scope(|| (self.describe)(with_defaults));
        let results = postcard::to_vec(&(&schema.value, &schema.error)).unwrap_or_default();
        let mut bytes = postcard::to_vec(&schema).unwrap_or_default();
        let values = schema.parameters().map(|(_, value)| value).chain([&schema.value, &schema.error]);
        bytes.extend(values.filter_map(Schema::outline).flat_map(u64::to_le_bytes));
        let structure = hash_bytes(&bytes).max(1);
        let has_flat_arguments = schema.parameters().all(|(_, value)| value.is_flat());
        let results = hash_bytes(&results);
        let known = Known { types: self, structure, results, has_flat_arguments };
        structures().insert(address, known);
        known
    }

    /// Returns `true` if both describe the same method with the same types. Two descriptions of the same method may still
    /// count as different.
    #[must_use]
    #[inline]
    pub fn is(self, other: Self) -> bool {
        self.describe as usize == other.describe as usize
    }

    /// Finds the method that has this structure in this process, if it was asked for before.
    #[must_use]
    pub fn with_structure(structure: u64) -> Option<Self> {
        let structures = lock(&STRUCTURES);
        structures.values().find(|known| known.structure == structure).map(|known| known.types)
    }

    /// Describes the types, and which of their fields have defaults.
    #[must_use]
    pub fn schema(self, context: &DecodeContext) -> MethodSchema {
        let with_defaults = true;
        context.scope(|| (self.describe)(with_defaults))
    }
}

impl fmt::Debug for MethodTypes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MethodTypes")
    }
}

/// The structure of the parameters and results of one version of a method.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MethodSchema {
    pub(super) method: Box<str>,
    /// The names and types of the parameters.
    pub(super) parameters: Vec<(Box<str>, Schema)>,
    pub(super) value: Schema,
    pub(super) error: Schema,
}

/// The structures in which another version of a method writes its results. `None` stands for the same as here.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Results {
    /// The method's value.
    pub value: Option<Arc<Schema>>,
    /// The method's own error.
    pub error: Option<Arc<Schema>>,
}

impl Results {
    /// Returns the structures by which only results with names can be read.
    #[must_use]
    pub fn unknown() -> Self {
        let unknown = Some(Arc::new(Schema::opaque::<()>()));
        Self { value: unknown.clone(), error: unknown }
    }
}

impl MethodSchema {
    fn of<Q, M: Described<Q>>(with_defaults: bool) -> Self {
        let method = if let Some(instance) = M::INSTANCE { instance() } else { M::INFO };
        Self::new(method, M::Args::schemas(with_defaults), M::Reply::schemas(with_defaults))
    }

    fn new(method: &MethodInfo, parameters: Vec<Schema>, [value, error]: [Schema; 2]) -> Self {
        let names = method.parameters().iter().map(|parameter| parameter.name).chain(std::iter::repeat(""));
        let parameters = names.map(Into::into).zip(parameters).collect();
        Self { method: method.name().into(), parameters, value, error }
    }

    /// Returns the name and the type of each parameter.
    pub fn parameters(&self) -> impl Iterator<Item = (&str, &Schema)> {
        self.parameters.iter().map(|(name, schema)| (&**name, schema))
    }

    /// Returns the type of the method's value.
    #[must_use]
    pub fn value(&self) -> &Schema {
        &self.value
    }

    /// Returns the type of the method's own error. That of a method without one is opaque.
    #[must_use]
    pub fn error(&self) -> &Schema {
        &self.error
    }

    /// Encodes the schema for another node.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut schema = self.clone();
        for value in schema.values_mut() {
            value.append_notes();
        }
        // It consists of names and numbers, so encoding it cannot fail.
        postcard::to_vec(&schema).unwrap_or_default()
    }

    fn values_mut(&mut self) -> impl Iterator<Item = &mut Schema> {
        self.parameters.iter_mut().map(|(_, value)| value).chain([&mut self.value, &mut self.error])
    }

    /// Decodes the schema of another node.
    ///
    /// # Errors
    /// If it is not a schema, or refers to parts that it does not have.
    pub fn from_bytes(mut bytes: Bytes) -> Result<Self, CodecError> {
        let mut schema: Self = deserialize(&mut bytes, &DecodeLimits::default(), None)?;
        for value in schema.values_mut() {
            value.take_notes();
        }
        if bytes.is_empty() && schema.values_mut().all(|value| value.is_valid()) {
            Ok(schema)
        } else {
            Err(CodecError::new("the schema contradicts itself"))
        }
    }

    /// Compares this version of a method with that of a caller, which must have come from [`MethodTypes::schema`].
    ///
    /// Returns the structure in which the caller writes each parameter, for [`DecodeContext::with_written`]. `None`
    /// stands for the same as here.
    ///
    /// [`DecodeContext::with_written`]: crate::DecodeContext::with_written
    ///
    /// # Errors
    /// If this program cannot read the caller's arguments, or the caller cannot read the results.
    pub fn accept(&self, caller: &Self) -> Result<Vec<Option<Arc<Schema>>>, Mismatch> {
        caller.results(self, Chance::Last).map_err(Mismatch::in_result)?;
        self.arguments(caller, Chance::NotLast)
    }

    /// Compares this version of a method with the one in which a post has stored its arguments.
    ///
    /// # Errors
    /// If this program cannot read the caller's arguments.
    pub fn accept_arguments(&self, caller: &Self) -> Result<Vec<Option<Arc<Schema>>>, Mismatch> {
        self.arguments(caller, Chance::NotLast)
    }

    /// Notes that the arguments' fields of this name were removed on purpose, so that a reader does not take them for
    /// renamed ones.
    pub fn note_removed(&mut self, field: &str) {
        for (_, parameter) in &mut self.parameters {
            if let Some(notes) = &mut parameter.notes {
                notes.push((0, Note::Removed(field.into())));
            }
        }
    }

    pub(super) fn arguments(&self, caller: &Self, chance: Chance) -> Result<Vec<Option<Arc<Schema>>>, Mismatch> {
        let parameters = self.parameters.iter().enumerate();
        parameters.map(|(index, (name, ours))| self.parameter(index, name, ours, caller, chance)).collect()
    }

    /// Compares the parameter at `index` with the caller's. Returns how the caller writes it, or `None` if that is as here.
    fn parameter(
        &self,
        index: usize,
        name: &str,
        ours: &Schema,
        caller: &Self,
        chance: Chance,
    ) -> Result<Option<Arc<Schema>>, Mismatch> {
        let has = |schema: &Self, name: &str| schema.parameters.iter().any(|(known, _)| **known == *name);
        // For a parameter that the caller does not send, a schema without nodes reads as `None`.
        let Some((their_name, theirs)) = caller.parameters.get(index) else {
            return match ours.shape(0) {
                Shape::Option(_) => Ok(Some(Arc::new(Schema::of(Vec::new())))),
                Shape::Opaque(ty) if type_names::is_instance_of(ty, "Option") && ours.notes.is_some() => {
                    Ok(Some(Arc::new(Schema::of(Vec::new()))))
                }
                // As if the peer sent it without its fields, which then need defaults.
                Shape::Struct(of_type, _) => {
                    let without_fields = Schema::of(vec![Shape::Struct(of_type.clone(), Vec::new())]);
                    written(&without_fields, ours, name, chance)
                }
                _ => {
                    let why = "the peer does not send this parameter, and it is neither an `Option` nor a struct";
                    Err(Mismatch::new(name, why).cured_by(Cure::OptionalParameter))
                }
            };
        };
        // A parameter may get another name. But two that have changed places would be taken for each other.
        if **their_name != *name && (has(caller, name) || has(self, their_name)) {
            let why = format!("the peer sends `{their_name}` in its place");
            return Err(Mismatch::new(name, why).cured_by(Cure::KeepOrder));
        }
        written(theirs, ours, name, chance)
    }

    /// Returns the structures in which another version of the method writes its results.
    ///
    /// # Errors
    /// If this program cannot read them.
    pub fn results_of(&self, callee: &Self) -> Result<Results, Mismatch> {
        self.results(callee, Chance::NotLast)
    }

    /// Does what [`results_of`](Self::results_of) does for a stored value, or else for a stored error.
    ///
    /// # Errors
    /// If this program cannot read it.
    #[doc(hidden)]
    pub fn result_of(&self, callee: &Self, is_value: bool) -> Result<Option<Arc<Schema>>, Mismatch> {
        if is_value {
            written(&callee.value, &self.value, "the result", Chance::Stored)
        } else {
            written(&callee.error, &self.error, "the error", Chance::Stored)
        }
    }

    pub(super) fn results(&self, callee: &Self, chance: Chance) -> Result<Results, Mismatch> {
        Ok(Results {
            value: written(&callee.value, &self.value, "the result", chance)?,
            error: written(&callee.error, &self.error, "the error", chance)?,
        })
    }
}

/// Returns the schema by which the peer's value is read, or `None` if both versions write it alike.
fn written(theirs: &Schema, ours: &Schema, path: &str, chance: Chance) -> Result<Option<Arc<Schema>>, Mismatch> {
    Ok(compare(theirs, ours, path, chance)?.map(Arc::new))
}

/// A method or a constructor.
#[doc(hidden)]
pub trait Described<Q> {
    const INFO: &'static MethodInfo;
    /// Returns the description that replaces `INFO`, for a method of a generic protocol.
    const INSTANCE: Option<fn() -> &'static MethodInfo> = None;
    type Args: Arguments<Q>;
    type Reply: Reply<Q>;
}
