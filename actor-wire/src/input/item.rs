//! One certificate, key or revocation list, recognized by its structure.

use base64::{
    Engine, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use der::{Decode, Reader, Tag, Tagged, asn1::AnyRef};

/// As lenient as the decoder of rustls.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

const PKCS_7: Kind = Kind::Container("PKCS #7 (convert it with `openssl pkcs7 -print_certs`)");
const PKCS_12: Kind = Kind::Container("PKCS #12 (convert it with `openssl pkcs12 -nodes`)");
const WITH_TRUST: Kind = Kind::Container("a TRUSTED CERTIFICATE with trust settings (convert it with `openssl x509`)");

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
    #[error("the block that begins in line {line} is damaged")]
    Damaged { line: usize },
    #[error("it has DER that is truncated or damaged")]
    DamagedDer,
    #[error("the key is encrypted; remove its password with `openssl pkey`")]
    Encrypted,
    #[error("the key is not in the format PKCS #1, PKCS #8 or SEC1")]
    KeyFormat,
    #[error("it contains {0}")]
    Container(&'static str),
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
    /// An unsupported format that may hold certificates or lists, and so must not be skipped.
    Container(&'static str),
    Other(&'static str),
}

impl Item {
    /// Decodes the text between the two markers of a block. Returns `None` if it is damaged.
    pub(super) fn from_block(label: &str, body: &str) -> Option<Self> {
        let kind = match label {
            "ENCRYPTED PRIVATE KEY" => Kind::EncryptedKey,
            _ if label.ends_with("PRIVATE KEY") && body.contains("Proc-Type:") => Kind::EncryptedKey,
            "CERTIFICATE" | "X509 CERTIFICATE" | "X.509 CERTIFICATE" | "X509 CRL" | "CRL" | "PRIVATE KEY"
            | "RSA PRIVATE KEY" | "EC PRIVATE KEY" => return Self::from_base64(body),
            // Settings behind the certificate may forbid its use.
            "TRUSTED CERTIFICATE" => match Self::from_base64(body) {
                Some(item) => return Some(item),
                None => WITH_TRUST,
            },
            "PKCS7" | "CMS" => PKCS_7,
            "OPENSSH PRIVATE KEY" => Kind::Other("a key in the format of OpenSSH"),
            "PUBLIC KEY" | "RSA PUBLIC KEY" => Kind::Other("a public key"),
            "CERTIFICATE REQUEST" | "NEW CERTIFICATE REQUEST" => Kind::Other("a certificate request"),
            _ => Kind::Other("PEM of another kind"),
        };
        Some(Self { kind, der: Vec::new() })
    }

    fn from_base64(body: &str) -> Option<Self> {
        // JSON and env files escape their line breaks.
        let body = body.replace("\\n", "").replace("\\r", "");
        let body: String = body.split_whitespace().collect();
        Self::from_der(BASE64.decode(body).ok()?)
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
            [Tag::ObjectIdentifier, _] => PKCS_7,
            _ => return None,
        };
        Some(Self { kind, der })
    }
}

impl Kind {
    /// A list has its dates among its own fields. A certificate has them one level further down (RFC 5280).
    fn of_signed(content: AnyRef<'_>) -> Option<Self> {
        let parts = fields(content).ok()?;
        let has_date = parts.iter().any(|part| matches!(part.tag(), Tag::UtcTime | Tag::GeneralizedTime));
        Some(if has_date { Self::RevocationList } else { Self::Certificate })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Certificate => "a certificate",
            Self::RevocationList => "a revocation list",
            Self::PrivateKey => "a private key",
            Self::EncryptedKey => "an encrypted private key",
            Self::Container(name) | Self::Other(name) => name,
        }
    }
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
