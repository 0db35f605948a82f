//! A connection between two nodes.

use std::{future::poll_fn, sync::Arc};

use actor_transport::{
    __private::{Carries, Proven, stream_halves},
    Connection, TransportError,
};

use crate::{
    fault::Fault,
    halves::End,
    handlers::Opening,
    message::{Kind, PROTOCOL},
    pipe::{Pipe, WINDOW_MIN},
    uplink::Uplink,
};

/// The encryption between two nodes: none, or TLS with these certificates.
#[derive(Debug, Clone, Default)]
pub(crate) enum Security {
    #[default]
    None,
    #[cfg(feature = "tls")]
    Tls(transport_security::Tls),
}

/// Frames need no checksum, because each NATS message has one.
const CARRIES: Carries = Carries { has_costly_writes: true, ..Carries::INTACT };

/// Connects to the node that listens at a subject.
pub(crate) async fn dial(
    uplink: &Arc<Uplink>,
    subject: &str,
    remote: String,
    security: &Security,
) -> Result<Box<dyn Connection>, TransportError> {
    let (reader, writer) = ask(uplink, subject, Kind::Open).await?.split();
    let (halves, proven) = match security {
        Security::None => (stream_halves(reader, writer, TransportError::Io), Proven::default()),
        #[cfg(feature = "tls")]
        Security::Tls(tls) => {
            let name = transport_security::server_name(subject)?;
            let config = tls.client_config(transport_security::Alpn::Node);
            transport_security::secured(
                transport_security::connect(config, name, tokio::io::join(reader, writer)).await?,
            )
        }
    };
    Ok(CARRIES.established(remote, halves, proven))
}

/// Returns an incoming connection. The dialer gets its `Accept` only when this node establishes the connection.
pub(crate) fn asked(
    uplink: Arc<Uplink>,
    Opening { peer, sendable }: Opening,
    security: Security,
) -> Box<dyn Connection> {
    // The server does not tell where a message comes from. All inboxes of a node begin with the same two words.
    let node = peer.rsplit_once('.').map_or(peer.as_str(), |(node, _)| node).to_owned();
    let handshake = Box::pin(async move {
        let pipe = Arc::new(Pipe::accepting(uplink.new_inbox()?, peer.clone(), sendable, uplink.budget.clone()));
        let subscription = uplink.attach(&pipe)?;
        uplink.publish(&peer, Some(pipe.inbox()), Kind::Accept, WINDOW_MIN, b"");
        let (reader, writer) = End::new(pipe, subscription).split();
        Ok(match security {
            Security::None => (stream_halves(reader, writer, TransportError::Io), Proven::default()),
            #[cfg(feature = "tls")]
            Security::Tls(tls) => {
                let config = tls.listener_config(transport_security::Alpn::Node)?;
                transport_security::secured(transport_security::accept(config, tokio::io::join(reader, writer)).await?)
            }
        })
    });
    CARRIES.accepted(node, handshake)
}

/// Sends a message to the node that listens at a subject, and waits until it accepts.
pub(crate) async fn ask(uplink: &Arc<Uplink>, subject: &str, kind: Kind) -> Result<End, Fault> {
    let pipe = Arc::new(Pipe::dialing(uplink.new_inbox()?, subject, uplink.budget.clone()));
    let subscription = uplink.attach(&pipe)?;
    // The position of `Open` is the number of bytes that the peer may send. A `Probe` carries nothing.
    let (position, content) = if kind == Kind::Open { (WINDOW_MIN, PROTOCOL) } else { (0, &b""[..]) };
    uplink.publish(&subject.to_owned().into(), Some(pipe.inbox()), kind, position, content);
    poll_fn(|cx| pipe.poll_opened(cx)).await?;
    Ok(End::new(pipe, subscription))
}
