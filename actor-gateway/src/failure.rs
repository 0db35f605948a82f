//! The errors of calls, as gRPC and HTTP report them.

use std::fmt::Display;

use actor_core::{Outcome, SystemError};
use actor_transport::Encoded;
use axum::{
    body::{Body, Bytes},
    http::{HeaderName, HeaderValue, Response, StatusCode, header},
};
use serde_json::json;
use tonic::Code;

use crate::{
    ErrorStatus,
    error_status::Statuses,
    json::{Layout, Style},
};

/// The error of a request.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) code: Code,
    /// The status in HTTP, if it is not the usual one for the code.
    http: Option<StatusCode>,
    pub(crate) message: String,
    pub(crate) outcome: Outcome,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    pub(crate) own: Option<Box<OwnError>>,
}

/// The error that a method has returned.
#[derive(Debug)]
pub(crate) struct OwnError {
    /// The error in the form of its call.
    pub(crate) encoded: Bytes,
    json: String,
}

impl Failure {
    /// Creates the error of a request that did not reach its method.
    pub(crate) fn new(code: Code, message: impl ToString) -> Self {
        let (message, outcome) = (message.to_string(), Outcome::NotExecuted);
        Self { code, http: None, message, outcome, headers: Vec::new(), own: None }
    }

    /// Creates the error of a request with another HTTP method than those that are `allowed`.
    pub(crate) fn wrong_verb(allowed: &'static str) -> Self {
        let failure = Self::new(Code::Unimplemented, format_args!("this path takes {allowed}"));
        failure.with_http(StatusCode::METHOD_NOT_ALLOWED, header::ALLOW, allowed)
    }

    /// Creates the error of a stream that is open when the gateway stops.
    pub(crate) fn stopped(outcome: Outcome) -> Self {
        Self { outcome, ..Self::new(Code::Unavailable, "the server is shutting down") }
    }

    /// Creates the error of a method that ran, but whose result cannot be shown.
    pub(crate) fn bad_result(why: impl Display) -> Self {
        let message = format!("the result could not be translated: {why}");
        Self { outcome: Outcome::Executed, ..Self::new(Code::Internal, message) }
    }

    /// Reports the method's own error.
    pub(crate) fn of_method(error: Encoded, layout: Option<&Layout>, style: Style) -> Self {
        let (pieces, verdict) = error.report.map(|report| (report.json, report.verdict)).unwrap_or_default();
        let json = match layout.unwrap_or(&Layout::default()).print(&pieces, style) {
            Ok(json) if error.streams.is_empty() => json,
            Ok(_) => return Self::bad_result("the error contains a stream"),
            Err(why) => return Self::bad_result(why),
        };
        let message = serde_json::from_str(&json).unwrap_or_else(|_| json.clone());
        let own = Some(Box::new(OwnError { encoded: error.body, json }));
        let failure = Self { outcome: Outcome::Executed, own, ..Self::new(Code::FailedPrecondition, message) };
        failure.with_status(verdict.and_then(|verdict| verdict.downcast().ok()).map(|status| *status))
    }

    /// Reports the error that ends a stream. The method that has returned the stream ran.
    pub(crate) fn of_stream(error: &SystemError, statuses: &Statuses) -> Self {
        match error {
            SystemError::ShuttingDown => Self::stopped(Outcome::Executed),
            _ => Self { outcome: Outcome::Executed, ..Self::of_system(error) }.with_status(statuses.of(error)),
        }
    }

    pub(crate) fn of_system(error: &SystemError) -> Self {
        let outcome = error.outcome();
        let code = match error {
            SystemError::UnknownActor { .. } | SystemError::WrongNode { .. } | SystemError::UnknownName { .. } => {
                Code::NotFound
            }
            SystemError::UnknownMethod { .. } => Code::Unimplemented,
            SystemError::BadArguments { .. } | SystemError::Unencodable { .. } => Code::InvalidArgument,
            SystemError::Unauthorized { .. } => Code::PermissionDenied,
            SystemError::Overloaded { .. } | SystemError::MessageTooLarge { .. } => Code::ResourceExhausted,
            SystemError::Deadline { .. } => Code::DeadlineExceeded,
            SystemError::Cancelled => Code::Cancelled,
            SystemError::Deadlock { .. } => Code::Aborted,
            _ => match outcome {
                Outcome::NotExecuted => Code::Unavailable,
                Outcome::Unknown => Code::Unknown,
                Outcome::Executed => Code::Internal,
            },
        };
        Self { outcome, ..Self::new(code, error) }
    }

    /// Sets the status in HTTP, and the header that belongs to it.
    pub(crate) fn with_http(mut self, status: StatusCode, name: HeaderName, value: &'static str) -> Self {
        self.headers.push((name, HeaderValue::from_static(value)));
        Self { http: Some(status), ..self }
    }

    fn with_status(self, status: Option<ErrorStatus>) -> Self {
        let Some(ErrorStatus { code, http, message, headers }) = status else { return self };
        Self { code, http: Some(http), message: message.unwrap_or(self.message), headers, ..self }
    }

    /// Returns whether the method ran, as callers read it.
    pub(crate) fn outcome(&self) -> &'static str {
        match self.outcome {
            Outcome::NotExecuted => "not-executed",
            Outcome::Unknown => "unknown",
            Outcome::Executed => "executed",
        }
    }

    pub(crate) fn to_json(&self) -> String {
        // A `Value` would round the error's long integers.
        let error = self.own.as_ref().map(|own| format!(r#""error":{},"#, own.json)).unwrap_or_default();
        format!(r#"{{{error}"message":{},"outcome":"{}"}}"#, json!(self.message), self.outcome())
    }

    pub(crate) fn to_response(&self) -> Response<Body> {
        let status = self.http.unwrap_or(match self.code {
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
        });
        let mut response = Response::new(Body::from(self.to_json()));
        *response.status_mut() = status;
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response.headers_mut().extend(axum::http::HeaderMap::from_iter(self.headers.iter().cloned()));
        response
    }
}
