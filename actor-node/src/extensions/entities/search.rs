//! Looks for an entity that may run on another node.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_core::{ActorId, BoxFuture, Header, NodeId, SystemError};
use actor_entity::EntityId;
use actor_wire::{
    forms::{ASK_THERE, ASK_THERE_IF_KNOWN},
    lock, now,
};
use tokio::time::{self, sleep};

use super::{
    guesses::{is_final, is_known, lacks_type},
    names::{look_up_name, moving, not_hosted},
    placement::{FINISH_TIME_MAX, arrive, owner_of},
    table::Entities,
};
use crate::{
    actors::{freshness::TRUST_TIME, held::HeldActor},
    client::forwarder::{Destination, Forwarder, Locator, RequestKind},
    extensions::cluster::{ClusterView, state::board},
    node::{Inner, Node, extension::Extension},
    operation_names::NODE_INSTANCE,
    operations::lookup::{LOOK_UP, Sought},
    weak_table::WeakTable,
};

/// How many nodes a node asks, each named by the one before, to find an entity.
const HOPS_MAX: usize = 4;
/// How long a node may take to answer the first time. It gets longer with each miss.
const ANSWER_TIME: Duration = Duration::from_secs(2);
/// How long waiting requests leave room for earlier ones, which the entity's former node may be about to refuse.
const REFUSAL_TIME_MAX: Duration = Duration::from_millis(100);

/// Knows where an entity runs. Kept by the references to the entity.
pub(crate) struct Whereabouts {
    pub(crate) id: EntityId,
    table: Arc<WeakTable<NodeId, Self>>,
    forwarder: Forwarder,
    clues: Mutex<Clues>,
}

#[derive(Default)]
struct Clues {
    found: Option<Found>,
    /// The actor that was found last, until a search ends without it. Its node would refuse the messages that are still
    /// under way if it were released.
    held: Option<Arc<HeldActor>>,
    /// The node that another one has named for the entity.
    via: Option<NodeId>,
    /// When a node first answered that the entity is leaving it. `None` again once the entity is found.
    leaving_since: Option<Instant>,
}

impl Clues {
    /// Releases the entity's former actor, unless the search has found the entity.
    fn release_if_lost(&mut self) {
        if self.found.is_none() {
            self.held = None;
        }
    }

    /// Records that the entity is leaving its node. Returns `false` if that takes so long that it may be stuck.
    fn may_still_leave(&mut self) -> bool {
        let since = *self.leaving_since.get_or_insert_with(now);
        now().saturating_duration_since(since) < FINISH_TIME_MAX
    }
}

/// Where an entity was found.
struct Found {
    actor: ActorId,
    asked_at: Instant,
    /// The members at that time, and which of them should have run the entity.
    view: ClusterView,
    owner: Option<NodeId>,
}

impl Locator for Whereabouts {
    fn forwarder(&self) -> &Forwarder {
        &self.forwarder
    }

    fn name(&self) -> String {
        self.id.to_string()
    }

    /// Returns where the entity runs, unless a change of members has given it another owner. For one-way messages, that
    /// place is trusted only for `TRUST_TIME` after it was asked for.
    fn known(&self, inner: &Arc<Inner>, kind: RequestKind) -> Option<(Destination, Duration)> {
        let Some(found) = &mut lock(&self.clues).found else {
            let is_here = owner_of(inner, &self.id) == Some(inner.id);
            return if is_here { Some((destination(inner, self.id.actor_id()), Duration::MAX)) } else { None };
        };
        let view = board(inner).view();
        if view != found.view {
            if owner_of(inner, &self.id) != found.owner {
                return None;
            }
            found.view = view;
        }
        let to = destination(inner, found.actor);
        let time_left = if kind == RequestKind::Message {
            TRUST_TIME.saturating_sub(now().saturating_duration_since(found.asked_at))
        } else {
            Duration::MAX
        };
        Some((to, time_left))
    }

    fn locate<'a>(&'a self, inner: &'a Arc<Inner>) -> BoxFuture<'a, Result<Option<Destination>, SystemError>> {
        Box::pin(async {
            match self.find(inner).await {
                Ok(Some(actor)) => {
                    lock(&self.clues).leaving_since = None;
                    Ok(Some(destination(inner, actor)))
                }
                Ok(None) => Ok(None),
                Err(error) => self.missed(inner, error).map(|()| None),
            }
        })
    }

