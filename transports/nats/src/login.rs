//! How a node identifies itself to NATS servers.

use std::{collections::HashMap, fmt, io, path::PathBuf};

use async_nats::ConnectOptions;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use nkeys::KeyPair;
use serde_json::Value;

/// The credentials for one server and its cluster. No other server gets them, because a peer may name any address.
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

    /// Adds the login to the options of a `CONNECT` message. `nonce` is what the server wants to have signed.
    pub(crate) async fn add_to_json(&self, options: &mut Value, nonce: &str) -> io::Result<()> {
        let mut sign = |seed: &str| {
            let key = KeyPair::from_seed(seed.trim()).map_err(io::Error::other)?;
            let signature = key.sign(nonce.as_bytes()).map_err(io::Error::other)?;
            options["sig"] = BASE64_URL_SAFE_NO_PAD.encode(signature).into();
            io::Result::Ok(key.public_key())
        };
        match self {
            Self::Password { user, password } => {
                options["user"] = user.clone().into();
                options["pass"] = password.clone().into();
            }
            Self::Token(token) => options["auth_token"] = token.clone().into(),
            Self::Seed(seed) => options["nkey"] = sign(seed)?.into(),
            Self::CredentialsFile(path) => {
                // The JWT and then the seed each stand on a line between two that begin with dashes.
                let text = tokio::fs::read_to_string(path).await?;
                let lines: Vec<_> = text.lines().map(str::trim).collect();
                let is_value =
                    |lines: &&[&str]| lines.iter().map(|line| line.starts_with("---")).eq([true, false, true]);
                let mut values = lines.windows(3).filter(is_value).map(|lines| lines[1]).filter(|it| !it.is_empty());
                let jwt = values.next().ok_or(io::ErrorKind::InvalidData)?;
                let seed = values.next().ok_or(io::ErrorKind::InvalidData)?;
                sign(seed)?;
                options["jwt"] = jwt.into();
            }
        }
        Ok(())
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
