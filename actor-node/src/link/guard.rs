//! Closes a link when one of its tasks ends too early.

use std::sync::Arc;

use crate::{node::PeerLink, protocol::CloseReason};

/// A task that a link needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkTask {
    /// Answers the peer's hello, when the link is attached already.
    Acceptor,
    Dialer,
    Reader,
    Writer,
}

/// Held by each task that a link needs. If the guard is dropped while the link is open, it closes the link. These tasks
/// keep the deadlines, so callers would otherwise wait forever.
///
/// This happens when the runtime on which the node was started has ended: the runtime then drops all tasks, new ones
/// included. It also happens when a task panics, for example in a transport.
pub(crate) struct LinkGuard {
    pub(crate) link: Arc<PeerLink>,
    /// The task that holds the guard.
    holder: Option<LinkTask>,
}

impl LinkGuard {
    pub(crate) fn new(link: &Arc<PeerLink>, holder: LinkTask) -> Self {
        Self { link: link.clone(), holder: Some(holder) }
    }

    /// Lets the task end without closing the link, because other tasks serve the link now.
    pub(crate) fn release(mut self) {
        self.holder = None;
    }
}

impl Drop for LinkGuard {
    fn drop(&mut self) {
        let Some(holder) = self.holder else { return };
        // The dialer is not needed once the peer's connection was accepted.
        let is_needed = holder != LinkTask::Dialer || !self.link.is_attached();
        if is_needed && !self.link.is_closed() {
            let why = if std::thread::panicking() {
                "one of its tasks has panicked"
            } else if holder == LinkTask::Acceptor {
                "its handshake was not completed"
            } else {
                "the runtime that the node was started on has ended"
            };
            self.link.end(&CloseReason::Abandoned { why });
        }
        if holder == LinkTask::Writer {
            self.link.writer_ended();
        }
    }
}

#[cfg(test)]
mod tests {
    use actor_core::NodeId;
    use async_trait::async_trait;

    use crate::Node;
    use actor_transport::{Address, Connection, Listener, Transport, TransportError};

    struct Panics;

    #[async_trait]
    impl Transport for Panics {
        fn scheme(&self) -> &str {
            "panics"
        }

        async fn listen(&self, _: &Address) -> Result<Box<dyn Listener>, TransportError> {
            panic!("on purpose");
        }

        async fn connect(&self, _: &Address) -> Result<Box<dyn Connection>, TransportError> {
            panic!("on purpose");
        }

        fn is_exposed(&self, _: &Address) -> bool {
            false
        }
    }

    #[tokio::test]
    async fn a_transport_that_panics_fails_what_waits_for_its_connection() {
        let node = Node::builder().transport(Panics).start().await.unwrap();
        let peer = NodeId::from_bits(1);
        node.inner.peers.learn(peer, ["panics://there".parse().unwrap()]);
        for _ in 0..2 {
            let link = node.inner.link_by_id(peer).unwrap();
            link.settled().await;
            let why = link.failure().unwrap().to_string();
            assert!(why.contains("panicked"), "{why}");
        }
    }
}
