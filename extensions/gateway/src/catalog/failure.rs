//! The errors of calls, as gRPC and HTTP report them.

use std::{fmt::Display, time::Duration};

use actor_core::{Outcome, SystemError};
use actor_node::{
    __private::{ErrorReport, text_for_stranger},
    Encoded,
};
use actor_wire::{forms, is_of_dial};
use axum::{
    body::{Body, Bytes},
    http::{HeaderName, HeaderValue, Response, StatusCode, header},
};
use heck::ToKebabCase as _;
use serde_json::json;
use tonic::Code;

use crate::{
    ErrorStatus,
    catalog::error_status::{Statuses, grpc},
    http::json::{Layout, Style},
};

/// The `code` of an overload in JSON and in the metrics. In gRPC it is `UNAVAILABLE`, which clients retry.
const OVERLOAD: &str = "resource-exhausted";

/// The codes of requests that are refused because of their sender or a limit. The metrics count them.
pub(crate) const REFUSALS: [&str; 6] =
    ["unauthenticated", "permission-denied", "foreign-origin", "user-changed", OVERLOAD, "too-many-streams"];

/// The error of a request.
#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub(crate) code: Code,
    /// The status in HTTP, if it is not the usual one for the code.
    http: Option<StatusCode>,
    /// The code that clients of HTTP read, if it says more than `code`.
    name: Option<&'static str>,
    pub(crate) message: String,
    pub(crate) outcome: Outcome,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    /// The pause after which a client that has exceeded its rate may call again.
    pub(crate) pause: Option<Duration>,
    /// `true` if a client may repeat the call even if it has run.
    pub(crate) is_idempotent: bool,
    /// `true` if the node has failed the call, and so has logged it.
    pub(crate) is_logged: bool,
    /// Set if the method itself has returned the error.
    pub(crate) own: Option<Box<OwnError>>,
}

/// The error that a method has returned.
#[derive(Debug, Clone)]
pub(crate) struct OwnError {
    /// The error in the encoding of its call, from which gRPC makes the details of its status.
    pub(crate) encoded: Bytes,
    json: String,
    #[cfg_attr(not(feature = "entities"), allow(dead_code, reason = "only live values read it"))]
    pub(crate) code: actor_core::Code,
    /// `true` if `Gateway::error_status` has chosen the status.
    pub(crate) is_status_chosen: bool,
}

impl Failure {
    /// Creates the error of a request that did not reach its method.
    pub(crate) fn new(code: Code, message: impl ToString) -> Self {
        Self {
            code,
            http: None,
            name: None,
            message: message.to_string(),
            outcome: Outcome::NotExecuted,
            headers: Vec::new(),
            pause: None,
            is_idempotent: false,
            is_logged: false,
            own: None,
        }
    }

    /// Creates the error of a request with another HTTP method than those that are `allowed`.
    pub(crate) fn wrong_verb(allowed: &'static str) -> Self {
        let failure = Self::new(Code::Unimplemented, format_args!("this path takes {allowed}"));
        failure.with_http(StatusCode::METHOD_NOT_ALLOWED).with_header(header::ALLOW, allowed)
    }

    /// Creates the 401 for a request or a stream whose admission is no longer valid.
    pub(crate) fn expired() -> Self {
        Self::new(Code::Unauthenticated, "the admission of the request has expired").named("expired")
    }

    /// Creates the error of a method that ran, but whose result cannot be shown.
    pub(crate) fn bad_result(why: impl Display) -> Self {
        let message = format!("the result could not be translated: {why}");
        Self { outcome: Outcome::Executed, ..Self::new(Code::Internal, message) }
    }

    /// Reports the method's own error.
    pub(crate) fn of_method(error: Encoded, layout: &Layout, style: Style) -> Self {
        let Some(ErrorReport { json: pieces, code, verdict }) = error.report.map(|report| *report) else {
            return Self::bad_result("the error has no JSON");
        };
        let print = |style| layout.print(&pieces, style);
        let json = match print(style) {
            Ok(json) if error.streams.is_empty() => json,
            Ok(_) => return Self::bad_result("the error contains a stream"),
            Err(why) => return Self::bad_result(why),
        };
        // The default message is the error's JSON, or its text if that is a string. It is for people, so its
        // numbers lack the marks for the generated client.
        let text = print(Style { is_marked: false, ..style }).unwrap_or_default();
        let message = serde_json::from_str(&text).unwrap_or(text);
        let chosen: Option<ErrorStatus> = verdict.and_then(|verdict| verdict.downcast().ok()).map(|status| *status);
        let own = Some(Box::new(OwnError { encoded: error.body, json, code, is_status_chosen: chosen.is_some() }));
        let status = chosen.unwrap_or_else(|| code.into());
        Self { outcome: Outcome::Executed, own, ..Self::new(status.code, message) }.with_status(Some(status))
    }

