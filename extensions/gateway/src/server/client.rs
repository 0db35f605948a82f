//! What the gateway knows of a client, and what the client may do.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::SocketAddr,
    sync::Arc,
};

use actor_core::{CallScope, MethodInfo, NodeId, Peer, catch_panic};
use actor_wire::input::{stray_characters, trim};
use axum::http::{HeaderMap, HeaderValue, Method as Verb, Request, header};
use subtle::{Choice, ConstantTimeEq};
use tonic::Code;

use crate::{catalog::failure::Failure, http::query, server::sockets::ListedSocket};

/// A client that calls a method through a gateway: see [`Gateway::authorize`](crate::Gateway::authorize).
#[derive(Clone)]
pub struct Client {
    address: SocketAddr,
    token: Option<Box<str>>,
    /// Tells methods that the call comes from outside.
    scope: CallScope,
    /// The socket that the request has come through.
    pub(crate) socket: Option<Arc<ListedSocket>>,
}

impl Client {
    /// Describes the client of a new connection.
    pub(crate) fn new(node: NodeId, address: SocketAddr) -> Self {
        let scope = CallScope::of_peer(Peer::new(node, None, &format!("http://{address}")));
        Self { address, token: None, scope, socket: None }
    }

    /// Returns the address that the client has connected from. It may be that of a proxy.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the token in the header `Authorization: Bearer ..`, or in the [header that is named](crate::Gateway::credential_header).
    #[must_use]
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    pub(crate) fn scope(&self) -> CallScope {
        self.scope.clone()
    }

    /// Adds the token of one request: from the header that `access` names, from `Authorization`, or else from the query of a `GET`.
    pub(crate) fn with_token<B>(mut self, request: &Request<B>, access: &Access) -> Self {
        let value_of = |name: &str| request.headers().get(name)?.to_str().ok();
        let named = access.credential_header.as_deref().and_then(value_of);
        let token = match named {
            Some(value) => Some(bearer(value).unwrap_or(value)),
            None => request.headers().get(header::AUTHORIZATION).and_then(|value| bearer(value.to_str().ok()?)),
        };
        self.token = token.map(|token| token.trim().into());
        // `EventSource` cannot send headers.
        if self.token.is_none() && request.method() == Verb::GET {
            self.token = query::value(request.uri().query(), "access_token").map(Into::into);
        }
        self
    }
}

/// Returns what follows `Bearer` in the value of a header.
fn bearer(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("bearer") { Some(token) } else { None }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The token is a secret, and is left out.
        f.debug_struct("Client").field("address", &self.address).finish_non_exhaustive()
    }
}

type Authorize = Arc<dyn Fn(&Client, &str, &MethodInfo) -> bool + Send + Sync>;

/// Decides what clients may do.
#[derive(Clone, Default)]
pub(crate) struct Access {
    /// One of them is needed, if there are any. They are not trimmed.
    pub(crate) tokens: Vec<Box<str>>,
    /// The header that has the token in place of `Authorization`, in lower case.
    pub(crate) credential_header: Option<Box<str>>,
    pub(crate) authorize: Option<Authorize>,
    /// The methods that are exposed, for the names that have such a list.
    pub(crate) methods: BTreeMap<String, BTreeSet<String>>,
    /// The web sites whose pages may call.
    pub(crate) origins: Vec<Box<str>>,
    /// `true` if a hook admits requests.
    pub(crate) has_hook: bool,
    /// `true` if the gateway is a part of another server.
    pub(crate) is_mounted: bool,
}

impl Access {
    pub(crate) fn add_token(&mut self, token: &str) {
        self.tokens.push(token.into());
        let token = trim(token);
        if token.is_empty() {
            tracing::warn!("a bearer token is blank, so it admits no client");
        }
        if let Some(stray) = stray_characters(token) {
            tracing::warn!("a bearer token {stray}, which clients must send, too");
        }
        if !token.is_ascii() || token.contains(['\r', '\n']) {
            tracing::warn!("a bearer token has several lines or is not ASCII, so no header can carry it");
        }
    }

    /// Returns `true` if a token is empty, or if all tokens are only white space.
    pub(crate) fn has_empty_token(&self) -> bool {
        let are_all_blank = !self.tokens.is_empty() && self.tokens.iter().all(|token| trim(token).is_empty());
        are_all_blank || self.tokens.iter().any(|token| token.is_empty())
    }

    /// Returns `true` if a token or a function of the program decides who may call.
    pub(crate) fn is_guarded(&self) -> bool {
        self.has_hook || !self.tokens.is_empty() || self.authorize.is_some()
    }

    /// Checks the client's token.
    pub(crate) fn authenticate(&self, client: &Client) -> Result<(), Failure> {
        // A token in a query may still have the line break of its file.
        let token = trim(client.token().unwrap_or_default());
        // All tokens are compared, so that the time does not show which one has matched.
        let mut is_known = Choice::from(0);
        for known in &self.tokens {
            is_known |= trim(known).as_bytes().ct_eq(token.as_bytes());
        }
        if self.tokens.is_empty() || (bool::from(is_known) && !token.is_empty()) {
            return Ok(());
        }
        let header = self.credential_header.as_deref().unwrap_or("Authorization: Bearer ..");
        Err(Failure::new(Code::Unauthenticated, format_args!("expected a header `{header}` with a valid token")))
    }

