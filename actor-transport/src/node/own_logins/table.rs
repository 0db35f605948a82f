//! The logins of a node, and the events that end them.
//!
//! A login goes on while its server names the same user. It ends with a logout, with a refusal, and when another user logs in at
//! the same server, the same address, or another address of the same service.

use std::{cmp::Reverse, collections::HashSet, mem};

use actor_core::NodeId;

use super::{
    NO_USER, Stamp,
    login::{FirstStamps, LoginStage, OwnLogin, Successor, may_lead_to_same_login},
    service_addresses::{ServiceAddresses, Spread},
};
use crate::Address;

/// Maximum number of logins that are remembered without a connection. The oldest one makes way.
const LOGINS_MAX: usize = 1024;

#[derive(Default)]
pub(crate) struct LoginTable {
    /// The number of the latest event.
    now: Stamp,
    /// One for each pair of an address and a server, in the order of their latest connections.
    logins: Vec<OwnLogin>,
    pub(crate) services: ServiceAddresses,
    successors: Vec<Successor>,
}

/// A connection whose server has just named its user.
pub(super) struct NewConnection<'a> {
    pub(super) address: &'a Address,
    pub(super) server: NodeId,
    pub(super) user: u64,
    /// When its dial has begun.
    pub(super) dialed: Stamp,
}

/// What the table knew when a connection came, to decide which logins of other users it replaces.
struct Newcomer<'a> {
    connection: &'a NewConnection<'a>,
    /// The other addresses of the services that have the connection's address.
    neighbours: Vec<(Address, Spread)>,
    user_at_server: Option<u64>,
    user_at_address: Option<u64>,
    /// `true` unless the connection only continues its user's login.
    is_new_user: bool,
}

impl Newcomer<'_> {
    fn replaces(&self, login: &OwnLogin) -> bool {
        if self.shares_server(login) {
            return true;
        }
        self.shares_address(login) && (login.stage != LoginStage::Connected || self.replaces_connected(login))
    }

    fn shares_server(&self, login: &OwnLogin) -> bool {
        let NewConnection { address, server, .. } = *self.connection;
        // Behind a load balancer, the URL of the next user leads to another node.
        let is_balanced = self.is_new_user && login.dropped.is_some() && login.address.server() == address.server();
        login.server == Some(server) || is_balanced
    }

    fn shares_address(&self, login: &OwnLogin) -> bool {
        login.address == *self.connection.address || self.neighbours.iter().any(|(at, _)| *at == login.address)
    }

    /// Two servers may always have different users. Their connections must not end each other again and again.
    fn replaces_connected(&self, login: &OwnLogin) -> bool {
        match self.user_at_server {
            Some(former) => login.user == former,
            None if login.address == *self.connection.address || Some(login.user) == self.user_at_address => true,
            None => self.neighbours.contains(&(login.address.clone(), Spread::AllAtOnce)),
        }
    }
}

impl LoginTable {
    pub(super) fn stamp(&self) -> Stamp {
        self.now
    }

    pub(super) fn has_logins(&self) -> bool {
        !self.logins.is_empty()
    }

    pub(super) fn has_successors(&self) -> bool {
        !self.successors.is_empty()
    }

    pub(crate) fn has_had_login_at(&self, address: &Address) -> bool {
        self.latest_at(address).is_some()
    }

    /// Returns `true` if an address has a service, or has had a login.
    pub(super) fn lists(&self, address: &Address) -> bool {
        self.services.get(address).is_some() || self.has_had_login_at(address)
    }

    pub(crate) fn knows(&self, server: NodeId) -> bool {
        self.latest_of(server).is_some()
    }

    /// Returns `true` if a server has named a user for its latest connection.
    pub(crate) fn has_user_at(&self, server: NodeId) -> bool {
        self.latest_of(server).is_some_and(|login| login.user != NO_USER)
    }

