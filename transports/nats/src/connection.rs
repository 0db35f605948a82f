//! A connection between two nodes.

use std::{future::poll_fn, sync::Arc};

use actor_transport::{Connection, Receiver, Sender, TransportError, stream_connection};
use async_trait::async_trait;

use crate::{
    fault::Fault,
    halves::{End, Reader, Writer},
    link::Link,
    message::{Kind, PROTOCOL},
    pipe::{Pipe, WINDOW_MIN},
    routes::Opening,
};

/// The encryption between two nodes: none, or TLS with these certificates.
#[derive(Debug, Clone, Default)]
pub(crate) enum Security {
    #[default]
    None,
    #[cfg(feature = "tls")]
    Tls(transport_security::Tls),
}

pub(crate) struct NatsConnection {
    remote: String,
    security: Security,
    state: State,
}

enum State {
    /// Another node has asked for a connection, and waits for the answer.
    Asked(Arc<Link>, Opening),
    Plain(Reader, Writer),
    #[cfg(feature = "tls")]
    Secure(Box<transport_security::TlsStream<tokio::io::Join<Reader, Writer>>>),
    Failed,
}

impl NatsConnection {
    /// Connects to the node that listens at a subject.
    pub(crate) async fn dial(
        link: &Arc<Link>,
        subject: &str,
        remote: String,
        security: Security,
    ) -> Result<Self, TransportError> {
        let end = ask(link, subject, Kind::Open).await?;
        let (reader, writer) = end.split();
        let state = match &security {
            Security::None => State::Plain(reader, writer),
            #[cfg(feature = "tls")]
            Security::Tls(tls) => {
                let name = transport_security::server_name(subject)?;
                let config = tls.client_config(transport_security::Alpn::Node);
                let stream = tokio::io::join(reader, writer);
                State::Secure(Box::new(transport_security::connect(config, name, stream).await?))
            }
        };
        Ok(Self { remote, security, state })
    }

    pub(crate) fn asked(link: Arc<Link>, opening: Opening, security: Security) -> Self {
        // The server does not tell where a message comes from. All inboxes of a node begin with the same two words.
        let node = opening.peer.rsplit_once('.').map_or(opening.peer.as_str(), |(node, _)| node);
        Self { remote: node.to_owned(), security, state: State::Asked(link, opening) }
    }
}

/// Sends a message to the node that listens at a subject, and waits until it accepts.
pub(crate) async fn ask(link: &Arc<Link>, subject: &str, kind: Kind) -> Result<End, Fault> {
    let pipe = Arc::new(Pipe::dialing(link.new_inbox()?, subject, link.budget.clone()));
    let subscription = link.attach(&pipe)?;
    let (position, content) = if kind == Kind::Open { (WINDOW_MIN, PROTOCOL) } else { (0, &b""[..]) };
    link.publish(&subject.to_owned().into(), Some(pipe.inbox()), kind, position, content);
    poll_fn(|cx| pipe.poll_opened(cx)).await?;
    Ok(End::new(pipe, subscription))
}

#[async_trait]
impl Connection for NatsConnection {
    fn remote(&self) -> String {
        self.remote.clone()
    }

    fn keeps_integrity(&self) -> bool {
        // Each message has a checksum.
        true
    }

    fn has_costly_writes(&self) -> bool {
        true
    }

    async fn establish(&mut self) -> Result<(), TransportError> {
        self.state = match std::mem::replace(&mut self.state, State::Failed) {
            State::Asked(link, opening) => {
                let pipe = Arc::new(Pipe::accepting(
                    link.new_inbox()?,
                    opening.peer.clone(),
                    opening.sendable,
                    link.budget.clone(),
                ));
                let subscription = link.attach(&pipe)?;
                link.publish(&opening.peer, Some(pipe.inbox()), Kind::Accept, WINDOW_MIN, b"");
                let (reader, writer) = End::new(pipe, subscription).split();
                match &self.security {
                    Security::None => State::Plain(reader, writer),
                    #[cfg(feature = "tls")]
                    Security::Tls(tls) => {
                        let config = tls.server_config(transport_security::Alpn::Node).ok_or_else(not_established)?;
                        let stream = tokio::io::join(reader, writer);
                        State::Secure(Box::new(transport_security::accept(config, stream).await?))
                    }
                }
            }
            State::Failed => return Err(not_established()),
            established => established,
        };
        Ok(())
    }

    #[cfg(feature = "tls")]
    fn proof(&self) -> actor_transport::Proof {
        match &self.state {
            State::Secure(stream) => transport_security::proof_of(stream),
            _ => actor_transport::Proof::default(),
        }
    }

    #[cfg(feature = "tls")]
    fn channel_binding(&self) -> Option<[u8; 32]> {
        match &self.state {
            State::Secure(stream) => transport_security::binding_of(stream),
            _ => None,
        }
    }

    fn split(self: Box<Self>) -> (Box<dyn Receiver>, Box<dyn Sender>) {
        match self.state {
            State::Plain(reader, writer) => stream_connection(reader, writer, "", false).split(),
            #[cfg(feature = "tls")]
            State::Secure(stream) => transport_security::split(*stream),
            // A connection that ends immediately.
            _ => stream_connection(tokio::io::empty(), tokio::io::sink(), "", false).split(),
        }
    }
}

fn not_established() -> TransportError {
    TransportError::Other("the connection was not established".into())
}
