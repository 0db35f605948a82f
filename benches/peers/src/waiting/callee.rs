//! What each contender of this section implements.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::subject::Kept;

/// What the service waits for, in place of a database.
pub(super) const TIMER: Duration = Duration::from_millis(1);

/// Methods in another process.
pub(crate) trait Callee: Clone + Send + Sync + 'static {
    /// Starts a server. Returns its address, and a value that keeps it running until it is dropped.
    fn serve() -> impl Future<Output = (String, Kept)> + Send;
    /// Returns a callee behind a new connection.
    fn connect(address: String) -> impl Future<Output = Self> + Send;
    /// Returns a callee, over a connection that has the checks of one between two machines.
    fn connect_checked(address: String) -> impl Future<Output = Self> + Send {
        Self::connect(address)
    }
    fn echo(&self, body: Bytes) -> impl Future<Output = Bytes> + Send;
    /// Waits for [`TIMER`], and sends the order back. Returns the id of what came back.
    fn store(&self, order: Order) -> impl Future<Output = u64> + Send;
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "rpc", derive(prost::Message))]
pub(crate) struct Order {
    #[cfg_attr(feature = "rpc", prost(uint64))]
    pub(super) id: u64,
    #[cfg_attr(feature = "rpc", prost(uint64))]
    pub(super) customer: u64,
    #[cfg_attr(feature = "rpc", prost(uint64))]
    pub(super) created_at: u64,
    #[cfg_attr(feature = "rpc", prost(uint64))]
    pub(super) cents: u64,
    #[cfg_attr(feature = "rpc", prost(uint64))]
    pub(super) tax_cents: u64,
    #[cfg_attr(feature = "rpc", prost(uint32))]
    pub(super) quantity: u32,
    #[cfg_attr(feature = "rpc", prost(uint32))]
    pub(super) warehouse: u32,
    #[cfg_attr(feature = "rpc", prost(uint32))]
    pub(super) priority: u32,
    #[cfg_attr(feature = "rpc", prost(double))]
    pub(super) weight: f64,
    #[cfg_attr(feature = "rpc", prost(double))]
    pub(super) discount: f64,
    #[cfg_attr(feature = "rpc", prost(bool))]
    pub(super) is_gift: bool,
    #[cfg_attr(feature = "rpc", prost(bool))]
    pub(super) is_paid: bool,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) article: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) currency: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) name: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) street: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) city: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) postcode: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) country: String,
    #[cfg_attr(feature = "rpc", prost(string))]
    pub(super) note: String,
}

impl Order {
    pub(super) fn new(id: u64) -> Self {
        Self {
            id,
            customer: id + 7,
            created_at: 1_790_000_000_000,
            cents: 12_990,
            tax_cents: 2_074,
            quantity: 3,
            warehouse: 12,
            priority: 1,
            weight: 1.25,
            discount: 0.1,
            is_gift: false,
            is_paid: true,
            article: "lamp-2041".into(),
            currency: "EUR".into(),
            name: "Example Ltd".into(),
            street: "1 Example Street".into(),
            city: "Exampleton".into(),
            postcode: "12345".into(),
            country: "DE".into(),
            note: "leave it at the door".into(),
        }
    }
}
