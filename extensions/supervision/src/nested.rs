//! A child that has an engine of its own: a supervisor or an actor group. It restarts as a whole.

use std::{
    any::Any,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{BoxFuture, Dispatcher, Exit, ExitReason, Waits};

use crate::{
    added::LostChildren,
    builder::SupervisorBuilder,
    child::{IntoChild, Maker},
    child_driver::{ChildDriver, NestedSupervisor},
    error::what,
    lifecycle::Urgency,
    policy::Shutdown,
    shared::Shared,
    supervisor::SupervisionSystem,
    tree::Tree,
};

/// The builder of a supervisor or of an actor group.
pub(crate) trait Nestable<S>: Clone + Send + Sync + 'static {
    type Handle: Any + Clone + Send + Sync;

    /// Starts the supervisor or group as a child. A node that shuts down leaves it to the parent to stop this child.
    fn start_below(self, system: &S) -> impl Future<Output = Result<Self::Handle, ExitReason>> + Send;
    fn dispatcher_mut(&mut self) -> &mut Option<Dispatcher>;
    fn shared(handle: &Self::Handle) -> &Shared<S>;
}

/// Drives such a child. Each start uses a clone of the builder.
pub(crate) struct Nested<S, B: Nestable<S>> {
    builder: B,
    /// The handle from the latest start, and a future that waits for its end.
    running: Option<(B::Handle, BoxFuture<'static, ExitReason>)>,
}

impl<S: SupervisionSystem, B: Nestable<S>> Nested<S, B> {
    pub(crate) fn maker(builder: B) -> Maker<S> {
        Maker(Arc::new(move || Box::new(Self { builder: builder.clone(), running: None })))
    }

    /// Returns the child if it is a supervisor.
    fn tree(&self) -> Option<&Tree<S>> {
        let (handle, _) = self.running.as_ref()?;
        <dyn Any>::downcast_ref(handle)
    }
}

impl<S: SupervisionSystem, B: Nestable<S>> ChildDriver<S> for Nested<S, B> {
    fn start<'a>(&'a mut self, system: &'a S) -> BoxFuture<'a, Result<(), ExitReason>> {
        Box::pin(async move {
            let handle = self.builder.clone().start_below(system).await?;
            let ended = Box::pin(B::shared(&handle).lifecycle.ended());
            self.running = Some((handle, ended));
            Ok(())
        })
    }

    fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<ExitReason> {
        self.running.as_mut().map_or(Poll::Pending, |(_, ended)| ended.as_mut().poll(cx))
    }

    fn stop(&mut self) {
        if let Some((handle, _)) = &self.running {
            B::shared(handle).ask_to_stop(Urgency::AfterMethod);
        }
    }

    fn stop_after_queue(&mut self) -> Option<BoxFuture<'static, ()>> {
        B::shared(&self.running.as_ref()?.0).ask_to_stop(Urgency::AfterQueue);
        // Its children stop one after the other, so the last queue runs just before its end.
        Some(Box::pin(std::future::pending()))
    }

    fn kill(&mut self) {
        if let Some((handle, _)) = &self.running {
            B::shared(handle).ask_to_stop(Urgency::AtOnce);
        }
    }

    fn waits(&self) -> Option<Arc<Waits>> {
        let (handle, _) = self.running.as_ref()?;
        Some(B::shared(handle).lifecycle.waits.clone())
    }

    fn end(&mut self, _: &ExitReason) {
        self.kill();
        self.running = None;
    }

    fn actor(&self) -> Option<Box<dyn Any + Send + Sync>> {
        Some(Box::new(self.running.as_ref()?.0.clone()))
    }

    fn has_handle(&self) -> bool {
        true
    }

    fn id(&self) -> Option<S::ActorId> {
        Some(self.tree()?.actor().id().clone())
    }

    fn bind(&mut self, dispatcher: &Dispatcher) {
        self.builder.dispatcher_mut().get_or_insert_with(|| dispatcher.clone());
    }

    fn shutdown(&self) -> Shutdown {
        Shutdown::Unlimited
    }

    fn below(&self) -> Option<Arc<dyn NestedSupervisor>> {
        Some(self.tree()?.shared.clone())
    }
}

impl<S: SupervisionSystem> Nestable<S> for SupervisorBuilder<S> {
    type Handle = Tree<S>;

    async fn start_below(self, system: &S) -> Result<Tree<S>, ExitReason> {
        Self { is_below: true, ..self }.launch(system, None).await.map_err(|error| {
            ExitReason::new(Exit::StartFailed, format_args!("{} could not start", what(error.child())))
                .caused_by(error.reason())
        })
    }

    fn dispatcher_mut(&mut self) -> &mut Option<Dispatcher> {
        &mut self.dispatcher
    }

    fn shared(tree: &Tree<S>) -> &Shared<S> {
        &tree.shared
    }
}

impl<S: SupervisionSystem> IntoChild<S> for SupervisorBuilder<S> {
    fn into_make(self) -> Maker<S> {
        // All restarts share `lost`, so that each knows which added children ended with the previous supervisor.
        Nested::maker(Self { lost: Some(LostChildren::default()), ..self })
    }
}
