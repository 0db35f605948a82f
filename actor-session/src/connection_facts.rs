//! What a hello says about its connection, in extensions (`docs/protocol.md`, section 3).

use crate::{
    loopback::LoopbackPorts,
    wire::{Malformed, Put, Reader},
};

const EXTENSION_LOOPBACK: u64 = 5;
const EXTENSION_CHECKSUM: u64 = 6;
const EXTENSION_TOKEN: u64 = 7;
const EXTENSION_USER: u64 = 9;

/// Random bits by which one side of a session can later prove that it has lost that session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionToken {
    /// Names the session.
    pub tag: u64,
    /// Shown again only once the session is lost.
    pub secret: [u8; 16],
}

/// What a hello says about its connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConnectionFacts {
    /// Set for a TCP connection between two loopback addresses.
    pub loopback: Option<LoopbackPorts>,
    /// `true` if bits may change in the sender's transport. Both sides then use checksums.
    pub needs_checksum: bool,
    /// The sender's token for the session that begins.
    pub token: Option<SessionToken>,
    /// For an acceptor: a hash of the user that it gives to the connection, or 0 if there is none.
    pub user: Option<u64>,
}

impl ConnectionFacts {
    /// Reads an extension of the hello. Skips one with an unknown tag.
    pub(crate) fn read(&mut self, tag: u64, value: &mut Reader<'_>) -> Result<(), Malformed> {
        match tag {
            EXTENSION_LOOPBACK if self.loopback.is_none() => self.loopback = Some(LoopbackPorts::read(value)?),
            EXTENSION_CHECKSUM if !self.needs_checksum => self.needs_checksum = true,
            EXTENSION_TOKEN if self.token.is_none() => self.token = Some(SessionToken::read(value)?),
            EXTENSION_USER if self.user.is_none() => self.user = Some(value.u64("user")?),
            EXTENSION_LOOPBACK | EXTENSION_CHECKSUM | EXTENSION_TOKEN | EXTENSION_USER => {
                return Err(Malformed("repeated extension"));
            }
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
            out.put_varint(EXTENSION_TOKEN);
            out.put_bytes(&token.to_bytes());
        }
        if let Some(user) = self.user {
            out.put_varint(EXTENSION_USER);
            out.put_bytes(&user.to_le_bytes());
        }
    }
}

impl SessionToken {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { tag: reader.u64("token")?, secret: reader.array("token")? })
    }

    pub(crate) fn to_bytes(self) -> Vec<u8> {
        [&self.tag.to_le_bytes()[..], &self.secret].concat()
    }
}
