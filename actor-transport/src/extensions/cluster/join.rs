//! Joins and leaves a cluster.

use std::{sync::Arc, time::Duration};

use actor_core::{NodeId, SystemError};

use super::{DefaultMembership, Discovery, Host, Labels, Membership};
use crate::{
    Address,
    node::{Inner, NodeStage, connect::transports::Transports, own_runtime::OwnRuntime},
    protocol::Goodbye,
};

/// Maximum length of all labels of a node together, in bytes. Labels are part of messages that must be short.
const LABEL_BYTES_MAX: usize = 1024;
/// Maximum time to leave the cluster.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(1);

/// The cluster settings of a builder.
#[derive(Default)]
pub(crate) struct Joining {
    pub(crate) contacts: Option<Vec<Result<Address, SystemError>>>,
    pub(crate) labels: Labels,
    pub(crate) discoveries: Vec<Arc<dyn Discovery>>,
    pub(crate) membership: Option<Arc<dyn Membership>>,
    pub(crate) shares_threads: bool,
}

/// Cluster settings that were checked.
pub(crate) struct Joined {
    pub(crate) contacts: Vec<Address>,
    pub(crate) labels: Labels,
    pub(crate) discoveries: Vec<Arc<dyn Discovery>>,
    membership: Arc<dyn Membership>,
    shares_threads: bool,
}

impl Joining {
    /// Checks the settings. Returns `None` if the node joins no cluster.
    pub(crate) fn prepare(self, listens: bool) -> Result<Option<Joined>, SystemError> {
        if self.contacts.is_some() {
            self.check_labels()?;
        }
        let Some(contacts) = self.contacts else { return Ok(None) };
        let contacts = contacts.into_iter().collect::<Result<Vec<_>, _>>()?;
        // These errors are not about a particular contact.
        let refused = |why: &str| SystemError::BadAddress { address: "".into(), why: why.into() };
        let default = || inventory::iter::<DefaultMembership>.into_iter().next().map(|default| default.0());
        let membership = self.membership.or_else(default).ok_or_else(|| {
            refused("joining a cluster needs the feature `cluster` of `distributed-actor`, or a membership of your own")
        })?;
        membership.check()?;
        if !listens {
            return Err(refused("a member of a cluster needs an address for the others: call `listen`, too"));
        }
        let (labels, discoveries, shares_threads) = (self.labels, self.discoveries, self.shares_threads);
        Ok(Some(Joined { contacts, labels, discoveries, membership, shares_threads }))
    }

    pub(crate) fn check_labels(&self) -> Result<(), SystemError> {
        let label_bytes: usize = self.labels.iter().map(|(key, value)| key.len() + value.len()).sum();
        if label_bytes > LABEL_BYTES_MAX {
            let why = format!("the node's labels have {label_bytes} bytes, and the limit is {LABEL_BYTES_MAX}");
            return Err(SystemError::BadLimits { why: why.into() });
        }
        Ok(())
    }
}

impl Joined {
    /// Checks that other members can connect to an address on which this node listens.
    pub(crate) fn check_listen(address: &Address) -> Result<(), SystemError> {
        refuse_unspecified(
            address,
            "other members cannot connect to this address; listen on one of this machine's own addresses, or `advertise` one",
        )
    }

    /// Checks that the contacts are addresses at which a node could answer. Addresses found by a discovery are not
    /// checked: they are meant for other nodes, too, and are simply tried.
    pub(crate) fn check_contacts(&self, transports: &Transports) -> Result<(), SystemError> {
        for contact in &self.contacts {
            transports.serving(contact)?;
            refuse_unspecified(contact, "no node can be reached at this address; use one on which a member listens")?;
        }
        Ok(())
    }

    pub(crate) fn own_runtime(&self) -> Option<OwnRuntime> {
        if self.shares_threads { None } else { OwnRuntime::start() }
    }

    pub(crate) fn start(self, inner: &Arc<Inner>) {
        inner.membership_queue.open();
        inner.serve(self.membership.run(Host::new(inner.clone())));
    }
}

/// Refuses an address such as `0.0.0.0`, which stands for all addresses of a machine.
fn refuse_unspecified(address: &Address, why: &str) -> Result<(), SystemError> {
    if address.is_unspecified() {
        return Err(SystemError::BadAddress { address: address.to_string().into(), why: why.into() });
    }
    Ok(())
}

impl Inner {
    pub(crate) async fn leave_cluster(&self) {
        if self.stage() == NodeStage::Closed {
            return;
        }
        self.within(LEAVE_TIME_MAX, self.membership_queue.leave()).await;
        self.membership_queue.left();
        self.board.leave();
    }

    pub(crate) fn actor_count(&self) -> usize {
        self.actors.len()
    }

    /// Closes the connection to a node that the cluster has declared dead.
    pub(crate) fn disconnect_dead(&self, node: NodeId) {
        if let Some(link) = self.peers.attached(node) {
            self.peers.lost(&link);
            link.say_goodbye(Goodbye::DeclaredDead);
        }
    }
}

#[cfg(test)]
mod tests {
    use actor_core::{BoxFuture, SystemError};

    use crate::{
        Node,
        cluster::{Host, Membership},
    };

    struct Idle;

    impl Membership for Idle {
        fn run(&self, _: Host) -> BoxFuture<'static, ()> {
            Box::pin(async {})
        }
    }

    /// Only the facade's feature `cluster` provides a membership. This crate is built without it.
    #[tokio::test]
    async fn to_join_without_a_membership_is_an_error_that_names_the_feature() {
        let error = Node::builder().join(["tcp://127.0.0.1:1"]).start().await.unwrap_err();
        assert!(matches!(&error, SystemError::BadAddress { .. }) && error.to_string().contains("`cluster`"), "{error}");
        assert!(!error.to_string().contains("address"), "the contact is as it should be: {error}");
    }

    #[tokio::test]
    async fn to_join_without_listening_or_nowhere_or_with_long_labels_is_an_error() {
        let none: Option<&str> = None;
        let error = Node::builder().membership(Idle).join(none).start().await.unwrap_err();
        assert!(matches!(error, SystemError::BadAddress { .. }), "{error:?}");
        assert!(error.to_string().starts_with("a member of a cluster needs an address"), "{error}");
        for nowhere in ["tcp://0.0.0.0:5301", "tcp://[::]:0", "ws://0.0.0.0:80/actors"] {
            let error = super::Joined::check_listen(&nowhere.parse().unwrap()).unwrap_err();
            assert!(matches!(&error, SystemError::BadAddress { .. }) && error.to_string().contains("0"), "{error}");
        }
        for somewhere in ["tcp://10.0.0.1:5301", "tcp://[::1]:0", "unix:///run/node", "mem://0.0.0.0x", "tcp://host:1"]
        {
            super::Joined::check_listen(&somewhere.parse().unwrap()).unwrap();
        }
        let builder = Node::builder().membership(Idle).join(none).label("long", "l".repeat(2000));
        let error = super::Joining::prepare(builder.joining, true).map(drop).unwrap_err();
        assert!(matches!(error, SystemError::BadLimits { .. }), "{error}");
    }
}
