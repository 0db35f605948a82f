//! Bad certificates, over TLS.

use crate::zoo;

zoo::zoo!(transport_tls::TlsTransport::new);
