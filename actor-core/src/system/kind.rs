//! The kinds of entities: the names of their types, under which they are stored and found, and their states.

use std::{
    any::{TypeId, type_name},
    collections::BTreeMap,
    marker::PhantomData,
    sync::Mutex,
};

use actor_wire::{assumptions::type_names, fixed_names::fixed_name};
use serde::{Serialize, de::DeserializeOwned};

use crate::{DistributedActor, Schema};

/// Returns the name under which entities of type `A` are stored.
///
/// This is the name in `#[distributed_actor(name = "..")]`, or else the name of the type without its module. So a type
/// can move to another module. The arguments of a generic type follow, also without their modules: `Cell<String>`.
#[must_use]
pub fn kind_of<A: DistributedActor>() -> &'static str {
    static COMPOSED: Mutex<BTreeMap<TypeId, &str>> = Mutex::new(BTreeMap::new());
    let name = name_in_methods::<A>().or(A::__NAME);
    if let Some(name) = name
        && !A::__IS_GENERIC
    {
        return name;
    }
    let mut composed = actor_wire::lock(&COMPOSED);
    composed.entry(TypeId::of::<A>()).or_insert_with(|| type_names::entity_kind(type_name::<A>(), name).leak())
}

/// Returns the kind under which version 0.1.0 has stored `A`, if that is another one: for generic types, and for types
/// without methods of their own.
#[doc(hidden)]
#[must_use]
pub fn former_kind_of<A: DistributedActor>() -> Option<&'static str> {
    Some(name_in_methods::<A>().unwrap_or_else(fixed_name::<A>)).filter(|former| *former != kind_of::<A>())
}

/// Returns the name of the actor in the names of its own methods, or `None` if it has none. A method is named
/// `module::Actor::method`, which gives `Actor`. Any other prefix was chosen by the user, and is returned whole.
fn name_in_methods<A: DistributedActor>() -> Option<&'static str> {
    let infos = || A::METHODS.iter().map(|entry| entry.info());
    let given = infos().find_map(|info| {
        let prefix = info.name().strip_suffix(info.method_with_types())?.strip_suffix("::")?;
        let is_default =
            prefix.strip_suffix(info.actor()).is_some_and(|rest| rest.strip_suffix("::") == Some(info.module()));
        if is_default { None } else { Some(prefix) }
    });
    given.or_else(|| infos().map(|info| info.actor()).next())
}

/// How an entity is stored.
#[derive(Debug, Clone, Copy)]
pub struct StoredType {
    /// Returns the name under which it is stored.
    pub kind: fn() -> &'static str,
    /// Returns the structure of its state.
    pub state: fn() -> Schema,
}

/// Tells whether the actor `A` has serde's traits, with [`NotStored`] in scope.
///
/// The inherent constant exists only if it has them, and takes precedence over the trait's.
#[derive(Debug)]
pub struct MaybeStored<A>(PhantomData<A>);

impl<A: DistributedActor + Serialize + DeserializeOwned> MaybeStored<A> {
    /// The actor can be an entity.
    pub const STORED: Option<StoredType> = Some(StoredType { kind: kind_of::<A>, state: Schema::of_state::<A> });
}

/// See [`MaybeStored`].
pub trait NotStored {
    /// The actor cannot be an entity.
    const STORED: Option<StoredType> = None;
}

impl<A> NotStored for MaybeStored<A> {}
