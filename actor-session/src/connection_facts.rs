//! What a hello says about its connection, in extensions that earlier releases skip (`docs/protocol.md`, section 3).

use crate::{
    loopback::LoopbackPorts,
    wire::{Malformed, Put, Reader},
};

const EXTENSION_LOOPBACK: u64 = 5;
const EXTENSION_CHECKSUM: u64 = 6;
const EXTENSION_TOKENS: u64 = 7;

/// Random bits by which one side of a session can later prove that it was that side.
pub type SessionToken = [u8; 16];

/// Maximum number of lost sessions that a hello names.
pub const LOST_TOKENS_MAX: usize = 16;

/// What a hello says about its connection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConnectionFacts {
    /// Set for a TCP connection between two loopback addresses.
    pub loopback: Option<LoopbackPorts>,
    /// `true` if bits may change in the sender's transport. Both sides then use checksums.
    pub needs_checksum: bool,
    /// The sender's token for the session that begins.
    pub token: Option<SessionToken>,
    /// The sender's tokens for sessions that it has lost. Sent only together with `token`.
    pub lost_tokens: Vec<SessionToken>,
}

impl ConnectionFacts {
    /// Reads an extension of the hello. Skips one with an unknown tag.
    pub(crate) fn read(&mut self, tag: u64, value: &mut Reader<'_>) -> Result<(), Malformed> {
        match tag {
            EXTENSION_LOOPBACK if self.loopback.is_none() => self.loopback = Some(LoopbackPorts::read(value)?),
            EXTENSION_CHECKSUM if !self.needs_checksum => self.needs_checksum = true,
            EXTENSION_TOKENS if self.token.is_none() => {
                self.token = Some(value.array("token")?);
                while value.end().is_err() && self.lost_tokens.len() < LOST_TOKENS_MAX {
                    self.lost_tokens.push(value.array("token")?);
                }
            }
            EXTENSION_LOOPBACK | EXTENSION_CHECKSUM | EXTENSION_TOKENS => return Err(Malformed("repeated extension")),
            _ => _ = value.rest(),
        }
        Ok(())
    }

    pub(crate) fn put(&self, out: &mut impl Put) {
        if let Some(ports) = self.loopback {
            out.put_varint(EXTENSION_LOOPBACK);
            ports.put(out);
        }
        if self.needs_checksum {
            out.put_varint(EXTENSION_CHECKSUM);
            out.put_bytes(&[]);
        }
        if let Some(token) = self.token {
            let lost = self.lost_tokens.get(..LOST_TOKENS_MAX).unwrap_or(&self.lost_tokens);
            out.put_varint(EXTENSION_TOKENS);
            out.put_bytes(&[&token, lost.as_flattened()].concat());
        }
    }
}
