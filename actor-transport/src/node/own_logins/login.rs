//! One login of this node, and which requests belong to it.
//!
//! The node cannot see when a cookie changes. So a request that is made without a connection belongs to the former user as soon as
//! it has to wait for an outage. If its own dial succeeds, it belongs to the user whom that logs in.

use std::ops::Range;

use actor_core::NodeId;

use super::{
    NO_USER, Stamp,
    service_addresses::{AddressUse, ServiceAddresses},
};
use crate::Address;

/// Maximum number of addresses of other servers that a login remembers. The oldest one makes way.
const ELSEWHERE_MAX: usize = 16;

/// The latest login at a server, through one address.
pub(crate) struct OwnLogin {
    pub(crate) address: Address,
    /// `None` if the program has logged out before a server has answered.
    pub(crate) server: Option<NodeId>,
    /// The hash of the user's name.
    pub(super) user: u64,
    pub(super) stage: LoginStage,
    /// When the address has first connected, since the program has made its services.
    pub(super) began: Stamp,
    /// When the program has dropped its last service at the address.
    pub(super) dropped: Option<Stamp>,
    /// Addresses that have led to other servers while this one was connected. They do not hold this login up again.
    pub(super) elsewhere: Vec<Address>,
    pub(super) first: FirstStamps,
    /// The requests that were made for a successor which never logged in.
    pub(super) orphans: Range<Stamp>,
    /// The latest logouts at the address and at the server.
    pub(super) logout_at_address: Stamp,
    pub(super) logout_at_server: Stamp,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum LoginStage {
    Connected,
    /// Requests before `lost` may have been sent. Those before `waited` have waited for an outage.
    Interrupted {
        lost: Stamp,
        waited: Stamp,
    },
    /// Like `Interrupted`, but a server has refused the login at `lost`, which ends it.
    Refused {
        lost: Stamp,
        waited: Stamp,
    },
    /// Requests from this stamp on belong to the next login.
    Ended(Stamp),
    /// Like `Ended`, because the program has logged out.
    LoggedOut(Stamp),
}

/// The first stamps that may use a login, by how a request finds its server. Older requests are those of another user.
#[derive(Clone, Copy, Default)]
pub(crate) struct FirstStamps {
    /// For services and replicas. They use only the login of their own address, whichever the server has had before.
    pub(super) by_address: Stamp,
    /// For references that name the server.
    pub(crate) by_server: Stamp,
    /// For entities. Their requests may have been meant for any server that this node has lost.
    pub(crate) anywhere: Stamp,
}

/// An address that may replace a login, because the program has dropped that login's services, and has made one here.
#[derive(Clone, PartialEq)]
pub(crate) struct Successor {
    pub(super) server: NodeId,
    pub(crate) address: Address,
    /// Requests from this stamp on must not use the former login.
    pub(super) since: Stamp,
    /// `true` if the program has used both addresses at the same time. The references of the former login then keep it.
    pub(crate) is_rival: bool,
    /// `true` if the address was dialed, but has never answered, and the former login has not ended.
    pub(super) is_in_doubt: bool,
}

impl OwnLogin {
    /// Returns `true` if requests have had to wait for this login's connection since `stamp`.
    pub(crate) fn has_had_outage_since(&self, stamp: Stamp) -> bool {
        match self.stage {
            LoginStage::Interrupted { lost, waited } | LoginStage::Refused { lost, waited } => waited > lost.max(stamp),
            _ => false,
        }
    }

    /// Returns `true` if this login's requests must not run as `user`. Those without a user belong to the next login.
    pub(super) fn is_other_than(&self, user: u64) -> bool {
        self.user != NO_USER && self.user != user
    }

    /// Returns the first stamp that no longer belongs to this login, if a dial that has begun at `dialed` has found another user.
    pub(super) fn end(&self, now: Stamp, dialed: Stamp) -> Stamp {
        match self.stage {
            LoginStage::Connected => now,
            LoginStage::Interrupted { lost, waited } | LoginStage::Refused { lost, waited } => {
                lost.max(waited.min(dialed))
            }
            LoginStage::Ended(end) | LoginStage::LoggedOut(end) => end,
        }
    }

