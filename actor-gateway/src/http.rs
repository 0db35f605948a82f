//! Serves HTTP with JSON.

use std::{
    convert::Infallible,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_transport::EncodedItems;
use axum::{
    body::{Body, to_bytes},
    http::{HeaderMap, HeaderValue, Method as Verb, Request, Response, header},
    response::{
        IntoResponse,
        sse::{Event, KeepAlive, Sse},
    },
};
use futures_core::Stream;
use hyper::body::Incoming;
use serde_json::{Map, Value};
use tokio::sync::OwnedSemaphorePermit;
use tonic::Code;

use crate::{
    Client, Invalid,
    call::{Options, within},
    failure::Failure,
    method::{Method, Parameter},
    openapi,
    postcard::Reader,
    shared::{BODY_TIME_MAX, Shared},
};

const JSON: &str = "application/json";

/// Answers one request.
pub(crate) async fn serve(shared: &Shared, client: &Client, request: Request<Incoming>) -> Response<Body> {
    let (head, body) = request.into_parts();
    let path = percent_encoding::percent_decode_str(head.uri.path()).decode_utf8_lossy();
    let path = path.strip_prefix('/').unwrap_or(&path);
    let answer = match head.method {
        Verb::GET => describe(shared, client, path),
        Verb::POST => call(shared, client, path, &head.headers, body).await,
        // Web pages can make a browser send other requests without asking the gateway first.
        _ => Err(Failure::new(Code::Unimplemented, "methods are called with POST")),
    };
    answer.unwrap_or_else(|failure| failure.to_response())
}

/// Returns a description of what the client can call.
fn describe(shared: &Shared, client: &Client, path: &str) -> Result<Response<Body>, Failure> {
    if path == "openapi.json" {
        let document = openapi::document(&shared.catalog.services(client), !shared.settings.access.tokens.is_empty());
        return Ok(([(header::CONTENT_TYPE, JSON)], document.to_string()).into_response());
    }
    let service = path.strip_suffix(".proto").and_then(|actor| shared.catalog.service(client, actor));
    let service = service.ok_or_else(|| {
        Failure::new(Code::NotFound, "methods are called with POST; /openapi.json and /<actor>.proto describe them")
    })?;
    Ok(([(header::CONTENT_TYPE, "text/plain")], service.file().to_text()).into_response())
}

async fn call(
    shared: &Shared,
    client: &Client,
    path: &str,
    headers: &HeaderMap,
    body: Incoming,
) -> Result<Response<Body>, Failure> {
    let target = shared.catalog.target(client, path, false)?;
    let options = Options::read(client, headers, &shared.settings.passed)?;
    let permit = shared.admit()?;
    let body = within(BODY_TIME_MAX, pin!(to_bytes(Body::new(body), shared.settings.body_max))).await;
    let body = match body {
        Ok(Ok(body)) => body,
        Ok(Err(_)) => {
            let limit = shared.settings.body_max;
            return Err(Failure::new(
                Code::OutOfRange,
                format_args!("the body could not be read, or has over {limit} bytes"),
            ));
        }
        Err(_) => return Err(Failure::new(Code::Cancelled, "the body has not arrived in time")),
    };
    let values: Map<String, Value> = if body.is_empty() {
        Map::new()
    } else {
        let expected = |error| {
            Failure::new(Code::InvalidArgument, format_args!("expected a JSON object with the parameters: {error}"))
        };
        serde_json::from_slice(&body).map_err(expected)?
    };
    let arguments =
        target.arguments(|parameter, body| parameter.ty.encode_parameter(&parameter.name, &values, body))?;
    let stream = target.method.stream.and_then(|position| target.method.parameters.get(position));
    let stream =
        stream.map(|parameter| items(parameter, &values)).transpose().map_err(|error| Failure::invalid(&error))?;
    // Parsed JSON takes many times the length of its text, and the call may wait for long.
    drop((values, body));
    let mut result = target.call(&shared.node, arguments, stream, options).await?;
    let method = target.method;
    if let Some(item) = method.value.item() {
        let items = result.streams.pop().ok_or_else(|| Failure::new(Code::Internal, "the result has no stream"))?;
        let events = Events { items: Some(items), method, item, _permit: permit };
        return Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response());
    }
    let value = json(&method, 0, &result.body)?;
    let mut response = Response::new(Body::from(value));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(JSON));
    Ok(response)
}

fn json(method: &Method, at: u32, value: &[u8]) -> Result<Vec<u8>, Failure> {
    let mut json = Vec::with_capacity(value.len() + 16);
    let written = method.value.decode_json(at, &mut Reader(value), &mut json);
    written.map(|()| json).map_err(|error| Failure::bad_result(&error))
}

/// Encodes the items of a stream that a client has sent as an array.
fn items(parameter: &Parameter, values: &Map<String, Value>) -> Result<EncodedItems, Invalid> {
    let Some(Value::Array(items)) = values.get(&parameter.name) else {
        return Err(Invalid::new("expected an array with the items of the stream").within(&parameter.name));
    };
    let at = parameter.ty.item().unwrap_or_default();
    let encode = |(index, item)| {
        let mut encoded = Vec::new();
        let result = parameter.ty.encode_json(at, item, &mut encoded);
        result.map(|()| encoded).map_err(|error| error.within(index).within(&parameter.name))
    };
    let items = items.iter().enumerate().map(encode).collect::<Result<Vec<_>, _>>()?;
    Ok(Box::pin(JsonItems(items.into_iter())))
}

struct JsonItems(std::vec::IntoIter<Vec<u8>>);

impl Stream for JsonItems {
    type Item = Result<bytes::Bytes, actor_core::SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Poll::Ready(self.0.next().map(|item| Ok(item.into())))
    }
}

/// The items of a stream, as server-sent events. The last event is `end` or `error`.
struct Events {
    /// `None` after the end.
    items: Option<EncodedItems>,
    method: Arc<Method>,
    item: u32,
    _permit: OwnedSemaphorePermit,
}

impl Stream for Events {
    type Item = Result<Event, Infallible>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(items) = &mut self.items else { return Poll::Ready(None) };
        let next = ready!(items.as_mut().poll_next(cx));
        let item = next.map(|item| {
            let item = item.map_err(|error| Failure::of_system(&error));
            item.and_then(|item| json(&self.method, self.item, &item))
        });
        let event = match item {
            Some(Ok(item)) => return Poll::Ready(Some(Ok(Event::default().data(String::from_utf8_lossy(&item))))),
            Some(Err(failure)) => Event::default().event("error").data(failure.to_json().to_string()),
            None => Event::default().event("end").data("null"),
        };
        self.items = None;
        Poll::Ready(Some(Ok(event)))
    }
}
