//! Serves HTTP with JSON.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    io::Read as _,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_transport::{Encoded, EncodedItems, NamedActor};
use axum::{
    body::{Body, Bytes, to_bytes},
    http::{HeaderMap, HeaderValue, Method as Verb, Request, Response, StatusCode, header, request::Parts},
    response::{
        IntoResponse,
        sse::{Event, KeepAlive, Sse},
    },
};
use futures_core::Stream;
use hyper::body::Incoming;
use tokio::sync::OwnedSemaphorePermit;
use tonic::Code;

use crate::{
    Client,
    call::{Form, Options, call, within},
    endpoint::Endpoint,
    failure::Failure,
    json, openapi,
    shared::{BODY_TIME_MAX, Shared},
};

const JSON: &str = "application/json";

/// Answers one request.
pub(crate) async fn serve(shared: &Arc<Shared>, client: &Client, request: Request<Incoming>) -> Response<Body> {
    let (head, body) = request.into_parts();
    let path = percent_encoding::percent_decode_str(head.uri.path()).decode_utf8_lossy();
    let path = path.strip_prefix('/').unwrap_or(&path);
    let is_document = || matches!(path, "openapi.json" | "livez" | "readyz") || path.ends_with(".proto");
    let answer = match head.method {
        Verb::GET | Verb::HEAD => describe(shared, client, path),
        _ if is_document() => Err(Failure::wrong_verb("GET, HEAD")),
        Verb::POST => answer(shared, client, path, &head, body).await,
        _ => Err(Failure::wrong_verb("POST")),
    };
    answer.unwrap_or_else(|failure| failure.to_response())
}

/// Returns a description of what the client can call.
fn describe(shared: &Shared, client: &Client, path: &str) -> Result<Response<Body>, Failure> {
    if path == "openapi.json" {
        let mut endpoints = Vec::new();
        for name in shared.catalog.names() {
            let methods = shared.catalog.actor(&name).map(|actor| actor.methods()).unwrap_or_default();
            for method in methods.iter().map(|(info, _)| info.method()).collect::<BTreeSet<_>>() {
                endpoints
                    .extend(find(shared, client, &format!("{name}/{method}")).map(|found| (name.clone(), found.1)));
            }
        }
        let document = openapi::document(&endpoints, &shared.settings);
        return Ok(([(header::CONTENT_TYPE, JSON)], document.to_string()).into_response());
    }
    match path.strip_suffix(".proto").and_then(|actor| shared.catalog.proto(client, actor)) {
        Some(file) => Ok(([(header::CONTENT_TYPE, "text/plain")], file).into_response()),
        // Web pages can make a browser send GET without asking the gateway first.
        None if find(shared, client, path).is_ok() => Err(Failure::wrong_verb("POST")),
        None => {
            let hint = "methods are called with POST; /openapi.json and /<actor>.proto describe them";
            Err(Failure::new(Code::NotFound, hint))
        }
    }
}

/// Returns the method that a client calls by the path `actor/method`.
fn find(shared: &Shared, client: &Client, path: &str) -> Result<(NamedActor, Arc<Endpoint>), Failure> {
    let expected = || Failure::new(Code::NotFound, "expected a path such as /actor/method");
    let (name, method) = path.rsplit_once('/').ok_or_else(expected)?;
    let unknown = || Failure::new(Code::Unimplemented, format_args!("the gateway exposes no method `{path}`"));
    let actor = shared.catalog.actor(name).ok_or_else(unknown)?;
    let endpoint = shared.endpoints.find(&shared.node, &actor, path, method);
    let endpoint = endpoint.filter(|found| shared.settings.access.allows(client, name, found.info));
    let endpoint = endpoint.ok_or_else(unknown)?;
    match endpoint.refusal {
        Some(why) => Err(Failure::new(Code::Unimplemented, format!("other languages cannot call `{method}`: {why}"))),
        None => Ok((actor, endpoint)),
    }
}