    /// Returns `true` if the client may call the method. If it may not, it does not learn of the method either.
    pub(crate) fn allows(&self, client: &Client, actor: &str, method: &MethodInfo) -> Result<bool, Failure> {
        if self.methods.get(actor).is_some_and(|listed| !listed.contains(method.method())) {
            return Ok(false);
        }
        let Some(authorize) = &self.authorize else { return Ok(true) };
        catch_panic(|| authorize(client, actor, method))
            .map_err(|_| Failure::new(Code::Internal, "the gateway's hook `authorize` has panicked"))
    }

    /// Refuses web pages of unknown sites. Otherwise any page could use a gateway on its reader's machine.
    pub(crate) fn check_site(&self, headers: &HeaderMap) -> Result<(), Failure> {
        let Some(origin) = headers.get(header::ORIGIN) else { return Ok(()) };
        let origin = String::from_utf8_lossy(origin.as_bytes());
        // With DNS rebinding, the pages of any site look like the gateway's own, although they have no credentials. So
        // the own origin counts only if a hook or the surrounding server can ask for credentials.
        if (is_own(headers, &origin) && (self.has_hook || self.is_mounted))
            || self.origins.iter().any(|known| **known == *"*")
            || self.lists(origin.as_bytes())
        {
            return Ok(());
        }
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let why = format!(
            "the gateway is closed to web pages of {origin}, and was asked as `{host}`: name the site with \
             `allow_origin`, or have a proxy pass the header `Host` on unchanged (in nginx, with `proxy_set_header Host \
             $http_host` in place of `include proxy_params`)"
        );
        Err(Failure::new(Code::PermissionDenied, why).named("foreign-origin"))
    }

    /// Returns `true` for a page that any site could have made: one that only `*` or `null` admits.
    pub(crate) fn is_stranger(&self, headers: &HeaderMap) -> bool {
        let Some(origin) = headers.get(header::ORIGIN).map(HeaderValue::as_bytes) else { return false };
        let is_known = self.lists(origin) || is_own(headers, &String::from_utf8_lossy(origin));
        origin == b"null" || !is_known
    }

    /// Returns `true` for a site that is allowed by its name.
    pub(crate) fn lists(&self, origin: &[u8]) -> bool {
        self.origins.iter().any(|known| is_same_site(known, &String::from_utf8_lossy(origin)))
    }

    /// Returns an allowed origin that no browser would send, if there is one.
    pub(crate) fn bad_site(&self) -> Option<&str> {
        let is_host = |host: &str| !host.is_empty() && host.is_ascii() && !host.contains(['/', '*', '?', '#', ' ']);
        let is_site = |site: &str| site.split_once("://").is_some_and(|(_, host)| is_host(host.trim_end_matches('/')));
        self.origins.iter().map(|site| &**site).find(|site| !matches!(*site, "*" | "null") && !is_site(site))
    }
}

/// Refuses a `GET` from a page of another site that has no `Origin`. Browsers send none for images and scripts.
pub(crate) fn check_read(headers: &HeaderMap) -> Result<(), Failure> {
    let is_foreign = headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site" || site == "same-site");
    if is_foreign && !headers.contains_key(header::ORIGIN) {
        let failure = Failure::new(Code::PermissionDenied, "the gateway is closed to web pages of other sites");
        return Err(failure.named("foreign-origin"));
    }
    Ok(())
}

/// Removes the credentials that a browser adds by itself, and what middleware may have made of them.
pub(crate) fn forget_cookies<B>(request: &mut Request<B>) {
    let starts = |name, start: &str| {
        let value = request.headers().get(name).and_then(|value| value.as_bytes().get(..start.len()));
        value.is_some_and(|value| value.eq_ignore_ascii_case(start.as_bytes()))
    };
    // Keep an `Authorization` that the page has set itself. A browser adds no bearer token. Nor does it add a password
    // to these content types, because they need a preflight, and that has not allowed credentials.
    let is_explicit = starts(header::AUTHORIZATION, "bearer ")
        || ["application/json", "application/grpc"].iter().any(|start| starts(header::CONTENT_TYPE, start));
    let had_password = !is_explicit && request.headers_mut().remove(header::AUTHORIZATION).is_some();
    let had_cookies = request.headers_mut().remove(header::COOKIE).is_some();
    if had_cookies || had_password {
        // Drop all extensions but the one that a WebSocket needs.
        let upgrade = std::mem::take(request.extensions_mut()).remove::<hyper::upgrade::OnUpgrade>();
        if let Some(upgrade) = upgrade {
            request.extensions_mut().insert(upgrade);
        }
    }
}

/// Returns `true` if a page has the origin of the gateway itself.
fn is_own(headers: &HeaderMap, origin: &str) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    match (headers.get("sec-fetch-site"), origin.split_once("://").zip(host)) {
        (Some(site), _) => site == "same-origin",
        (None, Some(((scheme, _), host))) => is_same_site(&format!("{scheme}://{host}"), origin),
        (None, None) => false,
    }
}

/// Compares a known site with a page's `Origin`. Browsers send that without a final slash, and without the usual port.
fn is_same_site(known: &str, origin: &str) -> bool {
    let known = known.trim_end_matches('/');
    let usual_port = if known.starts_with("https:") { ":443" } else { ":80" };
    [known, known.trim_suffix(usual_port)].iter().any(|known| known.eq_ignore_ascii_case(origin))
}
