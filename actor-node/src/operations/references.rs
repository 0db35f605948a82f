//! Keeps actors alive as long as other nodes have references to them.
//!
//! Both nodes count every reference that one of them sends. `lent.rs` has the actors that this node keeps alive
//! for others, and `held.rs` those that others keep alive for this one.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorId, CodecError, EncodeBuffer, EntityNames, Header, NameTable, NodeId, SystemError};
use actor_wire::{now, runtime};
use bytes::Bytes;

use super::releases::{BATCH_MAX, check_batch, report_releases};
use crate::{
    actors::{
        held::HeldActor,
        lent::{CHECK_PAUSE, KeepAlive, LoanVersions},
        tally::EARLIER_LINK,
    },
    connect::logouts::Login,
    link::peer_key::PeerKey,
    message::{
        passing::{Passed, is_noting, note, noting},
        stream_list::is_stream_list,
    },
    node::{Inner, NodeStage, PeerLink, extension::Route},
    operations::{
        cycles::break_cycles,
        operation::{Handler, Needs, Operation, Responder},
    },
    protocol::Session,
    server::permission::Permission,
    streams::remote::{claim_stream, send_streams},
};

/// An upper bound for the length of one entry in such a message, in bytes. An entry is an actor's id and a count.
const ENTRY_LENGTH: u64 = 48;
/// Pause between attempts to reconnect to a lost peer. Dials have longer pauses of their own.
const RETURN_PAUSE: Duration = Duration::from_millis(100);
/// How long one such attempt waits for the connection.
const RETURN_STEP: Duration = Duration::from_secs(1);
/// Pause between later attempts, for a peer that may want to call back.
const CALLBACK_PAUSE: Duration = Duration::from_secs(1);
/// Replaces `CALLBACK_PAUSE` for a peer behind a load balancer, where each attempt takes many connections.
const BALANCED_CALLBACK_PAUSE: Duration = Duration::from_secs(30);
/// How long actors live on after a peer has said goodbye. Other nodes that received references from the peer ask for
/// the actors in this time.
const GOODBYE_PAUSE: Duration = Duration::from_secs(1);

/// Keeps actors alive that another node has kept alive for the peer.
pub(super) static HOLD: Operation<Vec<ActorId>, ()> =
    Operation::new(Permission::new("distributed_actor::Node::hold"), Needs::Own);

/// Reports which of the actors that the peer keeps alive for this node are still referenced. It needs no permission, because
/// it concerns references that the peer has sent.
pub(crate) static HOLDS: Operation<Vec<ActorId>, Vec<bool>> =
    Operation::new(Permission::new("distributed_actor::Node::holds"), Needs::Nothing);

impl Inner {
    /// Describes a reference that is being encoded: its id, and what can keep its actor alive for the receiver.
    pub(crate) fn passed(self: &Arc<Self>, id: &ActorId) -> Passed {
        let keep = match self.extensions.route(id) {
            Some(route) => route.hold(self, id).map(KeepAlive::Routed),
            None if id.node() == self.id => self.actors.get(id.instance()).map(KeepAlive::Local),
            None => self.held.get(id).map(KeepAlive::Held),
        };
        Passed::Actor { id: *id, keep }
    }

    /// Starts the task that asks peers whether they still have their references, if there are loans and it is not running.
    pub(crate) fn check_loans(self: &Arc<Self>) {
        if self.lent.begin_checking() {
            self.clone().run_until_closed(check);
        }
    }

    /// Returns what keeps the actor alive for a new reference on this node. A reference that is being decoded counts as
    /// received.
    pub(crate) fn hold(self: &Arc<Self>, id: &ActorId) -> Option<Arc<HeldActor>> {
        if !is_noting() {
            return if id.node() == self.id { None } else { self.held.get(id) };
        }
        let held = self.held_actor(id);
        note(Passed::Actor { id: *id, keep: Some(KeepAlive::Held(held.clone())) });
        Some(held)
    }

    /// Holds an actor for a reference that `peer` has just sent as a plain id.
    pub(crate) fn hold_from(self: &Arc<Self>, peer: NodeId, id: &ActorId) -> Arc<HeldActor> {
        let held = self.held_actor(id);
        let link = self.peers.attached(peer).map_or(EARLIER_LINK, |link| link.number);
        self.count_loan(&held, peer, link);
        held
    }

    /// Counts a reference for which `peer` keeps the actor alive. Starts the search for cycles of loans if necessary.
    fn count_loan(self: &Arc<Self>, held: &HeldActor, peer: NodeId, link: u64) {
        if held.arrived_from(peer, link) {
            self.clone().run_until_closed(break_cycles);
        }
    }