    /// Reports the error that ends a stream, with the status that the application has chosen.
    pub(crate) fn of_stream(error: &SystemError, statuses: &Statuses) -> Self {
        // The gateway's own shutdown keeps its status, whatever the application would choose.
        let is_ours = *error == SystemError::ShuttingDown;
        // The stream's source has passed on the error of a call of its own. A retry or a new token of the client would not help.
        let is_refused = grpc(error.code()) == Code::Unauthenticated && *error != forms::logged_out();
        let is_passed_on = is_refused || matches!(error, SystemError::Connect { .. });
        let failure = if is_passed_on {
            Self::new(Code::Internal, text_for_stranger(error)).with_outcome(Outcome::Executed)
        } else {
            Self::from(error.clone())
        };
        let chosen = if is_ours { None } else { statuses.of(error) };
        failure.with_status(chosen)
    }

    /// Reports a call that the actor system has failed. The outcome is that of the error.
    pub(crate) fn of_system(error: &SystemError) -> Self {
        let code = error.code();
        let message = text_for_stranger(error);
        let failure = Self {
            outcome: error.outcome(),
            name: name_of_cursor_error(error),
            is_logged: true,
            ..Self::new(grpc(code), &message)
        };
        match (error, error.retry_after()) {
            (_, Some(pause)) => failure.retry_after(pause),
            (SystemError::Overloaded { .. }, None) => failure.named(OVERLOAD).retry_soon(),
            // The error of a method or of a stream, whose type is not sent.
            (SystemError::Opaque { .. }, None) => {
                let text = forms::code_in(&message).map_or(&*message, |(_, text)| text);
                failure.with_status(Some(ErrorStatus::from(code).message(text)))
            }
            // A backend has refused the gateway's node, and a new token of the client would not help.
            (SystemError::Unauthorized { why }, None) if is_of_dial(why) => {
                Self { code: Code::PermissionDenied, ..failure }
            }
            _ => failure,
        }
    }

    /// Creates the error of a request that the gateway has no room for.
    pub(crate) fn overloaded(message: impl ToString) -> Self {
        Self::new(Code::Unavailable, message).named(OVERLOAD)
    }

    /// Tells a client that it has exceeded its rate. The header has whole seconds, so the pause is rounded up.
    fn retry_after(mut self, pause: Duration) -> Self {
        let seconds = u64::try_from(pause.as_nanos().div_ceil(1_000_000_000)).unwrap_or(u64::MAX);
        self.headers.push((header::RETRY_AFTER, seconds.max(1).into()));
        self.pause = Some(pause);
        self.with_http(StatusCode::TOO_MANY_REQUESTS)
    }

    /// Asks the client to pause. The end of an overload cannot be known, so this is the shortest pause that the header allows.
    pub(crate) fn retry_soon(self) -> Self {
        self.with_header(header::RETRY_AFTER, "1")
    }

    pub(crate) fn named(self, name: &'static str) -> Self {
        Self { name: Some(name), ..self }
    }

    pub(crate) fn with_http(self, status: StatusCode) -> Self {
        Self { http: Some(status), ..self }
    }

    pub(crate) fn with_header(mut self, name: HeaderName, value: &'static str) -> Self {
        self.headers.retain(|(known, _)| *known != name);
        self.headers.push((name, HeaderValue::from_static(value)));
        self
    }

    pub(crate) fn with_outcome(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }

    /// Replaces the codes and the headers by those of `status`, and also the message if it has one.
    pub(crate) fn with_status(self, status: Option<ErrorStatus>) -> Self {
        let Some(ErrorStatus { code, http, message, headers }) = status else { return self };
        Self { code, http: Some(http), message: message.unwrap_or(self.message), headers, ..self }
    }

