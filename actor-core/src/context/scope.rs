//! The scope of a call: the calls that led to it, its deadline and its trace.

use std::{
    borrow::Cow,
    cell::Cell,
    fmt,
    sync::{Arc, OnceLock},
};

use actor_wire::{
    Instant,
    forms::{self, Chain},
};

use super::{
    header::Header,
    metadata::{Metadata, OwnValues},
    trace::{TRACE_STATE, checked_trace_state},
    waits::Waits,
};
use crate::{
    BoxFuture, CancelToken, ChainLink, MethodInfo, Peer, SystemError, TraceParent,
    context::{
        method_ending::{DelegatedReply, MethodEnding, ReplyLimit},
        nested_calls::NestedCalls,
    },
};

/// The method's name for a stop hook in a chain of calls. A chain has no other field for that on the wire.
const STOP_HOOK: &str = "#[on_stop]";

/// A running call, with the chain of calls that led to it.
#[derive(Clone)]
pub struct CallScope(pub(crate) Arc<ScopeData>);

/// The data of a `CallScope`. `header.parent` is the scope of the caller, so the scopes form a list up to the first call.
#[derive(Clone)]
pub(crate) struct ScopeData {
    call: u64,
    actor: ActorName,
    method: Cow<'static, str>,
    pub(crate) header: Header,
    pub(crate) metadata: Option<Arc<Metadata>>,
    /// The part of `metadata` that was set for the call which is made with this scope. The scope of a method has none.
    own_values: OwnValues,
    /// The node that calls made by this one come from, if it is not this node.
    peer: Option<Peer>,
    /// Cancelled when the parent no longer waits for this call.
    given_up: OnceLock<CancelToken>,
    /// Set if this is a changed copy. Only its original learns later that the caller may give up.
    original: Option<CallScope>,
    nested_calls: NestedCalls,
    pub(crate) ending: MethodEnding,
    /// Zero if this is not a call, but stands for code outside of any actor.
    depth: u32,
}

/// An actor of this process, as the scopes of its calls know it.
pub(crate) trait Named: Send + Sync {
    /// Formats the actor's id. To do that for every call would cost more than the call.
    fn name(&self) -> String;

