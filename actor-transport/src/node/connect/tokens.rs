//! Lets a node that has lost a session replace it, although its peer has not noticed the loss yet.
//!
//! Each side puts a random token into its hello. A node that has lost the session shows that token in a later hello.
//! Other nodes have not seen it, so they cannot end the session by claiming the node's id.

use std::collections::VecDeque;

use actor_core::NodeId;

use crate::{
    Address,
    protocol::{LOST_TOKENS_MAX, PeerHello, SessionToken},
};

/// Who has made a connection.
#[derive(Clone, Default, PartialEq)]
pub(crate) enum MadeBy {
    /// A transport or a relay.
    #[default]
    Node,
    /// The program, which has given it to the node.
    Program,
    /// The closure for which this address stands.
    Closure(Address),
}

/// The tokens of a session. An earlier release has none.
#[derive(Clone, Copy)]
pub(crate) struct SessionTokens {
    pub(crate) own: Option<SessionToken>,
    pub(crate) of_peer: Option<SessionToken>,
}

/// Returns a token for a new session, unless the system has no random bits.
pub(super) fn mint_token() -> Option<SessionToken> {
    let mut token = SessionToken::default();
    getrandom::fill(&mut token).ok().map(|()| token)
}

/// Returns `true` if the sender of a hello has lost the session that this node still has with it. `sessions` counts the
/// sessions of the two nodes.
pub(super) fn has_lost(hello: &PeerHello, tokens: Option<SessionTokens>, sessions: u64) -> bool {
    match tokens.and_then(|tokens| tokens.of_peer) {
        Some(token) => hello.connection.lost_tokens.contains(&token),
        // A dialer that knows of this session must have lost it. Any other dial crossed it on the way.
        None => hello.expected.is_some() && hello.sessions >= sessions,
    }
}

/// The latest lost sessions on connections that the program has made. On such a connection, a node has to send its hello
/// before it knows the peer.
#[derive(Default)]
pub(super) struct LostSessions(VecDeque<LostSession>);

struct LostSession {
    peer: NodeId,
    made_by: MadeBy,
    token: SessionToken,
}

impl LostSessions {
    pub(super) fn add(&mut self, peer: NodeId, made_by: &MadeBy, token: SessionToken) {
        if *made_by != MadeBy::Node {
            self.0.retain(|lost| lost.peer != peer);
            self.0.truncate(LOST_TOKENS_MAX - 1);
            self.0.push_front(LostSession { peer, made_by: made_by.clone(), token });
        }
    }

    pub(super) fn token_for(&self, peer: NodeId) -> Option<SessionToken> {
        self.0.iter().find(|lost| lost.peer == peer).map(|lost| lost.token)
    }

    pub(super) fn tokens_of(&self, made_by: &MadeBy) -> Vec<SessionToken> {
        self.0.iter().filter(|lost| lost.made_by == *made_by).map(|lost| lost.token).collect()
    }
}
