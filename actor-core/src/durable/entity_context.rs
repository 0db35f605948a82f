//! What the context of an entity offers: its key, other entities and services, posts, and an end.

use std::{
    any::{TypeId, type_name},
    fmt,
    marker::PhantomData,
    sync::atomic::Ordering::Relaxed,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;

use super::{
    effects::EntityPart,
    post::{Effects, Post, PostAddress, Signature, StoredValues},
    replies::OnReply,
};
#[cfg(feature = "entities")]
use super::{storage::Storage, stored::Stored};
use crate::{
    ActorRef, ActorSystem, Arguments, Call, Callable, Context, DeclaredOf, DecodeContext, DistributedActor,
    EntityNames, ExitReason, IdOf, Method, MethodInfo, MethodTypes, Presence, ReminderTime, SystemError, Target,
    WeakLocal,
    call::{
        CallStage,
        arguments::{self, unencodable},
    },
    system::{HookStage, TargetPlace, instance::info_of, local_only::check_encodable, method::types_of},
};

/// An actor system that has entities.
#[diagnostic::on_unimplemented(message = "`{Self}` has no entities", note = "`Node` needs the feature `entities`")]
pub trait EntitySystem: ActorSystem {
    /// Returns a reference to the entity with this key.
    fn entity_ref<A: DistributedActor<System = Self>>(&self, key: &str) -> ActorRef<A>;

    /// Returns a reference to the actor that is registered here under this name, or else one whose calls fail.
    fn service_ref<A: Callable<System = Self> + ?Sized + 'static>(&self, name: &str) -> ActorRef<A>;

    /// Returns the address of an entity that a reference exists to, and `None` for other actors.
    fn address_of(&self, id: &Self::ActorId) -> Option<PostAddress>;

    /// Returns the bytes of recorded arguments.
    ///
    /// # Errors
    /// If they could not be encoded, or contain what does not outlive the process.
    fn stored_arguments(&self, arguments: Self::Encoder) -> Result<Bytes, Box<str>>;
}

impl<A: DistributedActor> Context<A> {
    /// Returns the key of this entity.
    ///
    /// # Panics
    /// If the actor is not an entity.
    pub fn key(&self) -> &str {
        &self.entity_part("key").key
    }

    /// Returns `true` if this entity has no saved state: no method has changed it yet, or since it was deleted.
    ///
    /// A call that changes nothing leaves the entity new, even if its method takes `&mut self`. A reminder or an expiry
    /// is a change. So is a post, unless a method with `&self` makes it. `#[on_start]` counts like a method with
    /// `&mut self`. Until the first change, each load creates the state with `Default` again.
    ///
    /// # Panics
    /// If the actor is not an entity.
    pub fn is_new(&self) -> bool {
        let in_test = self.entity_part("is_new").is_new;
        #[cfg(feature = "entities")]
        if in_test.is_none() {
            return self.storage().is_some_and(|storage| storage.is_new());
        }
        in_test.unwrap_or(false)
    }

    /// Returns a reference to the entity of type `B` with this key. Sends no message and never fails.
    pub fn entity<B: DistributedActor<System = A::System>>(&self, key: impl AsRef<str>) -> ActorRef<B>
    where
        A::System: EntitySystem,
    {
        self.system.entity_ref(key.as_ref())
    }

    /// Returns a reference to the actor that this node has registered under `name`.
    ///
    /// A [post](Self::post) to it is saved with the name, and goes to the actor of the node that runs the sender then.
    /// So register it on each host. Until that is done, posts wait and calls fail.
    pub fn service<P: Callable<System = A::System> + ?Sized + 'static>(&self, name: &str) -> ActorRef<P>
    where
        A::System: EntitySystem,
    {
        let actor = self.system.service_ref::<P>(name);
        // Only a remote target has a `Hold`, in which `address_of` finds the name for a post. So the target is remote
        // even for a local actor, and `home` lets its calls stay local.
        let is_here = true;
        let home = actor.target().as_local().map(|local| (local.clone(), Arc::new(Presence::new(is_here))));
        let id = actor.id().clone();
        let system = self.system.clone();
        let service = Service { address: PostAddress::service(name), _hold: system.hold(&id) };
        ActorRef::from_target(Target::elsewhere(id, system, Some(Arc::new(service)), home, None))
    }

    /// Saves a call with the change of the running method, and sends it when that change is durable.
    ///
    /// An entity runs the call once, whatever crashes, and runs the posts of one sender in order. A
    /// [service](Self::service) runs it at least once: see [`post_id`](Self::post_id). A post that fails is sent again,
    /// with pauses of up to a minute, and holds up the later ones to the same receiver. The call's timeout, metadata and
    /// trace are not saved.
    ///
    /// The method fails and changes nothing if the receiver is neither an entity nor a service, if an argument contains
    /// a stream or a reference to an ordinary actor, or if the entity would have more than 1,000 open posts or 1 MiB of
    /// their arguments. That limit slows down callers from outside, but must not stop the methods that work off a queue
    /// of posts. So for reply methods and methods that a post has called, the limits are a million posts and 256 MiB.
    ///
    /// A post can run again on a receiver that was deleted a day earlier. For that, its sender's process must freeze
    /// for that day just as it sends, or the hosts' clocks must be a day apart.
    ///
    /// # After a restore
    /// Posts that are made after a store was restored from a backup get new ids, and run once. What becomes of earlier
    /// posts depends on whose store was restored:
    ///
    /// | restored | a post that was open at the time of the backup | a post that was made after the backup |
    /// |---|---|---|
    /// | sender and receiver, to the same moment | runs once | is undone at both |
    /// | only the sender | may run again, with the same `post_id`. If it does not, its reply method may be left out | keeps its effect, although the sender has forgotten it |
    /// | only the receiver | is lost, unless it is still open at the sender | is lost, unless it is still open at the sender |
    ///
    /// For a post to a service, the second row applies, because a service is never restored. A delayed post gets its id
    /// only when its time comes, so one that was waiting at the time of the backup runs again with a new `post_id`.
    ///
    /// # Panics
    /// If this actor is not an entity. Also under `#[on_stop]`, after which nothing is saved.
    #[doc(alias = "outbox")]
    pub fn post<M, B>(&self, call: Call<'_, M, B>) -> Posting<'_, A, DeclaredOf<M, B>>
    where
        A::System: EntitySystem,
        B: Callable<System = A::System> + ?Sized,
        M: Method<B>,
    {
        let part = self.saved_part("post");
        let post = post_of(&call);
        let position = part.with_effects(|effects| {
            let post = match post {
                Ok(post) => post,
                Err(error) => {
                    effects.error.get_or_insert(error);
                    return None;
                }
            };
            // Most methods post once, and room for four posts is too large for the allocator's fast path.
            if effects.posts.is_empty() {
                effects.posts.reserve_exact(1);
            }
            effects.posts.push(post);
            Some(effects.posts.len() - 1)
        });
        Posting { context: self, position, result: PhantomData }
    }

    /// Returns the id of the [post](Self::post) that has called the running method, and `None` for other calls.
    ///
    /// The id is the same in each attempt, and no other post has it, even after a store was restored from a backup. Pass
    /// it to other systems as an idempotency key.
    pub fn post_id(&self) -> Option<String> {
        self.scope.as_ref()?.parent()?.post_id()
    }

    /// Deletes this entity when the running method has returned: its state, its reminders and its stored results.
    ///
    /// Its open posts still arrive, except those to itself, and their results are dropped. The next call finds a new
    /// entity.
    ///
    /// An `exactly_once` call from before the deletion does not run again if it is repeated. It fails if its result was
    /// removed.
    ///
    /// # When data leaves the store
    /// A running host removes what has ended, without a call:
    ///
    /// | data | leaves the store |
    /// |---|---|
    /// | the state, tables, logs and reminders | when the entity is deleted, or expires |
    /// | the result of a call with an idempotency key | 24 hours after the call |
    /// | the result of another `exactly_once` call | with the calling node's next such call, or when the entity is loaded 2 hours later or more. If it must go without any call, give the call a key |
    /// | the row of a deleted entity, with its key | when its open posts and its results have ended |
    /// | that row, if the entity has ever received a post | not before 24 hours after the deletion, so that a late copy of the post cannot run again |
    ///
    /// Results are removed in groups, so one may stay up to ten minutes longer. The host loads the entity for that,
    /// which runs its `#[on_start]`.
    ///
    /// Backups keep what they have. A `FileStore` erases deleted entities, with their posts and results, from its files
    /// within another hour. It erases the earlier rows of a living entity, with their results, only when it compacts
    /// the files.
    ///
    /// # Panics
    /// If the actor is not an entity, and under `#[on_stop]`.
    pub fn delete(&self) {
        self.saved_part("delete").with_effects(|effects| effects.deletes = true);
        self.shared().is_deleted.store(true, Relaxed);
    }

    /// [Deletes](Self::delete) this entity after this time, unless this is called again before.
    ///
    /// It takes the place of the time that is set for the entity's type.
    ///
    /// # Panics
    /// If the actor is not an entity, and under `#[on_stop]`.
    pub fn expire_after(&self, time: Duration) {
        self.saved_part("expire_after").with_effects(|effects| effects.expires_at = Some(time.on_calendar()));
    }

    /// Creates the context of an entity that does not run, for unit tests.
    #[doc(hidden)]
    pub fn detached(system: A::System, id: IdOf<A>, key: &str, is_new: bool) -> Self {
        let mut context = Self::detached_actor(system, id);
        context.can_move = true;
        EntityPart::add_to(&context, key.into(), Some(is_new));
        context
    }

    /// Creates the context of an ordinary actor that does not run, for unit tests.
    #[doc(hidden)]
    pub fn detached_actor(system: A::System, id: IdOf<A>) -> Self {
        let mut context = Self::new(system, id, WeakLocal(Weak::new(), None));
        context.is_detached = true;
        context
    }

    /// Gives a [`detached`](Self::detached) context the scope of a call.
    #[doc(hidden)]
    pub fn set_detached_scope(&mut self, scope: Option<crate::CallScope>) {
        self.scope = scope;
    }

    /// Returns why the actor of a [`detached`](Self::detached) context would end.
    #[doc(hidden)]
    pub fn detached_exit(&self) -> Option<ExitReason> {
        self.exit_reason()
    }

    /// Reads or changes what the running method has done beside changing its state.
    #[doc(hidden)]
    pub fn with_effects<R>(&self, run: impl FnOnce(&mut Effects) -> R) -> R {
        self.entity_part("with_effects").with_effects(run)
    }

    /// Returns the [entity's part](Self::entity_part), for a `method` whose effect has to be saved.
    fn saved_part(&self, method: &str) -> &EntityPart {
        let part = self.entity_part(method);
        self.assert_saved(method);
        part
    }

    /// Panics in the stop hook, where the effect of `method` would vanish.
    pub(super) fn assert_saved(&self, method: &str) {
        assert!(
            self.shared.get().is_none_or(|shared| shared.hook_stage() < HookStage::Begun),
            "`ctx.{method}` is refused in the method of `{}` under `#[on_stop]`, because nothing is saved after that; call \
             it in the method that makes the change",
            type_name::<A>()
        );
    }

    /// Returns the entity's part of the context, and adds it at the first use. For an ordinary actor, it panics with a
    /// message that names `method`.
    fn entity_part(&self, method: &str) -> &EntityPart {
        #[cfg(feature = "entities")]
        if EntityPart::of(self).is_none()
            && let Some(key) = self.storage().and_then(|storage| storage.key())
        {
            EntityPart::add_to(self, key, None);
        }
        #[allow(clippy::panic, reason = "a mistake in the program, which every call of the method shows")]
        let Some(part) = EntityPart::of(self) else {
            panic!("`ctx.{method}` is for entities, and this `{}` is an ordinary actor", type_name::<A>())
        };
        part
    }

    #[cfg(feature = "entities")]
    pub(super) fn storage(&self) -> Option<Arc<dyn Storage<A>>> {
        Some(Stored::<A>::of(&self.me.upgrade()?.0)?.storage.clone())
    }
}

/// The `Hold` of a reference from `ctx.service`. `address_of` finds the service's name in it, to address a post.
struct Service {
    address: PostAddress,
    _hold: Option<crate::Hold>,
}

/// A call that was just [posted](Context::post). `R` is the type that its method returns.
pub struct Posting<'a, A: DistributedActor, R> {
    context: &'a Context<A>,
    /// `None` if the call was refused.
    position: Option<usize>,
    result: PhantomData<fn() -> R>,
}

impl<A: DistributedActor, R> Posting<'_, A, R>
where
    A::System: EntitySystem,
{
    /// Passes the result to a method of this entity, once.
    ///
    /// For `#[on_reply] fn charged(&mut self, cents: u64, result: R)`, write `.then(Self::reply_charged(cents))`.
    ///
    /// If the post has run but has no result, as when its `Delegated` reply has failed, the reply method does not run.
    /// That is logged as an error, and the node's health has the problem `failing_post` for ten minutes.
    ///
    /// The running method fails and changes nothing if the result contains a stream, which cannot be stored.
    pub fn then(self, reply: OnReply<A, R>) -> Self {
        let OnReply { method, types, record, .. } = reply;
        let why = "the result of a post cannot contain a stream, which ends with its process";
        let storable = |reply: StoredValues| match reply.signature.returns_stream {
            true => Err(unencodable(method, &why)),
            false => Ok(reply),
        };
        match stored(&self.context.system, method, types, &*record).and_then(storable) {
            Ok(reply) => self.change(|post| post.reply = Some(reply)),
            Err(error) => {
                self.context.with_effects(|effects| {
                    effects.error.get_or_insert(error);
                });
                self
            }
        }
    }

    /// Sends the call later: after a `Duration`, or at a `SystemTime`. It holds up no other post meanwhile.
    pub fn after(self, time: impl ReminderTime) -> Self {
        let at = time.on_calendar();
        self.change(|post| post.at = Some(at))
    }

    /// Edits the post among the method's effects. Does nothing if the call was refused.
    fn change(self, change: impl FnOnce(&mut Post)) -> Self {
        self.context.with_effects(|effects| {
            if let Some(position) = self.position
                && let Some(post) = effects.posts.get_mut(position)
            {
                change(post);
            }
        });
        self
    }
}

impl<A: DistributedActor, R> fmt::Debug for Posting<'_, A, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Posting")
    }
}