    /// Runs the rest of a call that no longer needs the actor's state. An actor that is still being made has no calls.
    fn run_beside(&self, _: BoxFuture<'static, ()>) {}

    /// Returns what recognizes that a delegated reply hangs.
    fn limit_reply(&self, _: DelegatedReply) -> Option<Box<dyn ReplyLimit>> {
        None
    }

    /// Reports that a one-way message to the actor has failed.
    fn report_failure(&self, _: &'static MethodInfo, _: SystemError) {}

    fn is_child(&self) -> bool {
        false
    }

    /// Returns what the actor waits for.
    fn waits(&self) -> Option<Arc<Waits>> {
        None
    }
}

/// The actor that runs a call: one of this process, or the id of a remote one as text. Empty outside of any actor.
#[derive(Clone)]
enum ActorName {
    Here(Arc<dyn Named>),
    Elsewhere(Box<str>),
}

impl CallScope {
    /// Creates the scope of a method that runs in this process.
    pub(crate) fn enter_method(
        call: u64,
        actor: Arc<dyn Named>,
        method: &'static str,
        header: Header,
        ending: MethodEnding,
    ) -> Self {
        // Calls made by this method come from this node, wherever the chain began.
        Self::enter(call, ActorName::Here(actor), method.into(), header, None, ending)
    }

    /// Creates a scope one level below `header.parent`, whose metadata it inherits.
    fn enter(
        call: u64,
        actor: ActorName,
        method: Cow<'static, str>,
        header: Header,
        peer: Option<Peer>,
        ending: MethodEnding,
    ) -> Self {
        let depth = header.parent.as_ref().map_or(0, Self::depth) + 1;
        let metadata = header.parent.as_ref().and_then(|parent| parent.0.metadata.clone());
        Self(Arc::new(ScopeData {
            call,
            actor,
            method,
            header,
            metadata,
            own_values: OwnValues::default(),
            peer,
            given_up: OnceLock::new(),
            original: None,
            nested_calls: NestedCalls::default(),
            ending,
            depth,
        }))
    }

    /// Creates the scope for a call that is an attempt of the post with this id. For actor systems.
    #[must_use]
    pub fn of_post(id: String, call: u64, peer: Option<Peer>) -> Option<Self> {
        Self::from_links(vec![forms::post_link(call, id)], peer)
    }

    /// Returns the id of the post, if this scope stands for one.
    pub(crate) fn post_id(&self) -> Option<String> {
        forms::is_post(self.method()).then(|| self.actor())
    }

    /// Creates the scope for a call that was made on another node by code outside of any actor.
    #[must_use]
    pub fn of_peer(peer: Peer) -> Self {
        Self::outside(Some(peer), None)
    }

    /// Creates the scope of an actor's stop hook. That is no call, so the calls that it makes begin their chains.
    pub(crate) fn of_stop_hook(actor: Arc<dyn Named>) -> Self {
        Self::without_call(ActorName::Here(actor), None, None)
    }

    /// Creates the scope of a child's stop hook. It appears in chains, so that the parent recognizes a call that the hook
    /// makes through another node.
    pub(crate) fn of_childs_stop_hook(call: u64, actor: Arc<dyn Named>) -> Self {
        Self::enter_method(call, actor, STOP_HOOK, Header::default(), MethodEnding::Default)
    }

    /// Returns `false` for a hook, and for code outside of any actor.
    pub(crate) fn is_call(&self) -> bool {
        self.depth() > 0 && self.method() != STOP_HOOK
    }

    /// Creates the scope of code outside of any actor.
    fn outside(peer: Option<Peer>, metadata: Option<Arc<Metadata>>) -> Self {
        Self::without_call(ActorName::Elsewhere("".into()), peer, metadata)
    }

    /// Creates a scope of depth zero, which carries a peer and metadata, but appears in no chain.
    fn without_call(actor: ActorName, peer: Option<Peer>, metadata: Option<Arc<Metadata>>) -> Self {
        Self(Arc::new(ScopeData {
            call: 0,
            actor,
            method: "".into(),
            header: Header::default(),
            metadata,
            own_values: OwnValues::default(),
            peer,
            given_up: OnceLock::new(),
            original: None,
            nested_calls: NestedCalls::default(),
            ending: MethodEnding::Default,
            depth: 0,
        }))
    }

    /// Creates the scope of a one-way message. It has the metadata of the method that sends it, but begins a new chain.
    pub(crate) fn of_message(inherited: Arc<Metadata>) -> Self {
        Self::outside(None, Some(inherited))
    }

    /// Returns `parent` with values that are set for one call.
    pub(crate) fn with_own_metadata(parent: Option<&Self>, own: &Metadata) -> Result<Self, SystemError> {
        let Some(parent) = parent else {
            let mut scope = Self::outside(None, Some(Arc::new(own.inherit(None)?)));
            Arc::make_mut(&mut scope.0).own_values = OwnValues { count: own.len() as u32, has_other_user: false };
            return Ok(scope);
        };
        let all = own.inherit(parent.metadata())?;
        let earlier = parent.own_metadata().filter(|(key, _)| own.get(key).is_none()).count();
        let has_other_user = parent.0.own_values.has_other_user || all.user() != parent.user();
        let mut scope = parent.changed(parent.0.call, Some(Arc::new(all)));
        Arc::make_mut(&mut scope.0).own_values = OwnValues { count: (earlier + own.len()) as u32, has_other_user };
        Ok(scope)
    }

    /// Returns a scope for calls that are repeated long after this one. It has only the peer, and the metadata without the trace state.
    pub(crate) fn to_lasting(&self) -> Self {
        let is_kept = |(key, _): &(&str, &str)| *key != TRACE_STATE;
        let metadata = self.metadata().map(|metadata| Arc::new(metadata.iter().filter(is_kept).collect()));
        let count = self.own_metadata().filter(is_kept).count() as u32;
        let mut scope = Self::outside(self.0.peer.clone(), metadata);
        Arc::make_mut(&mut scope.0).own_values = OwnValues { count, ..self.0.own_values };
        scope
    }

    /// Returns the metadata that a call with this scope inherits, and the user of the call that has had it.
    ///
    /// That leaves out the values that were set for this very call. In [`to_chain`](Self::to_chain), those come last.
    #[doc(hidden)]
    pub fn inherited_metadata(&self) -> (impl Iterator<Item = (&str, &str)>, Option<&str>) {
        let user = if self.0.own_values.has_other_user { None } else { self.user() };
        (self.metadata().into_iter().flat_map(Metadata::iter).take(self.inherited_count()), user)
    }

    fn own_metadata(&self) -> impl Iterator<Item = (&str, &str)> {
        self.metadata().into_iter().flat_map(Metadata::iter).skip(self.inherited_count())
    }

    fn inherited_count(&self) -> usize {
        self.metadata().map_or(0, Metadata::len) - self.0.own_values.count as usize
    }

    /// Returns a copy of `other` with the metadata and the trace of this scope, where this has them. Without `other`,
    /// the result carries only those two, and belongs to no chain of calls.
    pub(crate) fn lend_to(&self, other: Option<Self>) -> Self {
        let other = other.unwrap_or_else(|| Self::outside(None, None));
        let metadata = self.0.metadata.as_ref().or(other.0.metadata.as_ref());
        let mut scope = other.changed(other.0.call, metadata.cloned());
        if let Some(trace) = self.trace() {
            Arc::make_mut(&mut scope.0).header.with_rare(|rare| rare.trace = Some(trace));
        }
        scope
    }

    /// Returns this scope of another node's call with more values for [`Context::get`](crate::Context::get).
    #[doc(hidden)]
    #[must_use]
    pub fn with_peer_values(&self, values: Vec<Arc<dyn std::any::Any + Send + Sync>>) -> Self {
        let mut data = ScopeData::clone(&self.0);
        data.peer = data.peer.take().map(|peer| peer.with_values(values));
        Self(Arc::new(data))
    }

    /// Lets this call descend from its caller only until `given_up` is cancelled.
    pub(crate) fn part_from_caller_on(&self, given_up: CancelToken) {
        let _ = self.0.given_up.set(given_up);
    }

    /// Returns this scope for calls that its actor does not wait for. It has a new number, so that they can call the actor
    /// without being taken for a cycle.
    pub(crate) fn beside(&self) -> Self {
        self.changed(random_call_id(), self.0.metadata.clone())
    }

    /// Returns a copy with this number and metadata. It remembers its original, to learn when the caller gives up.
    fn changed(&self, call: u64, metadata: Option<Arc<Metadata>>) -> Self {
        let mut data = ScopeData::clone(&self.0);
        data.call = call;
        data.metadata = metadata;
        data.own_values = OwnValues::default();
        data.original.get_or_insert_with(|| self.clone());
        Self(Arc::new(data))
    }

    /// Runs the rest of this call, which no longer needs the state of its actor.
    pub(crate) fn run_beside_actor(&self, rest: BoxFuture<'static, ()>) {
        if let ActorName::Here(actor) = &self.0.actor {
            actor.run_beside(rest);
        }
    }

    /// Returns what recognizes that the delegated reply of this call hangs.
    pub(crate) fn limit_reply(&self, reply: DelegatedReply) -> Option<Box<dyn ReplyLimit>> {
        if let ActorName::Here(actor) = &self.0.actor { actor.limit_reply(reply) } else { None }
    }

    /// Reports that this call, a one-way message, has failed.
    pub(crate) fn dead_letter(&self, method: &'static MethodInfo, error: SystemError) {
        if let ActorName::Here(actor) = &self.0.actor {
            actor.report_failure(method, error);
        }
    }

    /// Returns this scope with one more value for the calls that are made with it: see
    /// [`Call::metadata`](crate::Call::metadata). For gateways to other protocols.
    ///
    /// # Errors
    /// If the metadata becomes too long.
    pub fn and_metadata(self, key: &str, value: &str) -> Result<Self, SystemError> {
        let added: Metadata = [(key, value)].into_iter().collect();
        Self::with_own_metadata(Some(&self), &added)
    }

    /// Returns this scope with a W3C `tracestate` for the calls that are made with it. For gateways to other protocols.
    ///
    /// A state that is malformed, or does not fit beside the metadata, is dropped.
    #[must_use]
    pub fn and_trace_state(self, state: &str) -> Self {
        let state = checked_trace_state(state);
        if state.is_empty() {
            return self;
        }
        self.clone().and_metadata(TRACE_STATE, &state).unwrap_or(self)
    }

    /// Returns the W3C `tracestate` that travels with the call, if there is one.
    #[must_use]
    pub fn trace_state(&self) -> Option<&str> {
        self.metadata_value(TRACE_STATE).filter(|state| !state.is_empty())
    }

    /// Returns the value that travels with the call under this key, if there is one.
    #[must_use]
    pub fn metadata_value(&self, key: &str) -> Option<&str> {
        self.metadata()?.get(key)
    }

    /// Returns the [user](crate::Context::user) of the call.
    #[doc(hidden)]
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.metadata()?.user()
    }

    pub(crate) fn metadata(&self) -> Option<&Metadata> {
        self.0.metadata.as_deref()
    }

    /// Returns the chain that came with a call from another node, root first; `None` if it is empty.
    #[must_use]
    pub fn from_links(mut links: Vec<ChainLink>, peer: Option<Peer>) -> Option<Self> {
        // In that form, metadata consists of further links.
        let of_metadata: Vec<_> = links.extract_if(.., |link| forms::metadata_in(link).is_some()).collect();
        let metadata = of_metadata.iter().filter_map(forms::metadata_in).collect();
        Self::from_chain(Chain { calls: links, metadata, nested: None }, peer)
    }

    /// Returns the scope of a chain; `None` if that is empty.
    #[doc(hidden)]
    #[must_use]
    pub fn from_chain(chain: Chain<'_>, peer: Option<Peer>) -> Option<Self> {
        let mut scope = None;
        if !chain.metadata.is_empty() {
            scope = Some(Self::outside(peer.clone(), Some(Arc::new(chain.metadata.into_iter().collect()))));
        }
        for ChainLink { call, actor, method, .. } in chain.calls {
            let header = Header { parent: scope, ..Header::default() };
            let actor = ActorName::Elsewhere(actor.into());
            scope = Some(Self::enter(call, actor, method.into(), header, peer.clone(), MethodEnding::Default));
        }
        scope
    }

    /// Returns the chain in the form that is sent to other nodes, root first.
    #[must_use]
    pub fn to_links(&self) -> Vec<ChainLink> {
        let Chain { calls: mut links, metadata, .. } = self.to_chain();
        links.extend(metadata.into_iter().map(|(key, value)| forms::metadata_link(key, value)));
        links
    }

    /// Returns the calls, root first, and the metadata.
    #[doc(hidden)]
    #[must_use]
    pub fn to_chain(&self) -> Chain<'_> {
        let mut calls: Vec<_> =
            self.chain().map(|scope| forms::link(scope.0.call, scope.actor(), scope.method().into())).collect();
        calls.reverse();
        let metadata = self.metadata().map(|metadata| metadata.iter().collect()).unwrap_or_default();
        Chain { calls, metadata, nested: None }
    }

