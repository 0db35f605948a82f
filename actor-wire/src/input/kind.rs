//! Tells certificates, keys and revocation lists apart by their structure.
//!
//! DER has no label, and a key with a wrong one must not be sent to peers as a certificate.

use der::{Decode, Reader, Tag, Tagged, asn1::AnyRef};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Certificate,
    RevocationList,
    Request,
    PrivateKey,
    PublicKey,
}

impl Kind {
    /// Returns `None` unless the bytes are exactly one value of a known structure.
    pub(super) fn of(der: &[u8]) -> Option<Self> {
        let parts = fields(AnyRef::from_der(der).ok()?).ok()?;
        match tags(&parts)[..] {
            [Tag::Sequence, Tag::Sequence, Tag::BitString] => Self::of_signed(parts[0]),
            [Tag::Sequence, Tag::BitString] => Some(Self::PublicKey),
            // The first field is a version, which is 3 for PKCS #12.
            [Tag::Integer, ..] if matches!(parts[0].value(), [0 | 1]) => Some(Self::PrivateKey),
            _ => None,
        }
    }

    /// A list has its dates among its own fields. A certificate has them one level further down (RFC 5280).
    fn of_signed(content: AnyRef<'_>) -> Option<Self> {
        let tags = tags(&fields(content).ok()?);
        Some(match tags[..] {
            _ if tags.contains(&Tag::UtcTime) || tags.contains(&Tag::GeneralizedTime) => Self::RevocationList,
            [Tag::Integer, Tag::Sequence, Tag::Sequence] | [Tag::Integer, Tag::Sequence, Tag::Sequence, _] => {
                Self::Request
            }
            _ => Self::Certificate,
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Certificate => "a certificate",
            Self::RevocationList => "a revocation list",
            Self::Request => "a certificate request",
            Self::PrivateKey => "a private key",
            Self::PublicKey => "a public key",
        }
    }
}

fn tags(fields: &[AnyRef<'_>]) -> Vec<Tag> {
    fields.iter().map(Tagged::tag).collect()
}

/// Returns the fields of a sequence.
///
/// # Errors
/// If the value is not a sequence.
pub fn fields(sequence: AnyRef<'_>) -> der::Result<Vec<AnyRef<'_>>> {
    sequence.sequence(|reader| {
        let mut fields = Vec::new();
        while !reader.is_finished() {
            fields.push(reader.decode()?);
        }
        Ok(fields)
    })
}
