//! What each contender of this section implements.

use std::{any::Any, time::Instant};

use crate::subject::Kept;

/// Length of a long item, in bytes.
pub(super) const LONG: usize = 64 << 10;
/// Number of streams that are open at the same time.
pub(super) const MANY: usize = 10_000;

/// A connection to another process that sends streams.
pub(super) trait Streams: Sized + Send + Sync + 'static {
    /// Starts a server. Returns its address, and a value that keeps it running.
    fn serve() -> impl Future<Output = (String, Kept)> + Send;
    fn connect(address: String) -> impl Future<Output = Self> + Send;
    /// Reads numbers until then, and returns how many there were.
    fn read_numbers(&self, until: Instant) -> impl Future<Output = u64> + Send;
    /// Reads items of 64 KiB until then, and returns how many there were.
    fn read_blocks(&self, until: Instant) -> impl Future<Output = u64> + Send;
    /// Makes a small call over the same connection.
    fn call(&self) -> impl Future<Output = ()> + Send;
    /// Opens a stream without items, and returns its reader.
    fn open(&self) -> impl Future<Output = Box<dyn Any + Send>> + Send;
}

/// Returns `true` if it is time to stop. Asks the clock for every 1,024th item alone.
pub(super) fn is_over(count: u64, until: Instant) -> bool {
    count.is_multiple_of(1024) && Instant::now() >= until
}
