//! Serves HTTP with JSON.

use std::{borrow::Cow, collections::BTreeSet, io::Read as _, pin::pin, sync::Arc};

use actor_core::DecodeContext;
use actor_node::{Encoded, EncodedItems, NamedActor};
use axum::{
    body::{Body, Bytes, to_bytes},
    http::{HeaderMap, HeaderName, HeaderValue, Method as Verb, Request, Response, StatusCode, header, request::Parts},
    response::IntoResponse,
};
use futures_util::{StreamExt as _, stream};
use percent_encoding::percent_decode_str;
use tonic::Code;

use crate::{
    Client,
    call::{Encoding, call, within},
    catalog::{
        entities::{self, Entities, KEY_LENGTH_MAX},
        failure::Failure,
        is_instance,
        options::{Called, KEY_IGNORED, Options},
    },
    http::{
        endpoint::{Endpoint, Listed},
        events::{EventClient, Events, OVER, event_text},
        json::{self, Style},
        openapi, query, typescript,
    },
    server::{
        client::check_read,
        lease::SentItems,
        shared::{BODY_TIME_MAX, Shared},
    },
};

const JSON: &str = "application/json";

/// The header that tells a generated client whose request it was.
pub(crate) const USER_TAG: &str = "gateway-user";

/// The method that a path leads to.
struct HttpTarget<'a> {
    name: &'a str,
    /// For entities, this is a placeholder with their methods. The key in `entity` selects the real one.
    actor: NamedActor,
    entity: Option<(&'a Entities, String)>,
    endpoint: Arc<Endpoint>,
}

/// Answers one request.
pub(crate) async fn serve(shared: &Arc<Shared>, client: &Client, request: Request<Body>) -> Response<Body> {
    let (head, body) = request.into_parts();
    let sent = head.uri.path().strip_prefix('/').unwrap_or_default();
    let path = percent_decode_str(sent).decode_utf8_lossy();
    let is_get = matches!(head.method, Verb::GET | Verb::HEAD);
    // The router answers a `GET` of the probes. They are listed here so that other HTTP methods fail with 405.
    let is_document = matches!(&*path, "openapi.json" | "client.ts" | "client.js" | "livez" | "readyz");
    let mut notes = HeaderMap::new();
    let answer = if is_document || path.ends_with(".proto") {
        if is_get { describe(shared, client, &path) } else { Err(Failure::wrong_verb("GET, HEAD")) }
    } else {
        match find(shared, client, &path, sent) {
            Ok(target) if head.method == Verb::POST || (is_get && target.takes_get()) => {
                answer(shared, client, target, (&head, body), &mut notes).await
            }
            Ok(target) if target.takes_get() => Err(Failure::wrong_verb("GET, HEAD, POST")),
            Err(failure) if head.method == Verb::POST || failure.code == Code::InvalidArgument => Err(failure),
            Err(_) if is_get => Err(not_found()),
            _ => Err(Failure::wrong_verb("POST")),
        }
    };
    let mut response = answer.unwrap_or_else(|failure| {
        shared.note(&failure, client.address());
        if failure.is_transient() && is_get && wants_events(&head.headers) {
            // `EventSource` gives up after any other status than 200.
            Events::respond(stream::iter([Err(failure)]).boxed(), EventClient::EventSource)
        } else {
            failure.to_response()
        }
    });
    response.headers_mut().extend(notes);
    response
}

/// Returns a description of what the client can call.
fn describe(shared: &Shared, client: &Client, path: &str) -> Result<Response<Body>, Failure> {
    let (content, text) = match path {
        "openapi.json" => (JSON, openapi::document(&list(shared, client), &shared.settings).to_string()),
        "client.ts" => ("text/plain; charset=utf-8", typescript::client(&list(shared, client))),
        "client.js" => ("text/javascript; charset=utf-8", typescript::without_types(&list(shared, client))),
        _ => {
            let file = path.strip_suffix(".proto").and_then(|actor| shared.catalog.proto(client, actor));
            ("text/plain", file.ok_or_else(not_found)?)
        }
    };
    // Each client sees its own methods.
    Ok(([(header::CONTENT_TYPE, content), (header::CACHE_CONTROL, "no-store")], text).into_response())
}

