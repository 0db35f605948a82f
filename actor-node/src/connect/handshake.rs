//! Performs the handshake of a connection that this node has made.

use std::{collections::VecDeque, fmt::Display, future::poll_fn, io::ErrorKind, net::IpAddr, pin::pin, sync::Arc};

use actor_core::NodeId;
use actor_transport::{__private::Carries, Address, Connection, Proof, Receiver, Sender, TransportError};
use actor_wire::{now, now_or_never};
use bytes::BytesMut;

use super::{
    announced::retain_meaningful,
    crossing::OpenHello,
    failure::Failure,
    identity::PeerIdentity,
    own_user::user_in,
    refused::RefusedReason,
    terms::Terms,
    tls_proxy::{Server, dismiss_stand_in, explain_identity, explain_secret},
    tokens::OwnToken,
    trust::TrustRule,
};
use crate::{
    link::origin::{MadeBy, Side},
    node::{Inner, PeerLink},
    protocol::{Agreed, CloseReason, Goodbye, Handshake, HelloConfig, PeerHello, Progress, Reject, Session, feature},
    server::reader,
};

/// The id that a dialer expects in order to learn which node is at an address. No node has it.
pub(super) const NO_NODE: NodeId = NodeId::from_bits(0);
/// Maximum number of reads that are dropped before a hello. The next attempt drops more.
const LEFTOVER_READS_MAX: usize = 128;
/// Why an unencrypted port may close a connection without an answer to the hello.
const CAUSES_OF_NO_ANSWER: &str =
    "; the port may expect TLS or a WebSocket, or a proxy may have no server or use the PROXY protocol";

/// A connection whose handshake has succeeded.
pub(crate) struct Connected {
    pub(crate) agreed: Agreed,
    peer: PeerIdentity,
    server: Server,
    carries: Carries,
    receiver: Box<dyn Receiver>,
    sender: Box<dyn Sender>,
    rest: BytesMut,
    pub(super) terms: Terms,
    token: OwnToken,
    /// Kept until the link has the connection.
    pub(super) open_hello: Option<OpenHello>,
}

impl Connected {
    /// Returns the peer's hello, without the addresses that are of no use here.
    pub(super) fn hello(&self) -> PeerHello {
        let mut hello = self.agreed.peer().clone();
        retain_meaningful(&mut hello.addresses, self.peer.remote(), self.peer.proof());
        self.server.restrict(&mut hello);
        // Dialing one of these addresses would bypass the closure's proxy or login.
        if self.terms.made_by == MadeBy::Closure {
            hello.addresses.clear();
        }
        hello
    }

    /// Keeps later dials for the same peer from using another closure, whose login may have other values.
    pub(super) fn forget_other_closures(&self, inner: &Inner, address: &Address) {
        if self.terms.made_by == MadeBy::Closure {
            inner.peers.retain_addresses(self.peer.node(), |known| known == address || !known.is_of_closure());
        }
    }

    /// Begins the session on this connection, unless the link has got another connection in the meantime.
    pub(crate) fn begin(self, link: &Arc<PeerLink>) {
        if link.attach(self.agreed, self.peer, self.carries, self.terms, self.token) {
            link.set_sender(self.sender, self.carries.bulk_streams);
            reader::start(link, self.receiver, self.rest, self.carries);
        }
    }
}

