//! All that a host needs of the type of its entities. Only this file, and the encoding of states, is compiled for each type.

use std::{
    any::Any,
    sync::Arc,
    time::{Duration, SystemTime},
};

use actor_core::{
    ActorId, ActorSystem, AnyLocal, BoxFuture, DecodeContext, DistributedActor, HeldReply, Local, OnceId, PostMark,
    Presence, Schema, Signature, Storage, SystemError, spawn_stored,
};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    Entities,
    host::{
        Entity,
        options::{CheckSpelling, Migration, Settings},
        programs::Program,
    },
    kind_of,
    ledger::posts::courier::CallReply,
    record::{self, Notes},
};

/// The state of an entity.
pub(crate) type AnyState = Box<dyn Any + Send>;
type Ends<T> = BoxFuture<'static, Result<T, SystemError>>;
type TakeReminder = Box<dyn FnOnce() -> Option<Box<str>> + Send>;

/// A type of entities. Its methods take only the states and the actors that it has created.
pub(crate) trait EntityType<S: ActorSystem>: Send + Sync {
    fn kind(&self) -> &'static str;
    fn has_on_reminder(&self) -> bool;
    /// Traces the state and the old types of its migrations. Needs the scope of a `DecodeContext`.
    fn program(&self, settings: &Settings) -> Program;
    /// Returns the function that looks for misspelt fields in a state of this version.
    fn check_spelling(&self, version: u32, settings: &Settings) -> CheckSpelling;

    /// Returns the default state.
    fn create(&self) -> AnyState;
    /// Decodes a state, and migrates it if it has another version than the settings.
    fn decode(
        &self,
        bytes: &[u8],
        version: u32,
        settings: &Settings,
        context: &DecodeContext,
    ) -> Result<(AnyState, Notes), Box<str>>;
    fn encode(
        &self,
        state: &dyn Any,
        notes: &mut Notes,
        removed: &[Box<str>],
        context: &DecodeContext,
    ) -> Result<Bytes, Box<str>>;
    /// Encodes a state only to compare it with another one. The bytes are not read back.
    fn encode_unchecked(&self, state: &dyn Any) -> Option<Bytes>;

    fn spawn(&self, system: &S, id: ActorId, entity: Arc<Entity<S>>) -> AnyLocal<S>;
    /// This and the next two call the methods of [`Local`] with these names, which need the actor's type.
    fn drained(&self, actor: &AnyLocal<S>) -> BoxFuture<'static, ()>;
    fn when_loaded(&self, actor: &AnyLocal<S>, run: Box<dyn FnOnce() + Send>) -> Ends<()>;
    fn call_reminder(&self, actor: &AnyLocal<S>, take: TakeReminder) -> Ends<bool>;
    /// Returns the function that passes the result of a post to the entity's method under `#[on_reply]`.
    fn call_reply(&self) -> CallReply<S>;
}

struct Typed<A> {
    migrations: Vec<Migration<A>>,
}

impl<A> Typed<A> {
    fn migration(&self, from: u32) -> Option<&Migration<A>> {
        self.migrations.iter().rfind(|migration| migration.from == from)
    }
}

/// Splits the options of a type into the part that depends on the type, and the settings that do not.
pub(super) fn erase<A>(Entities { settings, migrations }: Entities<A>) -> (Box<dyn EntityType<A::System>>, Settings)
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    (Box::new(Typed { migrations }), settings)
}

