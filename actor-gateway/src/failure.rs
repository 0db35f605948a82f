//! The errors of calls, as gRPC and HTTP report them.

use actor_core::{CallError, Outcome, SystemError};
use actor_transport::Encoded;
use axum::{
    body::Body,
    http::{HeaderValue, Response, StatusCode, header},
};
use serde_json::{Value, json};
use tonic::{Code, Status};

use crate::{
    Invalid,
    method::Method,
    postcard::Reader,
    protobuf::{VALUE, put_field, put_number},
};

/// The error of a request.
#[derive(Debug)]
pub(crate) struct Failure {
    code: Code,
    message: String,
    outcome: Outcome,
    /// The method's own error, as JSON.
    error: Option<Value>,
    /// The method's own error, as an encoded `google.rpc.Status`.
    details: Vec<u8>,
}

impl Failure {
    /// Creates the error of a request that did not reach its method.
    pub(crate) fn new(code: Code, message: impl ToString) -> Self {
        Self { code, message: message.to_string(), outcome: Outcome::NotExecuted, error: None, details: Vec::new() }
    }

    pub(crate) fn invalid(error: &Invalid) -> Self {
        Self::new(Code::InvalidArgument, error)
    }

    /// Creates the error of a method that ran, but whose result cannot be shown.
    pub(crate) fn bad_result(error: &Invalid) -> Self {
        let message = format!("the result could not be translated: {error}");
        Self { outcome: Outcome::Executed, ..Self::new(Code::Internal, message) }
    }

    /// `type_name` is the full name of the message for the method's own error.
    pub(crate) fn of_call(error: CallError<Encoded>, method: &Method, type_name: &str) -> Self {
        let error = match error {
            CallError::System(error) => return Self::of_system(&error),
            CallError::Actor(error) => error,
        };
        let Some(ty) = &method.error else { return Self::new(Code::Internal, "the method has no error of its own") };
        let (mut json, mut value) = (Vec::new(), Vec::new());
        let translated = ty
            .decode_json(0, &mut Reader(&error.body), &mut json)
            .and_then(|()| ty.decode_field(0, VALUE, &mut Reader(&error.body), &mut value));
        if let Err(error) = translated {
            return Self::bad_result(&error);
        }
        let json: Value = serde_json::from_slice(&json).unwrap_or_default();
        let message = json.as_str().map_or_else(|| json.to_string(), Into::into);
        let code = Code::FailedPrecondition;
        let (mut any, mut details) = (Vec::new(), Vec::new());
        put_field(1, format!("type.googleapis.com/{type_name}").as_bytes(), &mut any);
        put_field(2, &value, &mut any);
        put_number(1, code as u64, &mut details);
        put_field(2, message.as_bytes(), &mut details);
        put_field(3, &any, &mut details);
        Self { code, message, outcome: Outcome::Executed, error: Some(json), details }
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

    pub(crate) fn to_status(&self) -> Status {
        let details = self.details.clone().into();
        let mut status = Status::with_details(self.code, self.message.clone(), details);
        status.metadata_mut().insert("outcome", tonic::metadata::MetadataValue::from_static(self.outcome()));
        status
    }

    /// Returns whether the method ran, as callers read it.
    fn outcome(&self) -> &'static str {
        match self.outcome {
            Outcome::NotExecuted => "not-executed",
            Outcome::Unknown => "unknown",
            Outcome::Executed => "executed",
        }
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut body = json!({ "message": self.message, "outcome": self.outcome() });
        if let (Some(error), Some(body)) = (&self.error, body.as_object_mut()) {
            body.insert("error".into(), error.clone());
        }
        body
    }

    pub(crate) fn to_response(&self) -> Response<Body> {
        let status = match self.code {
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
        };
        let mut response = Response::new(Body::from(self.to_json().to_string()));
        *response.status_mut() = status;
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}
