//! One frame's body.

use actor_node::protocol::Frame;

/// Checks that a parsed frame is written back as the same bytes: each frame has exactly one encoding.
pub fn frame(data: &[u8]) {
    if let Ok(frame) = Frame::parse(data) {
        let mut again = Vec::new();
        frame.encode(&mut again);
        assert_eq!(again, data, "{frame:?}");
    }
}
