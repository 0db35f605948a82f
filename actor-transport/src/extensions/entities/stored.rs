//! What an operator does with stored entities: list, export, import and delete them.

use std::{
    fmt,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    vec,
};

use actor_core::{BoxFuture, DistributedActor, SystemError};
use actor_entity::kind_of;
use futures_core::Stream;

use super::requests::{Delete, Export, Import, KeyPage, Keys, send};
use crate::node::{Inner, Node, streams::streaming::Streaming};

/// Pages grow, because some stores go through all rows for each.
const FIRST_PAGE: u32 = 256;

impl Node {
    /// Returns the keys of the stored entities of type `A` that begin with `prefix`, in the order of their bytes.
    ///
    /// See [`StoredEntities::keys`]. Needs the feature `entities`.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/entity_keys.md"))]
    pub fn entity_keys<A: DistributedActor<System = Self>>(&self, prefix: impl AsRef<str>) -> Streaming<String> {
        self.stored_entities(kind_of::<A>()).keys(prefix.as_ref())
    }

    /// Returns the stored state of an entity as JSON, or `None` if it has none.
    ///
    /// # Errors
    /// See [`StoredEntities::export`].
    pub async fn export_entity<A: DistributedActor<System = Self>>(
        &self,
        key: impl AsRef<str>,
    ) -> Result<Option<String>, SystemError> {
        self.stored_entities(kind_of::<A>()).export(key.as_ref()).await
    }

    /// Replaces the state of an entity with an [exported](Self::export_entity) one.
    ///
    /// # Errors
    /// See [`StoredEntities::import`].
    pub async fn import_entity<A: DistributedActor<System = Self>>(
        &self,
        key: impl AsRef<str>,
        json: &str,
    ) -> Result<(), SystemError> {
        self.stored_entities(kind_of::<A>()).import(key.as_ref(), json).await
    }

    /// Deletes an entity without calling it. Returns `false` if it had no state.
    ///
    /// # Errors
    /// See [`StoredEntities::delete`].
    pub async fn delete_entity<A: DistributedActor<System = Self>>(
        &self,
        key: impl AsRef<str>,
    ) -> Result<bool, SystemError> {
        self.stored_entities(kind_of::<A>()).delete(key.as_ref()).await
    }

    /// Returns the stored entities of the type with this name, for tools that do not have the type.
    #[must_use]
    pub fn stored_entities(&self, kind: &str) -> StoredEntities {
        StoredEntities { inner: self.inner.clone(), kind: kind.into() }
    }
}

/// The stored entities of one type: see [`Node::stored_entities`], and [`Node::entity_keys`] for an example.
///
/// Any node can use this, if it can call the entities. The node that runs an entity serves the request, if its
/// [`authorize`](crate::NodeBuilder::authorize) hook allows it. No method or hook of the entity runs.
///
/// An export, an import and a deletion unload the entity once its running method has ended. Calls wait meanwhile. A
/// request is not repeated if it may have had an effect. The [outcome](SystemError::outcome) of its error tells that.
#[derive(Clone)]
pub struct StoredEntities {
    inner: Arc<Inner>,
    kind: String,
}

impl StoredEntities {
    /// Returns the keys that begin with `prefix`, in the order of their bytes.
    ///
    /// Leaves out entities that were only read, or are deleted. The keys are read in pages, as the stream is. It misses
    /// none that exists throughout. It ends with [`SystemError::Storage`] if the store fails, or cannot list keys.
    pub fn keys(&self, prefix: &str) -> Streaming<String> {
        self.keys_after(prefix, None)
    }

    /// Returns the [`keys`](Self::keys) that follow `after`, to continue an earlier listing.
    pub fn keys_after(&self, prefix: &str, after: Option<&str>) -> Streaming<String> {
        let request = Keys { prefix: prefix.into(), after: after.map(Into::into), limit: FIRST_PAGE };
        Streaming::from_results(KeyStream { keys: Vec::new().into_iter(), page: Some(self.clone().page(request)) })
    }

    /// Returns the version, the state and the reminders of an entity as JSON, or `None` if it has no state.
    ///
    /// This also works for a state that the entity's type cannot read.
    ///
    /// # Errors
    /// - [`SystemError::Storage`] if the store fails, the record is damaged, or the running method takes more than 5 s.
    /// - [`SystemError::Unencodable`] if the JSON has to cross the network, and has more than 512 MiB.
    /// - [`SystemError::WrongNode`] if no node hosts the type, and [`SystemError::Unauthorized`].
    pub async fn export(&self, key: &str) -> Result<Option<String>, SystemError> {
        send(&self.inner, &self.kind, key, Export).await
    }

    /// Replaces the state and the reminders of an entity, even if its state cannot be read. The next call sees the new one.
    ///
    /// A former owner can no longer save. A running method is ended after 5 s. Open posts stay.
    ///
    /// # Errors
    /// [`SystemError::BadArguments`] if the entity's type cannot read the JSON, which changes nothing. Otherwise as
    /// [`export`](Self::export).
    pub async fn import(&self, key: &str, json: &str) -> Result<(), SystemError> {
        send(&self.inner, &self.kind, key, Import(json.into())).await
    }

    /// Deletes an entity as `ctx.delete()` does, even if its state cannot be read. Returns `false` if it had no state.
    ///
    /// A former owner can no longer save. A running method is ended after 5 s.
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn delete(&self, key: &str) -> Result<bool, SystemError> {
        send(&self.inner, &self.kind, key, Delete).await
    }

    fn page(self, request: Keys) -> NextPage {
        Box::pin(async move {
            let KeyPage { keys, has_more } = send(&self.inner, &self.kind, "", request.clone()).await?;
            let after = keys.last().filter(|_| has_more).cloned();
            let next =
                after.map(|after| Keys { after: Some(after), limit: request.limit.saturating_mul(4), ..request });
            Ok(KeyStream { keys: keys.into_iter(), page: next.map(|request| self.page(request)) })
        })
    }
}

impl fmt::Debug for StoredEntities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredEntities").field("kind", &self.kind).finish_non_exhaustive()
    }
}

/// The rest of a page of keys, and the request for the next one.
struct KeyStream {
    keys: vec::IntoIter<String>,
    page: Option<NextPage>,
}

type NextPage = BoxFuture<'static, Result<KeyStream, SystemError>>;

impl Stream for KeyStream {
    type Item = Result<String, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(key) = self.keys.next() {
                return Poll::Ready(Some(Ok(key)));
            }
            let Some(page) = &mut self.page else { return Poll::Ready(None) };
            let next = ready!(page.as_mut().poll(cx));
            self.page = None;
            *self = next?;
        }
    }
}
