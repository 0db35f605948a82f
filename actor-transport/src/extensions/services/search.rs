//! Looks for the actor that has a service's name.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use actor_core::{ActorId, BoxFuture, Header, Outcome, Pauses, SystemError};
use actor_wire::{compat::is_unknown_operation, lock, now};
use tokio::{sync::watch, time::sleep};

use super::{offer::LOOK_UP_SERVICE, role::Role};
use crate::{
    node::{
        Inner, Link, Node,
        actors::lookup::{LOOK_UP, Sought, hashes_of, naming_type, registered},
        connect::known_addresses::Endpoint,
        forwarder::{Destination, Forwarder, Locator, RequestKind, TRUST_TIME},
        runtimes::before,
    },
    transport::sockets::{HEAD_START, first_success},
};

/// The actor that has the name, and where it was found.
#[derive(Clone)]
pub(super) struct Holder {
    to: Destination,
    /// `None` for an actor of this node.
    link: Option<Arc<Link>>,
    /// The position of the address among those of the service.
    address: usize,
    asked_at: Instant,
    promise: Promise,
}

/// What a server has promised with its answer.
#[derive(Clone, Copy)]
enum Promise {
    /// Nothing, because it is of version 0.1.2 or earlier. The actor may lose the name unnoticed.
    Nothing,
    /// The id stands for whichever actor has the name.
    Name,
    /// In addition, the server accepts requests for [`TRUST_TIME`], even if it shuts down.
    NameAndTime,
}

/// Set for a link to a node of version 0.1.2 or earlier.
#[derive(Default)]
struct KnowsNoServices(AtomicBool);

/// Why the name was not found, by the positions of the addresses.
type Causes = Mutex<BTreeMap<usize, SystemError>>;

impl Locator for Role {
    fn forwarder(&self) -> &Forwarder {
        &self.forwarder
    }

    fn name(&self) -> String {
        format!("service `{}`", self.name)
    }

    fn known(&self, inner: &Arc<Inner>, kind: RequestKind) -> Option<(Destination, Duration)> {
        let holder = lock(&self.holder);
        let Holder { to, link, asked_at, promise, .. } = holder.as_ref()?;
        let time_left = match (link, promise) {
            (None, _) if inner.kept.id(&self.name) != Some(to.actor) => return None,
            (None, _) => Duration::MAX,
            (Some(link), _) if link.is_closed() => return None,
            (_, Promise::Name | Promise::NameAndTime) if kind == RequestKind::Call => Duration::MAX,
            (_, Promise::Name) => return None,
            _ => TRUST_TIME.saturating_sub(now().saturating_duration_since(*asked_at)),
        };
        Some((to.clone(), time_left))
    }

    fn locate<'a>(&'a self, _: &'a Arc<Inner>) -> BoxFuture<'a, Result<Option<Destination>, SystemError>> {
        Box::pin(async {
            let Some(found) = self.find().await? else { return Ok(None) };
            let _former = lock(&self.holder).replace(found.clone());
            Ok(Some(found.to))
        })
    }

    fn await_refusals<'a>(&'a self, inner: &'a Arc<Inner>, former: ActorId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(link) = inner.peers.attached(former.node()) else { return };
            // Any answer follows those refusals. No actor has to have the empty name.
            let (nothing, header) = (Sought(String::new(), None), Header::new(inner.settings.call_timeout));
            if let Ok(id) = LOOK_UP.ask_behind(&link, Some(former.instance()), &nothing, &header).await {
                drop(inner.hold_from(link.peer(), &id));
            }
        })
    }
}

impl Role {
    /// Asks the former holder's node, and then all addresses. Returns `None` if no request waits any more.
    async fn find(&self) -> Result<Option<Holder>, SystemError> {
        let Some(former) = lock(&self.holder).clone() else { return self.try_addresses(0).await };
        let is_worth_asking = {
            let queue = self.forwarder.queue();
            !queue.is_lost || queue.misses <= 1
        };
        if is_worth_asking && let Ok(found) = self.ask(former.link.as_ref(), former.address).await {
            return Ok(Some(found));
        }
        self.forwarder.queue().is_lost = true;
        // A load balancer or a host name may lead to another server by now.
        self.addresses
            .get(former.address)
            .inspect(|address| self.inner.connector.known_at.forget(&Endpoint::any(address), former.to.actor.node()));
        self.try_addresses(former.address + 1).await
    }