async fn answer(
    shared: &Arc<Shared>,
    client: &Client,
    path: &str,
    head: &Parts,
    body: Incoming,
) -> Result<Response<Body>, Failure> {
    let (actor, endpoint) = find(shared, client, path)?;
    let mut options = Options::read(client, &head.headers, &shared.settings.passed)?;
    options.reads_stream = endpoint.items_in.iter().any(Option::is_some);
    let permit = shared.admit(endpoint.item_out.is_some())?;
    let body = read(body, &head.headers, shared.settings.body_max).await?;
    let arguments = json::arguments(&endpoint.parameters, &body, head.uri.query());
    let arguments = arguments.map_err(|why| Failure::new(Code::InvalidArgument, why))?;
    // The call may wait for long.
    drop(body);
    let (arguments, form) = (Encoded::new(arguments.into(), Vec::new()), Form::Json(endpoint.error.as_ref()));
    let mut result = call(shared, &actor, endpoint.info, arguments, form, options).await?;
    match (result.streams.pop(), endpoint.item_out) {
        (None, None) => {
            let value = endpoint.value.print(&result.body, shared.settings.style).map_err(Failure::bad_result)?;
            let mut response = Response::new(Body::from(value));
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(JSON));
            Ok(response)
        }
        (items @ Some(_), Some(_)) => {
            let events = Events { items, endpoint, shared: shared.clone(), _permit: permit };
            Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response())
        }
        _ => Err(Failure::bad_result("it contains a stream inside another value")),
    }
}

/// Returns the body of a request, uncompressed.
async fn read(body: Incoming, headers: &HeaderMap, limit: usize) -> Result<Bytes, Failure> {
    let too_long = || Failure::new(Code::OutOfRange, format!("the body could not be read, or has over {limit} bytes"));
    let body = within(BODY_TIME_MAX, pin!(to_bytes(Body::new(body), limit))).await;
    let body = body.map_err(|_| Failure::new(Code::Cancelled, "the body has not arrived in time"))?;
    let body = body.map_err(|_| too_long())?;
    let Some(encoding) = headers.get(header::CONTENT_ENCODING) else { return Ok(body) };
    match &*String::from_utf8_lossy(encoding.as_bytes()).to_ascii_lowercase() {
        "identity" => Ok(body),
        // Some clients name a character set here.
        _ if body.is_empty() || serde_json::from_slice::<serde::de::IgnoredAny>(&body).is_ok() => Ok(body),
        "gzip" | "x-gzip" => {
            let mut plain = Vec::new();
            let mut reader = flate2::bufread::MultiGzDecoder::new(&body[..]).take((limit as u64).saturating_add(1));
            let broken = |error| Failure::new(Code::InvalidArgument, format_args!("the body is not gzip: {error}"));
            if reader.read_to_end(&mut plain).map_err(broken)? > limit { Err(too_long()) } else { Ok(plain.into()) }
        }
        other => {
            let failure = Failure::new(Code::Unimplemented, format_args!("the gateway reads gzip, and not `{other}`"));
            Err(failure.with_http(StatusCode::UNSUPPORTED_MEDIA_TYPE, header::ACCEPT_ENCODING, "gzip"))
        }
    }
}

/// The items of a stream, as server-sent events. The last event is `end` or `error`.
struct Events {
    /// `None` after the end.
    items: Option<EncodedItems>,
    endpoint: Arc<Endpoint>,
    shared: Arc<Shared>,
    _permit: OwnedSemaphorePermit,
}

impl Stream for Events {
    type Item = Result<Event, Infallible>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(items) = &mut self.items else { return Poll::Ready(None) };
        let next = ready!(items.as_mut().poll_next(cx));
        let item = next.map(|item| {
            let item = item.map_err(|error| Failure::of_stream(&error, &self.shared.settings.statuses))?;
            self.endpoint.value.print(&item, self.shared.settings.style).map_err(Failure::bad_result)
        });
        let event = match item {
            Some(Ok(item)) => return Poll::Ready(Some(Ok(Event::default().data(item)))),
            Some(Err(failure)) => Event::default().event("error").data(failure.to_json()),
            None => Event::default().event("end").data("null"),
        };
        self.items = None;
        Poll::Ready(Some(Ok(event)))
    }
}