fn not_found() -> Failure {
    Failure::new(Code::NotFound, "methods are called with POST; /openapi.json and /<actor>.proto describe them")
}

/// Returns all methods that the client can call.
pub(crate) fn list(shared: &Shared, client: &Client) -> Vec<Listed> {
    let mut listed = Vec::new();
    for name in shared.catalog.names() {
        let Some(actor) = shared.catalog.actor(&name) else { continue };
        let is_keyed = shared.settings.entities.contains_key(&name);
        let is_entity = actor.id().is_entity();
        for method in actor.methods().iter().map(|(info, _)| info.method_with_types()).collect::<BTreeSet<_>>() {
            if let Ok(endpoint) = endpoint(shared, client, (&name, &actor), method) {
                listed.push(Listed { name: name.clone(), is_keyed, is_entity, endpoint });
            }
        }
    }
    listed
}

/// Returns the method that a client calls by the path `actor/method`, or `entities/key/method`. `sent` is the path before
/// it was decoded.
fn find<'a>(shared: &'a Shared, client: &Client, path: &'a str, sent: &str) -> Result<HttpTarget<'a>, Failure> {
    let expected = || Failure::new(Code::NotFound, "expected a path such as /actor/method");
    let (mut name, method) = path.rsplit_once('/').ok_or_else(expected)?;
    let all = &shared.settings.entities;
    let mut entity = None;
    // Split before it is decoded, so that a slash in a key cannot lead to another name.
    let before_method = sent.rsplit_once('/').unwrap_or_default().0;
    // Both a name and a key may contain slashes. The longest name of entities that the path begins with wins.
    let keyed = if all.is_empty() {
        None
    } else {
        let mut slashes = before_method.rmatch_indices('/').take(KEY_LENGTH_MAX);
        slashes.find_map(|(at, _)| {
            let before_key = percent_decode_str(&sent[..at]).decode_utf8_lossy();
            Some((all.get_key_value(&*before_key)?, at))
        })
    };
    if let Some(((known, entities), at)) = keyed {
        let key = Cow::from(percent_decode_str(&before_method[at + 1..]));
        name = known;
        entity = Some((entities, entities::key(&key)?.to_owned()));
    } else if all.contains_key(name) {
        // The path names entities, but no key. This fails with the error for an empty one.
        entities::key(&[])?;
    }
    let actor = shared.catalog.actor(name).ok_or_else(|| unknown(name, method))?;
    let endpoint = endpoint(shared, client, (name, &actor), method)?;
    Ok(HttpTarget { name, actor, entity, endpoint })
}

/// Returns a method of an actor, if the client may call it and JSON can carry its types.
fn endpoint(
    shared: &Shared,
    client: &Client,
    (name, actor): (&str, &NamedActor),
    method: &str,
) -> Result<Arc<Endpoint>, Failure> {
    let endpoint = match shared.endpoints.find(&shared.node, actor, name, method) {
        Some(found) if shared.settings.access.allows(client, name, found.info)? => found,
        _ => return Err(unknown_or_generic(shared, client, (name, actor), method)),
    };
    match endpoint.refusal {
        Some(why) => Err(Failure::new(Code::Unimplemented, format!("other languages cannot call `{method}`: {why}"))),
        None => Ok(endpoint),
    }
}

/// Returns the failure for a method that was not found. For a generic one, it names the instances that the client may call.
fn unknown_or_generic(shared: &Shared, client: &Client, (name, actor): (&str, &NamedActor), method: &str) -> Failure {
    let (generic, _) = method.split_once('<').unwrap_or((method, ""));
    let may_call = |info| shared.settings.access.allows(client, name, info).unwrap_or(false);
    let mut instances = Vec::new();
    for (info, _) in actor.methods() {
        if info.method() == generic && is_instance(info) && may_call(info) {
            instances.push(info.method_with_types());
        }
    }
    if instances.is_empty() {
        return unknown(name, method);
    }
    let instances = instances.join("`, `");
    Failure::new(Code::Unimplemented, format_args!("`{name}/{generic}` is generic: call one of `{instances}`"))
}

fn unknown(name: &str, method: &str) -> Failure {
    Failure::new(Code::Unimplemented, format_args!("the gateway exposes no method `{name}/{method}`"))
}

