//! Calls an entity's methods under `#[on_reminder]` and `#[on_reply]`, for its host.

use std::{future::poll_fn, sync::Arc};

use super::{effects::EntityPart, post::StoredValues, replies::ReplyEntry, stored::Stored};
use crate::{
    BoxFuture, DecodeContext, DistributedActor, Local, Never, PostNumber, SystemError,
    cell::{Job, access::TypedActor, parts::Purpose, reply_cell::ReplyCell},
    lifecycle::hooks::named,
};

impl<A: DistributedActor> Local<A> {
    /// Calls the method under `#[on_reminder]` when the actor's turn comes, if `take` then returns the name of a reminder.
    /// Returns `true` if it did, after the actor's state is saved.
    ///
    /// # Errors
    /// If the method panicked, or the state could not be saved or loaded.
    pub async fn call_reminder(
        &self,
        take: impl FnOnce() -> Option<Box<str>> + Send + 'static,
    ) -> Result<bool, SystemError> {
        let cell = Arc::new(ReplyCell::<bool, Never, SystemError>::new());
        let reply_to = cell.clone();
        self.0.notify(
            Job::begin(
                move |actor| {
                    let (actor, context) = TypedActor::<A>::open(actor);
                    Box::pin(async move {
                        let name = take();
                        if let Some(name) = &name {
                            named("on_reminder", context, actor.__on_reminder(context, name)).await;
                        }
                        reply_to.fill(Ok(name.is_some()));
                    })
                },
                cell.clone(),
            )
            .meant_as(Purpose::Wake),
        );
        poll_fn(|cx| cell.poll(cx.waker())).await.map_err(SystemError::from)
    }

    /// Queues the method under `#[on_reply]` that takes the result of a post. It runs if `is_next` returns `true` at its
    /// turn. The future completes when its change is saved. For crates that keep actors in a store.
    ///
    /// # Errors
    /// If the method is gone, cannot read the values or panics, or if the state cannot be loaded or saved.
    pub fn call_reply(
        &self,
        number: PostNumber,
        own: &StoredValues,
        result: &StoredValues,
        is_next: impl FnOnce() -> bool + Send + 'static,
    ) -> Result<BoxFuture<'static, Result<(), SystemError>>, SystemError> {
        let run = ReplyEntry::<A>::prepare(own, result, &DecodeContext::new(self.0.system.clone()))?;
        let key = Stored::<A>::of(&self.0).and_then(|stored| stored.storage.key()).unwrap_or_default();
        let cell = Arc::new(ReplyCell::<(), Never, SystemError>::new());
        let reply_to = cell.clone();
        self.0.notify(Job::begin(
            move |actor| {
                let (actor, context) = TypedActor::<A>::open(actor);
                Box::pin(async move {
                    if is_next() {
                        named("on_reply", context, async { run(actor, context).await }).await;
                        // The ledger learns from this effect that the result was taken, and saves that with the change.
                        EntityPart::add_to(context, key, None);
                        context.with_effects(|effects| effects.replied = Some(number));
                    }
                    reply_to.fill(Ok(()));
                })
            },
            cell.clone(),
        ));
        Ok(Box::pin(async move { poll_fn(|cx| cell.poll(cx.waker())).await.map_err(SystemError::from) }))
    }
}
