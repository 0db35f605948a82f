//! What an actor system sends with each call beside the method and its arguments.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{CallScope, ChainLink, IncomingCall, RemoteCall};

/// The timeout, the chain of calls, the metadata and the trace of a call, in a form that serde can encode.
///
/// An actor system takes it from [`RemoteCall::header`] and sends it with the arguments. The receiving system converts
/// it to the [`IncomingCall`] that it passes to [`execute_distributed_target`](crate::execute_distributed_target).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallHeader {
    timeout: Duration,
    /// The metadata travels among these links.
    chain: Vec<ChainLink>,
    /// A W3C `traceparent`.
    trace: Option<String>,
}

impl RemoteCall {
    /// Returns what the callee's system has to know about this call.
    #[must_use]
    pub fn header(&self) -> CallHeader {
        CallHeader {
            timeout: self.timeout,
            chain: self.parent.as_ref().map(CallScope::to_links).unwrap_or_default(),
            trace: self.trace.map(|trace| trace.to_string()),
        }
    }
}

/// The call's timeout counts from this conversion. As W3C requires, a malformed trace is dropped.
impl From<CallHeader> for IncomingCall {
    fn from(header: CallHeader) -> Self {
        let mut call = Self::new(header.timeout);
        call.parent = CallScope::from_links(header.chain, None);
        call.trace = header.trace.and_then(|trace| trace.parse().ok());
        call
    }
}