    /// Returns the actor for a reference that has just arrived. The first one starts the task that reports releases.
    fn held_actor(self: &Arc<Self>, id: &ActorId) -> Arc<HeldActor> {
        let (held, is_first) = self.held.get_or_insert(id);
        if is_first {
            self.clone().run_until_closed(report_releases);
        }
        held
    }

    /// Decides what becomes of the loans to and from a peer when its link ends.
    ///
    /// `has_ended` is `true` if the peer has said that it ends. Otherwise the connection was lost, and the lent actors
    /// live on for a while, so that the peer finds them when it comes back.
    pub(crate) fn references_lost(self: &Arc<Self>, link: &PeerLink, has_ended: bool) {
        if self.stage() == NodeStage::Closed {
            return;
        }
        let peer = link.peer();
        let was_attached = link.identity.get().is_some();
        if let Some(guest) = &link.guest {
            return guest.lost(self, has_ended);
        }
        if was_attached && self.peers.attached(peer).is_none() {
            self.peers.departed(peer, has_ended, self.limits.reconnect_time_max);
            if self.peers.count_departure() {
                self.forget_departed();
            }
        }
        let held = self.held.from(peer);
        for held in &held {
            held.doubt_loan(peer);
        }
        self.hold_at_their_nodes(peer, &held);
        if has_ended {
            if self.lent.has(PeerKey::of_node(peer)) {
                self.clone().run_until_closed(move |inner| async move {
                    runtime::sleep(GOODBYE_PAUSE).await;
                    inner.lent.forget(PeerKey::of_node(peer));
                });
            }
            return;
        }
        if !was_attached {
            // The references were never sent.
            if !self.lent.awaits(peer) {
                self.lent.forget(PeerKey::of_node(peer));
            }
            return;
        }
        // One task for each lost peer tries to reconnect, and ends the loans to it if that takes too long.
        if (self.lent.has(PeerKey::of_node(peer)) || !held.is_empty()) && self.lent.await_return(peer) {
            self.clone().run_until_closed(move |inner| async move {
                let addresses = inner.peers.addresses(peer);
                // Keeps the closures that connect to the peer alive, so that this task can still dial with them.
                let _closures: Vec<_> = addresses.iter().filter_map(|at| inner.connector.closures.get(at)).collect();
                let is_back = inner.comes_back(peer).await;
                let lent = if is_back { Vec::new() } else { inner.lent.forget(PeerKey::of_node(peer)) };
                inner.lent.await_no_more(peer);
                if !lent.is_empty() {
                    tracing::info!(%peer, "dropping references: the node is not back within `Limits::reconnect_time_max`");
                }
                if is_back || inner.returns_for_callbacks(peer, lent).await {
                    inner.lent.check_all(PeerKey::of_node(peer));
                    inner.check_loans();
                }
            });
        }
    }

    /// Removes departed peers from the table, except those to whose actors this node still has references.
    pub(crate) fn forget_departed(&self) {
        self.peers.forget_departed(|node| self.held.has_at(node));
    }

    /// Borrows actors directly from the nodes on which they run, because `peer`, which had passed them on, is gone.
    fn hold_at_their_nodes(self: &Arc<Self>, peer: NodeId, held: &[Arc<HeldActor>]) {
        let is_unheld = |held: &&Arc<HeldActor>| {
            let own_node = held.id().node();
            own_node != peer && own_node != self.id && !held.is_from(own_node)
        };
        let unheld: Vec<_> = held.iter().filter(is_unheld).cloned().collect();
        // The actors are sorted by id, and so by node.
        for held in unheld.chunk_by(|one, other| one.id().node() == other.id().node()) {
            let node = held[0].id().node();
            let held = held.to_vec();
            self.clone().run_until_closed(move |inner| async move {
                if !inner.comes_back(node).await {
                    return;
                }
                let Some(link) = inner.peers.attached(node) else { return };
                for batch in held.chunks(link.batch_length()) {
                    let ids: Vec<_> = batch.iter().map(|held| held.id()).collect();
                    if HOLD.ask(&link, &ids).await.is_ok() {
                        for held in batch {
                            inner.count_loan(held, node, link.number);
                        }
                    }
                }
            });
        }
    }

