//! The actors that a node itself keeps alive, each with the reasons for it.
//!
//! The node answers the look-up of a service with an id that stands for the name, whichever actor has it. Once a call
//! to that id was refused, the id is no longer valid. So no later call overtakes the refused one, which its caller
//! sends again.

use std::{
    collections::HashMap,
    hash::BuildHasherDefault,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use actor_core::{ActorId, AnyLocal, Permit, SystemError};
use actor_wire::{forms, lock};

use super::{ended_names::EndedNames, table::InstanceHasher};
use crate::node::Node;

/// Names that no actor has lose their numbers when there are more numbers than twice the names, plus this many.
const SPARE_NUMBERS: usize = 64;

#[derive(Default)]
pub(crate) struct KeptActors {
    table: Mutex<KeptTable>,
    /// Number of kept actors. Most nodes keep few, and an actor that ends takes no lock if there are none.
    count: AtomicUsize,
    /// Changed under the lock of `table`.
    pub(crate) ended: EndedNames,
}

#[derive(Default)]
struct KeptTable {
    actors: HashMap<u64, Kept, BuildHasherDefault<InstanceHasher>>,
    /// `None` for a name that is reserved for an actor that is being spawned.
    names: HashMap<String, Option<ActorId>>,
    /// Instance numbers that stand for whichever actor has a name, in both directions.
    numbers: HashMap<String, u64>,
    numbered: HashMap<u64, String, BuildHasherDefault<InstanceHasher>>,
    /// The instances of generic actors that have had a name, by the names of their types, each with its hash.
    instances: HashMap<&'static str, u64>,
    closed: bool,
}

/// An actor, and why it is kept. Dropped without the lock, because this may be the actor's last reference.
struct Kept {
    actor: AnyLocal<Node>,
    /// The names under which it is registered, sorted.
    names: Vec<String>,
    is_retained: bool,
    /// Counts a retained actor towards a limit.
    permit: Option<Permit>,
}

impl KeptActors {
    /// Keeps an actor, and its permit, until it is released. Returns `false` if the node has ended.
    pub(crate) fn retain(&self, instance: u64, actor: &AnyLocal<Node>, mut permit: Option<Permit>) -> bool {
        self.change(|table| {
            if table.closed {
                return false;
            }
            let kept = table.entry(instance, actor);
            kept.is_retained = true;
            if kept.permit.is_none() {
                kept.permit = permit.take();
            }
            true
        })
    }

    /// Undoes `retain`. The permit and the actor are dropped after the table is unlocked.
    pub(crate) fn release(&self, instance: u64) {
        drop(self.change(|table| {
            let kept = table.actors.get_mut(&instance)?;
            kept.is_retained = false;
            Some((kept.permit.take(), table.remove_without_reason(instance)))
        }));
    }

    /// Gives an actor a name. Does nothing if it has that name already.
    pub(crate) fn register(&self, name: &str, id: ActorId, actor: &AnyLocal<Node>) -> Result<(), SystemError> {
        self.change(|table| {
            if table.names.get(name) != Some(&Some(id)) {
                table.reserve(name)?;
                table.name(name, id, actor);
                self.ended.remove(name);
            }
            Ok(())
        })
    }

    /// Reserves a name for an actor that is being spawned.
    pub(crate) fn reserve(&self, name: &str) -> Result<(), SystemError> {
        lock(&self.table).reserve(name)
    }

    /// Registers the actor for which a name was reserved. Fails if the node was closed in the meantime.
    pub(crate) fn redeem(&self, name: &str, id: ActorId, actor: &AnyLocal<Node>) -> Result<(), SystemError> {
        self.change(|table| {
            let is_reserved = table.names.get(name) == Some(&None);
            if !is_reserved {
                return Err(SystemError::ShuttingDown);
            }
            table.name(name, id, actor);
            self.ended.remove(name);
            Ok(())
        })
    }

    /// Frees a reserved name, unless an actor was registered under it.
    pub(crate) fn unreserve(&self, name: &str) {
        let mut table = lock(&self.table);
        if table.names.get(name) == Some(&None) {
            table.names.remove(name);
        }
    }

    /// Removes a name, and returns `true` if an actor had it. A name that is only reserved stays.
    pub(crate) fn unregister(&self, name: &str) -> bool {
        let removed = self.change(|table| {
            self.ended.remove(name);
            let instance = (*table.names.get(name)?)?.instance();
            table.names.remove(name);
            let names = &mut table.actors.get_mut(&instance)?.names;
            if let Ok(place) = names.binary_search_by(|known| known.as_str().cmp(name)) {
                names.remove(place);
            }
            Some(table.remove_without_reason(instance))
        });
        removed.is_some()
    }

    /// Returns the names of all registered actors, by instance number.
    pub(crate) fn names(&self) -> HashMap<u64, Vec<String>> {
        let table = lock(&self.table);
        let named = table.actors.iter().filter(|(_, kept)| !kept.names.is_empty());
        named.map(|(instance, kept)| (*instance, kept.names.clone())).collect()
    }

    /// Returns the actor with this name.
    pub(crate) fn actor(&self, name: &str) -> Option<(ActorId, AnyLocal<Node>)> {
        let table = lock(&self.table);
        let id = (*table.names.get(name)?)?;
        Some((id, table.actors.get(&id.instance())?.actor.clone()))
    }

    /// Returns `true` if `hash` stands for an instance of a generic actor that this node has registered, and `actor` has another
    /// type. An instance that the node does not know may be the actor's own, with an argument that was renamed.
    pub(crate) fn is_other_instance(&self, hash: u64, actor: &AnyLocal<Node>) -> bool {
        let instances = &lock(&self.table).instances;
        instances.get(actor.type_name()) != Some(&hash) && instances.values().any(|known| *known == hash)
    }

    /// Returns the id of the actor with this name.
    pub(crate) fn id(&self, name: &str) -> Option<ActorId> {
        *lock(&self.table).names.get(name)?
    }

    /// Returns the instance number that stands for whichever actor has this name. `mint` makes a new one.
    pub(crate) fn name_number(&self, name: &str, mint: impl FnOnce() -> u64) -> u64 {
        let KeptTable { names, numbers, numbered, .. } = &mut *lock(&self.table);
        if let Some(number) = numbers.get(name) {
            return *number;
        }
        if numbers.len() > 2 * names.len() + SPARE_NUMBERS {
            numbers.retain(|name, _| names.contains_key(name));
            numbered.retain(|_, name| names.contains_key(name));
        }
        let number = mint();
        numbers.insert(name.into(), number);
        numbered.insert(number, name.into());
        number
    }

    /// Returns `true` if this is the number of a name that `is_known` accepts, or of an actor with such a name.
    pub(crate) fn is_registered(&self, instance: u64, is_known: impl Fn(&str) -> bool) -> bool {
        let table = lock(&self.table);
        match table.numbered.get(&instance) {
            Some(name) => is_known(name),
            None => table.registered(instance, is_known).is_some(),
        }
    }

    /// Returns the actor with this instance number, if it has a name that `is_known` accepts.
    pub(crate) fn registered(&self, instance: u64, is_known: impl Fn(&str) -> bool) -> Option<AnyLocal<Node>> {
        lock(&self.table).registered(instance, is_known).cloned()
    }

    /// Returns `true` if this instance number stands for a name, and not for one actor.
    pub(crate) fn is_name_number(&self, instance: u64) -> bool {
        lock(&self.table).numbered.contains_key(&instance)
    }

    /// Returns the name for which this instance number stands.
    pub(crate) fn name_of_number(&self, number: u64) -> Option<String> {
        lock(&self.table).numbered.get(&number).cloned()
    }

    /// Returns the name for which an instance number stands, or else all names of the actor with that number.
    pub(crate) fn names_of(&self, instance: u64) -> Vec<String> {
        let table = lock(&self.table);
        match table.numbered.get(&instance) {
            Some(name) => vec![name.clone()],
            None => table.actors.get(&instance).map(|kept| kept.names.clone()).unwrap_or_default(),
        }
    }

    /// Returns the actor that has the name with this number.
    pub(crate) fn by_name_number(&self, number: u64) -> Option<AnyLocal<Node>> {
        let table = lock(&self.table);
        let name = table.numbered.get(&number)?;
        let id = (*table.names.get(name)?)?;
        Some(table.actors.get(&id.instance())?.actor.clone())
    }

    /// Ends the number of a name, if this is one, because a call to it was refused. That call will be sent again, so
    /// those behind it must not reach the name's next actor first.
    pub(crate) fn retire_name_number(&self, instance: u64) {
        let mut table = lock(&self.table);
        if let Some(name) = table.numbered.remove(&instance) {
            table.numbers.remove(&name);
        }
    }

    /// Removes an actor that has ended. Returns it with its names, if it had any.
    pub(crate) fn forget(&self, id: &ActorId) -> Option<(AnyLocal<Node>, Vec<String>)> {
        if self.count.load(Ordering::Acquire) == 0 {
            return None;
        }
        let Kept { actor, names, .. } = self.change(|table| {
            let kept = table.actors.remove(&id.instance())?;
            for name in &kept.names {
                table.names.remove(name);
                self.ended.add(name, *id);
            }
            Some(kept)
        })?;
        if names.is_empty() { None } else { Some((actor, names)) }
    }

    /// Removes all entries, because the node ends.
    pub(crate) fn close(&self) {
        drop(self.change(|table| {
            table.closed = true;
            table.names.clear();
            std::mem::take(&mut table.actors)
        }));
    }

    /// Runs `change` under the lock, and updates `count`. Values that it returns are dropped without the lock.
    fn change<R>(&self, change: impl FnOnce(&mut KeptTable) -> R) -> R {
        let mut table = lock(&self.table);
        let result = change(&mut table);
        self.count.store(table.actors.len(), Ordering::Release);
        result
    }
}

impl KeptTable {
    fn registered(&self, instance: u64, is_known: impl Fn(&str) -> bool) -> Option<&AnyLocal<Node>> {
        let kept = self.actors.get(&instance)?;
        if kept.names.iter().any(|name| is_known(name)) { Some(&kept.actor) } else { None }
    }

    fn entry(&mut self, instance: u64, actor: &AnyLocal<Node>) -> &mut Kept {
        let new = || Kept { actor: actor.clone(), names: Vec::new(), is_retained: false, permit: None };
        self.actors.entry(instance).or_insert_with(new)
    }

    fn reserve(&mut self, name: &str) -> Result<(), SystemError> {
        if self.closed {
            return Err(SystemError::ShuttingDown);
        }
        if self.names.contains_key(name) {
            return Err(SystemError::NameTaken { name: name.into() });
        }
        self.names.insert(name.into(), None);
        Ok(())
    }

    fn name(&mut self, name: &str, id: ActorId, actor: &AnyLocal<Node>) {
        self.names.insert(name.into(), Some(id));
        if !self.instances.contains_key(actor.type_name())
            && let Some(hash) = forms::hash_of_instance(actor.type_name())
        {
            self.instances.insert(actor.type_name(), hash);
        }
        let names = &mut self.entry(id.instance(), actor).names;
        let position = names.partition_point(|known| **known < *name);
        names.insert(position, name.into());
    }

    /// Removes an actor that is neither retained nor named any more. The caller drops it after unlocking the table.
    fn remove_without_reason(&mut self, instance: u64) -> Option<Kept> {
        let kept = self.actors.get(&instance)?;
        if kept.is_retained || !kept.names.is_empty() {
            return None;
        }
        self.actors.remove(&instance)
    }
}
