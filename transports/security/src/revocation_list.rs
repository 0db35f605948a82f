//! A revocation list, with the fields that webpki does not expose (RFC 5280, section 5.1).

use std::{sync::OnceLock, time::Duration};

use actor_wire::input::pem::fields;
use der::{
    Decode, Encode, Tag, Tagged,
    asn1::{AnyRef, BitStringRef, GeneralizedTime, ObjectIdentifier, UintRef, UtcTime},
};
use webpki::{Cert, CertRevocationList, OwnedCertRevocationList, RawPublicKeyEntity};

use crate::{
    CertificateError,
    crypto::{
        provider,
        rustls::pki_types::{SubjectPublicKeyInfoDer, TrustAnchor, UnixTime},
    },
};

const NUMBER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.20");
const AUTHORITY_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.35");

type Key = SubjectPublicKeyInfoDer<'static>;

#[derive(Debug)]
pub(crate) struct RevocationList {
    pub(crate) parsed: CertRevocationList<'static>,
    /// Set if an authority that was trusted when the list was read has signed it. Such a list is not damaged.
    pub(crate) is_from_root: bool,
    key_id: Option<Vec<u8>>,
    /// Since the Unix epoch.
    issued: Duration,
    /// Big-endian, without leading zeros. Empty if the list has none.
    number: Vec<u8>,
    content: Vec<u8>,
    algorithm: Vec<u8>,
    signature: Vec<u8>,
    /// Kept so that the signature is not verified again in each handshake.
    signer: OnceLock<Key>,
}

impl RevocationList {
    pub(crate) fn new(der: &[u8], roots: &[TrustAnchor<'_>]) -> Result<Self, CertificateError> {
        let unsupported = |why: String| {
            CertificateError::Unusable(format!(
                "a revocation list is damaged or not supported ({why}); it must be a complete list of version 2, \
                 which `openssl ca` writes if `crlnumber` is set"
            ))
        };
        let parsed = OwnedCertRevocationList::from_der(der).map_err(|error| unsupported(error.to_string()))?;
        let mut list = Self::parse(der, parsed.into()).map_err(|error| unsupported(error.to_string()))?;
        list.is_from_root = list.is_signed_by_any(roots);
        let names_root = roots.iter().any(|root| root.subject.as_ref() == list.parsed.issuer());
        if names_root && !list.is_from_root {
            tracing::warn!(
                "a revocation list is damaged, or is signed by another key than the authority of its name; \
                 peers may be refused until it is replaced"
            );
        }
        Ok(list)
    }

    fn parse(der: &[u8], parsed: CertRevocationList<'static>) -> der::Result<Self> {
        let malformed = || Err(Tag::Sequence.value_error().into());
        let [content, algorithm, signature] = fields(AnyRef::from_der(der)?)?[..] else { return malformed() };
        let [_version, _algorithm, _issuer, issued, ..] = fields(content)?[..] else { return malformed() };
        let issued = match issued.tag() {
            Tag::UtcTime => issued.decode_as::<UtcTime>()?.to_unix_duration(),
            _ => issued.decode_as::<GeneralizedTime>()?.to_unix_duration(),
        };
        let number = match extension(der, NUMBER) {
            Some(number) => number.decode_as::<UintRef<'_>>()?.as_bytes().to_vec(),
            None => Vec::new(),
        };
        Ok(Self {
            parsed,
            is_from_root: false,
            key_id: authority_key_id(der),
            issued,
            number,
            content: content.to_der()?,
            algorithm: algorithm.value().to_vec(),
            signature: signature.decode_as::<BitStringRef<'_>>()?.raw_bytes().to_vec(),
            signer: OnceLock::new(),
        })
    }

    pub(crate) fn is_signed_by_any(&self, roots: &[TrustAnchor<'_>]) -> bool {
        let named = roots.iter().filter(|root| root.subject.as_ref() == self.parsed.issuer());
        named.filter_map(key_of).any(|key| self.is_signed_by(&key))
    }

    pub(crate) fn is_signed_by(&self, key: &Key) -> bool {
        if let Some(signer) = self.signer.get() {
            return signer == key;
        }
        let Ok(entity) = RawPublicKeyEntity::try_from(key) else { return false };
        for &algorithm in provider().signature_verification_algorithms.all {
            if algorithm.signature_alg_id().as_ref() == self.algorithm
                && entity.verify_signature(algorithm, &self.content, &self.signature).is_ok()
            {
                self.signer.get_or_init(|| key.clone());
                return true;
            }
        }
        false
    }

    /// Returns `true` if the list and the certificate both name the key of their issuer, and the two differ.
    pub(crate) fn names_other_key_than(&self, certificate: &Cert<'_>) -> bool {
        let other = authority_key_id(&certificate.der());
        self.key_id.is_some() && other.is_some() && self.key_id != other
    }

    /// Returns `true` if this list is in force, and is certainly a later edition of the other.
    pub(crate) fn succeeds(&self, other: &Self, now: UnixTime) -> bool {
        let part = self.parsed.issuing_distribution_point();
        let covers_it = part.is_none() || part == other.parsed.issuing_distribution_point();
        let is_later = self.edition() > other.edition() && self.order() >= other.order();
        covers_it && is_later && self.is_in_force(now)
    }

    pub(crate) fn is_in_force(&self, now: UnixTime) -> bool {
        self.issued.as_secs() <= now.as_secs()
    }

    /// Compares by date, and then by number.
    pub(crate) fn edition(&self) -> (Duration, (usize, &[u8])) {
        (self.issued, self.order())
    }

    /// Compares like the list's number, which may have 20 bytes.
    fn order(&self) -> (usize, &[u8]) {
        (self.number.len(), &self.number)
    }
}

/// Returns the public key of an authority, which rustls keeps without its outer tag.
pub(crate) fn key_of(root: &TrustAnchor<'_>) -> Option<Key> {
    let key = AnyRef::new(Tag::Sequence, &root.subject_public_key_info).ok()?;
    Some(key.to_der().ok()?.into())
}

/// Returns `true` if a list of any version has no entries, which would stand between its dates and its extensions.
pub(crate) fn revokes_nothing(list: &[u8]) -> bool {
    let Some(mut parts) = signed_fields(list) else { return false };
    parts.pop_if(|last| last.tag().is_context_specific());
    parts.pop_if(|last| last.value().is_empty());
    parts.last().is_some_and(|last| matches!(last.tag(), Tag::UtcTime | Tag::GeneralizedTime))
}

fn authority_key_id(signed: &[u8]) -> Option<Vec<u8>> {
    let parts = fields(extension(signed, AUTHORITY_KEY)?).ok()?;
    let id = parts.iter().find(|part| part.tag().number().value() == 0)?;
    Some(id.value().to_vec())
}

/// Returns an extension of a list or a certificate. Both have them in their last field.
fn extension(signed: &[u8], wanted: ObjectIdentifier) -> Option<AnyRef<'_>> {
    let extensions = signed_fields(signed)?.pop()?;
    for extension in fields(AnyRef::from_der(extensions.value()).ok()?).ok()? {
        if let [id, .., value] = fields(extension).ok()?[..]
            && id.decode_as() == Ok(wanted)
        {
            return AnyRef::from_der(value.value()).ok();
        }
    }
    None
}

fn signed_fields(signed: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    let parts = fields(AnyRef::from_der(signed).ok()?).ok()?;
    fields(*parts.first()?).ok()
}