    /// Tries to reconnect to a peer. Returns `false` if the time for it has passed, or if the peer was restarted.
    pub(super) async fn comes_back(self: &Arc<Self>, peer: NodeId) -> bool {
        let mut left = self.limits.reconnect_time_max;
        while !left.is_zero() {
            let began = now();
            match self.link_to_returning(peer) {
                Ok(link) => {
                    let _ = runtime::timeout(left.min(RETURN_STEP), link.settled()).await;
                    if link.is_attached() {
                        return true;
                    }
                }
                Err(SystemError::NodeReplaced { .. }) => return false,
                // This node cannot dial the peer. Wait until the peer connects.
                Err(_) => {}
            }
            runtime::sleep(RETURN_PAUSE).await;
            // A step takes longer than `step_max` only if this node was not running. That does not count against the peer.
            let elapsed = now().saturating_duration_since(began);
            let step_max = RETURN_STEP + 2 * RETURN_PAUSE;
            left = left.saturating_sub(elapsed.min(step_max));
        }
        false
    }

    /// Returns the link to a lost peer. Dials it, unless it has refused this node's login.
    pub(super) fn link_to_returning(self: &Arc<Self>, peer: NodeId) -> Result<Arc<PeerLink>, SystemError> {
        if self.awaits_login_at(peer) {
            return self.peers.attached(peer).ok_or(SystemError::UnknownNode { node: peer });
        }
        self.link_by_id(peer)
    }

    /// Keeps dialing a peer that may have no other way to call this node's actors. `lent` are the actors whose loans to
    /// the peer have ended. The dialing stops when none of them is alive any more.
    ///
    /// Returns `true` once the peer is connected, and the remaining actors are lent to it again.
    async fn returns_for_callbacks(self: &Arc<Self>, peer: NodeId, mut lent: Vec<ActorId>) -> bool {
        let kept = |id: &ActorId| self.passed(id).kept();
        // One living actor is reason enough to dial. So each attempt looks only at the last one, and removes it if it has ended.
        while let Some(id) = lent.last()
            && self.may_be_unreachable_from(peer)
        {
            if kept(id).is_none() {
                lent.pop();
                continue;
            }
            match self.link_to_returning(peer) {
                Ok(link) => link.settled().await,
                Err(SystemError::Connect { .. }) => {}
                Err(_) => return false,
            }
            if let Some(link) = self.peers.attached(peer) {
                // Collected first, because this may drop an actor.
                let loans: Vec<_> = lent.iter().filter_map(kept).collect();
                return self.lent.lend(&link, EARLIER_LINK, loans.into_iter()).is_ok();
            }
            let is_balanced =
                self.peers.addresses(peer).iter().any(|address| self.connector.known_at.is_shared(address));
            runtime::sleep(if is_balanced { BALANCED_CALLBACK_PAUSE } else { CALLBACK_PAUSE }).await;
        }
        false
    }

    /// Returns `true` if this node has no address for trusted peers, or has connected to the peer as its client.
    fn may_be_unreachable_from(&self, peer: NodeId) -> bool {
        self.connector.shown_to_trusted.is_empty() || self.peers.is_server(peer)
    }
}

impl Passed {
    /// Returns the actor that is passed, if something here keeps it alive.
    fn kept(self) -> Option<(ActorId, KeepAlive<crate::Node>)> {
        if let Self::Actor { id, keep } = self { Some((id, keep?)) } else { None }
    }
}

impl PeerLink {
    /// Prepares the peer for references in a message that is about to be sent: tells it the addresses of the actors'
    /// nodes, and keeps the actors alive for it. Also begins to send the message's streams, and adds their numbers and
    /// the names of extensions to `body`. The streams end when `login` does.
    ///
    /// # Errors
    /// Fails if the peer, or all peers together, would have references to more actors than allowed, or if too many
    /// streams are open.
    #[inline]
    pub(crate) fn pass(
        &self,
        references: Option<Vec<Passed>>,
        body: &mut EncodeBuffer,
        login: Option<Login<'_>>,
    ) -> Result<(), Box<str>> {
        references.map_or(Ok(()), |references| self.pass_some(references, body, login))
    }

    /// Does the work of `pass` for a message that has references or streams. Most messages have none.
    fn pass_some(
        &self,
        mut references: Vec<Passed>,
        body: &mut EncodeBuffer,
        login: Option<Login<'_>>,
    ) -> Result<(), Box<str>> {
        let streams = references.extract_if(.., |passed| !matches!(passed, Passed::Actor { .. })).collect();
        send_streams(self, streams, body, login)?;
        // The routes take all entities out of `references`, so those that a guest needs on loan are copied first.
        let entities = self.entities_to_lend(&references);
        let mut names = EntityNames::default();
        for route in self.inner.extensions.routes() {
            route.send_references(&mut references, &mut names);
        }
        if let Some(table) = names.to_table() {
            body.put_slice(table.bytes());
        }
        references.extend(entities);
        self.lend(references)
    }

