//! Calls a method for a client, whatever protocol the client speaks.

use std::{pin::Pin, task::Poll, time::Duration};

use actor_core::{ActorSystem, CallScope, IncomingCall, Outcome, SystemError};
use actor_transport::{Encoded, EncodedItems, Node};
use axum::http::{HeaderMap, HeaderName, header::AsHeaderName};
use tokio::time::error::Elapsed;

use crate::{Client, Invalid, catalog::Target, failure::Failure, method::Parameter, postcard::put_varint};

static GRPC_TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");
static TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The time and the trace of a call.
pub(crate) struct Options {
    scope: CallScope,
    timeout: Option<Duration>,
    trace: Option<actor_core::TraceParent>,
}

impl Options {
    /// Reads the headers that gRPC and HTTP have in common. A header that cannot be read is ignored, as W3C requires.
    ///
    /// `passed` are the names of the headers that the method can read.
    pub(crate) fn read(client: &Client, headers: &HeaderMap, passed: &[Box<str>]) -> Result<Self, Failure> {
        let timeout = match header(headers, &GRPC_TIMEOUT) {
            None => None,
            Some(text) => Some(timeout(text).ok_or_else(|| {
                Failure::new(tonic::Code::InvalidArgument, format_args!("`{text}` is not a `grpc-timeout`"))
            })?),
        };
        let mut scope = client.scope();
        for name in passed {
            if let Some(value) = header(headers, &**name) {
                let longer = scope.and_metadata(name, value);
                scope = longer.map_err(|error| Failure::new(tonic::Code::InvalidArgument, error))?;
            }
        }
        Ok(Self { scope, timeout, trace: header(headers, &TRACEPARENT).and_then(|text| text.parse().ok()) })
    }
}

fn header(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

/// Parses a time such as `100m`.
fn timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(number * 3600),
        "M" => Duration::from_secs(number * 60),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

/// Waits for a future, but not longer than `time`. A future that never waits needs no timer, and most calls are one.
pub(crate) async fn within<F: Future + Unpin>(time: Duration, mut future: F) -> Result<F::Output, Elapsed> {
    let first = std::future::poll_fn(|cx| Poll::Ready(Pin::new(&mut future).poll(cx)));
    match first.await {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => Box::pin(tokio::time::timeout(time, future)).await,
    }
}

impl Target {
    /// Encodes the arguments. `encode` writes each parameter that is not a stream.
    pub(crate) fn arguments(
        &self,
        mut encode: impl FnMut(&Parameter, &mut Vec<u8>) -> Result<(), Invalid>,
    ) -> Result<Vec<u8>, Failure> {
        let mut body = Vec::new();
        for parameter in &self.method.parameters {
            if parameter.ty.item().is_some() {
                // There is at most one stream, so it is the first one of the message.
                put_varint(0, &mut body);
            } else {
                encode(parameter, &mut body).map_err(|error| Failure::invalid(&error))?;
            }
        }
        Ok(body)
    }

    /// Calls the method. Dropping the future cancels the call.
    pub(crate) async fn call(
        &self,
        node: &Node,
        arguments: Vec<u8>,
        stream: Option<EncodedItems>,
        options: Options,
    ) -> Result<Encoded, Failure> {
        let settings = node.settings();
        // A method that takes a stream runs for as long as the stream does.
        let usual = if self.method.stream.is_some() { settings.call_timeout_max } else { settings.call_timeout };
        let timeout = options.timeout.unwrap_or(usual).min(settings.call_timeout_max);
        let mut call = IncomingCall::new(timeout);
        call.trace = options.trace;
        call.parent = Some(options.scope);
        let arguments = Encoded::new(arguments.into(), stream.into_iter().collect());
        let called = self.actor.call(self.method.info, arguments, self.method.written.clone(), call);
        let late = |_| Err(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown }.into());
        let result = within(timeout, called).await.unwrap_or_else(late);
        let error_name = || format!("{}.{}Error", self.service.package, self.method.rpc);
        result.map_err(|error| Failure::of_call(error, &self.method, &error_name()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_has_up_to_eight_digits_and_a_unit() {
        let expected = [("1H", 3_600_000), ("2M", 120_000), ("3S", 3000), ("4m", 4), ("5000u", 5), ("6000000n", 6)];
        for (text, milliseconds) in expected {
            assert_eq!(timeout(text), Some(Duration::from_millis(milliseconds)), "{text}");
        }
        for text in ["", "S", "1", "1s", "-1S", "+1S", "123456789S", "1ü"] {
            assert_eq!(timeout(text), None, "{text}");
        }
    }
}
