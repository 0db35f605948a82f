//! Decides which revocation lists count, if an authority has several.
//!
//! rustls looks only at the first list that covers a certificate. So the newest list comes first, and each other list
//! that still counts gets a verifier of its own.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::SystemTime};

use actor_wire::input::pem::fields;
use der::{
    Decode, Tag, Tagged,
    asn1::{AnyRef, GeneralizedTime, ObjectIdentifier, UintRef, UtcTime},
};
use webpki::{BorrowedCertRevocationList, RevocationReason};

use crate::{
    CertificateError,
    crypto::rustls::{self, pki_types::CertificateRevocationListDer},
};

const NUMBER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.20");
const DISTRIBUTION_POINT: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.28");
const AUTHORITY_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.35");

const REVOKED: rustls::Error = rustls::Error::InvalidCertificate(rustls::CertificateError::Revoked);

pub(crate) type ListDer = CertificateRevocationListDer<'static>;

/// The verifiers of rustls that together apply all lists. There is only one, unless an authority has several lists that count.
#[derive(Debug)]
pub(crate) struct Verifiers<V: ?Sized> {
    /// Uses the newest list that covers a certificate.
    pub(crate) main: Arc<V>,
    /// For authorities that share a name, as after a change of keys. rustls would check one's list with the other's key.
    other_keys: Vec<Arc<V>>,
    /// One for each list that another list of its authority may hide.
    single_lists: Vec<Arc<V>>,
}

impl<V: ?Sized> Verifiers<V> {
    pub(crate) fn new(
        lists: &[RevocationList],
        build: impl Fn(Vec<ListDer>) -> Result<Arc<V>, CertificateError>,
    ) -> Result<Self, CertificateError> {
        let build = |lists: &[&RevocationList]| build(lists.iter().map(|list| list.der.clone()).collect());
        let lists = in_force(lists, SystemTime::now());
        let mut verifiers = Self { main: build(&lists)?, other_keys: Vec::new(), single_lists: Vec::new() };
        for (place, list) in lists.iter().enumerate() {
            let newer: Vec<_> = lists[..place].iter().filter(|other| other.issuer == list.issuer).collect();
            if newer.is_empty() {
                continue;
            }
            verifiers.single_lists.push(build(&[list])?);
            if newer.iter().all(|other| other.has_other_key(list)) {
                let mut own_first = lists.clone();
                own_first.sort_by_key(|other| other.key_id != list.key_id);
                verifiers.other_keys.push(build(&own_first)?);
            }
        }
        Ok(verifiers)
    }

    /// Verifies a certificate against all lists.
    pub(crate) fn verify<T>(&self, verify: impl Fn(&V) -> Result<T, rustls::Error>) -> Result<T, rustls::Error> {
        if self.single_lists.iter().any(|verifier| verify(verifier).err() == Some(REVOKED)) {
            return Err(REVOKED);
        }
        match verify(&self.main) {
            Err(error) if error != REVOKED => self.other_keys.iter().find_map(|other| verify(other).ok()).ok_or(error),
            verified => verified,
        }
    }
}

/// Returns the lists that no other one has replaced, the newest first.
fn in_force(lists: &[RevocationList], now: SystemTime) -> Vec<&RevocationList> {
    let is_replaced = |list| lists.iter().any(|other| other.issued <= now && other.replaces(list));
    // Reversed, so that the last of several lists of the same age comes first.
    let mut in_force: Vec<_> = lists.iter().rev().filter(|list| !is_replaced(list)).collect();
    in_force.sort_by_key(|list| Reverse((list.issued, list.order())));
    in_force.dedup_by(|one, other| one.der == other.der);
    in_force
}

/// A revocation list, with the fields that rustls does not expose.
#[derive(Debug, Clone)]
pub(crate) struct RevocationList {
    der: ListDer,
    issuer: Vec<u8>,
    key_id: Option<Vec<u8>>,
    /// Set if the list covers only a part of its authority's certificates.
    distribution_point: Option<Vec<u8>>,
    issued: SystemTime,
    /// Big-endian, without leading zeros. Empty if the list has none.
    number: Vec<u8>,
    entries: Entries,
}