    /// Returns how many actors fit into one message about references.
    pub(crate) fn batch_length(&self) -> usize {
        let limit = self.session.peek(|session| session.agreed().message_length_max);
        usize::try_from(limit / ENTRY_LENGTH).unwrap_or(BATCH_MAX).clamp(1, BATCH_MAX)
    }

    /// Prepares the peer for the references in a stored result, which `encode` writes once more.
    pub(crate) fn pass_again(
        &self,
        encode: &dyn Fn(&mut EncodeBuffer) -> Result<(), CodecError>,
    ) -> Result<(), Box<str>> {
        let mut unsent = EncodeBuffer::new();
        let (_, references) = noting(|| encode(&mut unsent));
        let Some(mut references) = references else { return Ok(()) };
        // Only actors that something still keeps alive are lent again. The actors of guests are left out: a result for a
        // guest has the node ids that those guests have claimed, and other peers may use these ids by now.
        references.retain(|passed| match passed {
            Passed::Actor { keep: Some(KeepAlive::Held(held)), .. } => !held.is_of_guest.load(Ordering::Relaxed),
            Passed::Actor { keep, .. } => keep.is_some(),
            _ => false,
        });
        self.pass_some(references, &mut unsent, None)
    }

    /// Keeps actors of this node alive for the peer, which is sent their plain ids.
    pub(crate) fn lend_own<'a>(&self, ids: impl IntoIterator<Item = &'a ActorId>) -> Result<(), SystemError> {
        let own = ids.into_iter().filter(|id| id.node() == self.inner.id);
        let references = own.map(|id| self.inner.passed(id)).collect();
        self.lend(references).map_err(|what| SystemError::Overloaded { what })
    }

    /// Keeps the actors of these references alive for the peer.
    fn lend(&self, references: Vec<Passed>) -> Result<(), Box<str>> {
        if references.is_empty() {
            return Ok(());
        }
        let node_of = |passed: &Passed| if let Passed::Actor { id, .. } = passed { Some(id.node()) } else { None };
        let mut nodes = BTreeSet::new();
        nodes.extend(references.iter().filter_map(node_of));
        self.introduce(nodes);
        // A guest gets a loan even if there is nothing to keep alive, because the loan is its right to use the id.
        let loans = references.into_iter().filter_map(|passed| match passed {
            Passed::Actor { id, keep: None } if !self.is_trusted() => Some((id, KeepAlive::Nothing)),
            passed => passed.kept(),
        });
        let lent = self.inner.lent.lend(self, self.number, loans);
        // The guest may come back for a result that was recorded. If it does not, these loans have to end, too.
        if let Some(guest) = &self.guest
            && self.is_closed()
        {
            let has_ended = false;
            guest.lost(&self.inner, has_ended);
        }
        lent?;
        self.inner.check_loans();
        Ok(())
    }

    /// Decodes data from the peer, counts the references in it, and begins to read its streams. Those end when `login` does.
    #[inline]
    pub(crate) fn decode<R>(
        &self,
        body: &mut Bytes,
        login: Option<Login<'_>>,
        decode: impl FnOnce(&mut Bytes) -> R,
    ) -> R {
        let names = NameTable::at_end_of(body);
        let (decoded, references) = noting(|| NameTable::scope(names.as_ref(), || decode(body)));
        let rest = names.map_or(body.len(), |names| without_names(body, &names));
        if let Some(references) = references {
            self.accept(references, &body[..rest], login);
        }
        decoded
    }

    /// Counts a reference that the peer has sent.
    fn has_sent(&self, held: &HeldActor) {
        if self.guest.is_some() {
            // A guest has all other references from this node. Borrowing one back would keep its actor alive forever.
            if held.id().node() != self.key().listed_id() {
                return held.hand_back(self.key().listed_id(), self.number);
            }
            held.is_of_guest.store(true, Ordering::Relaxed);
        }
        self.inner.count_loan(held, self.key().listed_id(), self.number);
        // A message may be decoded long after it has arrived.
        if self.is_closed() {
            held.doubt_loan(self.key().listed_id());
        }
    }

    /// Holds an actor for a reference that the peer has sent as a plain id.
    pub(crate) fn hold(&self, id: &ActorId) -> Arc<HeldActor> {
        let held = self.inner.held_actor(&self.held_id(id));
        self.has_sent(&held);
        held
    }

    /// Counts the references in a decoded message, and begins to read its streams. `body` ends with their numbers.
    fn accept(&self, references: Vec<Passed>, body: &[u8], login: Option<Login<'_>>) {
        for passed in references {
            match passed {
                Passed::Actor { keep: Some(KeepAlive::Held(held)), .. } => self.has_sent(&held),
                Passed::Arriving(stream) => claim_stream(self, &stream, body, login),
                Passed::Actor { .. } | Passed::Departing(_) => {}
            }
        }
    }
}

