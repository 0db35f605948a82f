//! Looks for the actor that has a service's name. One task does so for each service, while requests wait.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorId, Outcome, Pauses, SystemError};
use actor_wire::now;
use tokio::{sync::watch, time::sleep};

use super::{
    holder::{Holder, Promise},
    offer::LOOK_UP_SERVICE,
    queue::{collect_refusals, fail_waiting, send_waiting},
    role::Role,
    usual_time,
};
use crate::{
    node::{
        Link, Node,
        actors::lookup::{LOOK_UP, Sought, hashes_of, naming_type, registered},
        runtimes::before,
    },
    transport::sockets::{HEAD_START, first_success},
};

/// The task of a service. If it is dropped before its end, the waiting requests fail.
pub(super) struct Search {
    role: Arc<Role>,
    is_over: bool,
}

/// Set for a link to a node of version 0.1.2 or earlier.
#[derive(Default)]
struct KnowsNoServices(AtomicBool);

impl Search {
    /// Starts the task, unless it runs. The caller must not hold the lock of a request.
    pub(super) fn start(role: &Arc<Role>) {
        if !std::mem::replace(&mut role.queue().is_searching, true) {
            let search = Self { role: role.clone(), is_over: false };
            role.inner.clone().run_until_closed(|_| search.run());
        }
    }

    async fn run(mut self) {
        while !self.is_over {
            let (former, is_open) = {
                let queue = self.role.queue();
                (queue.holder.clone(), queue.is_open)
            };
            match former {
                Some(holder) if is_open => self.confirm(&holder).await,
                former => match self.find(former).await {
                    Ok(Some(holder)) => send_waiting(&self.role, holder),
                    Ok(None) => {}
                    Err(error) => fail_waiting(&self.role, &error),
                },
            }
            let mut queue = self.role.queue();
            queue.is_searching = queue.has_waiting();
            self.is_over = !queue.is_searching;
        }
    }

    /// Asks the holder's node again, while requests go on.
    async fn confirm(&self, holder: &Holder) {
        let found = self.ask(holder.link.as_ref(), holder.address).await;
        let mut queue = self.role.queue();
        match found {
            Ok(found) if found.actor == holder.actor => queue.holder = Some(Arc::new(found)),
            _ => queue.is_open = false,
        }
    }

    /// Returns `None` if no request waits any more.
    async fn find(&self, former: Option<Arc<Holder>>) -> Result<Option<Holder>, SystemError> {
        let Some(former) = former else { return self.try_addresses(0).await };
        let misses = self.role.queue().misses;
        if misses <= 1
            && let Ok(found) = self.ask(former.link.as_ref(), former.address).await
        {
            if found.actor != former.actor || self.role.queue().has_refused {
                self.await_refusals(&former).await;
            }
            return Ok(Some(found));
        }
        self.await_refusals(&former).await;
        if misses > 1 {
            let mut pauses = Pauses::OF_CALLS;
            sleep((1..misses.min(16)).fold(Duration::ZERO, |_, _| pauses.take())).await;
        }
        // A load balancer or a host name may lead to another server by now.
        self.role.addresses.get(former.address).inspect(|address| self.role.inner.connector.known_at.forget(address));
        self.try_addresses(former.address + 1).await
    }

    /// Waits until the former holder has refused the requests that it will refuse, so that later ones do not overtake them.
    async fn await_refusals(&self, former: &Holder) {
        let inner = &self.role.inner;
        if collect_refusals(&self.role)
            && former.link.is_some()
            && let Ok(link) = inner.link_by_id(former.actor.node())
        {
            // Any answer follows those refusals. No actor has to have the empty name.
            let (behind, nothing) = (Some(former.actor.instance()), Sought(String::new(), None));
            if let Ok(id) = LOOK_UP.ask_behind(&link, behind, &nothing, &usual_time(inner)).await {
                drop(inner.hold_from(link.peer(), &id));
            }
            collect_refusals(&self.role);
        }
    }

    /// Tries all addresses until one has the service. Each begins when the one before it has failed, or is slow.
    ///
    /// # Errors
    /// Fails if all of them have failed in ways that do not pass.
    async fn try_addresses(&self, first: usize) -> Result<Option<Holder>, SystemError> {
        let (count, failed) = (self.role.addresses.len(), &watch::Sender::new(0_u32));
        let attempts = (0_u32..).zip(first..first + count).map(|(turn, position)| async move {
            let mut failures = failed.subscribe();
            before(pin!(sleep(HEAD_START * turn)), async { failures.wait_for(|count| *count >= turn).await.is_ok() })
                .await;
            self.try_address(position % count, || failed.send_modify(|count| *count = (*count).max(turn + 1))).await
        });
        let attempts = attempts.collect();
        first_success(attempts, Duration::ZERO)
            .await
            .map_err(|mut errors| errors.pop().unwrap_or(SystemError::Cancelled))
    }

    async fn try_address(&self, position: usize, failed: impl Fn()) -> Result<Option<Holder>, SystemError> {
        let (inner, mut pauses) = (&self.role.inner, Pauses::OF_CALLS);
        let Some(address) = self.role.addresses.get(position) else { return Ok(None) };
        while self.role.queue().has_waiting() {
            let link = if inner.is_at(address) { Ok(None) } else { inner.link_at(address).await.map(Some) };
            let found = match link {
                Ok(link) => self.ask(link.as_ref(), position).await,
                Err(_) if inner.is_at(address) => self.ask(None, position).await,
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
            failed();
            inner.connector.known_at.forget(address);
            self.role.queue().causes.insert(position, error.clone());
            if !may_pass(&error) {
                return Err(error);
            }
            sleep(pauses.take()).await;
        }
        Ok(None)
    }

    /// Looks the name up at the other end of a link, or else on this node.
    async fn ask(&self, link: Option<&Arc<Link>>, address: usize) -> Result<Holder, SystemError> {
        let (Role { inner, name, .. }, expected, asked_at) = (&*self.role, self.role.expected(), now());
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
        Ok(Holder { actor, node, link: link.cloned(), address, asked_at, promise })
    }

    async fn ask_peer(&self, link: &Arc<Link>, methods: Vec<u64>) -> Result<(ActorId, Promise), SystemError> {
        let (name, is_former) = (&self.role.name, link.state::<KnowsNoServices>());
        if !is_former.0.load(Ordering::Relaxed) {
            let sends_messages = self.role.queue().sends_messages;
            let promise = if sends_messages { Promise::NameAndTime } else { Promise::Name };
            match LOOK_UP_SERVICE.ask(link, &(name.clone(), methods.clone(), sends_messages)).await {
                Err(SystemError::UnknownConstructor { .. } | SystemError::UnknownMethod { .. }) => {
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

impl Drop for Search {
    fn drop(&mut self) {
        if !self.is_over {
            self.role.queue().is_searching = false;
            fail_waiting(&self.role, &SystemError::ShuttingDown);
        }
    }
}

/// Returns `true` if a later look-up at the same address may succeed.
fn may_pass(error: &SystemError) -> bool {
    use SystemError::{Deadline, Overloaded, UnknownName};
    error.may_have_moved() || matches!(error, UnknownName { .. } | Overloaded { .. } | Deadline { .. })
}
