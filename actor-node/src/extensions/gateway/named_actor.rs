//! Calls of actors whose type is not known when the program is compiled.

use std::{fmt, sync::Arc};

use actor_core::{
    __json::JsonForms, ActorId, AnyLocal, AnyRef, BoxFuture, CallError, Code, Credential, Header, IncomingCall,
    MethodInfo, MethodSchema, MethodTypes, SystemError,
};
use actor_wire::{now, now_or_never};
use tracing::Instrument as _;

use super::json_caller::{call_in_json, takes_json};
use crate::{
    client::here::{EncodedCall, RunningCall},
    intercept::names::ReachedAs,
    message::{
        arguments::NodeDecoder,
        encoded::{Encoded, ErrorJudge, WrittenArguments},
        passing::Audience,
    },
    node::{Inner, Node, NodeStage},
    server::{
        entry::{LetIn, let_in},
        failures::Served,
        handler::NodeHandler,
    },
};

/// An actor without its type: one of this node that is registered under a name, or one of any node to which there is a
/// reference. For gateways to other protocols.
///
/// Keeps the actor alive.
#[derive(Clone)]
pub struct NamedActor {
    inner: Arc<Inner>,
    id: ActorId,
    target: Target,
    /// Set by a gateway that reads results by their schema.
    wants_names: Option<bool>,
    /// The name under which a gateway has found the actor.
    exposed_as: Option<Arc<str>>,
}

/// How calls reach the actor: directly on this node, or through a reference.
#[derive(Clone)]
enum Target {
    Local(AnyLocal<Node>),
    Reference(AnyRef<Node>),
}

/// Returns `true` if a node has the hook `admit` or `authorize`. Neither sees the calls of a [`NamedActor`].
#[must_use]
pub fn has_hooks(node: &Node) -> bool {
    node.inner.admit.is_some() || node.inner.authorize.is_some()
}

impl Node {
    /// Returns the names under which actors of this node are registered, in alphabetical order.
    #[must_use]
    pub fn registered_names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.inner.kept.names().into_values().flatten().collect();
        names.sort_unstable();
        names
    }

    /// Returns the actor of this node that is registered under `name`, without its type.
    ///
    /// Returns `None` if there is none, or if it is closed to other nodes.
    #[must_use]
    pub fn registered(&self, name: &str) -> Option<NamedActor> {
        let (id, actor) = self.inner.kept.actor(name)?;
        if actor.is_local_only() { None } else { Some(self.local_actor(id, actor)) }
    }

    /// Returns the actor of a reference, which may live on another node.
    #[must_use]
    pub fn referenced(&self, actor: &AnyRef<Self>) -> NamedActor {
        let id = *actor.id();
        let target = Target::Reference(actor.clone());
        NamedActor { inner: self.inner.clone(), wants_names: None, exposed_as: None, id, target }
    }

    /// Returns an actor of this node. Calls of an entity do not follow it to another node.
    #[doc(hidden)]
    #[must_use]
    pub fn local_actor(&self, id: ActorId, actor: AnyLocal<Self>) -> NamedActor {
        NamedActor { inner: self.inner.clone(), wants_names: None, exposed_as: None, id, target: Target::Local(actor) }
    }

    /// Returns the structure of a method's types in JSON.
    #[doc(hidden)]
    #[must_use]
    pub fn json_schema(&self, types: MethodTypes, forms: &'static JsonForms) -> MethodSchema {
        types.schema(&self.inner.decode_context().with_json(Some(forms)))
    }

    /// Waits until the node is closed.
    pub async fn closed(&self) {
        self.inner.unless_closed(std::future::pending::<()>()).await;
    }
}

impl NamedActor {
    /// Says that a gateway reads the results by their schema, and whether it always needs names for that.
    #[doc(hidden)]
    pub fn want_names(&mut self, wants_names: bool) {
        self.wants_names = Some(wants_names);
    }

    /// Names the actor for the interceptors of its calls.
    #[doc(hidden)]
    #[must_use]
    pub fn exposed_as(mut self, name: &str) -> Self {
        if self.has_interceptors() {
            self.inner.keep_name(&self.id, name);
            self.exposed_as = Some(name.into());
        }
        self
    }

