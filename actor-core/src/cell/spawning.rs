//! Starts the tasks that run methods, so that a thread which blocks next does not hold them up.

use std::{
    marker::PhantomData,
    sync::{Arc, Mutex},
};

use actor_wire::{lock, runtime::try_id};

use super::ActorCell;
use crate::{
    ActorSystem, MethodInfo,
    scheduler::next_task::{SpawnedTask, has_other_workers, note_task},
};

/// The work of a task that runs methods of one cell.
pub(super) trait CellTask<S: ActorSystem>: Sized + Send + 'static {
    fn cell(&self) -> &Arc<ActorCell<S>>;

    /// Returns the method with which the task begins, if that is known.
    fn method(&self) -> Option<&'static MethodInfo>;

    /// Returns an address that only the tasks of one pool or cloned server share, if this is such a task.
    fn server_address(&self) -> Option<usize>;

    /// Returns the future of the task.
    fn run(self) -> impl Future<Output = ()> + Send;

    /// Starts the task. Without a runtime it is dropped, which fails its calls.
    fn spawn(self) {
        let cell = self.cell().clone();
        let server = self.server_address();
        let method = self.method();
        // A tokio worker keeps a newly spawned task for itself, so a method that blocks next would strand it. That
        // cannot happen outside a task.
        let may_be_stranded = has_other_workers(cell.system.settings()) && try_id().is_some();
        if cell.dispatcher().is_some() || !may_be_stranded {
            return cell.run_task_for(server, method, Box::pin(self.run()));
        }
        let unstarted = Arc::new(UnstartedTask(Mutex::new(Some(self)), PhantomData));
        note_task(Arc::<UnstartedTask<Self, S>>::downgrade(&unstarted));
        let task = async move {
            let task = unstarted.take();
            drop(unstarted);
            if let Some(task) = task {
                task.run().await;
            }
        };
        cell.run_task_for(server, method, Box::pin(task));
    }
}

/// Holds the work until its task is first polled. If that task is stranded, the watchdog moves the work to another one.
struct UnstartedTask<T, S>(Mutex<Option<T>>, PhantomData<fn(&S)>);

impl<T, S> UnstartedTask<T, S> {
    fn take(&self) -> Option<T> {
        lock(&self.0).take()
    }
}

impl<T: CellTask<S>, S: ActorSystem> SpawnedTask for UnstartedTask<T, S> {
    fn spawn_again(&self) {
        if let Some(task) = self.take() {
            task.spawn();
        }
    }
}
