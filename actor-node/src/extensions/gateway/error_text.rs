//! The errors of the system, as the clients of a gateway read them.

use actor_core::{EncodeBuffer, SystemError};

use crate::message::{
    passing::{Audience, noting_for},
    payload::Payload,
};

/// Returns the text of an error as a guest would see it, without the addresses of backends and stores.
#[must_use]
pub fn text_for_stranger(error: &SystemError) -> String {
    // An error leaves them out only while it is encoded.
    let mut encoded = EncodeBuffer::new();
    let written = noting_for(Audience::Stranger, &mut None, || error.write(&mut encoded));
    match written.and_then(|()| SystemError::read(&encoded.into_bytes())) {
        Ok(shown) => shown.to_string(),
        Err(_) => error.variant_name().into(),
    }
}
