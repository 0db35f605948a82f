//! TLS with rustls, for `tokio_postgres`.

use std::{
    convert::Infallible,
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use actor_core::BoxFuture;
use rustls::{ClientConfig, server::ParsedCertificate};
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::{
    Socket,
    tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream},
};
use tokio_rustls::{TlsConnector, client};

use crate::{
    StoreError,
    store::tls::{TlsOptions, server_name},
};

/// Encrypts one connection.
#[derive(Clone)]
pub(super) struct Connector {
    config: Arc<ClientConfig>,
    host: String,
    has_begun: Arc<AtomicBool>,
}

impl Connector {
    /// Reads the certificates, which may have been renewed since the last connection.
    pub(super) async fn new(options: TlsOptions, host: &str) -> Result<Self, StoreError> {
        let mut config = tokio::task::spawn_blocking(move || options.config()).await.map_err(StoreError::new)??;
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Self { config: Arc::new(config), host: host.into(), has_begun: Arc::default() })
    }

    /// Returns `true` if the server has agreed to TLS.
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }
}

impl MakeTlsConnect<Socket> for Connector {
    type Stream = Encrypted<Socket>;
    type TlsConnect = Self;
    type Error = Infallible;

    fn make_tls_connect(&mut self, _host: &str) -> Result<Self, Infallible> {
        Ok(self.clone())
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> TlsConnect<S> for Connector {
    type Stream = Encrypted<S>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Encrypted<S>>>;

    fn connect(self, socket: S) -> Self::Future {
        self.has_begun.store(true, Ordering::Relaxed);
        Box::pin(async move {
            let name = server_name(&self.host).map_err(io::Error::other)?;
            TlsConnector::from(self.config).connect(name, socket).await.map(Encrypted)
        })
    }
}

pub(super) struct Encrypted<S>(client::TlsStream<S>);

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream for Encrypted<S> {
    fn channel_binding(&self) -> ChannelBinding {
        let certificate = self.0.get_ref().1.peer_certificates().and_then(<[_]>::first);
        // The server has not proved that it has the key of a certificate that rustls cannot parse.
        let proved = certificate.filter(|certificate| ParsedCertificate::try_from(*certificate).is_ok());
        proved.and_then(|der| end_point(der)).map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

/// Hashes a certificate with the hash of its own signature, but not with less than SHA-2 (RFC 5929, section 4.1).
fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    /// The arc 2.16.840.1.101.3.4.2 of the SHA-2 hashes, with the tag and length of an object id below it.
    const SHA_2: &[u8] = &[6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];
    let (_signed, rest) = split_element(split_element(certificate)?.0)?;
    let (algorithm, parameters) = split_element(split_element(rest)?.0)?;
    let bits = match algorithm {
        // RSA: 1.2.840.113549.1.1
        [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, last] => match last {
            4 | 5 | 11 => 256,
            12 => 384,
            13 => 512,
            14 => 224,
            // PSS names its hash first among its parameters.
            10 => match parameters.windows(SHA_2.len() + 1).find_map(|id| id.strip_prefix(SHA_2)) {
                Some([2]) => 384,
                Some([3]) => 512,
                Some([4]) => 224,
                _ => 256,
            },
            _ => return None,
        },
        // ECDSA: 1.2.840.10045.4
        [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, last @ ..] => match last {
            [1] | [3, 2] => 256,
            [3, 1] => 224,
            [3, 3] => 384,
            [3, 4] => 512,
            _ => return None,
        },
        _ => return None,
    };
    Some(match bits {
        224 => Sha224::digest(certificate).to_vec(),
        256 => Sha256::digest(certificate).to_vec(),
        384 => Sha384::digest(certificate).to_vec(),
        _ => Sha512::digest(certificate).to_vec(),
    })
}

/// Returns the content of the first DER element, and what follows it.
fn split_element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let ([_tag, length], rest) = der.split_first_chunk()?;
    if *length < 0x80 {
        return rest.split_at_checked(usize::from(*length));
    }
    let (length, rest) = rest.split_at_checked(usize::from(length & 0x7f))?;
    rest.split_at_checked(length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)))
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Encrypted<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Encrypted<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The last message has said goodbye. PgBouncer takes that of TLS for the end of a request to cancel.
        ready!(self.as_mut().poll_flush(cx))?;
        Pin::new(self.0.get_mut().0).poll_shutdown(cx)
    }
}
