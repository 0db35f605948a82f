//! Runs the method under `#[on_stop]`.

use std::{
    future::poll_fn,
    mem::{self, DropGuard},
    sync::Arc,
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{drop_safely, now_or_never};
use tokio::sync::watch;

use super::{ActorCell, ActorType, CellState, enqueue::Stop, named::WeakNamed};
use crate::{
    ActorSystem, BoxFuture, CallScope, Exit, ExitReason, Settings, Terminated, catch_panic,
    context::frame::{MethodFrame, within},
    scheduler::{deadline::within_limit, next_task::begin_long_method},
    system::HookStage,
};

/// Returns the setting by which the program can give hooks more time.
pub(crate) fn name_of_limit(settings: &Settings) -> &'static str {
    if settings.is_standalone { "SpawnOptions::call_timeout" } else { "Limits::hook_time_max" }
}

/// What a stop hook needs of its actor, whose cell may be gone when it runs.
pub(crate) struct StopHookRun<S: ActorSystem> {
    actor: Arc<WeakNamed<S>>,
    actor_type: &'static ActorType<S>,
    limit: Duration,
    /// Set if a shutdown has to wait longer than for other hooks.
    _long: Option<watch::Receiver<()>>,
}

impl<S: ActorSystem> StopHookRun<S> {
    pub(crate) fn of(cell: &ActorCell<S>) -> Self {
        let settings = cell.system.settings();
        let limit = cell.hook_time_max();
        let long = match &settings.pool {
            Some(pool) if limit > settings.hook_time_max => {
                Some(pool.long_hooks.get_or_init(watch::Sender::default).subscribe())
            }
            _ => None,
        };
        Self { actor: Arc::new(WeakNamed::of(cell)), actor_type: cell.actor_type, limit, _long: long }
    }

    /// Runs the hook until `given_up` returns `true`. An actor that could not start skips the hook, unless that is under
    /// `#[on_stop(always)]`.
    pub(crate) async fn run(&self, state: &mut CellState<S>, given_up: &(dyn Fn(&Waker) -> bool + Sync)) {
        let reason = state.exit_reason().unwrap_or_else(|| ExitReason::new(Exit::Stopped, "it was stopped"));
        self.run_for(&reason, state, given_up).await;
    }

    /// Runs a hook that needs no task, if the actor ends without a shutdown, and with its state intact. Logs any other hook.
    pub(crate) fn run_at_abrupt_end(&self, state: &mut CellState<S>) {
        let actor = &self.actor.core;
        let form = self.actor_type.stop_hook;
        let stage = state.shared().hook_stage();
        let own_reason = state.exit_reason();
        let has_started = stage > HookStage::Unstarted || !self.actor_type.has_on_start;
        let has_panicked = own_reason.as_ref().is_some_and(|reason| reason.exit() == Exit::Panicked);
        if stage == HookStage::Over || (!form.is_always && (!has_started || has_panicked)) {
            return;
        }
        let Some(reason) = actor.abrupt_end() else { return };
        if stage < HookStage::Begun && (form.is_always || (!form.is_async && !actor.has_cut_method())) {
            now_or_never(self.run_for(own_reason.as_ref().unwrap_or(&reason), state, &|_| form.is_async));
        }
        if state.shared().hook_stage() < HookStage::Over {
            actor.warn_of_skipped_hook((self.actor_type.name)(), &reason);
        }
    }

    async fn run_for(&self, reason: &ExitReason, state: &mut CellState<S>, given_up: &(dyn Fn(&Waker) -> bool + Sync)) {
        let actor = &self.actor.core;
        let Some(on_stop) = self.actor_type.on_stop else { return };
        // A hook under `#[on_stop(always)]` gets its first poll even if the actor was killed.
        let mut has_to_begin = self.actor_type.stop_hook.is_always;
        if !has_to_begin && reason.exit() == Exit::StartFailed {
            return;
        }
        let shared = state.actor.shared().get_or_init(Arc::default).clone();
        let mut hook = on_stop(&mut *state.actor, reason);
        let mut frame = MethodFrame::from(Some(self.scope()));
        let guarded = poll_fn(|cx| {
            let is_given_up = given_up(cx.waker());
            // The panic hook has reported a panic; the actor ends all the same.
            let mut polled = Poll::Ready(());
            if mem::take(&mut has_to_begin) || !is_given_up {
                let _hook = begin_long_method();
                shared.set_hook_stage(HookStage::Begun);
                drop(within(&mut frame, || catch_panic(|| polled = hook.as_mut().poll(cx))));
                if polled.is_ready() {
                    shared.set_hook_stage(HookStage::Over);
                }
            }
            if is_given_up { Poll::Ready(()) } else { polled }
        });
        let limit = self.limit;
        if within_limit(&actor.system, limit, guarded).await.is_none() {
            shared.set_hook_stage(HookStage::Over);
            tracing::warn!(
                target: "distributed_actor",
                "the method of actor {} under `#[on_stop]` was cut short after {limit:?} (see `{}`)",
                actor.id,
                name_of_limit(actor.system.settings())
            );
        }
        // Dropping an unfinished hook may panic, too.
        drop_safely(hook);
    }

    /// Returns the hook's scope, by which an end that waits for this actor sees what the hook waits for.
    fn scope(&self) -> CallScope {
        let actor = self.actor.clone();
        if actor.is_child {
            CallScope::of_childs_stop_hook(actor.core.system.mint_call_id(), actor)
        } else {
            CallScope::of_stop_hook(actor)
        }
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// [Runs or logs](StopHookRun::run_at_abrupt_end) the hook of a state that ends. Without a state, that was dropped with its method.
    #[cold]
    pub(crate) fn run_hook_at_abrupt_end(&self, state: Option<&mut CellState<S>>) {
        match state {
            Some(state) if state.shared().hook_stage() < HookStage::Over => {
                StopHookRun::of(self).run_at_abrupt_end(state)
            }
            None if self.has_cut_method()
                && let Some(reason) = self.abrupt_end() =>
            {
                self.warn_of_skipped_hook((self.actor_type.name)(), &reason);
            }
            _ => {}
        }
    }
}

/// Runs the method under `#[on_stop(always)]` of an actor that does not stop in order, and then ends the actor.
#[cold]
pub(crate) fn stop_anyway<S: ActorSystem>(cell: Arc<ActorCell<S>>, mut state: Box<CellState<S>>, how: Terminated) {
    cell.return_messages(&mut state);
    // Only sets `is_stopping`, because the state is here.
    cell.mailbox.stop(Stop::AfterCurrent);
    if !cell.may_return() {
        cell.refuse_waiting();
    }
    let outside = cell.listeners.get().and_then(|listeners| listeners.link_state().links.outside_reason());
    if let Some(reason) = outside {
        state.shared().note_exit(reason);
    } else if how != Terminated::Stopped {
        state.shared().note_exit(ExitReason::from(&how));
    }
    // Ends the actor, also if its runtime ends before the hook does.
    let mut ending = DropGuard::new((cell.clone(), state), |(cell, state)| cell.finish(Some(state), how));
    let mut stopping: BoxFuture<'static, ()> = Box::pin(async move {
        let (cell, state) = &mut *ending;
        StopHookRun::of(cell).run(state, &|waker| cell.mailbox.poll_stop_now(waker)).await;
    });
    // A hook without an await needs no task, and so runs even while the runtime shuts down.
    if now_or_never(stopping.as_mut()).is_none() {
        cell.run_task(stopping);
    }
}