    /// Returns `true` if the services at an address are dropped, and its user has logged out or was replaced.
    ///
    /// A server that was restarted still has the address under its former id. A dial for that would log the former user in.
    pub(crate) fn is_retired(&self, address: &Address) -> bool {
        let Some(position) = self.logins.iter().rposition(|login| login.address == *address) else { return false };
        let login = &self.logins[position];
        let is_next = |next: &OwnLogin| {
            next.user != NO_USER && next.began > login.began && may_lead_to_same_login(address, &next.address)
        };
        match login.stage {
            _ if login.dropped.is_none() => false,
            LoginStage::LoggedOut(_) => true,
            LoginStage::Refused { .. } | LoginStage::Ended(_) => self.logins[position + 1..].iter().any(is_next),
            _ => false,
        }
    }

    /// Returns the first stamp of the requests that a role with these addresses may still send.
    pub(crate) fn first_at(&self, addresses: &[Address]) -> Stamp {
        let logins = self.logins.iter().filter(|login| addresses.contains(&login.address));
        logins.map(|login| login.first.by_address).max().unwrap_or_default()
    }

    pub(crate) fn first_of(&self, server: NodeId) -> FirstStamps {
        self.latest_of(server).map(|login| login.first).unwrap_or_default()
    }

    /// Returns `true` if a request for a server is not of the present login there.
    pub(crate) fn refuses(&self, server: NodeId, stamp: Stamp) -> bool {
        self.latest_of(server).is_some_and(|login| stamp < login.first.by_server || login.orphans.contains(&stamp))
    }

    pub(crate) fn logout_at(&self, address: &Address) -> Stamp {
        self.latest_at(address).map_or(0, |login| login.logout_at_address)
    }

    pub(crate) fn logout_of(&self, server: NodeId) -> Stamp {
        self.latest_of(server).map_or(0, |login| login.logout_at_server)
    }

    /// Returns the addresses that may replace the login at a server, the newest first.
    pub(crate) fn successors_of(&self, server: NodeId) -> Vec<Successor> {
        let mut successors: Vec<_> =
            self.successors.iter().filter(|successor| successor.server == server).cloned().collect();
        successors.sort_by_key(|successor| Reverse(self.services.get(&successor.address).and_then(|used| used.made)));
        successors
    }

    pub(super) fn begin_event(&mut self) {
        self.now += 1;
    }

    /// Returns the first stamp of the requests that may go to `server`, although they were made for `former`.
    pub(crate) fn move_requests(&mut self, former: NodeId, server: NodeId) -> Stamp {
        let Some(login) = self.latest_of(former) else { return 0 };
        let user = self.latest_of(server).map_or(NO_USER, |next| next.user);
        if login.is_other_than(user) { login.end(self.now, self.now) } else { login.first.by_server }
    }

    /// Records that the connection to a server has ended.
    pub(crate) fn note_loss(&mut self, server: NodeId) {
        for login in &mut self.logins {
            if login.server == Some(server) && login.stage == LoginStage::Connected {
                login.stage = LoginStage::Interrupted { lost: self.now, waited: self.now };
            }
        }
    }

    /// Records that the requests so far have to wait for a later dial, for each login that `is_affected`.
    pub(crate) fn note_outage(&mut self, is_affected: &dyn Fn(&OwnLogin) -> bool) {
        for login in self.logins.iter_mut().filter(|login| is_affected(login)) {
            if let LoginStage::Interrupted { waited, .. } | LoginStage::Refused { waited, .. } = &mut login.stage {
                *waited = self.now;
            }
        }
    }

    /// Records that a server has refused a login. The connections to other servers of the address go on.
    pub(super) fn note_refusal(&mut self, address: &Address) {
        for login in &mut self.logins {
            if login.address == *address && matches!(login.stage, LoginStage::Interrupted { .. }) {
                login.stage = LoginStage::Refused { lost: self.now, waited: self.now };
            }
        }
    }

    /// Records that a dial has ended, and which node has answered.
    pub(super) fn note_answer(&mut self, address: &Address, answer: Option<NodeId>) {
        if let Some(used) = self.services.get_mut(address) {
            used.dialed.get_or_insert(self.now);
            used.answer = answer.or(used.answer);
        }
        if let Some(answer) = answer {
            for login in &mut self.logins {
                login.note_answer(address, answer);
            }
        }
        self.find_successors(address);
    }

