//! The traits that contenders implement.

use std::any::Any;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::task::JoinHandle;

use crate::row::Figures;

/// State in this process with one short method, which adds to a number.
pub(crate) trait Service: Clone + Send + Sync + 'static {
    /// What `spawn` needs, such as a node.
    type Host: Send + Sync + 'static;

    fn host() -> impl Future<Output = Self::Host> + Send;
    fn spawn(host: &Self::Host) -> impl Future<Output = Self> + Send;
    fn call(&self, n: u64) -> impl Future<Output = u64> + Send;

    /// Runs a measurement on the runtime that this contender needs.
    fn run(measurement: impl Future<Output = Figures> + Send + 'static) -> impl Future<Output = Figures> + Send {
        measurement
    }

    /// Starts a task that makes calls, on that runtime.
    fn spawn_caller(caller: impl Future<Output = u64> + Send + 'static) -> JoinHandle<u64> {
        tokio::spawn(caller)
    }
}

/// A `Service` that is an actor, and so takes one-way messages.
pub(crate) trait Actor: Service {
    /// Ends when the message is handed over.
    fn send(&self, n: u64) -> impl Future<Output = ()> + Send;
    /// Ends the actor soon. This is the only reference to it.
    fn stop(self);
}

/// A client of a server in another process, whose method returns the bytes that it is given.
pub(crate) trait Remote: Clone + Send + Sync + 'static {
    /// Starts a server. Returns its address, and a value that keeps it running.
    fn serve() -> impl Future<Output = (String, Kept)> + Send;
    /// Two callees (actors, where there are any) behind one connection.
    fn connect(address: String) -> impl Future<Output = [Self; 2]> + Send;
    fn echo(&self, body: Bytes) -> impl Future<Output = Bytes> + Send;

    /// Sends bytes to the callee with this number, without getting them back. The default echoes them instead.
    fn transfer(&self, callee: usize, body: Bytes) -> impl Future<Output = ()> + Send {
        let _ = callee;
        async { drop(self.echo(body).await) }
    }

    /// Connects anew, makes a call, and disconnects.
    fn connect_again(&self) -> impl Future<Output = ()> + Send {
        async {}
    }
}

pub(crate) type Kept = Box<dyn Any + Send>;
pub(crate) type Serve = fn() -> BoxFuture<'static, (String, Kept)>;