    fn await_former<'a>(&'a self, _: &'a Arc<Inner>, _: ActorId) -> BoxFuture<'a, ()> {
        Box::pin(sleep(REFUSAL_TIME_MAX))
    }

    /// Lets this node's references call the entity directly, if it runs here. Otherwise a host keeps the whereabouts
    /// for a while, so that the next calls need no search. References on a host do not keep them.
    fn after_search(&self, inner: &Inner) -> Option<BoxFuture<'static, ()>> {
        lock(&self.clues).release_if_lost();
        let lingers = !arrive(inner, &self.id) && Entities::of(inner).host(self.id.kind()).is_some();
        if lingers { Some(Box::pin(sleep(TRUST_TIME))) } else { None }
    }
}

impl Whereabouts {
    pub(super) fn new(id: EntityId, table: Arc<WeakTable<NodeId, Self>>) -> Self {
        let confirms_messages = true;
        Self { forwarder: Forwarder::new(id.actor_id(), confirms_messages), id, table, clues: Mutex::default() }
    }

    /// Returns the id that the entity has on its node, or its own id if it runs here. Returns `None` if its former node
    /// has to be asked again, or nothing waits for it.
    async fn find(&self, inner: &Arc<Inner>) -> Result<Option<ActorId>, SystemError> {
        let view = board(inner).view();
        let owner = owner_of(inner, &self.id);
        let (messages, is_lost, misses) = {
            let queue = self.forwarder.queue();
            (queue.unconfirmed, queue.is_lost, queue.misses)
        };
        // An answer confirms only the messages before this search. A later message has changed `unconfirmed`.
        let confirm = || {
            let mut queue = self.forwarder.queue();
            if queue.unconfirmed == messages {
                queue.unconfirmed = None;
            }
        };
        let messaged = messages.map(|(actor, _)| actor);
        // A node that was sent one-way messages is asked first. It answers only after it has passed them on.
        let former = messaged.map(|actor| actor.node()).filter(|node| inner.peers.attached(*node).is_some());
        if former.is_none() {
            confirm();
        }
        if is_lost {
            lock(&self.clues).found = None;
        }
        let timeout = ANSWER_TIME * (1 + misses.min(15));
        let guesses = &Entities::of(inner).guesses;
        let clue = former.or_else(|| self.first_to_ask(inner, owner));
        let first = match clue {
            Some(node) => node,
            None if misses == 0 => guesses.likeliest(inner, &self.id)?,
            None => guesses.ask_around(inner, &self.id, timeout).await?,
        };
        let mut node = first;
        for _ in 0..HOPS_MAX {
            if node == inner.id {
                match owner_of(inner, &self.id) {
                    Some(owner) if owner != inner.id => node = owner,
                    _ if Entities::of(inner).host(self.id.kind()).is_none() => return Err(not_hosted(&self.id)),
                    _ => {
                        lock(&self.clues).found = None;
                        return Ok(Some(self.id.actor_id()));
                    }
                }
            }
            let behind = messaged.filter(|actor| actor.node() == node).unwrap_or(ActorId::new(node, NODE_INSTANCE));
            let asked_at = now();
            let answer = ask_behind(inner, behind, &self.id, timeout).await;
            if !matches!(answer, Err(SystemError::Deadline { .. } | SystemError::ShuttingDown)) {
                confirm();
            }
            let actor = match answer {
                // This was only a guess, and another peer may have the type.
                Err(error) if clue.is_none() && misses == 0 && lacks_type(&error) => return Err(not_hosted(&self.id)),
                answer => answer?,
            };
            // The answer is either the entity itself, or a made-up id that names the node to ask next.
            if actor.node() == node && actor.instance() != ASK_THERE {
                // Remember the node that was asked first, as a guess for other entities of this kind.
                if clue.is_none() || (owner.is_none() && guesses.host(self.id.kind()).is_none()) {
                    guesses.found_through(self.id.kind(), first);
                }
                let held = inner.hold_from(node, &actor);
                let mut clues = lock(&self.clues);
                clues.found = Some(Found { actor, asked_at, view, owner });
                clues.held = Some(held);
                return Ok(Some(actor));
            }
            lock(&self.clues).found = None;
            let may_go_on = {
                let queue = self.forwarder.queue();
                queue.unconfirmed.is_none() && queue.has_waiting()
            };
            if !may_go_on {
                lock(&self.clues).via = Some(actor.node());
                return Ok(None);
            }
            node = actor.node();
            if actor.instance() == ASK_THERE_IF_KNOWN && !is_known(inner, node) {
                // A guest is told no address. But the host may have restarted at one that this node knows.
                let have_all_answered = time::timeout(timeout, guesses.try_addresses(inner, &self.id, node)).await;
                if !is_known(inner, node) {
                    return Err(if have_all_answered == Ok(true) {
                        out_of_reach(&self.id)
                    } else {
                        not_back(&self.id, node)
                    });
                }
            }
        }
        Err(moving(&self.id))
    }

