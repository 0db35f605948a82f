//! The header `Idempotency-Key`, with which a repeated request takes effect once.

use actor_core::{OnceId, OnceKey, Repeat};
use axum::http::HeaderMap;
use tonic::Code;

use crate::catalog::failure::Failure;

const LENGTH_MAX: usize = 255;
/// Four short words are no generated id. Less than one in a billion of those is shorter than this.
const CLIENT_LENGTH_MIN: usize = 20;
/// The owner of the keys of all clients without a user. Entities store hashes of it.
const ANONYMOUS: &str = "token ";

/// Why a key that is not [unique](Idempotency::is_unique) is refused.
pub(crate) const NEEDS_USER: &str = "this `Idempotency-Key` needs a user, because all clients would share it; send a random UUID of \
     version 4 or 7, with hyphens, or let the server set `user` in `Gateway::admit` or in an interceptor";

/// The key of a request, before it is known whose it is.
pub(crate) enum Idempotency {
    Key(Box<str>),
    /// The generated client numbers its calls, and names the oldest one that it still waits for. So an entity keeps about
    /// one result for each client.
    Numbered {
        client: Box<str>,
        number: u64,
        oldest: u64,
    },
}

impl Idempotency {
    /// Reads the key of a request, if it has one. With `Idempotency-Oldest`, the key has the form `client.number`.
    pub(crate) fn read(headers: &HeaderMap) -> Result<Option<Self>, Failure> {
        let invalid = |why| Failure::new(Code::InvalidArgument, format_args!("`Idempotency-Key` {why}"));
        let mut keys = headers.get_all("idempotency-key").iter();
        let Some(key) = keys.next() else { return Ok(None) };
        let key = key.to_str().map_err(|_| invalid("is not printable ASCII"))?;
        // The standard's draft has quotes, and most clients send none.
        let key = key.strip_circumfix('"', '"').unwrap_or(key);
        if keys.next().is_some() || key.is_empty() || key.len() > LENGTH_MAX {
            return Err(invalid("has to occur once, with 1 to 255 characters"));
        }
        let Some(oldest) = headers.get("idempotency-oldest") else { return Ok(Some(Self::Key(key.into()))) };
        let numbered = key.rsplit_once('.').and_then(|(client, number)| {
            let number: u64 = number.parse().ok()?;
            let oldest: u64 = oldest.to_str().ok()?.parse().ok()?;
            if oldest > number {
                return None;
            }
            Some(Self::Numbered { client: client.into(), number, oldest })
        });
        numbered.map(Some).ok_or_else(|| invalid("has to end with a number that is not below `Idempotency-Oldest`"))
    }

    /// Returns the call's key, combined with its owner, so that equal keys of two users are different calls.
    pub(crate) fn of_user(&self, user: Option<&str>) -> Repeat {
        let owner = user.map_or_else(|| ANONYMOUS.into(), |user| format!("user {user}"));
        match self {
            Self::Key(key) => Repeat::Key(OnceKey::scoped(&owner, key)),
            Self::Numbered { client, number, oldest } => Repeat::Id(OnceId {
                caller: OnceKey::scoped(&owner, client).to_bits(),
                number: *number,
                oldest: *oldest,
            }),
        }
    }

    /// Returns `true` if the key is random, so that no other client has it.
    pub(crate) fn is_unique(&self) -> bool {
        match self {
            Self::Key(key) => is_random_uuid(key),
            Self::Numbered { client, .. } => is_generated_client(client) || is_random_uuid(client),
        }
    }
}

/// Returns the name under which an entity counts the keys of all clients without a user.
pub(crate) fn anonymous_owner() -> String {
    OnceKey::scoped(ANONYMOUS, OnceId::OWNER).to_bits().to_string()
}

/// Returns `true` for a UUID of version 4 or 7, with hyphens. Without them, a hash of a chosen key could pass for one.
fn is_random_uuid(text: &str) -> bool {
    let is_at_its_place = |(place, byte): (usize, u8)| match place {
        8 | 13 | 18 | 23 => byte == b'-',
        14 => matches!(byte, b'4' | b'7'),
        19 => matches!(byte.to_ascii_lowercase(), b'8' | b'9' | b'a' | b'b'),
        _ => byte.is_ascii_hexdigit(),
    };
    text.len() == 36 && text.bytes().enumerate().all(is_at_its_place)
}

/// Returns `true` for the id of a generated client: four random numbers of 32 bits in base 36, with hyphens.
fn is_generated_client(text: &str) -> bool {
    let is_number = |part| u32::from_str_radix(part, 36).is_ok();
    text.len() >= CLIENT_LENGTH_MIN && text.split('-').count() == 4 && text.split('-').all(is_number)
}