/// Performs the dialer's side of the handshake, and checks the peer's identity.
pub(super) async fn shake_hands(
    inner: &Arc<Inner>,
    mut connection: Box<dyn Connection>,
    expected: Option<NodeId>,
    mut terms: Terms,
) -> Result<Connected, Failure> {
    connection.establish().await?;
    let proof = connection.proof();
    let remote = connection.remote();
    let carries = Carries::of(&*connection);
    let secret = inner.connector.secret(&*connection)?;
    let (mut receiver, mut sender) = connection.split();
    if terms.made_by == MadeBy::Closure {
        discard_leftovers(&mut *receiver)?;
    }
    let open_hello = if expected.is_none() { inner.connector.crossings.open_hello() } else { None };
    // If a hello for any node could cross a dial of the peer (see `crossing.rs`), this node only asks for the id.
    let may_log_in = terms.made_by == MadeBy::Closure || (expected.is_none() && inner.connector.own_user.is_named());
    let only_asks = expected.is_none() && open_hello.is_none() && terms.made_by == MadeBy::Node && !may_log_in;
    let expected = if only_asks { Some(NO_NODE) } else { expected };
    let mut own = HelloConfig { secret, ..inner.hello(expected) };
    retain_meaningful(&mut own.addresses, &remote, &proof);
    if may_log_in {
        own.features |= feature::LOGIN;
    }
    if may_have_as_guest(inner, expected) {
        own.features |= feature::TAKES_GUESTS;
    }
    let token = inner.connector.tokens.mint();
    let mut handshake = Handshake::dial_over(own, carries.facts(token.token));
    let mut rest = BytesMut::new();
    loop {
        // Look for an answer even if sending failed: an acceptor that refuses this node may say why without reading.
        let sent = send(&mut handshake, &mut *sender).await;
        match receive(&mut *receiver, &mut rest).await {
            Ok(0) => {
                sent?;
                return Err(no_answer(&CloseReason::EndOfStream, &remote, &proof));
            }
            Err(TransportError::Io(error)) if error.kind() == ErrorKind::ConnectionReset => {
                return Err(no_answer(&error, &remote, &proof));
            }
            received => received?,
        };
        match handshake.receive(&mut rest) {
            Ok(Some(Progress::Accepted(agreed))) => {
                let server = match Server::check(inner, &proof, agreed.peer(), carries.tls_proxy) {
                    Ok(server) => server,
                    Err(reject) => {
                        let explained = explain_identity(agreed.peer(), carries.tls_proxy);
                        say_goodbye(inner, agreed, carries, &mut *sender, &reject).await;
                        return Err(explained.unwrap_or_else(|| RefusedReason::Rejected(reject).into()));
                    }
                };
                let proof = server.proof(proof);
                let peer = PeerIdentity::new(agreed.peer(), agreed.shares_secret(), proof, remote, carries.process);
                let peer = peer.judged_by(&inner.connector.trust);
                if peer.is_guest() && inner.relies_on(peer.node()) {
                    let why = format!(
                        "node {} does not trust node {}, and knows that id as a member's or a trusted peer's \
                         (see `NodeBuilder::trust`); {}",
                        inner.id,
                        peer.node(),
                        peer.describe_proof()
                    );
                    say_goodbye(inner, agreed, carries, &mut *sender, &Reject::Unauthorized(why.clone())).await;
                    return Err(Failure::Refused(why));
                }
                dismiss_stand_in(inner, peer.proof(), agreed.peer());
                terms.side = if user_in(agreed.peer()).is_some() { Side::User } else { Side::Dialer };
                return Ok(Connected {
                    agreed,
                    peer,
                    server,
                    carries,
                    receiver,
                    sender,
                    rest,
                    terms,
                    token,
                    open_hello,
                });
            }
            Ok(Some(Progress::Rejected(reject))) => return Err(RefusedReason::RejectedByPeer(reject).into()),
            Ok(Some(Progress::Offered(_)) | None) => handshake.show_token(|tag| inner.connector.tokens.lost(tag)),
            Err(error) => {
                // Tell the acceptor, if it still reads.
                let _ = send(&mut handshake, &mut *sender).await;
                let explained = explain_secret(&error, carries.tls_proxy);
                return Err(explained.unwrap_or_else(|| RefusedReason::Handshake(error).into()));
            }
        }
    }
}

/// Returns `true` if the node that is dialed would be a guest if it dialed this one.
fn may_have_as_guest(inner: &Inner, expected: Option<NodeId>) -> bool {
    let is_trusted = matches!(inner.connector.trust, TrustRule::AllPeers)
        || expected.is_some_and(|node| inner.peers.is_trusted(node));
    let is_server = !inner.addresses.is_empty() || inner.connector.given_guests.get().is_some();
    inner.connector.guest_addresses > 0 || (is_server && !is_trusted)
}

/// Returns the failure of a connection that the peer has ended before its answer.
fn no_answer(why: &dyn Display, remote: &str, proof: &Proof) -> Failure {
    let is_plain_port = *proof == Proof::None && remote.parse::<IpAddr>().is_ok();
    let causes = if is_plain_port { CAUSES_OF_NO_ANSWER } else { "" };
    Failure::Other(format!("{why}{causes}"))
}

/// Drops unread bytes of a serial line. Otherwise each hello could get the answer to the one before it.
fn discard_leftovers(receiver: &mut dyn Receiver) -> Result<(), TransportError> {
    for _ in 0..LEFTOVER_READS_MAX {
        let length = now_or_never(pin!(receive(receiver, &mut BytesMut::new()))).transpose()?;
        if length.unwrap_or(0) == 0 {
            break;
        }
    }
    Ok(())
}

/// Tells the acceptor, for which the session has already begun, why it ends.
async fn say_goodbye(inner: &Inner, agreed: Agreed, carries: Carries, sender: &mut dyn Sender, reject: &Reject) {
    let mut session = Session::new(inner.limits.clone());
    session.attach_to(now(), agreed, carries.checksum, carries.bulk_streams);
    session.goodbye(Goodbye::Protocol(reject.to_string().into()));
    let mut batch = VecDeque::new();
    let mut bulk = vec![VecDeque::new(); carries.bulk_streams];
    session.transmit_all(now(), usize::MAX, &mut batch, &mut bulk);
    for (stream, batch) in bulk.iter_mut().enumerate() {
        if poll_fn(|cx| sender.poll_send_bulk(cx, stream, batch)).await.is_err() {
            return;
        }
    }
    if poll_fn(|cx| sender.poll_send(cx, &mut batch)).await.is_ok() {
        let _ = poll_fn(|cx| sender.poll_close(cx)).await;
    }
}

/// Sends the pending bytes of the handshake.
pub(crate) async fn send(handshake: &mut Handshake, sender: &mut dyn Sender) -> Result<(), TransportError> {
    let mut batch = handshake.transmit().into_iter().collect();
    poll_fn(|cx| sender.poll_send(cx, &mut batch)).await
}

/// Appends received bytes to `into`, and returns their number. It is 0 at the end of the stream.
pub(crate) async fn receive(receiver: &mut dyn Receiver, into: &mut BytesMut) -> Result<usize, TransportError> {
    poll_fn(|cx| receiver.poll_receive(cx, into)).await
}
