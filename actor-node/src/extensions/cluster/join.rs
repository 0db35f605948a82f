//! Joins and leaves a cluster.

use std::sync::Arc;

use actor_core::{BoxFuture, NodeId, OneLine, SystemError};
use actor_transport::Address;
use actor_wire::now;
use bytes::Bytes;

use super::{
    DefaultMembership, Discovery, Host, Labels, Membership, board::Board, member_log::start_log, news::MembershipQueue,
    state::ClusterState,
};
use crate::{
    connect::transports::Transports,
    extensions::readiness::reports::is_about_readiness,
    node::{
        Inner, PeerLink,
        extension::{Extension, ShutdownStep},
    },
    operations::operation::{Handler, Needs, Operation},
    protocol::CloseReason,
    server::permission::Permission,
};

/// Maximum length of all labels of a node together, in bytes. Labels are part of messages that must be short.
const LABEL_BYTES_MAX: usize = 1024;

/// Its permission lets a peer take part in the cluster. Gossip has no replies, so a node asks this to learn of a refusal.
pub(crate) static GOSSIP: Operation<(), ()> =
    Operation::new(Permission::new("distributed_actor::Node::gossip"), Needs::Nothing);

/// The cluster settings of a builder.
#[derive(Default)]
pub(crate) struct Joining {
    pub(crate) contacts: Option<Vec<Result<Address, SystemError>>>,
    /// `true` if the node founds a cluster only because the environment has given it a listener.
    pub(crate) is_optional: bool,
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
    pub(crate) membership: Arc<dyn Membership>,
    pub(crate) shares_threads: bool,
}

impl Joining {
    /// Checks the settings. Returns `None` if the node joins no cluster.
    pub(crate) fn prepare(
        mut self,
        listens: bool,
        has_trust: bool,
        transports: &Transports,
    ) -> Result<Option<Joined>, SystemError> {
        let Some(contacts) = self.contacts.take() else { return Ok(None) };
        if self.is_optional && !(listens && has_trust) && contacts.is_empty() && self.discoveries.is_empty() {
            return Ok(None);
        }
        self.check_labels()?;
        let contacts = contacts.into_iter().collect::<Result<Vec<_>, _>>()?;
        // These errors are not about a particular contact.
        let refused = |why: &str| SystemError::BadAddress { address: "".into(), why: why.into() };
        let default = || inventory::iter::<DefaultMembership>.into_iter().next().map(|default| default.0());
        let membership = self.membership.or_else(default).ok_or_else(|| {
            refused("joining a cluster needs the feature `cluster` of `distributed-actor`, or a membership of your own")
        })?;
        membership.check()?;
        if !listens {
            return Err(refused(
                "a member of a cluster needs an address for the others: call `listen`, too, and after `guests`",
            ));
        }
        // Addresses found by a discovery are not checked: they are meant for other nodes, too, and are simply tried.
        for contact in &contacts {
            transports.serving(contact)?;
            refuse_unspecified(contact, "no node can be reached at this address; use one on which a member listens")?;
        }
        if !has_trust {
            let why = "the members of a cluster have to trust each other: call `NodeBuilder::trust`, or set the variable `TRUST` of `from_env`";
            return Err(SystemError::Unauthorized { why: why.into() });
        }
        let labels = self.labels;
        let discoveries = self.discoveries;
        let shares_threads = self.shares_threads;
        Ok(Some(Joined { contacts, labels, discoveries, membership, shares_threads }))
    }

    /// Checks that the labels together are short enough.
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
}

/// Refuses an address such as `0.0.0.0`, which stands for all addresses of a machine.
fn refuse_unspecified(address: &Address, why: &str) -> Result<(), SystemError> {
    if address.is_unspecified() {
        return Err(SystemError::BadAddress { address: address.shown().into(), why: why.into() });
    }
    Ok(())
}

impl ClusterState {
    pub(crate) fn new(id: NodeId, name: String, addresses: Vec<Address>, joined: Option<Joined>) -> Self {
        let (labels, contacts, discoveries) =
            joined.map(|joined| (joined.labels, joined.contacts, joined.discoveries)).unwrap_or_default();
        let board = Board::new(id, name, addresses, labels);
        Self { board, queue: MembershipQueue::default(), contacts, discoveries, begun: now() }
    }

