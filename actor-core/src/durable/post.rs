//! Posted calls as data, which an entity saves with its state. For crates that keep actors in a store.

use std::{
    any::TypeId,
    borrow::Cow,
    collections::BTreeMap,
    fmt,
    sync::{Arc, PoisonError, RwLock},
    time::SystemTime,
};

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{DecodeContext, MethodInfo, MethodTypes, PostMark, PostNumber, Shape, SystemError};
#[cfg(feature = "entities")]
use crate::{MethodSchema, call::arguments::Written};

/// The receiver of a post, by a name that outlives every process.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PostAddress(Arc<str>);

impl PostAddress {
    /// Returns the address of an entity.
    #[must_use]
    pub fn entity(kind: &str, key: &str) -> Self {
        Self([kind, key].join("\0").into())
    }

    /// Returns the address of the actor that is registered under this name on the sender's node.
    #[must_use]
    pub fn service(name: &str) -> Self {
        Self::entity("", name)
    }

    /// Returns the kind of the entity, or `None` for a service.
    #[must_use]
    pub fn kind(&self) -> Option<&str> {
        self.0.split_once('\0').map(|(kind, _)| kind).filter(|kind| !kind.is_empty())
    }

    /// Returns the key of the entity, or the name of the service.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.split_once('\0').map_or(&self.0, |(_, name)| name)
    }
}

impl fmt::Display for PostAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind() {
            Some(kind) => write!(f, "{kind}/{}", self.name()),
            None => f.write_str(self.name()),
        }
    }
}

impl fmt::Debug for PostAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostAddress({self})")
    }
}

impl Serialize for PostAddress {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for PostAddress {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Self(text.into()))
    }
}

/// One version of a method. It is stored beside encoded values, so that another version can read them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Signature {
    /// Identifies the method and this version of its types: see [`MethodTypes::structure`].
    pub structure: u64,
    /// The hash of the method's name.
    pub hash: u64,
    /// The structure of the results alone.
    #[doc(hidden)]
    pub results: u64,
    name: Bytes,
    schema: Bytes,
    /// Known only of this program's version.
    #[serde(skip)]
    pub(super) returns_stream: bool,
}

impl Signature {
    /// Describes this program's version of a method.
    #[must_use]
    pub fn of(method: &'static MethodInfo, types: MethodTypes, context: &DecodeContext) -> Self {
        static KNOWN: RwLock<BTreeMap<u64, Signature>> = RwLock::new(BTreeMap::new());
        let structure = types.structure(context);
        if let Some(known) = KNOWN.read().unwrap_or_else(PoisonError::into_inner).get(&structure) {
            return known.clone();
        }
        let schema = types.schema(context);
        let mut shapes = schema.value().shapes().iter().chain(schema.error().shapes());
        let returns_stream = shapes.any(|shape| matches!(shape, Shape::Follows(_)));
        // Kept for good, so that clones count no references.
        let schema = Bytes::from_static(schema.to_bytes().leak());
        let name = Bytes::from_static(method.name().as_bytes());
        let results = types.structure_of_results(context);
        let signature = Self { structure, hash: method.hash(), results, name, schema, returns_stream };
        KNOWN.write().unwrap_or_else(PoisonError::into_inner).insert(structure, signature.clone());
        signature
    }

    /// Returns the whole name of the method.
    #[must_use]
    pub fn name(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.name)
    }

    /// Returns how this version writes the arguments, or `None` if `types` are the same. Needs the feature `entities`.
    ///
    /// # Errors
    /// If `types` cannot read them.
    #[cfg(feature = "entities")]
    pub fn written_for(&self, types: MethodTypes, context: &DecodeContext) -> Result<Option<Written>, SystemError> {
        if types.structure(context) == self.structure {
            return Ok(None);
        }
        match types.schema(context).accept_arguments(&self.schema()?) {
            Ok(written) => Ok(Some(written.into())),
            Err(mismatch) if mismatch.cure() == actor_wire::Cure::KeepField => {
                Err(self.bad_arguments(&format_args!("{mismatch}, or name it in `Entities::remove_field`")))
            }
            Err(mismatch) => Err(self.bad_arguments(&mismatch)),
        }
    }

    /// Notes that these fields were removed on purpose, so that no reader of the arguments takes one for a renamed field.
    /// Needs the feature `entities`.
    #[cfg(feature = "entities")]
    pub fn note_removed(&mut self, fields: &[Box<str>]) {
        for field in fields {
            // Most signatures have none of them, and need not be decoded.
            let may_have = !field.is_empty() && self.schema.windows(field.len()).any(|bytes| bytes == field.as_bytes());
            if may_have && let Ok(mut schema) = self.schema() {
                schema.note_removed(field);
                self.schema = schema.to_bytes().into();
            }
        }
    }

    #[cfg(feature = "entities")]
    pub(super) fn schema(&self) -> Result<MethodSchema, SystemError> {
        MethodSchema::from_bytes(self.schema.clone()).map_err(|error| self.bad_arguments(&error))
    }

    #[cfg(feature = "entities")]
    pub(super) fn bad_arguments(&self, why: &dyn fmt::Display) -> SystemError {
        SystemError::BadArguments { method: self.name().into(), why: why.to_string().into() }
    }
}

/// Encoded arguments, or an encoded result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StoredValues {
    /// The method that they belong to.
    pub signature: Signature,
    /// The values, and the names of the entities that they refer to.
    pub bytes: Bytes,
}

/// A call that a method has posted.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Post {
    /// The receiver.
    pub to: PostAddress,
    /// The arguments of the receiver's method.
    pub call: StoredValues,
    /// The arguments of the sender's method that takes the result.
    pub reply: Option<StoredValues>,
    /// The earliest time at which it is sent.
    pub at: Option<SystemTime>,
    /// The type of the arguments, as a tuple.
    pub(super) arguments_type: TypeId,
}

/// What a method has done beside changing its state. It is saved in the same write, or not at all.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Effects {
    /// The calls that the method has posted, in order.
    pub posts: Vec<Post>,
    /// Why a call could not be posted. The method then fails, and changes nothing.
    pub error: Option<SystemError>,
    /// `true` if the entity is to be deleted.
    pub deletes: bool,
    /// When the entity is to be deleted.
    pub expires_at: Option<SystemTime>,
    /// The post that has called the method, and the result if its sender wants that.
    pub arrived: Option<(PostMark, Option<StoredValues>)>,
    /// The post whose result the method has taken.
    pub replied: Option<PostNumber>,
}
