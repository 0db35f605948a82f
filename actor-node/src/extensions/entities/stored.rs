//! What an operator does with stored entities: list, export, import and delete them, and see to their posts.

use std::{fmt, sync::Arc};

use actor_core::{DistributedActor, SystemError};
use actor_entity::{OpenPost, kind_of};
use futures_util::{TryStreamExt as _, stream};

use super::requests::{DELETE, DROP_POSTS, EXPORT, IMPORT, KEYS, KeyPage, Keys, POSTS, RETRY_POSTS, SENDERS};
use crate::{
    node::{Inner, Node},
    streams::streaming::Streaming,
};

/// The number of keys in the first page. Later pages grow, because some stores go through all rows for each.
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

    /// Returns the stored state of an entity as JSON, with its open posts, or `None` if it has neither.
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
/// The node that runs an entity serves the request, if it [trusts](crate::NodeBuilder::trust) this node and its hooks
/// allow it. No method or hook of the entity runs.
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
        let first = Keys { prefix: prefix.into(), after: after.map(Into::into), limit: FIRST_PAGE };
        let pages = stream::try_unfold((self.clone(), Some(first)), |(entities, request)| async move {
            let Some(request) = request else { return Ok::<_, SystemError>(None) };
            let KeyPage { keys, has_more } = KEYS.send(&entities.inner, &entities.kind, "", request.clone()).await?;
            let after = if has_more { keys.last().cloned() } else { None };
            let limit = request.limit.saturating_mul(4);
            let next = if after.is_some() { Some(Keys { after, limit, ..request }) } else { None };
            Ok(Some((stream::iter(keys.into_iter().map(Ok::<_, SystemError>)), (entities, next))))
        });
        Streaming::from_results(pages.try_flatten())
    }

    /// Returns the version, the state, the reminders and the open posts of an entity as JSON.
    ///
    /// Returns `None` if it has neither a state nor open posts. This also works for a state that the entity's type cannot
    /// read. If the store has lost some of the entity's lines, entries, posts or results, the JSON has the others, and a
    /// field `damage` that says what is missing. Remove that field, delete the entity, and import the JSON.
    ///
    /// # Errors
    /// - [`SystemError::Storage`] if the store fails, the record is damaged, or the running method takes more than 5 s.
    /// - [`SystemError::Unencodable`] if the JSON has to cross the network, and has more than 512 MiB.
    /// - [`SystemError::WrongNode`] if no node hosts the type, and [`SystemError::Unauthorized`].
    pub async fn export(&self, key: &str) -> Result<Option<String>, SystemError> {
        EXPORT.send(&self.inner, &self.kind, key, ()).await
    }

    /// Replaces the state and the reminders of an entity, even if its state cannot be read. The next call sees the new one.
    ///
    /// A former owner can no longer save. A running method is ended after 5 s.
    ///
    /// Cursors stay valid, unless you have edited the lines of their log.
    ///
    /// # Open posts
    /// The entity's own open posts stay. The posts in the JSON are added only when you bring an entity back under the
    /// key that it was exported from, and the store has neither a state nor open posts under that key.
    ///
    /// The added posts wait until their host has had no import of this type for 10 s, or for
    /// [`retry_posts`](Self::retry_posts). So import entities that post to each other without a pause, and import the
    /// types that receive posts first.
    ///
    /// # Errors
    /// As for [`export`](Self::export). In these cases the error is [`SystemError::BadArguments`], and nothing changes:
    ///
    /// - The entity's type cannot read the JSON, or the JSON has the field `damage`.
    /// - The entity exists and has run a post since the export, whose effect would be lost. Export it again. Or delete
    ///   it first, to give that effect up.
    /// - The entity exists and lacks an open post of the JSON. If that post has run since, remove it from `posts.open`.
    ///   Otherwise delete the entity first.
    pub async fn import(&self, key: &str, json: &str) -> Result<(), SystemError> {
        IMPORT.send(&self.inner, &self.kind, key, json.into()).await
    }

    /// Deletes an entity as `ctx.delete()` does, even if its state cannot be read. Returns `false` if it had no state.
    ///
    /// A former owner can no longer save. A running method is ended after 5 s.
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn delete(&self, key: &str) -> Result<bool, SystemError> {
        DELETE.send(&self.inner, &self.kind, key, ()).await
    }

    /// Returns the keys of the entities that have posts under way, in the order of their bytes.
    ///
    /// These include deleted entities, but not those whose posts are all delayed. Needs the permission for
    /// [`keys`](Self::keys).
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn senders(&self) -> Result<Vec<String>, SystemError> {
        SENDERS.send(&self.inner, &self.kind, "", ()).await
    }

    /// Returns the open posts of an entity, those to each receiver in order. A loaded entity stays loaded.
    ///
    /// This and the other methods for posts also work for a deleted entity.
    ///
    /// Needs the permission for [`export`](Self::export).
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn posts(&self, key: &str) -> Result<Vec<OpenPost>, SystemError> {
        POSTS.send(&self.inner, &self.kind, key, ()).await
    }

    /// Tries the failing posts of an entity again within a second, instead of after their pauses.
    ///
    /// Needs the permission for [`import`](Self::import).
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn retry_posts(&self, key: &str) -> Result<(), SystemError> {
        RETRY_POSTS.send(&self.inner, &self.kind, key, ()).await
    }

    /// Gives up the open posts of an entity that have these [ids](OpenPost::id). Returns how many there were.
    ///
    /// Their reply methods do not run, and later posts go on. A post may have run already, and an attempt that is under
    /// way may still run it. The entity is unloaded as for [`delete`](Self::delete), whose permission this needs.
    ///
    /// If you drop a post that has run, its receiver keeps a short row in the store even after it is deleted.
    ///
    /// # Errors
    /// As [`export`](Self::export).
    pub async fn drop_posts(&self, key: &str, ids: impl IntoIterator<Item: AsRef<str>>) -> Result<usize, SystemError> {
        let ids = ids.into_iter().map(|id| id.as_ref().to_owned()).collect();
        DROP_POSTS.send(&self.inner, &self.kind, key, ids).await
    }
}

impl fmt::Debug for StoredEntities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredEntities").field("kind", &self.kind).finish_non_exhaustive()
    }
}