    /// Returns the actor's id.
    #[must_use]
    pub fn id(&self) -> ActorId {
        self.id
    }

    /// Returns the actor's methods, and the types of their arguments and results.
    #[must_use]
    pub fn methods(&self) -> Vec<(&'static MethodInfo, MethodTypes)> {
        match &self.target {
            Target::Local(actor) => actor.methods(),
            Target::Reference(actor) => actor.methods(),
        }
    }

    /// Calls a method with encoded arguments. The call begins at once. Dropping the future cancels it.
    ///
    /// It passes the node's [interceptors](crate::NodeBuilder::intercept), without a credential, but not the hooks `admit` and `authorize`. Errors inside its encoded
    /// results leave out what a guest may not see, such as the addresses of backends.
    pub fn call(
        &self,
        method: &'static MethodInfo,
        arguments: Encoded,
        written: Option<WrittenArguments>,
        call: IncomingCall,
    ) -> EncodedCall {
        if !self.has_interceptors() {
            return self.call_with(method, arguments, written, call, None, None);
        }
        let actor = self.clone();
        let (mut encoded, mut handler) = EncodedCall::new(&self.inner, method);
        let mut running: BoxFuture<'static, ()> = Box::pin(async move {
            let length = arguments.body.len();
            let begin = |call, _: Option<&str>| Ok(actor.begin_call(method, arguments, written, call, None, None));
            handler.send(actor.call_intercepted(method, length, call, None, begin).await);
        });
        if now_or_never(running.as_mut()).is_none() {
            encoded.running = Some(RunningCall::Elsewhere(running));
        }
        encoded
    }

    /// Returns `true` if calls have to pass the node's interceptors.
    #[doc(hidden)]
    #[must_use]
    pub fn has_interceptors(&self) -> bool {
        self.inner.intercepting.is_used()
    }

    /// Takes a call through the node's interceptors, with `token` as its credential. `length` is that of its arguments.
    ///
    /// `begin` makes the call with [`begin_call`](Self::begin_call) once they have let it in, or refuses it. It also gets the user that
    /// they have named.
    #[doc(hidden)]
    pub async fn call_intercepted(
        &self,
        method: &'static MethodInfo,
        length: usize,
        mut call: IncomingCall,
        token: Option<&str>,
        begin: impl FnOnce(IncomingCall, Option<&str>) -> Result<EncodedCall, SystemError>,
    ) -> Result<Encoded, CallError<Encoded>> {
        let repeat = call.repeat.take();
        let once = call.once.take();
        let LetIn { header, user, span, observer, .. } =
            self.pass(method, length, call, token, self.local().as_ref()).await?;
        let mut call = IncomingCall::of(header);
        // A reference makes a new call, which has only the rest of the time.
        if let (Some(deadline), Target::Reference(_)) = (call.deadline, &self.target) {
            call.timeout = deadline.saturating_duration_since(now());
        }
        call.repeat = repeat;
        call.once = once;
        let result = async { begin(call, user.as_deref())?.await }.instrument(span).await;
        match &result {
            Ok(_) => observer.replied(None),
            Err(CallError::Actor(error)) => {
                observer.replied(Some(error.report.as_ref().map_or(Code::Unknown, |report| report.code)))
            }
            Err(CallError::System(error)) => observer.failed(error),
        }
        result
    }

    /// Waits until the node's interceptors let a subscription in. `token` is its credential.
    #[doc(hidden)]
    pub async fn let_in(
        &self,
        method: &'static MethodInfo,
        length: usize,
        call: IncomingCall,
        token: Option<&str>,
    ) -> Result<LetIn, SystemError> {
        self.pass(method, length, call, token, None).await
    }

    /// Returns the actor if it runs on this node.
    fn local(&self) -> Option<AnyLocal<Node>> {
        match &self.target {
            Target::Local(actor) => Some(actor.clone()),
            Target::Reference(_) if self.id.node() == self.inner.id => self.inner.actors.get(self.id.instance()),
            Target::Reference(_) => None,
        }
    }

    /// Takes a request through the node's interceptors. `actor` may refuse it first.
    async fn pass(
        &self,
        method: &'static MethodInfo,
        length: usize,
        call: IncomingCall,
        token: Option<&str>,
        actor: Option<&AnyLocal<Node>>,
    ) -> Result<LetIn, SystemError> {
        let mut header = call.into_header();
        if self.inner.stage() != NodeStage::Running {
            return Err(self.refuse_in_shutdown(method, &header));
        }
        header.with_rare(|rare| rare.credential = token.map(Credential::new));
        let mut described = self.inner.served_call(self.id, method, self.types_of(method), length);
        if let Some(name) = &self.exposed_as {
            described.directory = Arc::new(ReachedAs { inner: self.inner.clone(), name: name.clone() });
        }
        let_in(&self.inner, described, header, actor).await
    }

    fn types_of(&self, method: &MethodInfo) -> Option<MethodTypes> {
        match &self.target {
            Target::Local(actor) => actor.method_and_types(method.hash()).map(|(_, types)| types),
            Target::Reference(actor) => actor.types_of(method),
        }
    }

    /// Calls a method like [`call`](Self::call), but without the interceptors. With `json`, arguments, results and items are the pieces of JSON.
    #[doc(hidden)]
    pub fn call_with(
        &self,
        method: &'static MethodInfo,
        arguments: Encoded,
        written: Option<WrittenArguments>,
        call: IncomingCall,
        json: Option<&'static JsonForms>,
        judge: Option<ErrorJudge>,
    ) -> EncodedCall {
        if self.inner.stage() == NodeStage::Running {
            return self.begin_call(method, arguments, written, call, json, judge);
        }
        let (encoded, handler) = EncodedCall::new(&self.inner, method);
        handler.on_failure(self.refuse_in_shutdown(method, &call.into_header()));
        encoded
    }

    /// Reports a call that comes during a shutdown, and returns its error.
    fn refuse_in_shutdown(&self, method: &'static MethodInfo, header: &Header) -> SystemError {
        let error = SystemError::ShuttingDown;
        Served::of_own(&self.inner, self.id, header).refuse(method, header, &error);
        error
    }

    /// Does what [`call_with`](Self::call_with) does, for a call that the node has accepted. So it also runs during a shutdown.
    #[doc(hidden)]
    pub fn begin_call(
        &self,
        method: &'static MethodInfo,
        arguments: Encoded,
        written: Option<WrittenArguments>,
        mut call: IncomingCall,
        json: Option<&'static JsonForms>,
        judge: Option<ErrorJudge>,
    ) -> EncodedCall {
        let (mut encoded, mut handler) = EncodedCall::new(&self.inner, method);
        handler.instance = self.id.instance();
        handler.is_json = json.is_some();
        handler.audience = Audience::Stranger;
        handler.wants_names = self.wants_names;
        handler.judge = judge.map(Box::new);
        // Where possible, the JSON is passed on as it is, and only the actor's own node decodes it.
        if let Target::Reference(actor) = &self.target
            && let Some(forms) = json
            && !actor.has_interceptors()
            && takes_json(&self.inner, (&self.id, method), &arguments, &call)
        {
            let passing = call_in_json(actor.clone(), arguments.body, call, forms, handler);
            encoded.running = Some(RunningCall::Elsewhere(Box::pin(passing)));
            return encoded;
        }
        let mut decoder =
            NodeDecoder::new(arguments.body, arguments.streams, self.inner.decode_context().with_json(json));
        decoder.set_written(written);
        encoded.running = match &self.target {
            Target::Local(actor) => {
                // As for a local call, the caller's own task runs short methods.
                call.inline = true;
                call.trace = call.trace.map(|trace| trace.child(self.inner.mint_call()));
                handler.reach_actor(self.id, call.trace, call.parent.clone());
                actor.execute(method, decoder, NodeHandler::Encoded(handler), call).map(RunningCall::Here)
            }
            Target::Reference(actor) => {
                Some(RunningCall::Elsewhere(actor.call(method, decoder, NodeHandler::Encoded(handler), call)))
            }
        };
        encoded
    }
}

impl fmt::Debug for NamedActor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NamedActor").field(&self.id).finish()
    }
}
