//! Discovery of other members.

use std::{future::poll_fn, task::Poll};

use actor_core::{BoxFuture, SystemError, catch_panic};
use actor_transport::Address;

/// Finds addresses at which members of the cluster may answer, for example from a list, a DNS name or a service.
///
/// The node asks repeatedly while it is alone, and now and then later. The result may change, be wrong, or contain this
/// node itself.
#[doc(alias("seed", "seed_nodes"))]
pub trait Discovery: Send + Sync + 'static {
    /// Returns the addresses. Only the first 64 are used.
    ///
    /// # Errors
    /// Fails if there is no answer, for any reason. A panic counts as an error. The node asks again later.
    fn addresses(&self) -> BoxFuture<'_, Result<Vec<Address>, SystemError>>;

    /// Returns the domain name that the certificates of all members contain, if the discovery finds IP addresses.
    ///
    /// The node accepts a certificate for this name at any IP address.
    fn service_name(&self) -> Option<&str> {
        None
    }
}

/// A fixed list.
impl Discovery for Vec<Address> {
    fn addresses(&self) -> BoxFuture<'_, Result<Vec<Address>, SystemError>> {
        Box::pin(async move { Ok(self.clone()) })
    }
}

/// Wraps a user's discovery and turns its panics into errors. Otherwise a panic would end the task that asks, and
/// discovery would stop.
pub(crate) struct Contained<D>(pub(crate) D);

impl<D: Discovery> Discovery for Contained<D> {
    fn addresses(&self) -> BoxFuture<'_, Result<Vec<Address>, SystemError>> {
        let panicked = || SystemError::Connect { address: "a discovery".into(), why: "it has panicked".into() };
        Box::pin(async move {
            let mut asked = catch_panic(|| self.0.addresses()).map_err(|_| panicked())?;
            poll_fn(|cx| catch_panic(|| asked.as_mut().poll(cx)).unwrap_or_else(|_| Poll::Ready(Err(panicked())))).await
        })
    }

    fn service_name(&self) -> Option<&str> {
        catch_panic(|| self.0.service_name()).ok().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Panics at once if `true`, otherwise when it is awaited.
    struct Panics(bool);

    impl Discovery for Panics {
        fn addresses(&self) -> BoxFuture<'_, Result<Vec<Address>, SystemError>> {
            assert!(!self.0, "on purpose");
            Box::pin(async { panic!("on purpose") })
        }
    }

    #[tokio::test]
    async fn a_discovery_that_panics_has_failed_and_can_be_asked_again() {
        for at_once in [true, false] {
            let discovery = Contained(Panics(at_once));
            for _ in 0..2 {
                assert!(discovery.addresses().await.unwrap_err().to_string().contains("panicked"));
            }
        }
        let found: Vec<Address> = vec!["tcp://127.0.0.1:1".parse().unwrap()];
        assert_eq!(Contained(found.clone()).addresses().await.unwrap(), found);
    }
}
