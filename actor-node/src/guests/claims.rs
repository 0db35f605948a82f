//! The user of a peer's call.
//!
//! Interceptors have the last word on a call's user, after the hook `admit` and the login of the connection. Without those, a trusted
//! peer may speak for any user, as a gateway does, and a guest speaks for none.
//!
//! The node puts the user into the metadata of the call, and into the hash of its idempotency key. A guest's key needs a user: its node
//! id or its certificate could not stand in for one, because a client that repeats a call after a restart may have others.

use std::sync::atomic::{AtomicBool, Ordering};

use actor_core::{CallScope, Header, MethodInfo, OnceId, OneLine, SystemError};
use actor_wire::{
    RareFields,
    forms::{Chain, USER},
};

use crate::node::PeerLink;

/// `true` once the log says that the peer of a link has claimed a user.
#[derive(Default)]
struct HasClaimed(AtomicBool);

/// For whom a peer makes a request.
#[derive(Clone, Copy)]
pub(crate) enum SpeaksFor<'a> {
    /// For whichever user it claims.
    All,
    /// For this user, or for none.
    Only(Option<&'a str>),
}

impl PeerLink {
    /// Returns for whom the peer makes a request. `named` is the user that the hook has named for it.
    pub(crate) fn speaks_for<'a>(&'a self, named: Option<&'a str>) -> SpeaksFor<'a> {
        match named.or_else(|| self.user()) {
            None if self.is_trusted() => SpeaksFor::All,
            user => SpeaksFor::Only(user),
        }
    }

    /// Replaces what a call claims about its user by what this node knows of the connection. The hooks see the result.
    pub(crate) fn correct_claims<'a>(&'a self, chain: &mut Chain<'a>, rare: &RareFields) {
        let mut claimed = chain.metadata.iter().filter(|(key, _)| *key == USER).map(|(_, user)| *user);
        let SpeaksFor::Only(user) = self.speaks_for(None) else {
            if claimed.next().is_some() {
                self.inner.guests.note_user();
            }
            return;
        };
        if !self.is_trusted() && claimed.any(|claimed| Some(claimed) != user) {
            self.report_claim();
        }
        chain.remove_claims();
        match user {
            Some(user) => chain.metadata.push((USER, user)),
            None if rare.once.is_some() => chain.metadata.push((OnceId::OWNER, OnceId::GUESTS)),
            None => {}
        }
    }

    /// Logs that a guest has named a user. A server does that in each callback for its client's user, so its line is no warning.
    #[cold]
    fn report_claim(&self) {
        if self.state::<HasClaimed>().0.swap(true, Ordering::Relaxed) {
            return;
        }
        const TEXT: &str =
            "a guest's call names a user, and runs without that; to believe this peer, set `NodeBuilder::trust` here";
        let peer = self.peer();
        let remote = OneLine(self.identity.get().map_or("", |identity| identity.remote()));
        let proof = OneLine(self.proven_names());
        if self.guest.is_none() {
            tracing::info!(%peer, %remote, %proof, "{TEXT}");
        } else if let Some(line) = self.inner.guests.claim_lines.admit(peer.to_string()) {
            tracing::warn!(%peer, %remote, %proof, skipped = line.skipped, "{TEXT}");
        }
    }

    /// Gives an admitted call its user. `named` is the one that the hook or an interceptor has named.
    ///
    /// # Errors
    /// Fails if the name does not fit into the call's metadata.
    pub(crate) fn set_user(&self, call: &mut Header, named: Option<&str>) -> Result<(), SystemError> {
        if let Some(user) = named
            && let Some(caller) = call.parent.take()
        {
            self.inner.guests.note_user();
            call.parent = Some(if caller.user() == named { caller } else { caller.and_metadata(USER, user)? });
        }
        // Mix the user into the id of an `exactly_once` call, so that the peer cannot get another user's stored result.
        if let Some(untied) = call.rare.as_ref().and_then(|rare| rare.untied_once.or(rare.once))
            && let SpeaksFor::Only(user) = self.speaks_for(named)
        {
            let mut once = untied;
            for route in self.inner.extensions.routes() {
                route.tie_to_user(&mut once, user);
            }
            call.with_rare(|rare| {
                rare.once = Some(once);
                rare.untied_once = Some(untied);
            });
        }
        Ok(())
    }

    /// Returns `true` if the peer is a guest, and neither its login, the hook nor an interceptor has given this call a user.
    pub(crate) fn is_without_user(&self, call: &Header) -> bool {
        !self.is_trusted() && call.parent.as_ref().and_then(CallScope::user).is_none()
    }

    /// Returns `true` if the peer is a guest without a login, on a node that serves users.
    #[inline]
    pub(crate) fn is_stranger_among_users(&self) -> bool {
        self.inner.guests.has_users() && !self.is_trusted() && self.user().is_none()
    }

    /// Marks a stranger's call that has got no user. An idempotency key that its method passes on would otherwise count as the
    /// program's own, and so get the result of any user.
    pub(crate) fn mark_if_without_user(&self, call: &mut Header) -> Result<(), SystemError> {
        if self.is_stranger_among_users()
            && let Some(caller) = call.parent.take_if(|caller| caller.user().is_none())
        {
            call.parent = Some(caller.and_metadata(OnceId::OWNER, OnceId::GUESTS)?);
        }
        Ok(())
    }
}

/// Returns the error for an idempotency key that all guests would share.
#[cold]
pub(crate) fn key_without_user(method: &MethodInfo) -> SystemError {
    let why = "its idempotency key needs a user, because all guests would share it; let the server name one in a login, in \
               `NodeBuilder::admit` or in an interceptor, or call `exactly_once()` without a key";
    SystemError::BadArguments { method: method.name().into(), why: why.into() }
}
