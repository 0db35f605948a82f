//! How a node identifies itself to NATS servers.

use std::{
    collections::HashMap,
    fmt, io,
    path::{Path, PathBuf},
};

use actor_wire::input::{decode, shown_path, stray_characters, unquote};
use async_nats::ConnectOptions;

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
            Self::Seed(seed) => options.nkey(unquote(&seed).to_owned()),
            Self::CredentialsFile(path) => options.credentials(&read_credentials(&path).await?)?,
        })
    }

    /// Returns the likely cause of a refusal. A secret is not trimmed, because the server's may have the same characters.
    pub(crate) fn advice(&self) -> Option<String> {
        let describe = |what, text| stray_characters(text).map(|stray| format!(" (the {what} {stray})"));
        match self {
            Self::Password { user, password } => describe("password", password).or_else(|| describe("user", user)),
            Self::Token(token) => describe("token", token),
            Self::Seed(_) | Self::CredentialsFile(_) => None,
        }
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Password { user, .. } => f.debug_struct("Password").field("user", user).finish_non_exhaustive(),
            Self::Token(_) => f.write_str("Token(..)"),
            Self::Seed(_) => f.write_str("Seed(..)"),
            Self::CredentialsFile(path) => f.debug_tuple("CredentialsFile").field(&shown_path(path)).finish(),
        }
    }
}

/// Reads a `.creds` file, and returns it in the strict form that `async_nats` accepts.
async fn read_credentials(path: &Path) -> io::Result<String> {
    let named = |kind, why: &str| io::Error::new(kind, format!("{}: {why}", shown_path(path).display()));
    let file = tokio::fs::read(path).await.map_err(|error| named(error.kind(), &error.to_string()))?;
    normalize_credentials(&file).map_err(|why| named(io::ErrorKind::InvalidData, why))
}

/// The JWT and then the seed each stand alone between two markers. Line breaks may be lost or escaped.
fn normalize_credentials(file: &[u8]) -> Result<String, &'static str> {
    let text = decode(file)?.replace("\\n", " ").replace("\\r", " ");
    let words: Vec<_> = text.split_whitespace().collect();
    let is_value = |words: &&[&str]| {
        words[0].ends_with("---") && words[1].starts_with(char::is_alphanumeric) && words[2].starts_with("---")
    };
    let mut values = words.windows(3).filter(is_value).map(|words| words[1]);
    let jwt = values.find(|value| is_jwt(value)).ok_or("cannot parse the credentials: they have no JWT")?;
    values
        .map(|seed| [block("NATS USER JWT", jwt), block("USER NKEY SEED", seed)].concat())
        .find(|credentials| ConnectOptions::with_credentials(credentials).is_ok())
        .ok_or("cannot parse the credentials: no valid seed follows the JWT")
}

fn is_jwt(value: &str) -> bool {
    value.contains('.') && value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_=.".contains(&byte))
}

fn block(name: &str, value: &str) -> String {
    format!("-----BEGIN {name}-----\n{value}\n------END {name}------\n")
}
