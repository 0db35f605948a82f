//! A pool that grows with its calls, each of which runs on a clone of one server.
//!
//! The front is an ordinary actor whose state is the original. It runs the hooks for starting and stopping itself, and
//! the closures that take the state. For each other job it makes a clone, and starts a task with both (`serving.rs`, `cell/cloned_call.rs`). So a panic costs nothing
//! but its own call.
//!
//! For most calls from other nodes, the front needs no task (`parked.rs`).

mod orphan;
mod parked;
mod serving;

use std::{
    any::type_name,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use self::{parked::Parking, serving::ClonerActivity};
use crate::{
    ActorRef, ActorSystem, ClonedServer, Context, DistributedActor, Local, MethodInfo, WeakLocal,
    cell::{
        ActorCell, ActorType, AnyActor, CellCore, CellState, CloneAttempt, Job, PendingMethod, StateOwner,
        access::TypedActor, clones::Clones, implementation::has_exclusive_method, mailbox::LongRun,
        options::CellOptions,
    },
    lifecycle::{hooks, options::SpawnOptions, spawn::announce_and_start},
    system::cloned_server::refuse_as_cloned_server,
};

/// Spawns a server on `system` that runs each call on a clone of its own.
///
/// This is for actor systems of your own. The usual way is `Node::spawn_cloned`, which describes it.
#[must_use = "a server ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn_cloned<A: ClonedServer>(system: &A::System, server: A) -> ActorRef<A> {
    spawn_front(system, server, CellOptions::plain())
}

/// Spawns a [cloned server](spawn_cloned) with `options` in place of the system's defaults.
///
/// This is for actor systems of your own. The usual way is `Node::spawn_cloned_with`, which describes it.
///
/// # Panics
/// If the options have a `dispatcher`, or `supervised`.
#[must_use = "a server ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn_cloned_with<A: ClonedServer>(system: &A::System, server: A, options: SpawnOptions<A>) -> ActorRef<A> {
    options.assert_unsupervised();
    assert!(
        options.dispatcher.is_none(),
        "a cloned server runs on all threads, and cannot have the option `dispatcher`; use a pool or a reentrant actor"
    );
    spawn_front(system, server, options.into())
}

#[track_caller]
fn spawn_front<A: ClonedServer>(system: &A::System, server: A, options: CellOptions<A::System>) -> ActorRef<A> {
    if has_exclusive_method::<A>() {
        refuse_as_cloned_server(type_name::<A>());
    }
    let core = CellCore::new(system.assign_id::<A>(), system.unguarded());
    let mut parts = Some((server, core.clone()));
    let owner = Arc::new(Cloner {
        clone: clone_state::<A>,
        swap: swap_values::<A>,
        is_unstarted: AtomicBool::new(A::HAS_ON_START),
        calls: Arc::new(Clones::new(options.concurrency)),
        parking: Arc::new(Parking::new()),
    });
    let cell = ActorCell::spawn(core, TypedActor::<A>::ORIGINAL, options, Some(owner), &mut |me| {
        let (server, CellCore { system, id, .. }) = parts.take()?;
        Some(TypedActor::state(server, Context::new(system, id, WeakLocal(me.clone(), None))))
    });
    let start = if A::HAS_ON_START { Some(hooks::start::<A>()) } else { None };
    announce_and_start::<A>(&cell, start);
    ActorRef::of_local(Local::of_cell(cell))
}

impl<A: DistributedActor> TypedActor<A> {
    /// The type of the front, in which nothing interleaves.
    const ORIGINAL: &'static ActorType<A::System> = &ActorType { is_reentrant: false, ..*Self::TYPE };
}

/// Returns a clone of the original, whose context is that of the whole server.
fn clone_state<A: DistributedActor + Clone>(original: &mut dyn AnyActor<A::System>) -> Box<CellState<A::System>> {
    let (server, context) = TypedActor::<A>::open(original);
    TypedActor::state(A::clone(server), context.for_call(None))
}

/// Exchanges the values of the original and of a clone, which keep their contexts.
fn swap_values<A: DistributedActor>(one: &mut dyn AnyActor<A::System>, other: &mut dyn AnyActor<A::System>) {
    std::mem::swap(TypedActor::<A>::open(one).0, TypedActor::<A>::open(other).0);
}

/// The owner of the front.
struct Cloner<S: ActorSystem> {
    clone: fn(&mut dyn AnyActor<S>) -> Box<CellState<S>>,
    swap: fn(&mut dyn AnyActor<S>, &mut dyn AnyActor<S>),
    /// `true` while the first job is the hook for starting.
    is_unstarted: AtomicBool,
    calls: Arc<Clones>,
    parking: Arc<Parking<S>>,
}

impl<S: ActorSystem> Cloner<S> {
    /// Takes the activity of a front that has no task, or begins one. It has to be parked afterwards.
    fn take_activity(&self, cell: &ActorCell<S>) -> Option<ClonerActivity<S>> {
        if cell.actor_type.has_conditions || self.is_unstarted.load(Relaxed) {
            return None;
        }
        if let Some(parked) = self.parking.take() {
            return Some(parked);
        }
        let front = cell.me.upgrade()?;
        let original = cell.mailbox.take_for_later()?;
        Some(ClonerActivity::new(front, self, original))
    }
}

impl<S: ActorSystem> StateOwner<S> for Cloner<S> {
    fn belongs_to_pool(&self) -> bool {
        true
    }

    fn bounds_mailbox(&self) -> bool {
        true
    }

    fn keeps_order(&self) -> bool {
        false
    }

    fn sees_jobs(&self) -> bool {
        true
    }

    fn guards(&self, _: &MethodInfo) -> bool {
        true
    }

    fn may_read(&self) -> bool {
        false
    }

    fn state_is_needed(&self, _: &ActorCell<S>) {
        self.calls.wake_front();
    }

    fn workers(&self) -> usize {
        self.calls.count()
    }

    fn free_places(&self, _: &ActorCell<S>) -> usize {
        self.calls.free_places()
    }

    fn clones(&self) -> Option<&Clones> {
        Some(&self.calls)
    }

    fn has_handed_out(&self, call: u64) -> bool {
        self.calls.is_open(call)
    }

    fn try_begin(&self, cell: &ActorCell<S>, job: Box<Job<S>>) -> Option<Box<Job<S>>> {
        // A local caller may hold a lock that the server's `Clone` needs.
        let is_remote = job.head.call.as_ref().is_some_and(|call| !call.is_local);
        if !is_remote {
            return Some(job);
        }
        let Some(mut activity) = self.take_activity(cell) else { return Some(job) };
        let waiting = activity.try_hand_out(job);
        self.parking.park(activity);
        waiting
    }

    fn try_clone(&self, cell: &ActorCell<S>, run: LongRun) -> Option<CloneAttempt<S>> {
        let mut activity = self.take_activity(cell)?;
        let cloned = activity.try_clone(run);
        self.parking.park(activity);
        cloned
    }

    /// Lets the start hook run on the original. Any later job starts the activity that hands jobs out to clones.
    fn prepare(
        &self,
        cell: &Arc<ActorCell<S>>,
        state: Box<CellState<S>>,
    ) -> Result<Box<CellState<S>>, PendingMethod<S>> {
        if self.is_unstarted.swap(false, Relaxed) {
            return Ok(state);
        }
        Err(Box::pin(ClonerActivity::new(cell.clone(), self, state)))
    }
}
