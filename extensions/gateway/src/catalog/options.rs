//! The options of a call, from the headers of its request: the timeout, the trace, and the user.

use std::{borrow::Cow, net::SocketAddr, sync::Arc, time::Duration};

use actor_core::{
    __json::stable_hash, ActorSystem as _, CallScope, Header, IncomingCall, MethodInfo, OnceId, Repeat, TraceParent,
};
use actor_node::NamedActor;
use actor_wire::forms::USER;
use axum::http::{Extensions, HeaderMap};
use tokio::{sync::OwnedSemaphorePermit, time::Instant};
use tonic::Code;

use crate::{
    catalog::failure::Failure,
    http::{
        admission::Admission,
        idempotency::{Idempotency, anonymous_owner},
        json::Style,
        readmission::Admitted,
    },
    server::{
        client::Client,
        lease::{Lease, SentItems},
        shared::Shared,
        sockets::{ListedSocket, Moment},
        user_calls::UserCall,
    },
};

#[cfg(feature = "entities")]
use actor_node::__private::LetIn;

/// The header of a reply to a request whose idempotency key has had no effect.
pub(crate) const KEY_IGNORED: (&str, &str) = ("idempotency-status", "ignored");

/// The options of one call. [`read`](Self::read) takes them from the headers, and [`admit`](Self::admit) adds the user.
pub(crate) struct Options {
    scope: CallScope,
    pub(crate) address: SocketAddr,
    /// A copy of the passed headers and the hook's metadata in `scope`. The reads of a live value carry only this.
    metadata: Vec<(String, String)>,
    /// What the client has asked for.
    timeout: Option<Duration>,
    timeout_of_method: Option<Duration>,
    trace: Option<TraceParent>,
    /// The request for the hook, until `admit` takes it.
    admission: Option<Box<Admission>>,
    /// The client's token, if the node's interceptors need it.
    token: Option<Box<str>>,
    idempotency: Option<Box<Idempotency>>,
    /// The socket of the request, and whether the request has a token, until `admit` reports the user to the socket.
    socket: Option<(Arc<ListedSocket>, bool)>,
    /// Counts the call against its user's limit, until the options are dropped.
    user_call: Option<UserCall>,
    /// `true` if the request has an idempotency key, but its actor is not an entity.
    pub(crate) ignores_key: bool,
    /// `true` if the request stays open. It gets a lease when it is admitted.
    pub(crate) is_lasting: bool,
    pub(crate) lease: Option<Lease>,
    pub(crate) style: Style,
    /// `true` if the method takes a stream. It runs for as long as the stream does.
    pub(crate) reads_stream: bool,
    /// `true` for the call that reads a live value for its subscribers.
    is_live: bool,
    /// `true` if an interceptor has attached values to a subscription.
    has_values: bool,
}

/// The method that a request is for.
pub(crate) struct Called<'a> {
    pub(crate) name: &'a str,
    pub(crate) actor: &'a NamedActor,
    pub(crate) method: &'static MethodInfo,
    pub(crate) is_streaming: bool,
}

impl Options {
    /// Reads the headers that gRPC and HTTP have in common.
    pub(crate) fn read(
        shared: &Shared,
        client: &Client,
        (headers, extensions): (&HeaderMap, &Extensions),
        called: &Called<'_>,
    ) -> Result<Self, Failure> {
        let mut options = Self::new(shared, client);
        let has_hook = shared.hook.is_some();
        if let Some(text) = header(headers, "grpc-timeout")? {
            options.timeout = Some(timeout(&text).ok_or_else(|| invalid(format!("`{text}` is not a `grpc-timeout`")))?);
        }
        for name in &shared.settings.passed {
            // With a hook, only the hook says who the user is.
            if has_hook && **name == *USER {
                continue;
            }
            if let Some(value) = header(headers, name)? {
                options.set_metadata(name, &value)?;
            }
        }
        options.read_trace(headers);
        options.timeout_of_method = called.method.timeout();
        options.is_lasting = called.is_streaming;
        options.ignores_key = !called.actor.id().is_entity() && headers.contains_key("idempotency-key");
        if called.actor.id().is_entity()
            && called.method.is_exclusive()
            && let Some(key) = Idempotency::read(headers)?
        {
            if called.is_streaming {
                return Err(invalid("a call with a stream cannot be repeated, so it takes no `Idempotency-Key`"));
            }
            options.idempotency = Some(Box::new(key));
        }
        if called.actor.has_interceptors() {
            options.token = client.token().map(Into::into);
        }
        if has_hook {
            options.admission = Some(Box::new(Admission {
                client: client.clone(),
                headers: headers.clone(),
                extensions: extensions.clone(),
                name: called.name.into(),
                key: String::new(),
                method: called.method,
                metadata: Vec::new(),
                expires: None,
                is_repeated: false,
            }));
        }
        Ok(options)
    }

