//! An actor, as the scopes of its calls know it.

use std::sync::{Arc, Weak, atomic::Ordering::Relaxed};

use super::{ActorCell, CellCore, Counted};
use crate::{
    ActorSystem, BoxFuture, MethodInfo, SystemError,
    cell::hanging::ReplyWatch,
    context::{
        frame::{MethodFrame, MethodKind, OpensScope},
        method_ending::{DelegatedReply, MethodEnding, ReplyLimit},
        scope::Named,
        waits::Waits,
    },
};

impl<S: ActorSystem> OpensScope for ActorCell<S> {
    fn open_call(&self, frame: &MethodFrame) -> Option<(u64, Arc<dyn Named>)> {
        if frame.is_on_clone {
            return self.open_cloned_call();
        }
        // The scope may outlive the method. An input must not keep its actor alive, and a parent may wait for its child's end.
        let me: Arc<dyn Named> = if frame.is_input || self.references.is_child() {
            Arc::new(WeakNamed { keeps_for_reply: !frame.is_input, ..WeakNamed::of(self) })
        } else {
            self.me.upgrade()?
        };
        let call = self.system.mint_call_id();
        match frame.kind {
            MethodKind::Shared => self.mailbox.begin_shared(Some(call)),
            MethodKind::Sync | MethodKind::Async => self.mailbox.set_running(call),
        }
        Some((call, me))
    }

    fn ending(&self, method: &MethodInfo) -> MethodEnding {
        self.ending_of(method)
    }

    fn is_starting_singleton(&self) -> bool {
        self.listeners.get().is_some_and(|listeners| listeners.is_starting_singleton.load(Relaxed))
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Opens a call that runs on a clone. Its scope does not keep the server alive, whose state the call does not use.
    fn open_cloned_call(&self) -> Option<(u64, Arc<dyn Named>)> {
        let clones = self.clones()?;
        let me = clones.named.get_or_init(|| Arc::new(WeakNamed { keeps_for_reply: false, ..WeakNamed::of(self) }));
        let call = self.system.mint_call_id();
        clones.open(call);
        Some((call, me.clone()))
    }

    /// Notes the end of a call that was [opened](OpensScope::open_call).
    pub(super) fn close_call(&self, frame: &MethodFrame, call: u64) {
        if frame.is_on_clone {
            if let Some(clones) = self.clones() {
                clones.close(call);
            }
        } else if frame.kind == MethodKind::Shared {
            self.mailbox.end_shared(call);
        } else {
            self.mailbox.set_running(0);
        }
    }
}

impl<S: ActorSystem> Named for ActorCell<S> {
    fn name(&self) -> String {
        self.id.to_string()
    }

    fn run_beside(&self, rest: BoxFuture<'static, ()>) {
        run_delegated(self, self.me.upgrade(), rest);
    }

    fn limit_reply(&self, reply: DelegatedReply) -> Option<Box<dyn ReplyLimit>> {
        Some(ReplyWatch::boxed(self, reply))
    }

    fn report_failure(&self, method: &'static MethodInfo, error: SystemError) {
        self.dead_letter(Some(method), error);
    }

    fn waits(&self) -> Option<Arc<Waits>> {
        Some(Self::waits(self))
    }
}

/// An actor that the scope does not keep alive.
pub(crate) struct WeakNamed<S: ActorSystem> {
    pub(crate) core: CellCore<S>,
    cell: Weak<ActorCell<S>>,
    /// `true` if a delegated reply keeps the actor alive.
    keeps_for_reply: bool,
    pub(crate) is_child: bool,
}

impl<S: ActorSystem> WeakNamed<S> {
    pub(crate) fn of(cell: &ActorCell<S>) -> Self {
        Self {
            core: cell.shared_core(),
            cell: cell.me.clone(),
            keeps_for_reply: true,
            is_child: cell.references.is_child(),
        }
    }
}

impl<S: ActorSystem> Named for WeakNamed<S> {
    fn name(&self) -> String {
        self.core.id.to_string()
    }

    fn is_child(&self) -> bool {
        self.is_child
    }

    fn run_beside(&self, rest: BoxFuture<'static, ()>) {
        let kept = if self.keeps_for_reply { self.cell.upgrade() } else { None };
        run_delegated(&self.core, kept, rest);
    }

    fn limit_reply(&self, reply: DelegatedReply) -> Option<Box<dyn ReplyLimit>> {
        Some(ReplyWatch::boxed(&self.core, reply))
    }

    fn report_failure(&self, method: &'static MethodInfo, error: SystemError) {
        self.core.dead_letter(Some(method), error);
    }

    fn waits(&self) -> Option<Arc<Waits>> {
        Some(self.cell.upgrade().map_or_else(|| self.core.own_waits(), |cell| cell.waits()))
    }
}

/// Runs a delegated reply. It counts as a reference to `kept`, because it may need that actor's state or inputs.
fn run_delegated<S: ActorSystem>(actor: &CellCore<S>, kept: Option<Arc<ActorCell<S>>>, rest: BoxFuture<'static, ()>) {
    let kept = kept.map(Counted::new);
    // A shutdown waits for this, as for the actor's methods.
    let pending = actor.delegations().add();
    drop(actor.execute(Box::pin(async move {
        rest.await;
        drop(kept);
        drop(pending);
    })));
}