impl Post {
    /// Returns the arguments as a tuple, or `None` if they have another type. For unit tests.
    #[doc(hidden)]
    pub fn arguments<S: ActorSystem, Args: Arguments<S::Requirement>>(&self, system: &S) -> Option<Args> {
        if self.arguments_type != TypeId::of::<Args>() {
            return None;
        }
        arguments::decode(self.call.bytes.clone(), None, &DecodeContext::new(system.clone())).ok()
    }

    /// Returns `true` if this posts the same method with equal arguments to the same receiver. For unit tests.
    ///
    /// Needs the feature `keys`.
    #[doc(hidden)]
    #[cfg(feature = "keys")]
    pub fn is<M: Method<B>, B: Callable<System: EntitySystem> + ?Sized>(&self, call: &Call<'_, M, B>) -> bool {
        let print = |args: &M::Args| {
            crate::call::fingerprint::fingerprint(info_of!(M, B), &|is_json| arguments::encode(args, is_json)).ok()
        };
        let own = self.arguments::<B::System, M::Args>(call.target.system()).as_ref().and_then(print);
        address_of(call.target).as_ref() == Some(&self.to)
            && self.call.signature.hash == info_of!(M, B).hash()
            && own.is_some_and(|own| call.args.as_ref().and_then(print) == Some(own))
    }
}