    /// Records a connection, and ends the logins of other users that it replaces. Returns their servers, if they are connected.
    pub(super) fn log_in(&mut self, new: &NewConnection<'_>) -> Vec<NodeId> {
        let NewConnection { address, server, user, .. } = *new;
        let mut next = self.continued(address, Some(server), user);
        let user_at_address = self.latest_at(address).map(|login| login.user);
        let newcomer = Newcomer {
            connection: new,
            neighbours: self.services.neighbours(address),
            user_at_server: self.latest_of(server).map(|login| login.user),
            user_at_address,
            is_new_user: user != NO_USER && (next.began == self.now || user_at_address != Some(user)),
        };
        if user == NO_USER && !self.knows(server) && !self.logins.iter().any(|login| newcomer.shares_address(login)) {
            return Vec::new();
        }
        let connected = self.end_replaced(&newcomer, &mut next.first);
        // A login that the program has given up has reached a new server. Its successor may lead there by now, too.
        if !self.knows(server) && next.dropped.is_some() {
            self.services.forget_answers_except(server);
        }
        self.add(next);
        connected
    }

    /// Ends the logins that a connection replaces, and raises `first` above their requests. Returns their connected servers.
    fn end_replaced(&mut self, newcomer: &Newcomer<'_>, first: &mut FirstStamps) -> Vec<NodeId> {
        let NewConnection { address, user, dialed, .. } = *newcomer.connection;
        let used = self.services.get(address);
        let mut connected = Vec::new();
        for login in self.logins.iter_mut().filter(|login| login.is_other_than(user)) {
            let is_connected = login.stage == LoginStage::Connected;
            let shares_address = newcomer.shares_address(login);
            let end = if shares_address { login.end(self.now, dialed) } else { login.end_for(used, self.now) };
            if !newcomer.replaces(login) {
                if !is_connected && newcomer.is_new_user {
                    first.anywhere = first.anywhere.max(end);
                }
                continue;
            }
            if is_connected {
                connected.extend(login.server);
            }
            if shares_address {
                first.by_address = first.by_address.max(end);
            }
            first.by_server = first.by_server.max(end);
            login.finish(end);
        }
        connected
    }

    /// Returns these addresses, and the other addresses that share their logins.
    pub(super) fn with_neighbours(&self, addresses: &[Address]) -> Vec<Address> {
        let mut all = addresses.to_vec();
        for (neighbour, _) in addresses.iter().flat_map(|address| self.services.neighbours(address)) {
            if !all.contains(&neighbour) {
                all.push(neighbour);
            }
        }
        all
    }

    /// Ends the logins at an address, and returns their servers. `peers` have the address, and need not have named a user.
    pub(super) fn log_out(&mut self, address: &Address, peers: &[NodeId]) -> Vec<NodeId> {
        for peer in peers {
            if self.latest_of(*peer).is_none_or(|login| login.user == NO_USER && login.address != *address) {
                let login = self.continued(address, Some(*peer), NO_USER);
                self.add(login);
            }
        }
        if !self.has_had_login_at(address) {
            let login = self.continued(address, None, NO_USER);
            self.add(login);
        }
        let mut servers = Vec::new();
        for login in self.logins.iter_mut().filter(|login| login.address == *address) {
            login.log_out(self.now);
            // The table may not have seen the drop, because a connection without a user is listed only now.
            if address.is_of_closure() && self.services.get(address).is_none() {
                login.dropped.get_or_insert(self.now);
            }
            servers.extend(login.server);
        }
        self.refuse_requests_for(address);
        // A former login does not replace another one until the program makes a new service for it.
        if let Some(used) = self.services.get_mut(address)
            && !servers.is_empty()
        {
            used.made = None;
        }
        // Another address may have replaced this one at a server.
        servers.retain(|server| self.latest_of(*server).is_some_and(|login| login.address == *address));
        self.find_successors(address);
        servers
    }

    /// Records that the program has made a service. Its reference is counted already.
    pub(crate) fn note_service(&mut self, addresses: &[Address]) {
        for address in addresses {
            if let Some(used) = self.services.get_mut(address)
                && used.made.is_none()
            {
                used.made = Some(self.now);
                used.dialed = None;
                self.find_successors(address);
            }
        }
    }

