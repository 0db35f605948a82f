//! How a node keeps the entities of one type.

use std::{fmt, sync::Arc, time::Duration};

use actor_core::{DecodeContext, Schema};
use serde::de::DeserializeOwned;

use crate::{
    StateStore,
    host::programs::OnlyRead,
    record::{self, Notes},
};

/// The settings for one type of entities: their store, and how long they stay in memory.
///
/// Where the defaults suit you, pass the store alone.
///
/// ```
/// # use std::time::Duration;
/// # use actor_entity::{Entities, MemoryStore};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Account;
/// let accounts = Entities::<Account>::new(MemoryStore::new()).idle(Duration::from_mins(10)).loaded_max(50_000);
/// ```
///
/// # What can be stored
/// States are stored under the name of their type, without its module. Each instance of a generic type has its own
/// name, such as `Cell<u8>`.
///
/// Before a node saves a state, it checks that the state would load unchanged. It compares only what `Serialize`
/// writes, and ignores the order of lists. The node refuses:
///
/// - a `u128` or `i128` inside a type with `flatten`, `tag` or `untagged`;
/// - a field that `skip_serializing_if` leaves out, unless its `default` gives the same value;
/// - a field with `skip_deserializing`, unless it is in a plain struct without aliases, where it loads as its default;
/// - a variant of an untagged enum that would be read as an earlier variant;
/// - a value that its own `try_from` or `deserialize_with` rejects or changes;
/// - a `Streaming`;
/// - a value that is nested more than 8,192 levels deep.
///
/// # Changes of the type
/// The store has one row for each type, with the names of the fields in each program that has hosted it. A node compares
/// its type with that row when it starts. The first start only records the names, and so does a rollback to a program that
/// has started before. Any other start fails if:
///
/// - a struct has lost a field of the latest program and has gained another one, or a field has moved to another struct;
/// - a field is written under a name that an earlier program does not read, as after a renaming with `alias`;
/// - a field or a variant has lost an alias;
/// - the old type of a [migration](Self::migrate) lacks a name that the latest program of its version had.
///
/// A name in [`remove_field`](Self::remove_field) is not missed. The variants of an enum with `#[serde(other)]` count as
/// fields. The latest program is the one that has started last. So after a rollback, the fields that it has taken away count
/// as removed.
///
/// The node learns the names by giving sample values to `Deserialize`. Names that it cannot see count as unchanged:
///
/// - the names in a tagged or an untagged enum, in a `Via`, and in a struct that has a flattened field;
/// - the alias of a field whose type accepts no sample value, such as a tagged enum;
/// - the names behind such a type in a tuple, and in the values of a map with such keys.
///
/// If the store is down, the node waits for [one request](Self::store_timeout), and starts. It compares the type when the store
/// is back, before it loads an entity. If it is refused then, it is not ready, and other hosts run its entities.
///
/// # Unknown fields
/// A program keeps the stored fields that it does not know, because a newer program may have written them. If it
/// changes the value that has such a field, the field is kept as follows:
///
/// | the unknown field is in | it stays with | it is dropped when |
/// |---|---|---|
/// | a struct | that place in the state, even if a method assigns a new struct to it | the place becomes `None`, or another variant |
/// | a value of a map or a `Table` | the value's key | the key is removed |
/// | an element of a list or a set | an equal element, or else the element that has the same position and the same first field | the element is removed |
/// | a line of a `Log` | that line. If a method builds the log again, it stays with an equal line | the line is removed |
///
/// In two cases, the node cannot tell where the field belongs, so it refuses the change. One call removes the element
/// that has the field, and adds another one. Or a call moves the value to another place without changing it. If a call
/// both moves and changes the value, that counts as removing it, and the field is dropped.
///
/// The content of a `Via` follows only the rules of its own encoding. The store does not check its type, and prost drops the
/// fields that it does not know.
#[doc(alias("virtual_actor", "grain"))]
pub struct Entities<A> {
    pub(crate) settings: Settings,
    pub(super) migrations: Vec<Migration<A>>,
}

/// The part of [`Entities`] that does not depend on the type.
pub(crate) struct Settings {
    /// Taken by the host.
    pub(crate) store: Option<Arc<dyn StateStore>>,
    pub(crate) idle: Duration,
    pub(crate) loaded_max: usize,
    /// `None` for the default, which depends on the store.
    pub(crate) keys_max: Option<usize>,
    pub(crate) store_timeout: Duration,
    pub(crate) stale_max: Duration,
    pub(crate) expire_after: Option<Duration>,
    pub(crate) clock_ahead: Duration,
    pub(super) is_open_to_guests: bool,
    pub(super) guest_methods: Option<Vec<Box<str>>>,
    pub(super) version: u32,
    pub(crate) removed_fields: Vec<Box<str>>,
    /// The other kinds under which the host looks for states.
    pub(crate) former_kinds: Vec<&'static str>,
}