    /// Logs the node's start, and runs its membership if it joins a cluster. Called before it accepts connections.
    pub(crate) fn start(&self, inner: &Arc<Inner>, membership: Option<Arc<dyn Membership>>) {
        start_log(inner, membership.is_some());
        if let Some(membership) = membership {
            self.queue.open();
            inner.runtimes.serve(membership.run(Host { inner: inner.clone() }));
        }
    }
}

/// Checks that this node and a contact accept each other as members.
pub(super) async fn check_contact(link: &Arc<PeerLink>) -> Result<(), SystemError> {
    check_member(link)?;
    match GOSSIP.ask(link, &()).await {
        Err(refusal @ (SystemError::Unauthorized { .. } | SystemError::Service { .. })) => Err(refusal),
        // The membership deals with a contact that is slow or gone.
        _ => Ok(()),
    }
}

/// Checks that a peer may take part in the cluster, and logs a refusal.
fn check_member(link: &PeerLink) -> Result<(), SystemError> {
    GOSSIP.permission.check(link).inspect_err(|refusal| {
        if let Some(line) = link.inner.connector.lines.admit(GOSSIP.name()) {
            let remote = OneLine(link.identity.get().map_or("", |peer| peer.remote()));
            let why = OneLine(refusal);
            tracing::warn!(peer = %link.peer(), %remote, %why, skipped = line.skipped, "refused a node as a member of the cluster");
        }
    })
}

impl Extension for ClusterState {
    fn operations(&self) -> Vec<Handler> {
        vec![GOSSIP.handler(|link, (), reply| reply.send(check_member(link)))]
    }

    fn peer_connected(&self, link: &PeerLink) {
        self.queue.connection(link.peer(), None);
    }

    fn depends_on(&self, link: &PeerLink) -> bool {
        self.board.view().get(link.peer()).is_some()
    }

    fn peer_lost(&self, link: &PeerLink, _: &CloseReason) {
        self.queue.connection(link.peer(), link.failure());
    }

    fn system_message(&self, link: &PeerLink, payload: &Bytes) {
        if !is_about_readiness(payload) && check_member(link).is_ok() {
            self.queue.message(link.peer(), payload.clone(), &link.inner.limits);
        }
    }

    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        if !matches!(step, ShutdownStep::Leave) {
            return None;
        }
        let inner = inner.clone();
        Some(Box::pin(async move { Self::of(&inner).leave(&inner).await }))
    }

    fn closed(&self) {
        self.queue.close();
        self.board.close();
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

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
        assert_matches!(&error, SystemError::BadAddress { .. } if error.to_string().contains("`cluster`"));
        assert!(!error.to_string().contains("address"), "the contact is as it should be: {error}");
    }

    #[tokio::test]
    async fn to_join_without_listening_or_nowhere_or_with_long_labels_is_an_error() {
        let none: Option<&str> = None;
        let error = Node::builder().membership(Idle).join(none).start().await.unwrap_err();
        assert_matches!(error, SystemError::BadAddress { .. });
        assert!(error.to_string().starts_with("a member of a cluster needs an address"), "{error}");
        for nowhere in ["tcp://0.0.0.0:5301", "tcp://[::]:0", "ws://0.0.0.0:80/actors"] {
            let error = super::Joined::check_listen(&nowhere.parse().unwrap()).unwrap_err();
            assert_matches!(&error, SystemError::BadAddress { .. } if error.to_string().contains("0"));
        }
        for somewhere in ["tcp://10.0.0.1:5301", "tcp://[::1]:0", "unix:///run/node", "mem://0.0.0.0x", "tcp://host:1"]
        {
            super::Joined::check_listen(&somewhere.parse().unwrap()).unwrap();
        }
        let builder = Node::builder().membership(Idle).join(none).label("long", "l".repeat(2000));
        let error = builder.joining.prepare(true, true, &Default::default()).map(drop).unwrap_err();
        assert_matches!(error, SystemError::BadLimits { .. });
    }
}
