//! The context of an entity for unit tests, which call its methods directly.

use std::{
    fmt,
    ops::Deref,
    sync::OnceLock,
    time::{Duration, SystemTime},
};

use actor_core::{
    ActorRef, Arguments, Call, Callable, Context, DistributedActor, Method, Post, Postcard, Settings, calendar_time,
};
use actor_wire::now_or_never;
use tokio::runtime::{Builder, Runtime};

use crate::node::Node;

/// The context of an entity in a unit test. It needs no node, no store and no async runtime.
///
/// Pass it to a method in place of its `&Context<Self>`, and check what the method has done. Nothing is sent, and calls
/// that the method awaits never end.
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/test_context.md"))]
pub struct TestContext<A: DistributedActor<System = Node>> {
    key: String,
    is_new: bool,
    settings: Settings,
    /// Made at the first use, when all values are provided.
    made: OnceLock<Made<A>>,
}

struct Made<A: DistributedActor<System = Node>> {
    context: Context<A>,
    /// Keeps the entity's name known.
    _own: ActorRef<A>,
    _node: Node,
    _runtime: Idle,
}

/// A runtime that never runs. References need a node, and a node needs a runtime.
struct Idle(Option<Runtime>);

/// A call that a method has posted in a [`TestContext`].
#[derive(Debug, Clone)]
pub struct TestPost {
    post: Post,
    node: Node,
}

impl<A: DistributedActor<System = Node>> TestContext<A> {
    /// Creates the context of a new entity with this key.
    #[must_use]
    pub fn new(key: impl Into<String>) -> Self {
        Self { key: key.into(), is_new: true, settings: Settings::new(), made: OnceLock::new() }
    }

    /// Offers a value to `ctx.get`, like [`NodeBuilder::provide`](crate::NodeBuilder::provide). Forgets earlier posts.
    #[must_use]
    pub fn provide<T: Send + Sync + 'static>(self, value: T) -> Self {
        Self { settings: self.settings.provide(value), made: OnceLock::new(), ..self }
    }

    /// Makes `ctx.is_new()` return `false`. Forgets earlier posts.
    #[must_use]
    pub fn existing(self) -> Self {
        Self { is_new: false, made: OnceLock::new(), ..self }
    }

    /// Returns the calls that were posted so far, in order.
    ///
    /// # Panics
    /// If a call could not be posted. On a node, its method would have failed.
    #[track_caller]
    pub fn posts(&self) -> Vec<TestPost> {
        let (posts, error) = self.with_effects(|effects| (effects.posts.clone(), effects.error.clone()));
        assert!(error.is_none(), "a post was refused: {}", error.map(|error| error.to_string()).unwrap_or_default());
        posts.into_iter().map(|post| TestPost { post, node: self.system().clone() }).collect()
    }

    /// Returns `true` if a method has called `ctx.delete()`.
    pub fn is_deleted(&self) -> bool {
        self.with_effects(|effects| effects.deletes)
    }

    /// Returns the time that a method has set with `ctx.expire_after(..)`.
    pub fn expires_at(&self) -> Option<SystemTime> {
        self.with_effects(|effects| effects.expires_at)
    }

    #[allow(clippy::expect_used, reason = "neither does any I/O, and a test could not go on")]
    fn make(&self) -> Made<A> {
        let runtime = Builder::new_current_thread().enable_time().build().expect("a runtime without I/O can be built");
        let mut builder = Node::builder();
        builder.settings = self.settings.clone();
        let started = {
            let _entered = runtime.enter();
            now_or_never(builder.start())
        };
        let node = started.and_then(Result::ok).expect("a node that does not listen starts at once");
        let own = node.entity::<A>(&self.key);
        let context = Context::detached(node.clone(), *own.id(), &self.key, self.is_new);
        Made { context, _own: own, _node: node, _runtime: Idle(Some(runtime)) }
    }
}

impl<A: DistributedActor<System = Node>> Deref for TestContext<A> {
    type Target = Context<A>;

    fn deref(&self) -> &Context<A> {
        &self.made.get_or_init(|| self.make()).context
    }
}

impl<A: DistributedActor<System = Node>> fmt::Debug for TestContext<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestContext").field("key", &self.key).finish_non_exhaustive()
    }
}

impl Drop for Idle {
    /// A runtime must not wait for its end within an async test.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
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

fn last_part(name: &str) -> String {
    name.rsplit("::").next().unwrap_or(name).into()
}