/// Converts the states of another version.
pub(super) struct Migration<A> {
    pub(super) from: u32,
    pub(super) convert: Convert<A>,
    /// These two are for the old type.
    pub(super) schema: fn() -> Schema,
    pub(super) check_spelling: CheckSpelling,
}

type Convert<A> = Box<dyn Fn(&[u8], &DecodeContext) -> Result<(A, Notes), Box<str>> + Send + Sync>;
pub(super) type CheckSpelling = fn(&[u8], &[Box<str>], &DecodeContext) -> Result<(), Box<str>>;

impl<A> Entities<A> {
    /// Keeps entities in this store.
    pub fn new(store: impl StateStore) -> Self {
        Self { settings: Settings::new(Arc::new(store)), migrations: Vec::new() }
    }

    /// Returns `false` if the store belongs to a single process.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.settings.is_shared()
    }

    /// Lets the node's guests reach entities of this type, and pass references to them.
    ///
    /// List the methods that they may call with [`guest_methods`](Self::guest_methods), or the node fails to start.
    ///
    /// A guest can then name any key, so check it in the methods. It reaches an entity only at the node that runs it.
    /// If it has not connected to that member of a cluster, its call fails at once with `Unauthorized`.
    #[must_use]
    pub fn open_to_guests(mut self) -> Self {
        self.settings.is_open_to_guests = true;
        self
    }

    /// Lists the methods that guests may call or subscribe to, if the type is [open to them](Self::open_to_guests).
    ///
    /// A guest's call of any other method fails with `Unauthorized`, and does not run. The list does not limit trusted
    /// peers, posts, or the node's own calls. So leave out the methods that are meant for posts, such as a `deposit`.
    ///
    /// Name each method as in the source. Write `Trait::method` if the type and its protocols have several methods of
    /// that name, or if it implements all instances of a generic protocol. An unknown name fails the node's start.
    /// Further calls add to the list.
    ///
    /// ```
    /// # use actor_entity::{Entities, MemoryStore};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Account;
    /// let accounts = Entities::<Account>::new(MemoryStore::new()).open_to_guests().guest_methods(["balance", "transfer"]);
    /// ```
    #[must_use]
    pub fn guest_methods<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        self.settings.guest_methods.get_or_insert_default().extend(names.into_iter().map(Box::from));
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub fn listed_guest_methods(&self) -> Option<Vec<Box<str>>> {
        self.settings.guest_methods.clone()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn is_open_to_guests(&self) -> bool {
        self.settings.is_open_to_guests
    }

    /// Unloads an entity that was not called for this time. The default is 2 minutes.
    #[doc(alias = "passivation")]
    #[must_use]
    pub fn idle(mut self, time: Duration) -> Self {
        self.settings.idle = time.max(Duration::from_millis(1));
        self
    }

    /// Limits how many entities are loaded, at least 1. Above that, one is unloaded for each that is loaded. The default
    /// is 100,000.
    #[must_use]
    pub fn loaded_max(mut self, count: usize) -> Self {
        self.settings.loaded_max = count.max(1);
        self
    }

    /// Limits how many idempotency keys an entity keeps for one user, at least 1.
    ///
    /// The user is the call's metadata `user`, and the program's own calls count as one user. A call with a further key
    /// fails with `Overloaded` until older keys have ended. The default is a million. It is 10,000 in a store without
    /// [entries](StateStore::entries), where each change writes all keys.
    #[must_use]
    pub fn keys_max(mut self, count: usize) -> Self {
        self.settings.keys_max = Some(count.max(1));
        self
    }

    /// Limits how long the store may take for one request. The default is 5 s.
    ///
    /// Calls whose change was not confirmed by then fail with the outcome `Unknown`.
    #[must_use]
    pub fn store_timeout(mut self, timeout: Duration) -> Self {
        self.settings.store_timeout = timeout;
        self
    }

    /// Limits how stale a read may be. The default is 2 s.
    ///
    /// Another node may take an entity over without this one knowing, during a pause or a partition. So a method with
    /// `&self` first asks the store if that has not confirmed the owner for this time. With zero, each read asks, and none
    /// is stale. A store that is not [shared](StateStore::is_shared) is not asked.
    ///
    /// A read that has to ask fails if the store is down. The time is measured with the monotonic clock, which on some
    /// systems stops while the machine sleeps.
    #[must_use]
    pub fn stale_max(mut self, time: Duration) -> Self {
        self.settings.stale_max = time;
        self
    }

    /// [Deletes](actor_core::Context::delete) an entity when no method with `&mut self` has run for this time. By default,
    /// entities stay forever.
    ///
    /// Reads and reminders do not extend the time. An entity that was stored without it gets it with its next change.
    /// An import counts as a change. If you change the time, the new one also counts for stored entities.
    /// [`Context::expire_after`](actor_core::Context::expire_after) sets another time for one entity.
    ///
    /// To apply a shorter time, one host goes through the stored rows in the background.
    #[must_use]
    pub fn expire_after(mut self, time: Duration) -> Self {
        self.settings.expire_after = Some(time);
        self
    }

    /// Sets this host's clock ahead of the calendar, to simulate nodes whose clocks disagree.
    #[doc(hidden)]
    #[must_use]
    pub fn clock_ahead(mut self, time: Duration) -> Self {
        self.settings.clock_ahead = time;
        self
    }

    /// Sets the version of the state's type. The default is 1.
    ///
    /// Fields may be added with `#[serde(default)]`, and [removed](Self::remove_field), without a new version. For all
    /// other changes, raise the version and say how to [migrate](Self::migrate) from the old one.
    #[must_use]
    pub fn version(mut self, version: u32) -> Self {
        self.settings.version = version;
        self
    }

    /// Deletes a field that the state's type no longer has, with the next change of each entity.
    ///
    /// Otherwise a stored field that this program does not know is kept, because a newer program may have written it.
    /// `name` is the name that the field was stored under, in the state or in any struct within it, also in its tables
    /// and logs. A struct that has a field of this name is not affected.
    ///
    /// This also says that the field was not renamed. So a node starts although the struct has gained another field, and
    /// the same holds for the arguments of pending posts that this type has sent or receives, outside of their opaque parts.
    /// The name counts in every struct, so keep the call only while stored states have the field.
    ///
    /// ```
    /// # use actor_entity::{Entities, MemoryStore};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Account;
    /// let accounts = Entities::<Account>::new(MemoryStore::new()).remove_field("fax_number");
    /// ```
    #[must_use]
    pub fn remove_field(mut self, name: &str) -> Self {
        self.settings.removed_fields.push(name.into());
        self
    }

    /// Converts states that were stored with an older version. `Old` is the type as it was then.
    ///
    /// The node fails to start if `from` is the present [version](Self::version), or if `Old` lacks a field that the latest
    /// program of that version had, unless that is [removed](Self::remove_field). A migration from a later version lets a
    /// rollback read the states of that version.
    ///
    /// ```
    /// # use actor_entity::{Entities, MemoryStore};
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Deserialize)]
    /// struct Dollars { dollars: u64 }
    ///
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Account { cents: u64 }
    ///
    /// let accounts = Entities::new(MemoryStore::new())
    ///     .version(2)
    ///     .migrate(1, |old: Dollars| Account { cents: old.dollars * 100 });
    /// ```
    #[doc(alias = "schema_evolution")]
    #[must_use]
    pub fn migrate<Old: DeserializeOwned + 'static>(
        mut self,
        from: u32,
        migrate: impl Fn(Old) -> A + Send + Sync + 'static,
    ) -> Self {
        let convert: Convert<A> = Box::new(move |bytes, context| {
            let (old, notes) = record::decode_old(bytes, context)?;
            Ok((migrate(old), notes))
        });
        let schema = Schema::of_state::<OnlyRead<Old>>;
        self.migrations.push(Migration { from, convert, schema, check_spelling: record::check_spelling::<Old> });
        self
    }
}

impl<A, S: StateStore> From<S> for Entities<A> {
    fn from(store: S) -> Self {
        Self::new(store)
    }
}

impl<A> fmt::Debug for Entities<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(f)
    }
}

impl Settings {
    fn new(store: Arc<dyn StateStore>) -> Self {
        Self {
            store: Some(store),
            idle: Duration::from_mins(2),
            loaded_max: 100_000,
            keys_max: None,
            store_timeout: Duration::from_secs(5),
            stale_max: Duration::from_secs(2),
            expire_after: None,
            clock_ahead: Duration::ZERO,
            is_open_to_guests: false,
            guest_methods: None,
            version: 1,
            removed_fields: Vec::new(),
            former_kinds: Vec::new(),
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        self.store.as_ref().is_none_or(|store| store.is_shared())
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entities")
            .field("idle", &self.idle)
            .field("loaded_max", &self.loaded_max)
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}
