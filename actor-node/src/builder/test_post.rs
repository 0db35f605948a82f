//! The posts of an entity in a unit test.

use std::time::Duration;

use actor_core::{Arguments, Call, Callable, Method, Post, Postcard, calendar_time};

use crate::node::Node;

/// A call that a method has posted in a [`TestContext`](crate::TestContext).
#[derive(Debug, Clone)]
pub struct TestPost {
    pub(super) post: Post,
    pub(super) node: Node,
}

impl TestPost {
    /// Returns `true` if this is the same method with equal arguments, for the same receiver.
    pub fn is<M: Method<B>, B: Callable<System = Node> + ?Sized>(&self, call: Call<'_, M, B>) -> bool {
        self.post.is(&call)
    }

    /// Returns the receiver: `Kind/key` for an entity, and the name of a service.
    #[must_use]
    pub fn receiver(&self) -> String {
        self.post.to.to_string()
    }

    /// Returns the name of the receiver's method.
    #[must_use]
    pub fn method(&self) -> String {
        last_part(&self.post.call.signature.name())
    }

    /// Returns the arguments as a tuple, such as `(String, u64)`, or `None` if they have other types.
    #[must_use]
    pub fn arguments<Args: Arguments<Postcard>>(&self) -> Option<Args> {
        self.post.arguments(&self.node)
    }

    /// Returns the name of the method under `#[on_reply]` that takes the result, if there is one.
    #[must_use]
    pub fn reply(&self) -> Option<String> {
        self.post.reply.as_ref().map(|reply| last_part(&reply.signature.name()))
    }

    /// Returns how long from now the post waits, if it is delayed.
    #[must_use]
    pub fn delay(&self) -> Option<Duration> {
        self.post.at.map(|at| at.duration_since(calendar_time()).unwrap_or_default())
    }
}

/// Returns the name of a method without its path.
fn last_part(name: &str) -> String {
    name.rsplit("::").next().unwrap_or(name).into()
}
