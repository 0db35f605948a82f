//! How a node identifies itself to NATS servers.

use std::{collections::HashMap, fmt, io, path::PathBuf};

use async_nats::ConnectOptions;

/// What one server, and the others of its cluster, want to know. No other server gets it: a peer may name any address.
#[derive(Clone)]
pub(crate) enum Login {
    Password { user: String, password: String },
    Token(String),
    Seed(String),
    CredentialsFile(PathBuf),
}

/// The logins, by `host:port`.
pub(crate) type Logins = HashMap<String, Login>;

impl Login {
    /// Adds the login to the options of a connection. A file is read each time, so that it can be renewed.
    pub(crate) async fn add_to(&self, options: ConnectOptions) -> io::Result<ConnectOptions> {
        Ok(match self.clone() {
            Self::Password { user, password } => options.user_and_password(user, password),
            Self::Token(token) => options.token(token),
            Self::Seed(seed) => options.nkey(seed.trim().to_owned()),
            Self::CredentialsFile(path) => {
                let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
                let text = tokio::fs::read_to_string(&path).await.map_err(named)?;
                // Secrets are often stored without the last line break, which the parser needs.
                options.credentials(&(text + "\n")).map_err(named)?
            }
        })
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Password { user, .. } => f.debug_struct("Password").field("user", user).finish_non_exhaustive(),
            Self::Token(_) => f.write_str("Token(..)"),
            Self::Seed(_) => f.write_str("Seed(..)"),
            Self::CredentialsFile(path) => f.debug_tuple("CredentialsFile").field(path).finish(),
        }
    }
}
