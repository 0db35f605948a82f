//! What the benchmark needs of a framework.

use std::{fmt, str::FromStr, time::Duration};

use crate::work::Placement;

/// A framework's client.
pub(crate) trait Contender: Clone + Send + 'static {
    async fn connect(address: &str) -> Self;

    /// Lets the server compute this many steps.
    fn call(self, steps: u64, timeout: Duration) -> impl Future<Output = Result<u64, Failure>> + Send;
}

/// Why a call had no reply in time.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Failure {
    NotExecuted,
    LateReply,
    Other(String),
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Name {
    Ours,
    Tarpc(Placement),
    Tonic(Placement),
}

impl Name {
    pub(crate) const IN_TABLE: [Self; 4] = [
        Self::Ours,
        Self::Tarpc(Placement::Blocking),
        Self::Tonic(Placement::Blocking),
        Self::Tonic(Placement::Inline),
    ];
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Ours => "distributed-actor",
            Self::Tarpc(Placement::Blocking) => "tarpc",
            Self::Tarpc(Placement::Inline) => "tarpc, inline",
            Self::Tonic(Placement::Blocking) => "tonic",
            Self::Tonic(Placement::Inline) => "tonic, inline",
        })
    }
}

impl FromStr for Name {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = Self::IN_TABLE.into_iter().chain([Self::Tarpc(Placement::Inline)]);
        let found = all.find(|name| name.to_string() == text);
        found.ok_or_else(|| format!("there is no contender {text}"))
    }
}