    /// Returns the word that tells clients whether the method ran.
    pub(crate) fn outcome(&self) -> &'static str {
        match self.outcome {
            Outcome::NotExecuted => "not-executed",
            Outcome::Unknown => "unknown",
            Outcome::Executed => "executed",
        }
    }

    pub(crate) fn to_json(&self) -> String {
        // The JSON is joined as text, because a `serde_json::Value` would round the error's long integers.
        let error = match &self.own {
            Some(own) => format!(r#""error":{}"#, own.json),
            None => format!(r#""code":"{}""#, self.name()),
        };
        format!(r#"{{{error},"message":{},"outcome":"{}"}}"#, json!(self.message), self.outcome())
    }

    /// Returns the JSON for a server-sent event. An event has no head, so the status and `Retry-After` become fields.
    pub(crate) fn to_event_json(&self) -> String {
        let wait = self.headers.iter().find(|(name, _)| name == header::RETRY_AFTER);
        let wait = match wait.and_then(|(_, value)| value.to_str().ok()) {
            Some(text) => {
                let value = text.parse::<u32>().map_or_else(|_| json!(text), |seconds| json!(seconds));
                format!(r#""retryAfter":{value},"#)
            }
            None => String::new(),
        };
        let after_opening_brace = self.to_json().split_off(1);
        format!(r#"{{"status":{},{wait}{after_opening_brace}"#, self.status().as_u16())
    }

    /// Returns the `code` of the JSON, such as `not-found`.
    fn name(&self) -> String {
        self.name.map_or_else(|| format!("{:?}", self.code).to_kebab_case(), Into::into)
    }

    /// Returns the entry of [`REFUSALS`] under which the metrics count this failure, if it is a refusal.
    pub(crate) fn refusal(&self) -> Option<&'static str> {
        if self.outcome != Outcome::NotExecuted {
            return None;
        }
        let name = match self.code {
            Code::Unauthenticated => "unauthenticated".into(),
            _ => self.name(),
        };
        REFUSALS.into_iter().find(|known| *known == name)
    }

    /// Returns `true` if a read may succeed when it is sent again.
    pub(crate) fn is_transient(&self) -> bool {
        self.own.is_none() && (matches!(self.status().as_u16(), 503 | 504) || self.code == Code::Unknown)
    }

    /// Returns the status in HTTP.
    pub(crate) fn status(&self) -> StatusCode {
        self.http.unwrap_or(match self.code {
            Code::InvalidArgument => StatusCode::BAD_REQUEST,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound | Code::Unimplemented => StatusCode::NOT_FOUND,
            Code::Aborted => StatusCode::CONFLICT,
            Code::FailedPrecondition => StatusCode::UNPROCESSABLE_ENTITY,
            Code::OutOfRange => StatusCode::PAYLOAD_TOO_LARGE,
            Code::ResourceExhausted | Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
            Code::Cancelled => StatusCode::REQUEST_TIMEOUT,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        })
    }

    pub(crate) fn to_response(&self) -> Response<Body> {
        let status = self.status();
        let mut response = Response::new(Body::from(self.to_json()));
        *response.status_mut() = status;
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        // A browser may cache some errors, such as 410, and show them to its next user.
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response.headers_mut().extend(axum::http::HeaderMap::from_iter(self.headers.iter().cloned()));
        response
    }
}

/// Returns the code for a cursor from which a log cannot be followed. Between nodes, that error is only a text.
#[cfg(feature = "entities")]
fn name_of_cursor_error(error: &SystemError) -> Option<&'static str> {
    use actor_node::__private::CursorError;
    let SystemError::BadArguments { why, .. } = error else { return None };
    let names = [(CursorError::Truncated, "log-truncated"), (CursorError::OtherLog, "other-log")];
    names.into_iter().find(|(known, _)| known.to_string() == **why).map(|(_, name)| name)
}

#[cfg(not(feature = "entities"))]
fn name_of_cursor_error(_: &SystemError) -> Option<&'static str> {
    None
}

/// Reports the error that ends a stream. The method that has returned the stream ran.
impl From<SystemError> for Failure {
    fn from(error: SystemError) -> Self {
        let failure = match error {
            SystemError::ShuttingDown => Self::new(Code::Unavailable, "the server is shutting down"),
            // A subscriber was too slow. That is no overload of the server.
            SystemError::Overloaded { .. } => Self { code: Code::ResourceExhausted, ..Self::of_system(&error) },
            _ => Self::of_system(&error),
        };
        failure.with_outcome(Outcome::Executed)
    }
}