    fn new(shared: &Shared, client: &Client) -> Self {
        Self {
            scope: client.scope(),
            address: client.address(),
            metadata: Vec::new(),
            timeout: None,
            timeout_of_method: None,
            trace: None,
            admission: None,
            token: None,
            idempotency: None,
            socket: client.socket.clone().map(|socket| (socket, client.token().is_some())),
            user_call: None,
            ignores_key: false,
            is_lasting: false,
            lease: None,
            style: shared.settings.style,
            reads_stream: false,
            is_live: false,
            has_values: false,
        }
    }

    /// Asks the hook whether the request may go on, and who its user is. Then applies that user's limits.
    ///
    /// `key` is the key of the entity, or empty for a single actor.
    pub(crate) async fn admit(&mut self, shared: &Arc<Shared>, key: &str) -> Result<(), Failure> {
        // Only a request that stays open has to notice a logout during its login.
        let begun = if self.is_lasting { Some(shared.leases.sockets.moment()) } else { None };
        if let Some(hook) = &shared.hook
            && let Some(mut request) = self.admission.take()
        {
            request.key = key.into();
            let time = self.timeout(shared).min(shared.node_settings().call_timeout);
            let admitted = Box::pin(hook.ask(request, time)).await?;
            if admitted.expires.is_some_and(|expires| expires <= Instant::now()) {
                return Err(Failure::expired());
            }
            for (key, value) in &admitted.metadata {
                self.set_metadata(key, value)?;
            }
            if let Some(begun) = begun {
                let mut lease = self.grant(shared, begun, admitted.expires)?;
                lease.keep(Admitted::new(*admitted).keep(shared.clone()));
                self.lease = Some(lease);
            }
        } else if let Some(begun) = begun {
            self.lease = Some(self.grant(shared, begun, None)?);
        }
        if self.user().is_some() {
            shared.node.note_user();
        }
        if let Some((socket, has_token)) = self.socket.take()
            && let Some(user) = self.user()
        {
            socket.admit(user, has_token)?;
        }
        if !self.is_lasting
            && let Some(user) = self.user()
        {
            self.user_call = Some(shared.user_calls.begin(user, shared.settings.requests_per_user_max())?);
        }
        if self.user().is_none() {
            self.mark_as_anonymous(shared);
        }
        Ok(())
    }

    /// Marks a call without a user. Its key, or one that its method passes on, would otherwise count as the program's own, and get
    /// the result of any user.
    fn mark_as_anonymous(&mut self, shared: &Shared) {
        let owner = match self.idempotency {
            Some(_) => anonymous_owner(),
            None if shared.node.has_users() => "clients without a user".into(),
            None => return,
        };
        if let Ok(scope) = self.scope.clone().and_metadata(OnceId::OWNER, &owner) {
            self.scope = scope;
        }
    }

    /// Returns how the call is recognized if its idempotency key belongs to this user.
    pub(crate) fn repeat_of(&self, user: Option<&str>) -> Option<Box<Repeat>> {
        Some(Box::new(self.idempotency.as_ref()?.of_user(user)))
    }

    /// Returns `true` if the request has no user so far, and an idempotency key that another client could choose too.
    pub(crate) fn needs_user(&self) -> bool {
        self.idempotency.as_ref().is_some_and(|key| self.user().is_none() && !key.is_unique())
    }

    pub(crate) fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Returns the lease for a request that stays open. Fails if its user has too many streams, or has just logged out.
    fn grant(&self, shared: &Shared, begun: Moment, expires: Option<Instant>) -> Result<Lease, Failure> {
        shared.leases.grant(
            self.user(),
            begun,
            shared.settings.streams_per_user_max(),
            expires,
            shared.counters.count_stream(),
        )
    }

    /// Returns the items of the request's stream, for as long as its lease lasts.
    pub(crate) fn hold(lease: Option<Lease>, items: SentItems, permit: OwnedSemaphorePermit) -> SentItems {
        match lease {
            Some(lease) => lease.hold(items, permit),
            None => items,
        }
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.scope.user()
    }

    /// Returns a hash of the user, by which a client notices that its user has changed. Without a user, it is `none`.
    pub(crate) fn user_tag(&self) -> String {
        self.user().map_or_else(|| "none".into(), |user| format!("{:016x}", stable_hash(&[user.as_bytes()])))
    }

