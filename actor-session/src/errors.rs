//! System errors on the wire (`docs/protocol.md`, section 8): postcard, of bounded length.

use actor_wire::{Postcard, SystemError};

use super::{close::clip, frame::ERROR_LENGTH_MAX};

/// Longest clipped text, in bytes. The error with the most texts has three, and must fit into a frame.
const TEXT_LENGTH_MAX: usize = 2048;
/// Number of calls to keep in the chain of a deadlock, counted from the first.
const CHAIN_LENGTH_MAX: usize = 8;
/// Longest text of one call in that chain, in bytes.
const LINK_LENGTH_MAX: usize = 512;

/// Encodes an error. Its texts are clipped if it would be too long.
pub(crate) fn encode(error: &SystemError) -> Vec<u8> {
    match postcard::to_vec(error) {
        Ok(bytes) if bytes.len() <= ERROR_LENGTH_MAX => bytes,
        // Encoding an error cannot fail.
        _ => postcard::to_vec(&clipped(error.clone())).unwrap_or_default(),
    }
}

/// Decodes an error. Returns `None` if the bytes are not exactly one error.
pub(crate) fn decode(bytes: &[u8]) -> Option<SystemError> {
    match Postcard::take_own(bytes) {
        Ok((error, [])) => Some(error),
        _ => None,
    }
}

/// Shortens the texts of an error, so that it fits into a frame. Its variant and its outcome stay.
fn clipped(mut error: SystemError) -> SystemError {
    use SystemError as E;
    let short = |text: &mut Box<str>| *text = clip(text, TEXT_LENGTH_MAX).into();
    match &mut error {
        E::UnknownActor { actor: text }
        | E::UnknownMethod { method: text }
        | E::Overloaded { what: text }
        | E::Unauthorized { why: text }
        | E::UnknownName { name: text }
        | E::NameTaken { name: text }
        | E::BadLimits { why: text }
        | E::StartFailed { why: text }
        | E::Opaque { text } => short(text),
        E::BadArguments { method, why } | E::Unencodable { method, why } | E::BadReply { method, why } => {
            short(method);
            short(why);
        }
        E::Connect { address: first, why: second }
        | E::WrongType { actor: first, expected: second }
        | E::WrongNode { actor: first, why: second }
        | E::BadAddress { address: first, why: second }
        | E::UnknownConstructor { constructor: first, why: second, .. }
        | E::Storage { actor: first, why: second, .. }
        | E::Service { method: first, why: second, .. } => {
            short(first);
            short(second);
        }
        E::SignatureMismatch { method, ours, theirs } => {
            short(method);
            short(ours);
            short(theirs);
        }
        E::Panicked { method, message } => {
            short(method);
            if let Some(message) = message {
                short(message);
            }
        }
        E::Deadlock { chain } => {
            chain.truncate(CHAIN_LENGTH_MAX);
            for link in chain {
                *link = clip(link, LINK_LENGTH_MAX).into();
            }
        }
        // The other variants have no text, or (`Network`) one that this node wrote itself.
        _ => {}
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_any_length_fits_its_frame_and_stays_the_same_error() {
        let long = || "\u{e9}".repeat(20_000);
        let text = || long().into_boxed_str();
        for error in [
            SystemError::Deadlock { chain: vec![long(); 40] },
            SystemError::SignatureMismatch { method: text(), ours: text(), theirs: text() },
            SystemError::Panicked { method: text(), message: Some(text()) },
            SystemError::Opaque { text: text() },
            SystemError::BadArguments { method: text(), why: text() },
            SystemError::WrongType { actor: text(), expected: text() },
            SystemError::BadLimits { why: text() },
            SystemError::UnknownConstructor {
                constructor: text(),
                node: actor_wire::NodeId::from_bits(1),
                why: text(),
            },
        ] {
            let bytes = encode(&error);
            assert!(bytes.len() <= ERROR_LENGTH_MAX, "{}", bytes.len());
            let decoded = decode(&bytes).unwrap();
            assert_eq!(std::mem::discriminant(&decoded), std::mem::discriminant(&error));
            assert_eq!(decoded.outcome(), error.outcome());
        }
    }

    #[test]
    fn an_error_that_fits_is_not_clipped() {
        let error = SystemError::Opaque { text: "e".repeat(ERROR_LENGTH_MAX - 3).into() };
        let bytes = encode(&error);
        assert_eq!((bytes.len(), decode(&bytes)), (ERROR_LENGTH_MAX, Some(error)));
    }

    #[test]
    fn bytes_that_are_no_error_are_refused() {
        assert_eq!(decode(&[]), None);
        assert_eq!(decode(&[0xff; 20]), None);
        let mut trailing = encode(&SystemError::ShuttingDown);
        trailing.push(0);
        assert_eq!(decode(&trailing), None);
    }

    /// `docs/protocol.md`, section 8.
    #[test]
    fn the_codes_of_system_errors_stay_what_they_are() {
        let network = actor_wire::NetworkError::new(actor_wire::NodeId::from_bits(1), "reset");
        for (error, code) in [
            (SystemError::UnknownActor { actor: "".into() }, 0),
            (SystemError::ShuttingDown, 6),
            (SystemError::MessageTooLarge { length: 1, limit: 0 }, 9),
            (SystemError::BadAddress { address: "".into(), why: "".into() }, 17),
            (SystemError::Network(network), 21),
            (SystemError::Opaque { text: "".into() }, 25),
            (SystemError::Cancelled, 26),
            (
                SystemError::UnknownConstructor {
                    constructor: "".into(),
                    node: actor_wire::NodeId::from_bits(1),
                    why: "".into(),
                },
                27,
            ),
            (SystemError::StartFailed { why: "".into() }, 28),
            (SystemError::Storage { actor: "".into(), why: "".into(), outcome: actor_wire::Outcome::Unknown }, 29),
            (SystemError::Service { method: "".into(), why: "".into(), outcome: actor_wire::Outcome::Unknown }, 30),
        ] {
            assert_eq!(encode(&error).first(), Some(&code), "{error:?}");
        }
    }
}
