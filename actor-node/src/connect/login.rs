//! The user of an accepted connection, from the handshake on.
//!
//! A logout ends the connections that it finds. A handshake has none yet, so it records the logouts that happen meanwhile.

use std::{
    collections::HashSet,
    sync::{Arc, Mutex},
};

use actor_core::BoxFuture;
use actor_wire::lock;

use super::{identity::PeerValues, terms::Terms};
use crate::{node::Inner, protocol::Reject};

/// The longest name of a user, in bytes. It leaves most of a call's metadata to the program.
const NAME_LENGTH_MAX: usize = 1024;

/// Finds the user of a connection.
pub(crate) type LoginHook = Arc<dyn Fn() -> BoxFuture<'static, LoginAnswer> + Send + Sync>;

/// What the hook of a connection has found.
pub enum LoginAnswer {
    /// The name of the user, and the values for its methods.
    User(String, PeerValues),
    /// The peer has no valid login.
    Refused,
    /// The hook cannot tell at present.
    Unavailable,
}

/// The user of a connection whose handshake has not ended.
#[derive(Clone)]
pub(crate) struct PendingUser {
    pub(crate) name: Arc<str>,
    logouts: Arc<Logouts>,
}

/// The users that were dismissed since a login has begun.
pub(crate) struct Logouts {
    /// The only user of interest, if it is known already.
    only: Option<Arc<str>>,
    users: Mutex<HashSet<Arc<str>>>,
}

impl PendingUser {
    pub(super) fn new(inner: &Inner, name: Arc<str>) -> Self {
        Self { logouts: Logouts::record(inner, Some(name.clone())), name }
    }

    /// Checks that the name is valid, and that the user has not logged out meanwhile.
    pub(super) fn check(&self) -> Result<(), Reject> {
        check_name(&self.name).map_err(Reject::Unauthorized)?;
        if self.has_logged_out() {
            return Err(Reject::Unauthorized("the user has logged out".into()));
        }
        Ok(())
    }

    fn has_logged_out(&self) -> bool {
        lock(&self.logouts.users).contains(&self.name)
    }
}

impl Logouts {
    /// Begins to record the logouts of one user, or of all. That goes on until the result is dropped.
    fn record(inner: &Inner, only: Option<Arc<str>>) -> Arc<Self> {
        let logouts = Arc::new(Self { only, users: Mutex::default() });
        inner.connector.logins.insert(inner.mint_call(), &logouts);
        logouts
    }

    /// Notifies the handshakes in flight that a user has logged out.
    pub(crate) fn announce(inner: &Inner, user: &str) {
        let user = Arc::<str>::from(user);
        for logouts in inner.connector.logins.values() {
            if logouts.only.as_ref().is_none_or(|only| *only == user) {
                lock(&logouts.users).insert(user.clone());
            }
        }
    }
}

/// Returns why a user cannot have this name.
pub(crate) fn check_name(name: &str) -> Result<(), String> {
    let length = name.len();
    if (1..=NAME_LENGTH_MAX).contains(&length) {
        return Ok(());
    }
    Err(format!("the name of the user has {length} bytes, and must have 1 to {NAME_LENGTH_MAX}"))
}

/// Asks the connection's hook for its user, if it has one, and checks the user.
pub(super) async fn log_in(inner: &Inner, terms: &mut Terms) -> Result<(), Reject> {
    if let Some(hook) = terms.login.take() {
        let (user, values) = ask(inner, &hook).await?;
        terms.user = Some(user);
        terms.values.extend(values);
    }
    terms.user.as_ref().map_or(Ok(()), PendingUser::check)
}

/// Asks the hook for the user, and again if that user has logged out meanwhile. The time limit of the handshake ends
/// the loop.
async fn ask(inner: &Inner, hook: &LoginHook) -> Result<(PendingUser, PeerValues), Reject> {
    let refusal = |why: &str| Reject::Unauthorized(why.into());
    loop {
        let logouts = Logouts::record(inner, None);
        let hook = hook.clone();
        let answer = inner.run_hook(async move { hook().await }).await;
        let answer = answer.ok_or_else(|| refusal("the login hook has panicked"))?;
        let (name, values) = match answer {
            LoginAnswer::User(name, values) => (name, values),
            LoginAnswer::Refused => return Err(refusal("the login hook has found no user")),
            LoginAnswer::Unavailable => return Err(Reject::LoginUnavailable),
        };
        let user = PendingUser { name: name.into(), logouts };
        // After a logout, the hook's answer may rest on a login that is no longer valid.
        if !user.has_logged_out() {
            return Ok((user, values));
        }
    }
}
