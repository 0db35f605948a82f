//! Translates the calls of a protocol's methods.

use std::{
    collections::HashMap,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Instant,
};

use actor_core::{BoxFuture, CallError, MethodInfo, RemoteCall, SystemError};
use actor_transport::{Encoded, EncodedItems, Foreign, ForeignCall};
use axum::http::uri::PathAndQuery;
use bytes::Bytes;
use futures_core::Stream;
use tokio::sync::oneshot;
use tonic::{Request, Status, Streaming, metadata::MetadataMap};

use super::{
    binding::{Bound, Part},
    connection::Connection,
    status,
};
use crate::{
    Invalid,
    grpc::Plain,
    postcard::{Reader, put_varint},
};

/// A service whose messages match a protocol.
pub(super) struct ForeignService {
    pub(super) connection: Arc<Connection>,
    /// The methods, by the hashes of their names.
    pub(super) methods: HashMap<u64, Arc<Bound>>,
    pub(super) headers: MetadataMap,
    /// The keys of the metadata that calls carry on, in lower case.
    pub(super) passed: Vec<Box<str>>,
    pub(super) message_max: usize,
}

impl Foreign for ForeignService {
    fn call(&self, call: ForeignCall) -> BoxFuture<'static, Result<Encoded, CallError<Encoded>>> {
        let ForeignCall { method, arguments, options, .. } = call;
        let Some(bound) = self.methods.get(&method.hash()).cloned() else {
            let unknown = SystemError::UnknownMethod { method: method.name().into() };
            return Box::pin(std::future::ready(Err(CallError::System(unknown))));
        };
        let begun =
            OutgoingCall { headers: self.headers(&bound, &options), method, bound, message_max: self.message_max };
        Box::pin(begun.run(self.connection.clone(), arguments, options))
    }
}

impl ForeignService {
    fn headers(&self, bound: &Bound, options: &RemoteCall) -> MetadataMap {
        let mut headers = self.headers.clone();
        let mut set = |name: &str, value: &str| {
            let name = tonic::metadata::AsciiMetadataKey::from_bytes(name.as_bytes());
            if let (Ok(name), Ok(value)) = (name, value.parse()) {
                headers.insert(name, value);
            }
        };
        // A stream may take longer than the call that has returned it.
        if !bound.value.is_stream {
            let left = options.deadline.saturating_duration_since(Instant::now());
            set("grpc-timeout", &timeout(left.as_millis()));
        }
        if let Some(trace) = options.trace {
            set("traceparent", &trace.to_string());
            if let Some(state) = options.parent.as_ref().and_then(|parent| parent.trace_state()) {
                set("tracestate", state);
            }
        }
        for key in &self.passed {
            if let Some(value) = options.parent.as_ref().and_then(|parent| parent.metadata_value(key)) {
                set(key, value);
            }
        }
        headers
    }
}

/// Returns the time as the header `grpc-timeout` has it, with at most eight digits.
fn timeout(milliseconds: u128) -> String {
    if milliseconds < 100_000_000 {
        format!("{milliseconds}m")
    } else {
        format!("{}S", (milliseconds / 1000).min(99_999_999))
    }
}

struct OutgoingCall {
    headers: MetadataMap,
    method: &'static MethodInfo,
    bound: Arc<Bound>,
    message_max: usize,
}

impl OutgoingCall {
    async fn run(
        self,
        connection: Arc<Connection>,
        arguments: Encoded,
        options: RemoteCall,
    ) -> Result<Encoded, CallError<Encoded>> {
        let (method, bound) = (self.method, self.bound);
        let (failing, mut failure) = oneshot::channel();
        let request = RequestMessages::new(&bound, arguments, failing).map_err(|error| {
            let why = error.to_string().into();
            CallError::System(SystemError::Unencodable { method: method.name().into(), why })
        })?;
        let mut client = connection.client(self.message_max).await.map_err(CallError::System)?;
        let path = PathAndQuery::try_from(&*bound.path)
            .map_err(|_| CallError::System(SystemError::UnknownMethod { method: method.name().into() }))?;
        let mut request = Request::new(request);
        *request.metadata_mut() = self.headers;
        if bound.value.is_stream {
            // Many servers send nothing before the first item. The reader of the stream waits for it.
            let calling =
                Box::pin(async move { client.streaming(request, path, Plain).await.map(tonic::Response::into_inner) });
            let items: EncodedItems =
                Box::pin(ResponseItems { source: Source::Calling(calling), failure: Some(failure), bound, method });
            let mut body = Vec::new();
            put_varint(0, &mut body);
            return Ok(Encoded::new(body.into(), vec![items]));
        }
        let failed = |status: &Status| status::to_error(status, &bound, method, options.timeout);
        let answer = tokio::select! {
            answer = client.client_streaming(request, path, Plain) => answer,
            // The service then sees a call that was cancelled, and not a stream that is complete.
            Ok(error) = &mut failure => return Err(CallError::System(error)),
        };
        let answer = answer.map_err(|status| failed(&status))?;
        let value =
            bound.value.read(&answer.into_inner()).map_err(|error| CallError::System(bad_reply(method, &error)))?;
        Ok(Encoded::new(value.into(), Vec::new()))
    }
}

