//! How a node identifies itself to NATS servers.

use std::{
    collections::HashMap,
    fmt, io,
    path::{Path, PathBuf},
};

use actor_wire::input::{decode, shown_path, stray_characters, unquote};
use async_nats::{AuthError, ConnectOptions};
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
            Self::Seed(seed) => options.nkey(unquote(&seed).to_owned()),
            Self::CredentialsFile(path) => {
                let Credentials { jwt, key } = Credentials::read(&path).await?;
                options.jwt(jwt, move |nonce| std::future::ready(key.sign(&nonce).map_err(AuthError::new)))
            }
        })
    }

    /// Adds the login to the options of a `CONNECT` message. `nonce` is what the server wants to have signed.
    pub(crate) async fn add_to_json(&self, options: &mut Value, nonce: &str) -> io::Result<()> {
        let mut sign = |key: KeyPair| {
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
            Self::Seed(seed) => {
                let key = KeyPair::from_seed(unquote(seed)).map_err(io::Error::other)?;
                options["nkey"] = sign(key)?.into();
            }
            Self::CredentialsFile(path) => {
                let Credentials { jwt, key } = Credentials::read(path).await?;
                sign(key)?;
                options["jwt"] = jwt.into();
            }
        }
        Ok(())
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

/// The content of a `.creds` file.
struct Credentials {
    jwt: String,
    key: KeyPair,
}

impl Credentials {
    async fn read(path: &Path) -> io::Result<Self> {
        let named = |kind, why: &str| io::Error::new(kind, format!("{}: {why}", shown_path(path).display()));
        let file = tokio::fs::read(path).await.map_err(|error| named(error.kind(), &error.to_string()))?;
        Self::parse(&file).map_err(|why| named(io::ErrorKind::InvalidData, why))
    }

    /// The JWT and then the seed each stand alone between two markers. Line breaks may be lost or escaped.
    fn parse(file: &[u8]) -> Result<Self, &'static str> {
        let text = decode(file)?.replace("\\n", " ").replace("\\r", " ");
        let words: Vec<_> = text.split_whitespace().collect();
        let is_value = |words: &&[&str]| {
            words[0].ends_with("---") && words[1].starts_with(char::is_alphanumeric) && words[2].starts_with("---")
        };
        let mut values = words.windows(3).filter(is_value).map(|words| words[1]);
        let jwt = values.find(|value| value.contains('.')).ok_or("cannot parse the credentials: they have no JWT")?;
        let key = values.find_map(|seed| KeyPair::from_seed(seed).ok());
        let key = key.ok_or("cannot parse the credentials: no valid seed follows the JWT")?;
        Ok(Self { jwt: jwt.into(), key })
    }
}
