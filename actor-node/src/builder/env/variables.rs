//! The names of the environment variables, and their misspellings.

use std::{ffi::OsString, fmt::Display, path::Path};

use actor_core::SystemError;
use actor_wire::input::{is_key_material, misspelling, stray_characters, trim, unquote};

/// The quotes of shells, and those that word processors make of them.
const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];

/// An environment variable that is missing, misspelt or malformed: see [`from_env`](crate::NodeBuilder::from_env).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{variable}: {why}")]
pub struct EnvError {
    variable: String,
    why: String,
}

impl EnvError {
    /// Returns the name of the variable, with its prefix.
    #[must_use]
    pub fn variable(&self) -> &str {
        &self.variable
    }
}

/// Lets `?` pass this error on together with those of [`start`](crate::NodeBuilder::start). The text stays the same.
impl From<EnvError> for SystemError {
    fn from(error: EnvError) -> Self {
        Self::BadAddress { address: "".into(), why: error.to_string().into() }
    }
}

/// Declares the enum `Variable`, and `NAMES` with the name of each variable behind the prefix.
macro_rules! variables {
    ($($variable:ident = $name:literal,)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum Variable {
            $($variable,)*
        }

        const NAMES: [(Variable, &str); [$($name),*].len()] = [$((Variable::$variable, $name)),*];
    };
}

variables! {
    Listen = "LISTEN",
    Advertise = "ADVERTISE",
    Join = "JOIN",
    Discover = "DISCOVER",
    Name = "NAME",
    ClusterName = "CLUSTER_NAME",
    Labels = "LABELS",
    TlsCert = "TLS_CERT",
    TlsKey = "TLS_KEY",
    TlsCa = "TLS_CA",
    TlsCrl = "TLS_CRL",
    TlsSpiffeIds = "TLS_SPIFFE_IDS",
    SecretFile = "SECRET_FILE",
    Trust = "TRUST",
    TrustedProxies = "TRUSTED_PROXIES",
    CallTimeout = "CALL_TIMEOUT",
    DrainTime = "DRAIN_TIME",
    OutboundBytesMax = "OUTBOUND_BYTES_MAX",
    DangerAllowPlaintext = "DANGER_ALLOW_PLAINTEXT",
}

/// The variables that are set, without spaces and quotes around their values.
pub(super) struct Variables {
    /// Ends with an underscore, unless it is empty.
    prefix: String,
    values: Vec<(Variable, String)>,
}