    /// Returns the call's unique number.
    #[must_use]
    pub fn call(&self) -> u64 {
        self.0.call
    }

    /// Returns the call's deadline.
    #[must_use]
    pub fn deadline(&self) -> Option<Instant> {
        self.0.header.deadline
    }

    /// Returns what this method knows of the calls that it has made.
    #[inline]
    pub(crate) fn nested_calls(&self) -> &NestedCalls {
        &self.0.original.as_ref().unwrap_or(self).0.nested_calls
    }

    /// Returns `true` if the method ends when its caller gives up.
    #[inline]
    pub(crate) fn is_cancellable(&self) -> bool {
        self.0.ending == MethodEnding::Cancellable
    }

    /// Returns the trace context of the call.
    #[must_use]
    pub fn trace(&self) -> Option<TraceParent> {
        self.0.header.trace()
    }

    /// Returns how many calls are nested in one another, including this one.
    #[must_use]
    pub fn depth(&self) -> u32 {
        self.0.depth
    }

    pub(crate) fn parent(&self) -> Option<&Self> {
        self.0.header.parent.as_ref()
    }

    /// Returns the node that calls made by this one come from; `None` for this node.
    #[must_use]
    pub fn peer(&self) -> Option<&Peer> {
        self.0.peer.as_ref()
    }