    /// Returns the first stamp that no longer belongs to this login, if another user has logged in through an unrelated address.
    pub(super) fn end_for(&self, next: Option<&AddressUse>, now: Stamp) -> Stamp {
        if let LoginStage::Refused { waited: end, .. } | LoginStage::Ended(end) | LoginStage::LoggedOut(end) =
            self.stage
        {
            return end;
        }
        // The requests that were held back for the next address are its own.
        match (self.dropped, next) {
            (Some(dropped), Some(next)) if !next.was_dialed_before(dropped) => {
                next.made.map_or(now, |made| made.max(dropped))
            }
            _ => now,
        }
    }

    /// Ends the login, so that the requests before `end` fail even if the same user comes back.
    pub(super) fn finish(&mut self, end: Stamp) {
        if !self.has_logged_out() {
            self.stage = LoginStage::Ended(end);
        }
        self.refuse_before(end);
    }

    pub(super) fn log_out(&mut self, now: Stamp) {
        if !self.has_logged_out() {
            self.stage = LoginStage::LoggedOut(now);
        }
        self.refuse_before(now);
        self.logout_at_address = now;
        self.logout_at_server = now;
    }

    /// Fails the requests before `stamp` that were not sent yet.
    fn refuse_before(&mut self, stamp: Stamp) {
        self.first.by_address = self.first.by_address.max(stamp);
        self.first.by_server = self.first.by_server.max(stamp);
        self.first.anywhere = self.first.anywhere.max(stamp);
    }

    /// Records that a node has answered at an address.
    pub(super) fn note_answer(&mut self, address: &Address, answer: NodeId) {
        if self.stage != LoginStage::Connected || self.server == Some(answer) || self.elsewhere.contains(address) {
            return;
        }
        if self.elsewhere.len() >= ELSEWHERE_MAX {
            self.elsewhere.remove(0);
        }
        self.elsewhere.push(address.clone());
    }

    pub(super) fn has_logged_out(&self) -> bool {
        matches!(self.stage, LoginStage::LoggedOut(_))
    }

    /// Returns the address as a successor, if it may replace this login.
    pub(super) fn successor(&self, address: &Address, services: &ServiceAddresses) -> Option<Successor> {
        let used = services.get(address)?;
        let server = self.server?;
        let made = used.made?;
        if *address == self.address || (self.user == NO_USER && !self.has_logged_out()) {
            return None;
        }
        let is_held = services.get(&self.address).is_some_and(|own| own.dropped.is_none());
        let given_up = match (self.stage, self.dropped) {
            (LoginStage::Refused { lost: end, .. } | LoginStage::Ended(end) | LoginStage::LoggedOut(end), _)
                if end < made =>
            {
                end
            }
            (LoginStage::LoggedOut(end), _) if !is_held || used.answer == Some(server) => end,
            (_, dropped) => dropped?,
        };
        // A program that has had both addresses from its start uses two servers.
        let is_later = made > self.began.min(given_up) || self.has_logged_out();
        let may_lead_here = match used.answer {
            Some(answer) => answer == server,
            None => is_later && !self.elsewhere.contains(address) && may_lead_to_same_login(&self.address, address),
        };
        if !may_lead_here {
            return None;
        }
        let is_rival = !self.has_logged_out() && used.was_dialed_before(given_up);
        let goes_on = matches!(self.stage, LoginStage::Connected | LoginStage::Interrupted { .. });
        let is_in_doubt = goes_on && used.dialed.is_some() && used.answer.is_none();
        Some(Successor { server, address: address.clone(), since: given_up.max(made), is_rival, is_in_doubt })
    }
}

/// Returns `true` if an address that has not answered yet may log in at the server of `former`.
///
/// A closure may lead anywhere. The URLs of other servers are ruled out, so that their outages do not hold up a login.
pub(super) fn may_lead_to_same_login(former: &Address, address: &Address) -> bool {
    let is_web = matches!(address.scheme(), "ws" | "wss");
    address.is_of_closure() || (former.is_of_closure() && is_web) || former.server() == address.server()
}
