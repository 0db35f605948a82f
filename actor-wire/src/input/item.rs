//! One certificate, key or revocation list, recognized by its structure.

use base64::{
    Engine, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use der::{Decode, Reader, SliceReader, Tag, Tagged, asn1::AnyRef};

/// As lenient as the decoder of rustls.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

const PKCS_7: Kind = Kind::Unsupported("PKCS #7 (convert it with `openssl pkcs7 -print_certs`)");
const PKCS_12: Kind = Kind::Unsupported("PKCS #12 (convert it with `openssl pkcs12 -nodes`)");
const WITH_TRUST: Kind = Kind::Unsupported("a TRUSTED CERTIFICATE with trust settings, which are not supported");
const REQUEST: Kind = Kind::Other("a certificate request");

pub(super) const STILL_ENCODED: &str =
    "base64 without a BEGIN line, as `kubectl` prints a secret; decode it with `base64 -d`";

/// The reason why a file is refused. No variant can hold a part of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum PemError {
    #[error("expected {wanted}, found {found}")]
    Missing { wanted: &'static str, found: &'static str },
    #[error("the block that begins in line {line} is truncated: it has no matching END line")]
    NoEnd { line: usize },
    #[error("line {line} is part of a block whose BEGIN line is missing or damaged")]
    NoBegin { line: usize },
    #[error("it has {STILL_ENCODED}")]
    StillEncoded,
    #[error("the block that begins in line {line} is damaged")]
    Damaged { line: usize },
    #[error("it has DER that is truncated or damaged")]
    DamagedDer,
    #[error("the key is encrypted; remove its password with `openssl pkey`")]
    Encrypted,
    #[error("the key is not in the format PKCS #1, PKCS #8 or SEC1")]
    KeyFormat,
    #[error("it has PKCS #7 that may hold revocation lists; convert it with `openssl pkcs7 -print_certs`")]
    WrappedLists,
}

pub(super) struct Item {
    pub(super) kind: Kind,
    /// May be empty for the kinds that are never used.
    pub(super) der: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Certificate,
    RevocationList,
    PrivateKey,
    EncryptedKey,
    /// A format that may hold certificates, and is skipped with a warning.
    Unsupported(&'static str),
    /// PKCS #7 that may hold revocation lists, which must not be skipped.
    WrappedLists,
    /// A block with text before its BEGIN marker, or a marker without a block.
    Disabled {
        line: usize,
    },
    Other(&'static str),
}

impl Item {
    /// Decodes the text between the two markers of a block. Returns `None` if it is damaged.
    pub(super) fn from_block(label: &str, body: &str) -> Option<Self> {
        let kind = match label {
            "ENCRYPTED PRIVATE KEY" => Kind::EncryptedKey,
            _ if label.ends_with("PRIVATE KEY") && body.contains("Proc-Type:") => Kind::EncryptedKey,
            "CERTIFICATE" | "X509 CERTIFICATE" | "X.509 CERTIFICATE" | "X509 CRL" | "CRL" | "PRIVATE KEY"
            | "RSA PRIVATE KEY" | "EC PRIVATE KEY" => return Self::from_der(decode(body)?),
            // Settings behind the certificate may forbid its use.
            "TRUSTED CERTIFICATE" => {
                let der = decode(body)?;
                let certificate = SliceReader::new(&der).ok()?.tlv_bytes().ok()?;
                if certificate == der {
                    return Self::from_der(der);
                }
                WITH_TRUST
            }
            "PKCS7" | "CMS" => Kind::of_pkcs_7(&decode(body)?),
            "OPENSSH PRIVATE KEY" => Kind::Other("a key in the format of OpenSSH"),
            "PUBLIC KEY" | "RSA PUBLIC KEY" => Kind::Other("a public key"),
            "CERTIFICATE REQUEST" | "NEW CERTIFICATE REQUEST" => REQUEST,
            _ => Kind::Other("PEM of another kind"),
        };
        Some(Self { kind, der: Vec::new() })
    }

    /// Returns `None` unless the bytes are exactly one value of a known structure.
    pub(super) fn from_der(der: Vec<u8>) -> Option<Self> {
        let value = AnyRef::from_der(&der).ok()?;
        let parts = fields(value).ok()?;
        let first = *parts.first()?;
        let tags: Vec<Tag> = parts.iter().map(Tagged::tag).collect();
        let kind = match tags[..] {
            [Tag::Sequence, Tag::Sequence, Tag::BitString] => Kind::of_signed(first)?,
            [Tag::Sequence, Tag::OctetString] => Kind::EncryptedKey,
            // The first field is a version, which is 0 or 1 for keys.
            [Tag::Integer, ..] if matches!(first.value(), [3]) => PKCS_12,
            [Tag::Integer, ..] => Kind::PrivateKey,
            [Tag::ObjectIdentifier, _] => Kind::of_pkcs_7(&der),
            _ => return None,
        };
        Some(Self { kind, der })
    }
}

impl Kind {
    /// A list has its dates among its own fields. A certificate has them one level further down (RFC 5280).
    fn of_signed(content: AnyRef<'_>) -> Option<Self> {
        let parts = fields(content).ok()?;
        let tags: Vec<Tag> = parts.iter().map(Tagged::tag).collect();
        Some(match tags[..] {
            _ if tags.contains(&Tag::UtcTime) || tags.contains(&Tag::GeneralizedTime) => Self::RevocationList,
            [Tag::Integer, Tag::Sequence, Tag::Sequence] | [Tag::Integer, Tag::Sequence, Tag::Sequence, _] => REQUEST,
            _ => Self::Certificate,
        })
    }

    fn of_pkcs_7(der: &[u8]) -> Self {
        if has_lists(der) == Some(false) { PKCS_7 } else { Self::WrappedLists }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Certificate => "a certificate",
            Self::RevocationList => "a revocation list",
            Self::PrivateKey => "a private key",
            Self::EncryptedKey => "an encrypted private key",
            Self::WrappedLists => "PKCS #7 with revocation lists",
            Self::Disabled { .. } => "a marker that is commented out or stands alone",
            Self::Unsupported(name) | Self::Other(name) => name,
        }
    }
}

fn decode(body: &str) -> Option<Vec<u8>> {
    let body: Vec<u8> = body.bytes().filter(|byte| byte.is_ascii() && !byte.is_ascii_whitespace()).collect();
    BASE64.decode(body).ok()
}

/// Looks at the field `crls` of PKCS #7, which has the tag 1 (RFC 2315, section 9.1).
fn has_lists(pkcs_7: &[u8]) -> Option<bool> {
    let content = fields(AnyRef::from_der(pkcs_7).ok()?).ok()?.pop()?;
    let parts = fields(AnyRef::from_der(content.value()).ok()?).ok()?;
    Some(parts.iter().any(|part| part.tag().number().value() == 1 && !part.value().is_empty()))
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
