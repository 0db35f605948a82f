//! What the sender and the receiver of posts send each other.

use std::{borrow::Cow, fmt::Write as _, sync::Arc, time::Duration};

use actor_core::{ActorSystem, AnyLocal, OnceReply, PostNumber, Signature, StoredValues, SystemError};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

/// 32 hexadecimal digits, and two numbers of 64 bits behind hyphens.
const ID_LENGTH_MAX: usize = 32 + 2 * 21;

/// The next posts of one sender to one receiver. For actor systems.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Delivery {
    pub(crate) sender: u128,
    /// The receiver's count of confirmations, as the sender has saved it: see `posts/mod.rs`.
    pub(crate) stamp: PostNumber,
    /// The sender has removed its posts up to this one, durably.
    pub(crate) done: Option<PostNumber>,
    pub(crate) posts: Vec<SentPost>,
}

/// One post of a [`Delivery`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct SentPost {
    pub(crate) number: PostNumber,
    pub(crate) call: StoredValues,
    pub(crate) wants_result: bool,
}

/// A post that is to be run now. For actor systems.
#[derive(Debug)]
pub struct Attempt<'a> {
    pub(crate) sender: u128,
    pub(crate) post: &'a SentPost,
    /// Where the result has to be recorded.
    pub reply: Arc<OnceReply>,
}

/// Queues the method of a post on an actor, and returns the actor's version of it.
pub type RunPost<'a, S> = &'a (dyn Fn(&AnyLocal<S>, Attempt<'_>) -> Result<Signature, SystemError> + Send + Sync);

/// The answer to a [`Delivery`]. All that it reports is durable. For actor systems.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Receipt {
    /// The sender's posts up to this one have run.
    pub(crate) ran: Option<PostNumber>,
    pub(crate) results: Vec<(PostNumber, StoredValues)>,
    /// The stamp for later posts.
    pub(crate) stamp: PostNumber,
    /// Why the next post has not run.
    pub(crate) refusal: Option<Refusal>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Refusal {
    /// The stamp is older than a mark that the receiver has forgotten.
    Stale,
    /// The receiver has too many results of this sender.
    Busy,
    Failed {
        why: Box<str>,
        is_passing: bool,
    },
}

impl Refusal {
    /// Describes the error of a post for its sender. It `is_passing` if it usually ends by itself.
    pub(crate) fn of(error: &SystemError) -> Self {
        let is_passing = error.may_have_moved()
            || matches!(
                error,
                SystemError::Overloaded { .. } | SystemError::ActorStopped { .. } | SystemError::Storage { .. }
            );
        let why = match error {
            // A panic's text is not for every peer.
            SystemError::Panicked { method, .. } => format!("`{method}` panicked"),
            error => error.to_string(),
        };
        Self::Failed { why: why.into(), is_passing }
    }
}

impl Delivery {
    /// How long a delivery may take. Then it is sent again.
    pub const TIME_MAX: Duration = Duration::from_mins(1);
    /// Maximum number of posts in one delivery.
    pub(crate) const POSTS_MAX: usize = 256;

    /// Removes the posts that would make the encoded delivery longer than about `length`, except for the first one.
    #[doc(hidden)]
    pub fn shorten(&mut self, length: usize) {
        let mut sum = 0;
        let fits = |post: &&SentPost| {
            sum += postcard::serialized_size(post).unwrap_or(0);
            sum <= length
        };
        self.posts.truncate(self.posts.iter().take_while(fits).count().max(1));
    }

    /// Returns the delivery with notes that these fields of its arguments were removed on purpose.
    pub(crate) fn with_removed(&self, fields: &[Box<str>]) -> Cow<'_, Self> {
        let mut delivery = Cow::Borrowed(self);
        if !fields.is_empty() {
            delivery.to_mut().note_removed(fields);
        }
        delivery
    }

    pub(crate) fn note_removed(&mut self, fields: &[Box<str>]) {
        for post in &mut self.posts {
            post.call.signature.note_removed(fields);
        }
    }

    /// Runs the first post on an ordinary actor, which keeps no marks.
    ///
    /// # Errors
    /// If the method does not return.
    pub async fn run_first<S: ActorSystem>(
        &self,
        actor: &AnyLocal<S>,
        run: RunPost<'_, S>,
    ) -> Result<Receipt, SystemError> {
        let Some(post) = self.posts.first() else { return Ok(Receipt::default()) };
        let (sender, result) = oneshot::channel();
        let reply = OnceReply::of_post(None, post.wants_result, move |result| drop(sender.send(result)));
        let signature = run(actor, Attempt { sender: self.sender, post, reply })?;
        let bytes = result.await.unwrap_or(Err(SystemError::Cancelled))?;
        let results =
            if post.wants_result { vec![(post.number, StoredValues { signature, bytes })] } else { Vec::new() };
        Ok(Receipt { ran: Some(post.number), results, ..Receipt::default() })
    }
}

impl Attempt<'_> {
    /// Returns the post's id, which is the same in each attempt.
    #[must_use]
    pub fn id(&self) -> String {
        post_id(self.sender, self.post.number)
    }

    /// Returns the method and its arguments.
    #[must_use]
    pub fn call(&self) -> &StoredValues {
        &self.post.call
    }
}

pub(crate) fn post_id(sender: u128, PostNumber(epoch, count): PostNumber) -> String {
    // Each post that runs gets its id, and `format!` would have to grow the text.
    let mut id = String::with_capacity(ID_LENGTH_MAX);
    let _ = write!(id, "{sender:032x}-{epoch}-{count}");
    id
}