impl Variables {
    /// Picks the known variables with the prefix out of `all`. Fails if one is empty, or if another name is a
    /// misspelling.
    pub(super) fn new(prefix: &str, mut all: Vec<(OsString, OsString)>) -> Result<Self, EnvError> {
        let prefix = prefix.trim().trim_end_matches('_');
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}_") };
        let mut variables = Self { prefix, values: Vec::new() };
        let mut others = Vec::new();
        // Sorted, so that the error does not depend on the order of the environment.
        all.sort_by(|one, other| one.0.cmp(&other.0));
        for (name, value) in &all {
            let name = name.to_string_lossy();
            let Some((variable, _)) = NAMES.into_iter().find(|(variable, _)| variables.name(*variable) == name) else {
                others.push((name, value.to_string_lossy()));
                continue;
            };
            let value = value.to_str().ok_or_else(|| variables.error(variable, "it is not valid Unicode"))?;
            let value = variables.clean(variable, value)?;
            // The first member of a cluster has no contacts.
            if value.is_empty() && variable != Variable::Join {
                return Err(variables.error(variable, "it is empty; give it a value, or remove it"));
            }
            variables.values.push((variable, value.into()));
        }
        for (name, value) in others {
            // A file's byte order mark ends up before its first name, perhaps as the letters of another encoding.
            let unmarked = name.trim_start_matches(|letter: char| !letter.is_ascii());
            let is_marked = name.starts_with('\u{feff}') || unmarked != name && !variables.prefix.is_empty();
            if is_marked && unmarked.starts_with(variables.prefix.as_str()) {
                let why = "its name begins with a byte order mark; save the file as UTF-8 without one".into();
                return Err(EnvError { variable: unmarked.escape_debug().to_string(), why });
            }
            if let Some(meant) = variables.meant_by(&name, value.trim()) {
                let why = format!("there is no such setting; did you mean {}?", variables.name(meant));
                return Err(EnvError { variable: name.escape_debug().to_string(), why });
            }
        }
        Ok(variables)
    }

    /// Removes what an env file has left around a value.
    fn clean<'a>(&self, variable: Variable, value: &'a str) -> Result<&'a str, EnvError> {
        // Other nodes compare names. One that has quotes on some nodes and loses them on others would split a cluster.
        if matches!(variable, Variable::Name | Variable::ClusterName) {
            let name = value.trim();
            self.refuse_stray_characters(variable, name)?;
            return Ok(name);
        }
        let value = unquote(value);
        // Later errors would quote the key. A label may hold a public one.
        if variable != Variable::Labels && is_key_material(value) {
            return Err(
                self.error(variable, "found PEM text or a key, where the path of a file or a setting is expected")
            );
        }
        for item in items(value) {
            self.refuse_stray_characters(variable, item)?;
        }
        Ok(value)
    }

    /// Fails if a value has kept quotes or a byte order mark from its file.
    pub(super) fn refuse_stray_characters(&self, variable: Variable, value: &str) -> Result<(), EnvError> {
        let has_quotes = value.starts_with(QUOTES) || value.ends_with(QUOTES);
        let stray = match stray_characters(value) {
            _ if has_quotes => Some("has quotes"),
            None if trim(value) != value => Some("ends with a byte order mark"),
            stray => stray,
        };
        let Some(stray) = stray else { return Ok(()) };
        let mut why = format!("a value {stray}; write it plainly");
        if matches!(variable, Variable::Name | Variable::ClusterName | Variable::Labels) {
            why.push_str(", or set it in the program if running nodes have it in this form");
        }
        Err(self.error(variable, why))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns the full name of a variable.
    pub(super) fn name(&self, variable: Variable) -> String {
        let name = NAMES.iter().find(|(known, _)| *known == variable).map_or("", |(_, name)| name);
        format!("{}{name}", self.prefix)
    }

    pub(super) fn text(&self, variable: Variable) -> Option<&str> {
        self.values.iter().rfind(|(known, _)| *known == variable).map(|(_, value)| value.as_str())
    }

    /// Parses the value of a variable, if it is set.
    pub(super) fn one<T>(
        &self,
        variable: Variable,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, EnvError> {
        self.text(variable).map(parse).transpose().map_err(|why| self.error(variable, why))
    }

    /// Parses each item of a variable, if it is set. Commas or line breaks separate the items.
    pub(super) fn list<T>(
        &self,
        variable: Variable,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Option<Vec<T>>, EnvError> {
        self.one(variable, |text| {
            let items = items(text).map(&parse).collect::<Result<Vec<_>, _>>()?;
            if items.is_empty() && !text.is_empty() { Err("the list is empty".into()) } else { Ok(items) }
        })
    }

    pub(super) fn error(&self, variable: Variable, why: impl Display) -> EnvError {
        EnvError { variable: self.name(variable), why: why.to_string() }
    }

    /// Returns the error for a variable that is not set, although the variable `by` needs it.
    pub(super) fn missing(&self, needed: Variable, by: Variable) -> EnvError {
        self.error(needed, format!("it is not set, but {} needs it", self.name(by)))
    }

    /// Returns the variable of which an unknown name is a misspelling. The application has variables of its own with the
    /// same prefix, so only close matches count.
    fn meant_by(&self, name: &str, value: &str) -> Option<Variable> {
        // An env file may be a shell script, whose words and quotes its reader takes for a part of the name.
        let name = trim(name).trim_start_matches("export ").trim_start_matches(QUOTES);
        let name = name.trim().to_ascii_uppercase().replace('-', "_");
        let name = name.strip_prefix(&self.prefix.to_ascii_uppercase().replace('-', "_"))?.trim_start_matches('_');
        // Kubernetes sets such variables for each service, for example `SHOP_TLS_PORT` for the service `shop-tls`.
        if name.is_empty() || name.split('_').any(|word| matches!(word, "PORT" | "SERVICE")) {
            return None;
        }
        let closest =
            NAMES.into_iter().filter_map(|(variable, known)| Some((misspelling(name, known)?, variable))).min();
        // A longer or shorter name, such as `TLS_CA_FILE`, counts if the real variable is not set and the value would
        // fit it.
        let stands_in = |(variable, known): &(Variable, &str)| {
            (name.starts_with(known) || known.starts_with(name))
                && self.text(*variable).is_none()
                && match variable {
                    Variable::Listen | Variable::Advertise | Variable::Join | Variable::Discover => {
                        let scheme = value.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
                        matches!(scheme.as_deref(), Some("tcp" | "tls" | "quic"))
                    }
                    Variable::TlsCert
                    | Variable::TlsKey
                    | Variable::TlsCa
                    | Variable::TlsCrl
                    | Variable::SecretFile => Path::new(value).is_file(),
                    _ => false,
                }
        };
        if let Some((_, variable)) = closest {
            return Some(variable);
        }
        NAMES.into_iter().find(stands_in).map(|(variable, _)| variable)
    }
}

/// Returns the items of a list, which commas or line breaks separate.
fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', '\n']).map(unquote).filter(|item| !item.is_empty())
}