    /// Takes over the user and the metadata that the node's interceptors have given a subscription.
    #[cfg(feature = "entities")]
    pub(crate) fn adopt(&mut self, passed: &LetIn) {
        let Some(scope) = passed.header.parent.clone() else { return };
        for (key, value) in scope.to_chain().metadata {
            if self.scope.metadata_value(key) != Some(value) {
                self.metadata.retain(|(known, _)| known != key);
                self.metadata.push((key.into(), value.into()));
            }
        }
        self.scope = scope;
        self.has_values = passed.has_values;
    }

    /// Returns the options for the reads of a live value, the subscriber's scope for them, and a key. Requests with equal
    /// keys may share their reads.
    ///
    /// Unless the method `is_personal`, it does not learn the client's address.
    #[cfg_attr(not(feature = "entities"), allow(dead_code, reason = "only live values are shared"))]
    pub(crate) fn for_sharing(
        mut self,
        shared: &Shared,
        is_personal: bool,
    ) -> Result<(Self, CallScope, String), Failure> {
        // Attached values cannot be compared. So the subscription keeps its own scope, and shares nothing.
        if is_personal && self.has_values {
            let key = format!("alone {}", shared.node.mint_call_id());
            let caller = self.scope.clone();
            return Ok((Self { is_live: true, timeout: None, trace: None, ..self }, caller, key));
        }
        if !is_personal {
            self.address.set_ip(std::net::Ipv4Addr::UNSPECIFIED.into());
        }
        self.address.set_port(0);
        let options = Self {
            style: self.style,
            is_live: true,
            timeout_of_method: self.timeout_of_method,
            ..Self::new(shared, &Client::new(shared.node.id(), self.address))
        };
        let mut caller = options.scope.clone();
        for (key, value) in &self.metadata {
            caller = caller.and_metadata(key, value).map_err(invalid)?;
        }
        Ok((options, caller, self.address.to_string()))
    }

    /// Returns the time for the call: what the client has asked for, or the default, but at most the node's limit.
    pub(crate) fn timeout(&self, shared: &Shared) -> Duration {
        let settings = shared.node_settings();
        let usual = if self.reads_stream { settings.call_timeout_max } else { settings.call_timeout };
        self.timeout.or(self.timeout_of_method).unwrap_or(usual).min(settings.call_timeout_max)
    }

    pub(crate) fn to_call(&self, shared: &Shared) -> IncomingCall {
        let mut header = Header::new(self.timeout(shared));
        if self.is_live {
            header.with_rare(|rare| rare.is_live = true);
        }
        let mut call = IncomingCall::of(header);
        call.trace = self.trace;
        call.parent = Some(self.scope.clone());
        call.repeat = self.repeat_of(self.user());
        call
    }

    /// Sets a value in the call's scope, and in the copy that `for_sharing` reads.
    fn set_metadata(&mut self, key: &str, value: &str) -> Result<(), Failure> {
        self.scope = self.scope.clone().and_metadata(key, value).map_err(invalid)?;
        self.metadata.retain(|(known, _)| known != key);
        self.metadata.push((key.into(), value.into()));
        Ok(())
    }

    /// Reads `traceparent` and `tracestate`. As W3C requires, both are ignored if the first is malformed or repeated.
    fn read_trace(&mut self, headers: &HeaderMap) {
        let mut parents = headers.get_all("traceparent").iter();
        let Some(parent) = parents.next() else { return };
        if parents.next().is_some() {
            return;
        }
        self.trace = parent.to_str().ok().and_then(|text| text.parse().ok());
        if self.trace.is_some() {
            let states: Result<Vec<_>, _> = headers.get_all("tracestate").iter().map(|text| text.to_str()).collect();
            self.scope = self.scope.clone().and_trace_state(&states.unwrap_or_default().join(","));
        }
    }
}

fn invalid(why: impl ToString) -> Failure {
    Failure::new(Code::InvalidArgument, why)
}

/// Returns all values of a header, joined with commas. A value that is not text fails, so that it cannot pass as
/// absent.
fn header<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<Cow<'a, str>>, Failure> {
    let mut joined: Option<Cow<'a, str>> = None;
    for value in headers.get_all(name) {
        let value = value.to_str().map_err(|_| invalid(format_args!("`{name}` is not printable ASCII")))?;
        joined = Some(match joined {
            Some(earlier) => format!("{earlier}, {value}").into(),
            None => value.into(),
        });
    }
    Ok(joined)
}

/// Parses a time such as `100m`.
fn timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_hours(number),
        "M" => Duration::from_mins(number),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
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