impl HttpTarget<'_> {
    /// Returns `true` if the method may be called with `GET`.
    ///
    /// Any web page can make a browser send `GET` without a preflight. So it is only for the reads of entities, which
    /// are known to change nothing.
    fn takes_get(&self) -> bool {
        self.entity.is_some() && self.endpoint.is_read()
    }
}

/// Calls a method. `notes` are headers for the response, whether the call succeeds or not.
async fn answer(
    shared: &Arc<Shared>,
    client: &Client,
    target: HttpTarget<'_>,
    (head, body): (&Parts, Body),
    notes: &mut HeaderMap,
) -> Result<Response<Body>, Failure> {
    let HttpTarget { name, mut actor, entity, endpoint } = target;
    let is_get = head.method != Verb::POST;
    if is_get {
        check_read(&head.headers)?;
        if head.headers.get("last-event-id").is_some_and(|id| id == OVER) {
            // With this status, `EventSource` does not connect again.
            return Ok((StatusCode::NO_CONTENT, [(header::CACHE_CONTROL, "no-store")]).into_response());
        }
    }
    // A live call subscribes to an entity's method that returns no stream: its results are sent as events.
    let is_live = entity.is_some() && endpoint.item_out.is_none() && wants_events(&head.headers);
    if is_live && !endpoint.is_read() {
        let why = "only a method with `&self` that takes no stream can be live";
        return Err(Failure::new(Code::InvalidArgument, why).with_http(StatusCode::NOT_ACCEPTABLE));
    }
    let called = Called { name, actor: &actor, method: endpoint.info, is_streaming: endpoint.item_out.is_some() };
    let mut options = Options::read(shared, client, (&head.headers, &head.extensions), &called)?;
    options.reads_stream = endpoint.takes_stream();
    if is_live {
        options.is_lasting = true;
    }
    if options.ignores_key {
        notes.insert(KEY_IGNORED.0, HeaderValue::from_static(KEY_IGNORED.1));
    }
    // The generated client passes its options as parameters of `Accept`, such as `numbers=marked` and `user=`.
    options.style.is_marked = accepted(&head.headers).ends_with(b"; numbers=marked");
    let permit = shared.permit(is_live || endpoint.item_out.is_some())?;
    options.admit(shared, entity.as_ref().map_or("", |(_, key)| key)).await?;
    if accepted_parameter(&head.headers, "user=").is_some_and(|tag| tag != options.user_tag().as_bytes()) {
        return Err(Failure::new(Code::Aborted, "the user has changed since the call was made").named("user-changed"));
    }
    // A hook may admit reads without asking who the user is. So only a change can report that there is no user.
    if options.style.is_marked
        && (options.user().is_some() || endpoint.info.is_exclusive())
        && let Ok(tag) = HeaderValue::try_from(options.user_tag())
    {
        notes.insert(HeaderName::from_static(USER_TAG), tag);
    }
    if let Some((entities, key)) = &entity {
        actor = shared.node.referenced(&(entities.by_key)(key));
    }

    let invalid = |why: String| Failure::new(Code::InvalidArgument, why);
    let body = if is_get {
        query::to_json(head.uri.query(), &endpoint.schema).map_err(|why| invalid(why.into()))?.into()
    } else {
        read(body, &head.headers, shared.settings.body_max).await?
    };
    let query = if is_get { None } else { head.uri.query() };
    let seen = head.headers.get("last-event-id").map(|id| String::from_utf8_lossy(id.as_bytes()));
    let context = || DecodeContext::new(shared.node.clone()).with_json(Some(&json::FORMS));
    let arguments = json::arguments(&endpoint.parameters, &body, query, seen.as_deref(), &context).map_err(invalid)?;
    // Free the body now, because the call may take long.
    drop(body);

    let reader = if is_get {
        EventClient::EventSource
    } else if entity.is_none() && !options.style.is_marked {
        EventClient::Plain
    } else if accepted_parameter(&head.headers, "pulse").is_some() {
        EventClient::Watchful
    } else {
        EventClient::Resuming
    };
    #[cfg(feature = "entities")]
    if is_live && let Some((entities, _)) = &entity {
        let lease = options.lease.take();
        let entity = (*entities, &actor, lease.as_ref());
        let goes_on = accepted(&head.headers).starts_with(b"text/event-stream; errors=events");
        let events = crate::http::live::subscribe(
            shared,
            entity,
            &endpoint,
            arguments.into(),
            options,
            seen.as_deref(),
            goes_on,
        );
        let events = Box::pin(events).await?;
        return Ok(Events::respond(Options::hold(lease, events, permit), reader));
    }
    let arguments = Encoded::new(arguments.into(), Vec::new());
    let mut result =
        call(shared, &actor, (endpoint.info, &endpoint.error), arguments, Encoding::Json, &options).await?;
    match (result.streams.pop(), endpoint.item_out) {
        (None, None) => {
            let value = endpoint.value.print(&result.body, options.style).map_err(Failure::bad_result)?;
            let mut response = Response::new(Body::from(value));
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(JSON));
            if is_get {
                // The next user of a proxy or a browser may be another one.
                response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
            }
            Ok(response)
        }
        (Some(items), Some(_)) => {
            let events = events(items, shared.clone(), endpoint, options.style);
            Ok(Events::respond(Options::hold(options.lease, events, permit), reader))
        }
        _ => Err(Failure::bad_result("it contains a stream inside another value")),
    }
}