    /// Returns the context for encoded values among the call's arguments, if the caller may not pass just any reference.
    #[doc(hidden)]
    #[must_use]
    pub fn context_of_caller(&self) -> Option<crate::DecodeContext> {
        self.parent()?.peer()?.context().cloned()
    }

    pub(crate) fn actor(&self) -> String {
        match &self.0.actor {
            ActorName::Here(actor) => actor.name(),
            ActorName::Elsewhere(actor) => actor.to_string(),
        }
    }

    pub(crate) fn method(&self) -> &str {
        &self.0.method
    }

    /// Returns `true` if `is_wanted` accepts the number of this call, or of one that led to it.
    pub(crate) fn descends_from(&self, is_wanted: impl Fn(u64) -> bool) -> bool {
        self.chain().any(|scope| is_wanted(scope.0.call))
    }

    /// Returns the actors of this process that wait for this call, including the one that runs it.
    pub(super) fn waiting_actors(&self) -> impl Iterator<Item = Arc<Waits>> {
        self.waiting_scopes().filter_map(|scope| match &scope.0.actor {
            ActorName::Here(actor) => actor.waits(),
            ActorName::Elsewhere(_) => None,
        })
    }

    /// Returns the earliest method or stop hook of a child actor that waits for this call.
    pub(super) fn first_of_child(&self) -> Option<&Self> {
        let of_children =
            self.waiting_scopes().filter(|scope| matches!(&scope.0.actor, ActorName::Here(actor) if actor.is_child()));
        of_children.last()
    }