/// The serial numbers on a list, each with the reason for its revocation.
type Entries = BTreeMap<Vec<u8>, Option<RevocationReason>>;

impl RevocationList {
    pub(crate) fn new(der: &[u8]) -> Result<Self, CertificateError> {
        let unsupported = |why: String| {
            CertificateError::Unusable(format!(
                "a revocation list is damaged or not supported ({why}); it must be a complete list of version 2, \
                 which `openssl ca` writes if `crlnumber` is set"
            ))
        };
        let entries = Self::entries(der).map_err(|error| unsupported(error.to_string()))?;
        Self::parse(der, entries).map_err(|error| unsupported(error.to_string()))
    }

    fn entries(der: &[u8]) -> Result<Entries, webpki::Error> {
        let mut entries = Entries::new();
        for entry in &BorrowedCertRevocationList::from_der(der)? {
            let entry = entry?;
            entries.insert(entry.serial_number.to_vec(), entry.reason_code);
        }
        Ok(entries)
    }

    /// Reads the structure of RFC 5280, section 5.1.
    fn parse(der: &[u8], entries: Entries) -> der::Result<Self> {
        let malformed = || Err(Tag::Sequence.value_error());
        let [content, ..] = fields(AnyRef::from_der(der)?)?[..] else { return malformed() };
        let [_version, _algorithm, issuer, issued, .., extensions] = fields(content)?[..] else { return malformed() };
        let issued = match issued.tag() {
            Tag::UtcTime => issued.decode_as::<UtcTime>()?.to_unix_duration(),
            _ => issued.decode_as::<GeneralizedTime>()?.to_unix_duration(),
        };
        let mut list = Self {
            der: der.to_vec().into(),
            issuer: issuer.value().to_vec(),
            key_id: None,
            distribution_point: None,
            issued: SystemTime::UNIX_EPOCH + issued,
            number: Vec::new(),
            entries,
        };
        for extension in fields(AnyRef::from_der(extensions.value())?)? {
            let [id, .., value] = fields(extension)?[..] else { return malformed() };
            match id.decode_as() {
                Ok(NUMBER) => list.number = UintRef::from_der(value.value())?.as_bytes().to_vec(),
                Ok(DISTRIBUTION_POINT) => list.distribution_point = Some(value.value().to_vec()),
                Ok(AUTHORITY_KEY) => list.key_id = Some(value.value().to_vec()),
                _ => {}
            }
        }
        Ok(list)
    }

    /// Returns `true` if this list is certainly a later edition of the other. In doubt, both count.
    fn replaces(&self, other: &Self) -> bool {
        let has_same_authority = self.issuer == other.issuer && !self.has_other_key(other);
        let covers_it = self.distribution_point.is_none() || self.distribution_point == other.distribution_point;
        let is_later = self.issued > other.issued || self.order() > other.order();
        let is_earlier = self.issued < other.issued || self.order() < other.order();
        has_same_authority && covers_it && is_later && !is_earlier && self.keeps_revocations_of(other)
    }

    /// Returns `false` if this list leaves out a certificate that the other has revoked. Only a hold can be lifted.
    fn keeps_revocations_of(&self, other: &Self) -> bool {
        let hold = Some(RevocationReason::CertificateHold);
        other.entries.iter().all(|(serial, reason)| *reason == hold || self.entries.contains_key(serial))
    }

    fn has_other_key(&self, other: &Self) -> bool {
        self.key_id.is_some() && other.key_id.is_some() && self.key_id != other.key_id
    }

    /// Compares like the list's number, which may have 20 bytes.
    fn order(&self) -> (usize, &[u8]) {
        (self.number.len(), &self.number)
    }
}
