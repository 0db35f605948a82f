//! The connection to a gRPC server. It is made when it is needed, and again after it was lost.

use std::{
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{BoxFuture, SystemError};
use axum::http::{Request, Response, Uri, uri::Scheme};
use hyper::{body::Incoming, client::conn::http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::Mutex,
};
use tonic::{
    Status,
    body::Body,
    client::{Grpc, GrpcService},
    metadata::MetadataValue,
};

/// A connection has to be made within this time.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);
/// A server that has not answered a ping for this time is taken for dead.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// A gRPC server.
pub(super) struct Connection {
    address: Uri,
    #[cfg(feature = "tls")]
    tls: Option<crate::tls::Connector>,
    /// Set while there is a connection.
    sender: Mutex<Option<http2::SendRequest<Body>>>,
}

impl Connection {
    #[cfg(feature = "tls")]
    pub(super) fn new(address: Uri, tls: Option<crate::tls::Connector>) -> Self {
        Self { address, tls, sender: Mutex::default() }
    }

    #[cfg(not(feature = "tls"))]
    pub(super) fn new(address: Uri) -> Self {
        Self { address, sender: Mutex::default() }
    }

    /// Returns a client for one call. Connects first, if there is no connection.
    pub(super) async fn client(&self, message_max: usize) -> Result<Grpc<OneCall>, SystemError> {
        let failed = |why: &dyn ToString| SystemError::Connect {
            address: self.address.to_string().into(),
            why: why.to_string().into(),
        };
        let mut known = self.sender.lock().await;
        let sender = match &*known {
            Some(sender) if !sender.is_closed() => sender.clone(),
            _ => {
                let connected = tokio::time::timeout(CONNECT_TIME_MAX, self.connect()).await;
                let sender = connected.map_err(|_| failed(&"there was no answer within 10 s"))?;
                let sender = sender.map_err(|error| failed(&error))?;
                known.insert(sender).clone()
            }
        };
        drop(known);
        let client = Grpc::with_origin(OneCall(sender), self.address.clone());
        Ok(client.max_decoding_message_size(message_max))
    }

    async fn connect(&self) -> Result<http2::SendRequest<Body>, Box<dyn std::error::Error + Send + Sync>> {
        let host = self.address.host().ok_or("the address has no host")?;
        let is_encrypted = self.address.scheme() == Some(&Scheme::HTTPS);
        let port = self.address.port_u16().unwrap_or(if is_encrypted { 443 } else { 80 });
        // The brackets around an IPv6 address belong to the URI alone.
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        #[cfg(feature = "tls")]
        if let Some(tls) = &self.tls {
            return begin(tls.connect(host, stream).await?).await;
        }
        begin(stream).await
    }
}

async fn begin(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<http2::SendRequest<Body>, Box<dyn std::error::Error + Send + Sync>> {
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder.timer(TokioTimer::new()).keep_alive_interval(SILENCE_MAX).keep_alive_timeout(SILENCE_MAX);
    let (mut sender, connection) = builder.handshake(TokioIo::new(stream)).await?;
    tokio::spawn(async move {
        if let Err(error) = connection.await {
            tracing::debug!(error = %actor_core::OneLine(error), "the connection to a gRPC server was lost");
        }
    });
    sender.ready().await?;
    Ok(sender)
}

/// Sends one request.
pub(super) struct OneCall(http2::SendRequest<Body>);

impl GrpcService<Body> for OneCall {
    type ResponseBody = Incoming;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Response<Incoming>, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let sent = self.0.send_request(request);
        Box::pin(async move {
            sent.await.map_err(|error| {
                let mut status = Status::unavailable(format!("the connection was lost: {error}"));
                if error.is_canceled() {
                    status.metadata_mut().insert("outcome", MetadataValue::from_static("not-executed"));
                }
                status
            })
        })
    }
}
