//! Bad certificates, over WebSocket.

use crate::zoo;

zoo::zoo!(transport_websocket::WebSocketTransport::secure);