    /// Tries all addresses until one has the service. Each begins when the one before it has failed, or is slow.
    ///
    /// # Errors
    /// Fails if all of them have failed in ways that do not pass.
    async fn try_addresses(&self, first: usize) -> Result<Option<Holder>, SystemError> {
        let (count, failed) = (self.addresses.len(), &watch::Sender::new(0_u32));
        let causes = &Causes::default();
        let attempts = (0_u32..).zip(first..first + count).map(|(turn, position)| async move {
            let mut failures = failed.subscribe();
            before(pin!(sleep(HEAD_START * turn)), async { failures.wait_for(|count| *count >= turn).await.is_ok() })
                .await;
            let missed = |error| {
                failed.send_modify(|count| *count = (*count).max(turn + 1));
                let mut causes = lock(causes);
                causes.insert(position % count, error);
                self.forwarder.queue().cause = main_cause(&causes);
            };
            self.try_address(position % count, missed).await
        });
        let attempts = attempts.collect();
        first_success(attempts, Duration::ZERO)
            .await
            .map_err(|mut errors| errors.pop().unwrap_or(SystemError::Cancelled))
    }

    async fn try_address(&self, position: usize, missed: impl Fn(SystemError)) -> Result<Option<Holder>, SystemError> {
        let (inner, mut pauses) = (&self.inner, Pauses::OF_CALLS);
        let Some(address) = self.addresses.get(position) else { return Ok(None) };
        while self.forwarder.queue().has_waiting() {
            let link =
                if inner.is_at(&Endpoint::any(address)) { Ok(None) } else { inner.link_at(address).await.map(Some) };
            let found = match link {
                Ok(link) => self.ask(link.as_ref(), position).await,
                Err(_) if inner.is_at(&Endpoint::any(address)) => self.ask(None, position).await,
                Err(error) => Err(error),
            };
            let error = match found {
                Ok(holder) => return Ok(Some(holder)),
                // It is the look-up that may have run, and not the requests.
                Err(error) if error.outcome() != Outcome::NotExecuted => {
                    SystemError::Connect { address: address.as_str().into(), why: error.to_string().into() }
                }
                Err(error) => error,
            };
            missed(error.clone());
            let (known, endpoint) = (&inner.connector.known_at, Endpoint::any(address));
            known.get(&endpoint).inspect(|node| known.forget(&endpoint, *node));
            if !may_pass(&error) {
                return Err(error);
            }
            sleep(pauses.take()).await;
        }
        Ok(None)
    }

    /// Looks the name up at the other end of a link, or else on this node.
    async fn ask(&self, link: Option<&Arc<Link>>, address: usize) -> Result<Holder, SystemError> {
        let (Role { inner, name, .. }, expected, asked_at) = (self, self.expected(), now());
        let methods = hashes_of(expected.map_or(&[], |expected| expected.methods));
        let node = Node::without_guard(inner.clone());
        let found = match link {
            Some(link) => {
                node.remember_link(link);
                self.ask_peer(link, methods).await
            }
            None => registered(inner, name, &methods).map(|id| (id, Promise::Nothing)),
        };
        let (actor, promise) =
            found.map_err(|error| naming_type(error, expected.map_or("", |expected| expected.name)))?;
        Ok(Holder { to: Destination { actor, node }, link: link.cloned(), address, asked_at, promise })
    }

    async fn ask_peer(&self, link: &Arc<Link>, methods: Vec<u64>) -> Result<(ActorId, Promise), SystemError> {
        let (name, is_former) = (&self.name, link.state::<KnowsNoServices>());
        if !is_former.0.load(Ordering::Relaxed) {
            let sends_messages = self.forwarder.queue().has_unrepeatable;
            let promise = if sends_messages { Promise::NameAndTime } else { Promise::Name };
            match LOOK_UP_SERVICE.ask(link, &(name.clone(), methods.clone(), sends_messages)).await {
                Err(error) if is_unknown_operation(&error) || matches!(error, SystemError::UnknownMethod { .. }) => {
                    is_former.0.store(true, Ordering::Relaxed);
                }
                found => return found.map(|number| (ActorId::new(link.peer(), number), promise)),
            }
        }
        let id = LOOK_UP.ask(link, &Sought(name.clone(), Some(methods))).await?;
        // Released, so that an actor which loses the name can end.
        drop(link.inner.hold_from(link.peer(), &id));
        Ok((id, Promise::Nothing))
    }
}

/// Returns the answer of a server, or else why none could be reached.
fn main_cause(causes: &BTreeMap<usize, SystemError>) -> Option<SystemError> {
    let (mut addresses, mut reason) = (Vec::new(), None);
    for cause in causes.values() {
        let SystemError::Connect { address, why } = cause else { return Some(cause.clone()) };
        addresses.push(&**address);
        reason = Some(why);
    }
    Some(SystemError::Connect { why: reason?.clone(), address: addresses.join(", ").into() })
}

/// Returns `true` if a later look-up at the same address may succeed.
fn may_pass(error: &SystemError) -> bool {
    use SystemError::{Deadline, Overloaded, UnknownName};
    error.may_have_moved() || matches!(error, UnknownName { .. } | Overloaded { .. } | Deadline { .. })
}