/// Removes the table of entity names from the end of a message, once all its values are read. Returns how many bytes
/// of `rest` come before the table.
#[cold]
fn without_names(rest: &mut Bytes, names: &NameTable) -> usize {
    // The last bytes of a value may only have looked like a table. Decoding has then consumed them.
    let Some(length) = rest.len().checked_sub(names.bytes().len()) else { return rest.len() };
    if length == 0 || is_stream_list(&rest[..length]) {
        rest.truncate(length);
    }
    length
}

/// Returns the handlers for a peer's messages about references.
pub(super) fn operations() -> [Handler; 2] {
    [
        HOLD.handler(|link, actors, reply| match check_batch(&HOLD, actors) {
            Ok(actors) => reply.send(link.lend_own(&actors)),
            Err(error) => reply.send(Err(error)),
        }),
        HOLDS.handler(|link, actors, reply| match check_batch(&HOLDS, actors) {
            Ok(actors) => answer_holds(link, &actors, reply),
            Err(error) => reply.send(Err(error)),
        }),
    ]
}

/// Tells the peer which of the actors this node still refers to.
///
/// The peer ends the loans of the other actors, and casts that are still queued here may need those. So if there are
/// such casts, an empty request makes a round trip behind them before the answer is sent.
fn answer_holds(link: &Arc<PeerLink>, actors: &[ActorId], reply: Responder<Vec<bool>>) {
    // References to entities are not counted. Strangers must not learn which entities are in use.
    let may_know =
        |route: &dyn Route, id| link.is_trusted() || (link.guest.is_none() && !route.is_own(&link.inner, id));
    let holds = |id| match link.inner.extensions.route(id) {
        Some(route) if !route.is_counted() => may_know(route, id) && route.description(id).is_some(),
        _ => link.inner.held.get(&link.held_id(id)).is_some_and(|held| held.is_from(link.key().listed_id())),
    };
    let answer: Vec<_> = actors.iter().map(holds).collect();
    if !answer.contains(&false) || !link.session.peek(Session::has_backlog) {
        return reply.send(Ok(answer));
    }
    let link = link.clone();
    reply.later(async move {
        for instance in link.session.peek(Session::casts_behind) {
            let header = Header::new(link.inner.settings.call_timeout);
            HOLDS.ask_behind(&link, Some(instance), &Vec::new(), &header).await?;
        }
        Ok(answer)
    });
}

/// Regularly asks peers whether they still have the references that were sent to them.
async fn check(inner: Arc<Inner>) {
    loop {
        // The wait is cut short when the last loan ends, so that this task ends, too. If there are new loans by
        // then, the wait begins again.
        let emptied = runtime::timeout(CHECK_PAUSE / 2, inner.lent.emptied()).await;
        if emptied.is_ok() && !inner.lent.is_empty() {
            continue;
        }
        let Some(due) = inner.lent.due() else { return };
        for (peer, loans) in due {
            let Some(link) = inner.peers.attached_or_guest(peer.listed_id()) else { continue };
            // Each peer has a task, so that none waits for the answers of others.
            let is_being_checked = link.state::<IsChecked>().0.swap(true, Ordering::AcqRel);
            if !is_being_checked {
                inner.clone().run_until_closed(|_| check_peer(link, loans));
            }
        }
    }
}

/// `true` while the peer of a link is asked about its references.
#[derive(Default)]
struct IsChecked(AtomicBool);

/// Asks one peer about the loans that are due, and ends those for which it has no references.
async fn check_peer(link: Arc<PeerLink>, loans: LoanVersions) {
    for asked in loans.chunks(link.batch_length()) {
        let ids: Vec<_> = asked.iter().map(|(id, _)| *id).collect();
        match HOLDS.ask(&link, &ids).await {
            Ok(holds) => link.inner.lent.checked(&link, asked, &holds),
            // The peer is asked again next time.
            Err(_) => break,
        }
    }
    link.state::<IsChecked>().0.store(false, Ordering::Release);
}