    /// Returns the first of these nodes that is known: the entity's owner, this node if it hosts the kind, the node
    /// where the entity was found last, and `Clues::via`.
    fn first_to_ask(&self, inner: &Inner, owner: Option<NodeId>) -> Option<NodeId> {
        let Clues { found, via, .. } = &*lock(&self.clues);
        let host = || Entities::of(inner).host(self.id.kind()).map(|_| inner.id);
        let last = found.as_ref().map(|found| found.actor.node());
        owner.or_else(host).or(last).or(*via)
    }

    /// Records a look-up that has failed. Returns its error if the next one would fail, too.
    fn missed(&self, inner: &Inner, error: SystemError) -> Result<(), SystemError> {
        // The node that was asked may be gone, or was started again with another id.
        Entities::of(inner).guesses.note_restart(inner, &self.id, &error);
        lock(&self.clues).via = match &error {
            SystemError::NodeReplaced { new, .. } => Some(*new),
            _ => None,
        };
        // The successor of a host may start only after its shutdown, so that time does not count against the messages.
        let is_making_way = matches!(error, SystemError::ShuttingDown) && lock(&self.clues).may_still_leave();
        let mut queue = self.forwarder.queue();
        let is_late = matches!(error, SystemError::Deadline { .. });
        // A node that is busy with the messages still has the entity.
        let is_busy = is_late && queue.unconfirmed.is_some();
        if is_busy || is_making_way {
            queue.reached_at = Some(now());
        }
        if is_busy {
            queue.misses = queue.misses.saturating_add(1);
            return Ok(());
        }
        queue.miss(&error);
        lock(&self.clues).found = None;
        if is_final(&error) { Err(error) } else { Ok(()) }
    }
}

impl Drop for Whereabouts {
    fn drop(&mut self) {
        self.table.forget(&self.id.actor_id().node());
    }
}

/// Returns the error for an entity on a member whose address this node is not told. No caller repeats it.
fn out_of_reach(id: &EntityId) -> SystemError {
    let why = format!(
        "{id} runs on another member of the cluster, and a guest reaches only the nodes that it has connected to; connect to \
         each host, call the entity through an actor of the server, or set `NodeBuilder::trust` on the members"
    );
    SystemError::BadAddress { address: "".into(), why: why.into() }
}

/// Returns the error for an entity on a member that may be at an address which has not answered.
fn not_back(id: &EntityId, member: NodeId) -> SystemError {
    let why = format!("{id} runs on this member of the cluster, and not all hosts that this guest knows have answered");
    SystemError::Connect { address: format!("node {member}").into(), why: why.into() }
}

/// Returns the destination of an actor. Its handle of the node is a new one, without a link: a link may keep the entity
/// known, so the two would keep each other alive.
fn destination(inner: &Arc<Inner>, actor: ActorId) -> Destination {
    Destination { actor, node: Arc::new(Node::without_guard(inner.clone())) }
}

/// Asks the node of an actor for an entity, once the earlier calls and casts to that actor have been sent.
pub(crate) async fn ask_behind(
    inner: &Arc<Inner>,
    actor: ActorId,
    id: &EntityId,
    timeout: Duration,
) -> Result<ActorId, SystemError> {
    let link = inner.link_by_id(actor.node())?;
    let sought = Sought(look_up_name(id), None);
    LOOK_UP.ask_behind(&link, Some(actor.instance()), &sought, &Header::new(timeout)).await
}
