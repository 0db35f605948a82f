//! The user of an accepted connection, from the handshake on.

use std::sync::Arc;

use actor_core::BoxFuture;

use super::{
    identity::PeerValues,
    logouts::{Login, Moment},
    terms::Terms,
};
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
    /// When the login has begun.
    since: Moment,
}

impl PendingUser {
    pub(super) fn new(inner: &Inner, name: Arc<str>) -> Self {
        Self { name, since: inner.connector.logouts.moment() }
    }

    /// Checks that the name is valid, and that the user has not logged out meanwhile.
    pub(super) fn check(&self, inner: &Inner) -> Result<(), Reject> {
        check_name(&self.name).map_err(Reject::Unauthorized)?;
        if self.has_logged_out(inner) {
            return Err(Reject::Unauthorized("the user has logged out".into()));
        }
        Ok(())
    }

    fn has_logged_out(&self, inner: &Inner) -> bool {
        inner.connector.logouts.has_ended(Login { user: &self.name, since: self.since })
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
    terms.user.as_ref().map_or(Ok(()), |user| user.check(inner))
}

/// Asks the hook for the user, and again if that user has logged out meanwhile. The time limit of the handshake ends
/// the loop.
async fn ask(inner: &Inner, hook: &LoginHook) -> Result<(PendingUser, PeerValues), Reject> {
    let refusal = |why: &str| Reject::Unauthorized(why.into());
    loop {
        let since = inner.connector.logouts.moment();
        let hook = hook.clone();
        let answer = inner.run_hook(async move { hook().await }).await;
        let answer = answer.ok_or_else(|| refusal("the login hook has panicked"))?;
        let (name, values) = match answer {
            LoginAnswer::User(name, values) => (name, values),
            LoginAnswer::Refused => return Err(refusal("the login hook has found no user")),
            LoginAnswer::Unavailable => return Err(Reject::LoginUnavailable),
        };
        let user = PendingUser { name: name.into(), since };
        // After a logout, the hook's answer may rest on a login that is no longer valid.
        if !user.has_logged_out(inner) {
            return Ok((user, values));
        }
    }
}