fn bad_reply(method: &'static MethodInfo, error: &Invalid) -> SystemError {
    SystemError::BadReply { method: method.name().into(), why: error.to_string().into() }
}

/// The messages that are sent for one call.
struct RequestMessages {
    first: Option<Bytes>,
    items: Option<EncodedItems>,
    /// Reports that the source of the items has failed.
    failing: Option<oneshot::Sender<SystemError>>,
    bound: Arc<Bound>,
}

impl RequestMessages {
    fn new(bound: &Arc<Bound>, arguments: Encoded, failing: oneshot::Sender<SystemError>) -> Result<Self, Invalid> {
        let (mut values, mut message) = (Reader(&arguments.body), Vec::new());
        for parameter in &bound.parameters {
            if parameter.is_stream {
                // The position of the stream, of which there is only one.
                values.varint()?;
            } else {
                parameter.write(&mut values, &mut message)?;
            }
        }
        let has_stream = bound.parameters.iter().any(|parameter| parameter.is_stream);
        let is_needed = !has_stream || bound.parameters.len() > 1;
        Ok(Self {
            first: is_needed.then(|| message.into()),
            items: arguments.streams.into_iter().next(),
            failing: Some(failing),
            bound: bound.clone(),
        })
    }

    fn item(&self) -> Option<&Part> {
        self.bound.parameters.iter().find(|parameter| parameter.is_stream)
    }
}

impl Stream for RequestMessages {
    type Item = Bytes;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        if let Some(first) = self.first.take() {
            return Poll::Ready(Some(first));
        }
        let Some(items) = &mut self.items else { return Poll::Ready(None) };
        let mut message = Vec::new();
        let written = match ready!(items.as_mut().poll_next(cx)) {
            None => {
                self.items = None;
                return Poll::Ready(None);
            }
            Some(Err(error)) => Err(error),
            Some(Ok(item)) => match self.item().map(|part| part.write(&mut Reader(&item), &mut message)) {
                Some(Err(error)) => Err(SystemError::Opaque { text: error.to_string().into() }),
                _ => Ok(()),
            },
        };
        match written {
            Ok(()) => Poll::Ready(Some(message.into())),
            Err(error) => {
                if let Some(failing) = self.failing.take() {
                    // The call may have ended already.
                    let _ = failing.send(error);
                }
                Poll::Pending
            }
        }
    }
}

type Calling = BoxFuture<'static, Result<Streaming<Bytes>, Status>>;

/// The items that a service returns.
struct ResponseItems {
    source: Source,
    /// The error of the stream that the call sends.
    failure: Option<oneshot::Receiver<SystemError>>,
    bound: Arc<Bound>,
    method: &'static MethodInfo,
}

enum Source {
    Calling(Calling),
    Messages(Box<Streaming<Bytes>>),
    Ended,
}

impl Stream for ResponseItems {
    type Item = Result<Bytes, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if matches!(self.source, Source::Ended) {
            return Poll::Ready(None);
        }
        if let Some(failure) = &mut self.failure
            && let Poll::Ready(failed) = Pin::new(failure).poll(cx)
        {
            self.failure = None;
            if let Ok(error) = failed {
                self.source = Source::Ended;
                return Poll::Ready(Some(Err(error)));
            }
        }
        let next = loop {
            match &mut self.source {
                Source::Calling(calling) => match ready!(calling.as_mut().poll(cx)) {
                    Ok(messages) => self.source = Source::Messages(Box::new(messages)),
                    Err(status) => break Some(Err(status)),
                },
                Source::Messages(messages) => break ready!(Pin::new(&mut **messages).poll_next(cx)),
                Source::Ended => return Poll::Ready(None),
            }
        };
        let item = next.map(|message| match message {
            Ok(message) => {
                self.bound.value.read(&message).map(Bytes::from).map_err(|error| bad_reply(self.method, &error))
            }
            Err(status) => Err(status::to_system_error(&status, self.method, std::time::Duration::ZERO)),
        });
        if !matches!(item, Some(Ok(_))) {
            self.source = Source::Ended;
        }
        Poll::Ready(item)
    }
}