    /// Counts a reference to a service, with all its clones.
    pub(crate) fn add_reference(&mut self, addresses: &[Address]) {
        for address in addresses {
            if self.services.get_mut(address).is_some_and(|used| used.add_reference()) {
                self.set_dropped(address, None);
            }
        }
    }

    pub(crate) fn remove_reference(&mut self, addresses: &[Address]) {
        for address in addresses {
            if self.services.get_mut(address).is_some_and(|used| used.remove_reference(self.now)) {
                self.refuse_requests_for(address);
                self.set_dropped(address, Some(self.now));
            }
        }
    }

    /// Fails the requests that are held back for a successor that the program gives up. They must not use the former login.
    fn refuse_requests_for(&mut self, address: &Address) {
        for successor in self.successors.iter().filter(|successor| successor.address == *address) {
            if let Some(login) = self.logins.iter_mut().rfind(|login| login.server == Some(successor.server)) {
                let since =
                    if login.orphans.is_empty() { successor.since } else { login.orphans.start.min(successor.since) };
                login.orphans = since..self.now;
            }
        }
    }

    fn set_dropped(&mut self, address: &Address, dropped: Option<Stamp>) {
        for login in self.logins.iter_mut().filter(|login| login.address == *address) {
            login.dropped = dropped;
        }
        self.find_successors(address);
    }

    /// Brings the successors up to date after an event at one address.
    fn find_successors(&mut self, address: &Address) {
        let mut successors = mem::take(&mut self.successors);
        successors.retain(|successor| successor.address != *address);
        let mut servers = HashSet::new();
        for login in self.logins.iter().rev() {
            let is_latest = login.server.is_some_and(|server| servers.insert(server));
            if !is_latest {
                continue;
            }
            if login.address != *address {
                successors.extend(login.successor(address, &self.services));
                continue;
            }
            successors.retain(|successor| Some(successor.server) != login.server);
            successors.extend(self.services.addresses().filter_map(|address| login.successor(address, &self.services)));
        }
        self.successors = successors;
    }

    fn latest_at(&self, address: &Address) -> Option<&OwnLogin> {
        self.logins.iter().rfind(|login| login.address == *address)
    }

    fn latest_of(&self, server: NodeId) -> Option<&OwnLogin> {
        self.logins.iter().rfind(|login| login.server == Some(server))
    }

    /// Returns a connected login that knows all that the earlier ones at its address and its server have known.
    fn continued(&self, address: &Address, server: Option<NodeId>, user: u64) -> OwnLogin {
        let dropped = self.services.get(address).and_then(|used| used.dropped);
        let made = self.services.get(address).and_then(|used| used.made);
        let at_address = self.latest_at(address);
        let at_server = server.and_then(|server| self.latest_of(server));
        let mut first = at_server.map(|login| login.first).unwrap_or_default();
        first.by_address = self.first_at(std::slice::from_ref(address));
        OwnLogin {
            address: address.clone(),
            server,
            user,
            stage: LoginStage::Connected,
            began: at_address.map(|login| login.began).filter(|began| Some(*began) > made).unwrap_or(self.now),
            dropped: dropped.or_else(|| at_address?.dropped),
            elsewhere: at_server.map(|login| login.elsewhere.clone()).unwrap_or_default(),
            first,
            orphans: at_server.or(at_address).map(|login| login.orphans.clone()).unwrap_or_default(),
            logout_at_address: self.logout_at(address),
            logout_at_server: at_server.map_or(0, |login| login.logout_at_server),
        }
    }

    fn add(&mut self, mut next: OwnLogin) {
        next.first.anywhere = next.first.anywhere.max(next.first.by_server).max(next.first.by_address);
        // `next` knows all that matters of the earlier logins at its server, unless their addresses are still in use.
        let is_in_use = |address: &Address| *address != next.address && self.services.get(address).is_some();
        self.logins.retain(|login| login.server != next.server || login.server.is_none() || is_in_use(&login.address));
        if self.logins.len() >= LOGINS_MAX
            && let Some(oldest) = self.logins.iter().position(|login| login.stage != LoginStage::Connected)
        {
            self.logins.remove(oldest);
        }
        self.logins.push(next);
    }
}
