//! Reasons to refuse a peer's certificate.

/// The reason why a certificate was refused, as reported by the side that checked it.
///
/// TLS tells the other side less: there, `NotYetValid` arrives as [`Expired`](Self::Expired), and `WrongName` and `OfAuthority` as
/// [`BadCertificate`](Self::BadCertificate).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The certificate has expired.
    #[error("the certificate has expired")]
    Expired,
    /// The certificate is not valid yet, or the clock of one side is wrong.
    #[error("the certificate is not valid yet")]
    NotYetValid,
    /// The certificate was not issued by a trusted authority: it comes from another one, or is self-signed.
    #[error("the certificate was issued by an unknown authority")]
    UnknownIssuer,
    /// The certificate does not name the host of the address.
    #[error("the certificate is for another host")]
    WrongName,
    /// The certificate is not valid for this use: a client showed a server certificate, or the other way round.
    #[error("the certificate does not allow this use")]
    WrongUsage,
    /// The issuer has revoked the certificate.
    #[error("the certificate was revoked")]
    Revoked,
    /// The revocation list of the issuer is out of date, so it is unknown whether the certificate was revoked.
    ///
    /// The problem is on the side that reports this. The other side receives [`UnknownIssuer`](Self::UnknownIssuer).
    #[error("the list of revoked certificates is out of date")]
    StaleRevocations,
    /// A certificate is required, and none was shown.
    #[error("a certificate is required")]
    NoCertificate,
    /// The certificate cannot be read, has an invalid signature, or breaks a rule that has no variant of its own.
    #[error("the certificate is not acceptable")]
    BadCertificate,
    /// The two sides have no protocol in common: one of them is not a node, or is a proxy without TLS 1.3.
    #[error(
        "the two sides have no protocol in common; one may be a proxy with only TLS 1.2 (nodes need TLS 1.3) or with \
         an unsupported key, or they use different schemes"
    )]
    NoCommonProtocol,
    /// The certificate is that of an authority, which may only issue others.
    #[error(
        "the certificate is an authority's (CA:TRUE), and a node needs one that is not; with `openssl req -x509`, pass \
         `-addext basicConstraints=critical,CA:FALSE`"
    )]
    OfAuthority,
}