/// Encodes a call as a post, or says why it cannot be stored.
fn post_of<M: Method<B>, B: Callable<System: EntitySystem> + ?Sized>(
    call: &Call<'_, M, B>,
) -> Result<Post, SystemError> {
    check_encodable(info_of!(M, B), "a post is stored with its arguments")?;
    let why =
        "only entities and what `ctx.service(name)` returns can receive a post: other actors end with their process";
    let to = address_of(call.target).ok_or_else(|| unencodable(info_of!(M, B), &why))?;
    let Call { args: Some(args), stage: CallStage::New, .. } = call else {
        return Err(unencodable(info_of!(M, B), &"the call has begun already"));
    };
    let call = stored(call.target.system(), info_of!(M, B), types_of::<B, M>(), &|encoder| args.record(encoder))?;
    Ok(Post { to, call, reply: None, at: None, arguments_type: TypeId::of::<M::Args>() })
}

/// Returns the lasting address of a service or an entity, and `None` for any other actor.
fn address_of<B: Callable<System: EntitySystem> + ?Sized>(target: &Target<B>) -> Option<PostAddress> {
    let TargetPlace::Remote(remote) = &target.0 else { return None };
    match remote.hold.as_ref().and_then(|hold| hold.downcast_ref::<Service>()) {
        Some(service) => Some(service.address.clone()),
        None => remote.system.address_of(&remote.id),
    }
}

/// Encodes arguments for the store: followed by the names of their entities, and with the signature by which another
/// version of the program reads them.
fn stored<S: EntitySystem>(
    system: &S,
    method: &'static MethodInfo,
    types: MethodTypes,
    record: Recording<'_, S>,
) -> Result<StoredValues, SystemError> {
    let mut encoder = system.make_invocation_encoder();
    let (recorded, names) = EntityNames::collect(|| record(&mut encoder));
    let bytes = recorded.map_err(|error| error.to_string().into()).and_then(|()| system.stored_arguments(encoder));
    let mut bytes = bytes.map_err(|why| unencodable(method, &why))?;
    if let Some(table) = names.to_table() {
        bytes = [&bytes[..], table.bytes()].concat().into();
    }
    Ok(StoredValues { signature: Signature::of(method, types, &DecodeContext::new(system.clone())), bytes })
}

type Recording<'a, S> = &'a dyn Fn(&mut <S as ActorSystem>::Encoder) -> Result<(), <S as ActorSystem>::Error>;