/// Returns the header `Accept`, or no bytes if the request has none.
fn accepted(headers: &HeaderMap) -> &[u8] {
    headers.get(header::ACCEPT).map_or(&[], HeaderValue::as_bytes)
}

/// Returns the rest of the parameter of `Accept` that has this beginning.
fn accepted_parameter<'a>(headers: &'a HeaderMap, start: &str) -> Option<&'a [u8]> {
    let mut parameters = accepted(headers).split(|byte| *byte == b';').skip(1);
    parameters.find_map(|parameter| parameter.trim_ascii().strip_prefix(start.as_bytes()))
}

fn wants_events(headers: &HeaderMap) -> bool {
    accepted(headers).starts_with(b"text/event-stream")
}

/// Returns an event for each item. If the method follows a log, the id of an event is the item's cursor.
fn events(items: EncodedItems, shared: Arc<Shared>, endpoint: Arc<Endpoint>, style: Style) -> SentItems {
    let events = items.map(move |item| {
        let item = item.map_err(|error| Failure::of_stream(&error, &shared.settings.statuses))?;
        let id = if endpoint.cursor().is_some() { json::first_text(&item) } else { None };
        let printed = endpoint.value.print(&item, style).map_err(Failure::bad_result)?;
        Ok(event_text(id, &printed))
    });
    events.boxed()
}

/// Returns the body of a request, uncompressed.
async fn read(body: Body, headers: &HeaderMap, limit: usize) -> Result<Bytes, Failure> {
    let too_long = || {
        Failure::new(
            Code::OutOfRange,
            format!("the body could not be read, or has over {limit} bytes (see `Gateway::body_max`)"),
        )
    };
    let body = within(BODY_TIME_MAX, pin!(to_bytes(body, limit))).await;
    let body = body.map_err(|_| Failure::new(Code::Cancelled, "the body has not arrived in time"))?;
    let body = body.map_err(|_| too_long())?;
    let Some(encoding) = headers.get(header::CONTENT_ENCODING) else { return Ok(body) };
    match &*String::from_utf8_lossy(encoding.as_bytes()).to_ascii_lowercase() {
        "identity" => Ok(body),
        // Some clients name a character set here.
        _ if body.is_empty() || serde_json::from_slice::<serde::de::IgnoredAny>(&body).is_ok() => Ok(body),
        "gzip" | "x-gzip" => {
            let mut plain = Vec::new();
            // Read one byte more than the limit, to tell a body that fits exactly from one that is too long.
            let mut reader = flate2::bufread::MultiGzDecoder::new(&body[..]).take((limit as u64).saturating_add(1));
            let broken = |error| Failure::new(Code::InvalidArgument, format_args!("the body is not gzip: {error}"));
            let length = reader.read_to_end(&mut plain).map_err(broken)?;
            if length > limit { Err(too_long()) } else { Ok(plain.into()) }
        }
        other => {
            let failure = Failure::new(Code::Unimplemented, format_args!("the gateway reads gzip, and not `{other}`"));
            Err(failure.with_http(StatusCode::UNSUPPORTED_MEDIA_TYPE).with_header(header::ACCEPT_ENCODING, "gzip"))
        }
    }
}
