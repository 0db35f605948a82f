//! Bad certificates, over QUIC.

use crate::zoo;

zoo::zoo!(transport_quic::QuicTransport::new);
