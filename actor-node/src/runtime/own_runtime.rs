//! Threads of the node itself, for work that user code must not delay.
//!
//! A member of a cluster must answer its peers even if all worker threads of the user's runtime are busy. Otherwise it
//! is taken for dead. So its sockets, their timers and its membership have a runtime of their own.
//!
//! No method runs on these threads, however short it has been: they have a stack of their own. There are two of them, so
//! that decoding long arguments does not hold up the rest.

use std::sync::Arc;

use actor_transport::{Address, Listener, Transport, TransportError};
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};

const WORKERS: usize = 2;

/// The runtime that a node has for itself.
#[derive(Debug)]
pub(crate) struct OwnRuntime(Option<Runtime>);

impl OwnRuntime {
    /// Starts the runtime.
    ///
    /// Returns `None` if the user's runtime has a single thread: the user has chosen that on purpose, for example for a
    /// test in virtual time. Also returns `None` if no threads are available.
    pub(crate) fn start() -> Option<Self> {
        if Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
            return None;
        }
        // The usual limit of blocking threads stays: each name whose server is silent takes one.
        let runtime = Builder::new_multi_thread().worker_threads(WORKERS).thread_name("node").enable_all().build();
        match runtime {
            Ok(runtime) => Some(Self::of(runtime)),
            Err(error) => {
                tracing::warn!(%error, "no threads for the node's connections: it shares those of its user");
                None
            }
        }
    }

    /// Starts a runtime that only keeps time, for standalone actors on a runtime without timers. Returns `None` if that
    /// fails.
    pub(crate) fn for_timers() -> Option<Self> {
        let runtime = Builder::new_multi_thread().worker_threads(1).thread_name("node timers").enable_time().build();
        match runtime {
            Ok(runtime) => Some(Self::of(runtime)),
            Err(error) => {
                tracing::warn!(%error, "no thread for timers: call `enable_time` on the runtime's builder");
                None
            }
        }
    }

    pub(crate) fn of(runtime: Runtime) -> Self {
        Self(Some(runtime))
    }

    pub(crate) fn handle(&self) -> &Handle {
        #[allow(clippy::expect_used, reason = "it is taken when this is dropped")]
        self.0.as_ref().expect("the runtime is there until the end").handle()
    }

    /// Listens on an address. The socket belongs to this runtime, if there is one.
    pub(crate) async fn listen(
        own: Option<&Self>,
        transport: &Arc<dyn Transport>,
        address: &Address,
    ) -> Result<Box<dyn Listener>, TransportError> {
        let Some(own) = own else { return transport.listen(address).await };
        let transport = transport.clone();
        let address = address.clone();
        let listening = own.handle().spawn(async move { transport.listen(&address).await });
        listening.await.unwrap_or_else(|error| Err(TransportError::Other(error.to_string())))
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            // The last reference to a node may be dropped on one of these threads, which cannot wait for itself. Nor
            // may an async task wait for a runtime.
            runtime.shutdown_background();
        }
    }
}