    /// Returns the ids of all actors that wait for this call, including the one that runs it.
    pub(crate) fn waiting_names(&self) -> impl Iterator<Item = String> {
        self.waiting_scopes().map(Self::actor)
    }

    /// Returns the scopes whose actors wait for this call. That leaves out those from [`beside`](Self::beside).
    fn waiting_scopes(&self) -> impl Iterator<Item = &Self> {
        let scopes = std::iter::successors(Some(self), |scope| scope.waiting_parent());
        scopes.filter(|scope| scope.0.original.as_ref().is_none_or(|original| original.call() == scope.call()))
    }

    /// Describes the calls in words, root first.
    pub(crate) fn describe(&self) -> Vec<String> {
        let mut calls: Vec<_> = self.chain().map(|scope| format!("{} of {}", scope.method(), scope.actor())).collect();
        calls.reverse();
        calls
    }

    /// Returns this call, its parent, and so on, for as long as each of them waits for the one before.
    fn chain(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |scope| scope.waiting_parent()).take_while(|scope| scope.0.depth > 0)
    }

    /// Returns the scope of the caller, unless the caller has given up on this call.
    fn waiting_parent(&self) -> Option<&Self> {
        let original = self.0.original.as_ref().unwrap_or(self);
        let parent = self.parent()?;
        let has_given_up = original.0.given_up.get().is_some_and(CancelToken::is_cancelled);
        if has_given_up { None } else { Some(parent) }
    }
}

/// Drops the chain in a loop. Recursion could overflow the stack: a peer chooses the length of the chain until the
/// limit is checked.
impl Drop for ScopeData {
    fn drop(&mut self) {
        let mut next = self.header.parent.take();
        while let Some(scope) = next {
            next = Arc::into_inner(scope.0).and_then(|mut inner| inner.header.parent.take());
        }
    }
}

impl fmt::Debug for CallScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CallScope").field("chain", &self.describe()).field("deadline", &self.deadline()).finish()
    }
}

/// Returns a random number for a call. Two calls have the same number with a probability of 2^-64. Each thread has its
/// own sequence.
pub(crate) fn random_call_id() -> u64 {
    thread_local! {
        static NEXT: Cell<u64> = Cell::new(actor_wire::runtime::random());
    }
    let next = NEXT.get().wrapping_add(actor_wire::SPLIT_MIX_STEP);
    let current = NEXT.replace(next);
    actor_wire::split_mix(current)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_survives_its_way_over_the_wire() {
        let links: Vec<_> = (1..=3).map(|call| forms::link(call, format!("a{call}"), format!("m{call}"))).collect();
        let scope = CallScope::from_links(links.clone(), None).unwrap();
        assert_eq!(scope.to_links(), links);
        assert_eq!(scope.depth(), 3);
        assert!(scope.descends_from(|call| call == 1) && !scope.descends_from(|call| call == 4));
    }

    #[test]
    fn a_very_long_chain_is_dropped_without_recursion() {
        let links = (0..200_000).map(|call| forms::link(call, String::new(), String::new())).collect();
        drop(CallScope::from_links(links, None));
    }
}
