//! What the login of a page has found.

use std::{any::Any, fmt, sync::Arc};

/// The user of a page, as the hook of [`Pages::login`](crate::Pages::login) returns it.
///
/// ```
/// # use transport_websocket::Login;
/// struct Roles(Vec<String>);
///
/// let login = Login::new("anna").with(Roles(vec!["editor".into()]));
/// ```
pub struct Login {
    pub(crate) user: String,
    pub(crate) values: Vec<Arc<dyn Any + Send + Sync>>,
}

impl Login {
    /// Names the [user](actor_node::Accept::user) of the connection. Methods read it with `ctx.user()`.
    ///
    /// The page is refused unless the name has 1 to 1,024 bytes.
    #[must_use]
    pub fn new(user: impl Into<String>) -> Self {
        Self { user: user.into(), values: Vec::new() }
    }

    /// Attaches a value, which the methods that the page calls get with `ctx.try_get`. It replaces an earlier one of the same type.
    #[must_use]
    pub fn with<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.values.push(Arc::new(value));
        self
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}
