//! The open sockets, and the users that each has served. A socket keeps its cookies, so a logout has to close it.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use actor_wire::lock;
use tokio::sync::watch;
use tonic::Code;

use crate::catalog::failure::Failure;

/// The logouts that are remembered by user. After more, every older socket counts as logged out for a new user.
const LOGOUTS_MAX: usize = 10_000;
/// The users that are listed for one socket. Further ones are checked at each request.
const USERS_MAX: usize = 16;
/// A shorter name could be guessed.
const NAME_LENGTHS: std::ops::RangeInclusive<usize> = 16..=64;

#[derive(Default)]
pub(crate) struct Sockets(Mutex<Table>);

#[derive(Default)]
struct Table {
    open: HashMap<Key, Arc<State>>,
    /// Counts handshakes and logouts, and so puts them in order.
    events: u64,
    /// The latest logout of each user, and the latest that was forgotten.
    logouts: HashMap<Box<str>, u64>,
    forgotten: u64,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    /// The secret name that the client has given the socket.
    Name(Box<str>),
    Number(u64),
}

struct State {
    opened: u64,
    /// `true` if the handshake had a cookie or the header `Authorization`.
    has_credentials: bool,
    users: Mutex<Vec<Box<str>>>,
    fate: watch::Sender<Fate>,
}

/// What is to become of a socket.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fate {
    Open,
    LoggedOut,
    /// Its client has reported that it no longer hears from it.
    Lost,
}

/// A socket's place in the table, until this is dropped.
pub(crate) struct ListedSocket {
    sockets: Arc<Sockets>,
    key: Key,
    state: Arc<State>,
}

impl Sockets {
    pub(crate) fn list(self: &Arc<Self>, name: Option<&str>, has_credentials: bool) -> ListedSocket {
        let mut table = lock(&self.0);
        table.events += 1;
        let opened = table.events;
        let fate = watch::Sender::new(Fate::Open);
        let state = Arc::new(State { opened, has_credentials, users: Mutex::default(), fate });
        let key = name.filter(|name| NAME_LENGTHS.contains(&name.len())).map(|name| Key::Name(name.into()));
        let key = key.filter(|key| !table.open.contains_key(key)).unwrap_or(Key::Number(opened));
        table.open.insert(key.clone(), state.clone());
        ListedSocket { sockets: self.clone(), key, state }
    }

    /// Closes the sockets of a user. One that only carries the tokens of several users belongs to none of them.
    pub(crate) fn log_out(&self, user: &str) {
        let mut table = lock(&self.0);
        if table.logouts.len() >= LOGOUTS_MAX {
            table.logouts = HashMap::new();
            table.forgotten = table.events;
        }
        table.events += 1;
        let now = table.events;
        table.logouts.insert(user.into(), now);
        for state in table.open.values() {
            let users = lock(&state.users);
            if users.iter().any(|known| **known == *user) && (state.has_credentials || users.len() == 1) {
                state.end(Fate::LoggedOut);
            }
        }
    }

    pub(crate) fn report_lost(&self, name: &str) {
        let table = lock(&self.0);
        if let Some(state) = table.open.get(&Key::Name(name.into())) {
            state.end(Fate::Lost);
        }
    }
}

impl ListedSocket {
    /// Notes the user of a request. Fails if the user has logged out since the handshake, from which its credentials are.
    pub(crate) fn admit(&self, user: &str, has_token: bool) -> Result<(), Failure> {
        let state = &self.state;
        let is_listed = |users: &[Box<str>]| users.iter().any(|known| **known == *user);
        if !is_listed(&lock(&state.users)) {
            // Under this lock, a logout either finds the user listed, or is found here.
            let table = lock(&self.sockets.0);
            let logout = table.logouts.get(user).copied().unwrap_or(table.forgotten);
            if logout > state.opened && (state.has_credentials || !has_token) {
                state.end(Fate::LoggedOut);
            }
            let mut users = lock(&state.users);
            if users.len() < USERS_MAX && !is_listed(&users) {
                users.push(user.into());
            }
        }
        if *state.fate.borrow() == Fate::Open { Ok(()) } else { Err(closing()) }
    }

    pub(crate) fn fate(&self) -> watch::Receiver<Fate> {
        self.state.fate.subscribe()
    }
}

impl Drop for ListedSocket {
    fn drop(&mut self) {
        lock(&self.sockets.0).open.remove(&self.key);
    }
}

impl State {
    fn end(&self, fate: Fate) {
        self.fate.send_modify(|known| *known = fate.max(*known));
    }
}

/// Returns the error of a request on a socket that takes no more. Clients send it again, on another socket.
pub(crate) fn closing() -> Failure {
    Failure::new(Code::Unavailable, "the socket is closing: open another one").named("socket-closing")
}
