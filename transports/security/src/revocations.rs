//! Checks a peer's certificates against all revocation lists.
//!
//! rustls looks only at the first list with the issuer's name, even if another key has signed it. So it gets no lists.

use std::{cmp::Reverse, iter::once};

use webpki::{
    Cert, EndEntityCert, Error, ExpirationPolicy, KeyUsage, RevocationOptionsBuilder, RevocationReason,
    UnknownStatusPolicy, VerifiedPath,
};

use crate::{
    Trust,
    crypto::{
        provider,
        rustls::{
            CertificateError,
            pki_types::{CertificateDer, UnixTime},
        },
    },
    revocation_list::{RevocationList, key_of},
};

/// Checks that a chain, which rustls has accepted, leads to an authority without a revoked certificate on the way.
pub(crate) fn check(
    trust: &Trust,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    usage: KeyUsage,
    now: UnixTime,
) -> Result<(), CertificateError> {
    if trust.revoked.is_empty() {
        return Ok(());
    }
    let certificate = EndEntityCert::try_from(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let algorithms = provider().signature_verification_algorithms.all;
    let check = |path: &VerifiedPath<'_>| check_path(trust, path, usage, now);
    match certificate.verify_for_usage(algorithms, &trust.roots.roots, intermediates, now, usage, None, Some(&check)) {
        Ok(_) => Ok(()),
        Err(Error::CertRevoked) => Err(CertificateError::Revoked),
        Err(Error::CrlExpired { time, next_update }) => {
            Err(CertificateError::ExpiredRevocationListContext { time, next_update })
        }
        Err(_) => Err(CertificateError::BadSignature),
    }
}

fn check_path(trust: &Trust, path: &VerifiedPath<'_>, usage: KeyUsage, now: UnixTime) -> Result<(), Error> {
    let mut issuer_key = key_of(path.anchor()).ok_or(Error::BadDer)?;
    check_anchor(trust, &issuer_key, now)?;
    let mut applied = Vec::new();
    let peer: &Cert<'_> = path.end_entity();
    for certificate in path.intermediate_certificates().rev().chain(once(peer)) {
        let named = lists_for(trust, certificate);
        let (own, others): (Vec<_>, Vec<_>) = named.partition(|list| list.is_signed_by(&issuer_key));
        check_certificate(certificate, &own, &others, now)?;
        // An authority that has changed its key may list the certificates of its old key under the new one.
        if own.is_empty() {
            check_with_roots(trust, certificate, now)?;
        }
        applied.extend(own);
        issuer_key = certificate.subject_public_key_info();
    }
    if trust.enforces_dates { check_dates(path, applied, usage, now) } else { Ok(()) }
}

/// Checks the authority with this key, and those above it. A path ends at any trusted authority, even an intermediate one.
fn check_anchor(trust: &Trust, key: &[u8], now: UnixTime) -> Result<(), Error> {
    let mut unchecked: Vec<_> = trust.authorities.iter().filter_map(|der| EndEntityCert::try_from(der).ok()).collect();
    let mut next = unchecked.iter().position(|authority| authority.subject_public_key_info().as_ref() == key);
    while let Some(place) = next {
        let authority = unchecked.remove(place);
        if authority.issuer() == authority.subject() {
            break;
        }
        check_with_roots(trust, &authority, now)?;
        next = unchecked.iter().position(|above| above.subject() == authority.issuer());
    }
    Ok(())
}

/// Checks a certificate against the lists of all trusted authorities that have its issuer's name.
fn check_with_roots(trust: &Trust, certificate: &Cert<'_>, now: UnixTime) -> Result<(), Error> {
    let lists: Vec<_> =
        lists_for(trust, certificate).filter(|list| list.is_signed_by_any(&trust.roots.roots)).collect();
    check_certificate(certificate, &lists, &[], now)
}

/// Returns the lists that have the name of the certificate's issuer.
fn lists_for<'a>(trust: &'a Trust, certificate: &Cert<'_>) -> impl Iterator<Item = &'a RevocationList> {
    let lists = trust.revoked.iter().map(|list| &**list);
    lists.filter(|list| list.parsed.issuer() == certificate.issuer())
}

/// The certificate's issuer has signed the lists in `own`. The `others` only have its name.
fn check_certificate(
    certificate: &Cert<'_>,
    own: &[&RevocationList],
    others: &[&RevocationList],
    now: UnixTime,
) -> Result<(), Error> {
    let has_successor = |list| own.iter().any(|newer| newer.succeeds(list, now));
    for list in own {
        let Some(entry) = list.parsed.find_serial(certificate.serial())? else { continue };
        let is_lifted = entry.reason_code == Some(RevocationReason::CertificateHold) && has_successor(list);
        if !is_lifted {
            return Err(Error::CertRevoked);
        }
    }
    // A list that no known key has signed may be the issuer's own, with damage in any field.
    for list in others.iter().filter(|list| !list.is_from_root) {
        let is_listed = list.parsed.find_serial(certificate.serial())?.is_some();
        let is_dispensable = list.names_other_key_than(certificate) || has_successor(list);
        if is_listed || !is_dispensable {
            return Err(Error::InvalidCrlSignatureForPublicKey);
        }
    }
    Ok(())
}

/// Checks that the newest list for each certificate has not expired. webpki knows which lists cover a certificate.
fn check_dates(
    path: &VerifiedPath<'_>,
    mut lists: Vec<&RevocationList>,
    usage: KeyUsage,
    now: UnixTime,
) -> Result<(), Error> {
    lists.sort_by_key(|list| Reverse((list.is_in_force(now), list.edition())));
    let lists: Vec<_> = lists.iter().map(|list| &list.parsed).collect();
    let Ok(options) = RevocationOptionsBuilder::new(&lists) else { return Ok(()) };
    let options = options.with_status_policy(UnknownStatusPolicy::Allow);
    let options = options.with_expiration_policy(ExpirationPolicy::Enforce).build();
    let algorithms = provider().signature_verification_algorithms.all;
    let roots = [path.anchor().clone()];
    let intermediates: Vec<_> = path.intermediate_certificates().map(Cert::der).collect();
    path.end_entity().verify_for_usage(algorithms, &roots, &intermediates, now, usage, Some(options), None)?;
    Ok(())
}