impl<A> EntityType<A::System> for Typed<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    fn kind(&self) -> &'static str {
        kind_of::<A>()
    }

    fn has_on_reminder(&self) -> bool {
        A::HAS_ON_REMINDER
    }

    fn program(&self, settings: &Settings) -> Program {
        let mut migrations = Vec::new();
        for migration in &self.migrations {
            migrations.push((migration.from, (migration.schema)()));
        }
        Program::new(settings.version, Schema::of_state::<A>(), &settings.removed_fields, migrations)
    }

    fn check_spelling(&self, version: u32, settings: &Settings) -> CheckSpelling {
        match self.migration(version) {
            Some(migration) if version != settings.version => migration.check_spelling,
            _ => record::check_spelling::<A>,
        }
    }

    fn create(&self) -> AnyState {
        Box::new(A::default())
    }

    fn decode(
        &self,
        bytes: &[u8],
        version: u32,
        settings: &Settings,
        context: &DecodeContext,
    ) -> Result<(AnyState, Notes), Box<str>> {
        let (state, notes) = match self.migration(version) {
            _ if version == settings.version => record::decode::<A>(bytes, &settings.removed_fields, context),
            Some(migration) => (migration.convert)(bytes, context),
            None => Err(format!("this program reads version {}", settings.version).into()),
        }?;
        Ok((Box::new(state), notes))
    }

    fn encode(
        &self,
        state: &dyn Any,
        notes: &mut Notes,
        removed: &[Box<str>],
        context: &DecodeContext,
    ) -> Result<Bytes, Box<str>> {
        record::encode::<A>(own(state.downcast_ref()), notes, removed, context)
    }

    fn encode_unchecked(&self, state: &dyn Any) -> Option<Bytes> {
        record::unchecked::<A>(own(state.downcast_ref()))
    }

    fn spawn(&self, system: &A::System, id: ActorId, entity: Arc<Entity<A::System>>) -> AnyLocal<A::System> {
        spawn_stored::<A>(system, id, entity).erase()
    }

    fn drained(&self, actor: &AnyLocal<A::System>) -> BoxFuture<'static, ()> {
        let actor: Local<A> = own(actor.downcast());
        Box::pin(async move { actor.drained().await })
    }

    fn when_loaded(&self, actor: &AnyLocal<A::System>, run: Box<dyn FnOnce() + Send>) -> Ends<()> {
        let actor: Local<A> = own(actor.downcast());
        Box::pin(async move { actor.when_loaded(run).await })
    }

    fn call_reminder(&self, actor: &AnyLocal<A::System>, take: TakeReminder) -> Ends<bool> {
        let actor: Local<A> = own(actor.downcast());
        Box::pin(async move { actor.call_reminder(take).await })
    }

    fn call_reply(&self) -> CallReply<A::System> {
        |actor, (number, arguments, result), is_next| {
            own(actor.downcast::<A>()).call_reply(*number, arguments, result, is_next)
        }
    }
}

/// Connects an entity's cell to its host. A call such as `self.confirm()` does not recurse: it reaches the inherent
/// method of `Entity`, which does not depend on the actor's type.
impl<A: DistributedActor> Storage<A> for Entity<A::System> {
    fn presence(&self) -> &Arc<Presence> {
        &self.presence
    }

    fn load(&self, actor: Local<A>) -> Ends<A> {
        let loading = self.load(actor.erase());
        Box::pin(async move { Ok(*own(loading.await?.downcast::<A>().ok())) })
    }

    fn confirm(&self) -> Ends<bool> {
        self.confirm()
    }

    fn save(&self, state: Option<&A>, reply: HeldReply) {
        self.save(state.map(|state| state as &dyn Any), reply);
    }

    fn set_reminder(&self, name: &str, at: Option<SystemTime>) {
        self.set_reminder(name, at);
    }

    fn unloaded(&self) {
        self.unloaded();
    }

    fn result_of(&self, call: OnceId) -> Option<Bytes> {
        self.result_of(call)
    }

    fn keep_result(&self, call: OnceId, result: Bytes) {
        self.keep_result("", call, result, None);
    }

    fn keep_result_of(&self, user: &str, call: OnceId, result: Bytes, signature: Option<Signature>) {
        self.keep_result(user, call, result, signature);
    }

    fn signature_of(&self, results: u64) -> Option<Signature> {
        self.signature_of(results)
    }

    fn is_key_of_other(&self, user: &str, call: OnceId) -> bool {
        self.is_key_of_other(user, call)
    }

    fn has_room_for(&self, user: &str, call: OnceId) -> bool {
        self.has_room_for(user, call)
    }

    fn key(&self) -> Option<Arc<str>> {
        Some(self.id.key().into())
    }

    fn idle_time(&self) -> Option<Duration> {
        Some(self.host.settings.idle)
    }

    fn is_new(&self) -> bool {
        self.is_new()
    }

    fn present(&self) -> Vec<String> {
        self.present()
    }

    // A deleted entity is like a new one: neither has a stored state.
    fn is_deleted(&self) -> bool {
        self.is_new()
    }

    fn admits(&self, post: &PostMark) -> bool {
        self.admits(post)
    }
}

/// Unwraps the downcast of a state or an actor to the host's own type.
#[allow(clippy::expect_used, reason = "the invariant of `EntityType`")]
fn own<T>(downcast: Option<T>) -> T {
    downcast.expect("a host has only states and actors of its own type")
}
