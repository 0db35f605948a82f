//! What the benchmark needs of a framework.

use crate::{
    api::Api,
    cell::{Cell, Method},
};

/// A framework's client. Its clones share one connection.
pub(crate) trait Contender: Clone + Send + Sync + 'static {
    const NAME: &str;

    /// Starts a server, prints its address, and serves forever.
    fn serve(cell: Cell, api: Api) -> impl Future<Output = ()> + Send;
    fn connect(cell: Cell, address: &str) -> impl Future<Output = Self> + Send;
    /// Calls the method, and returns the size or the id in its reply.
    fn call(&self, method: Method, size: usize) -> impl Future<Output = usize> + Send;
    fn shut_down(self) -> impl Future<Output = ()> + Send;
}
