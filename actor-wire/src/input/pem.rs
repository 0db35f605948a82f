//! The reader of certificates, private keys and revocation lists, in PEM or DER.
//!
//! The reader of rustls skips what it does not recognize, and its errors quote the file. So its errors are dropped, and
//! its results are counted against the file's markers.

use rustls_pki_types::{
    CertificateDer, CertificateRevocationListDer, PrivateKeyDer,
    pem::{PemObject, SectionKind},
};

use super::{encoding::decode_lossy, kind::Kind};
pub use super::{key::unusable_key, kind::fields};

/// How the labels begin of all blocks that may hold a certificate or a revocation list.
const LABELS: [&str; 7] = ["CERTIFICATE", "TRUSTED CERTIFICATE", "X509", "X.509", "CRL", "PKCS", "CMS"];

/// What a certificate or a list has in place of a marker: in DER, the start of a name, and in base64, an encoded marker.
const OTHER_MARKERS: [&str; 2] = ["\x06\x03\x55", "LS0tLS1CRUdJ"];

const OTHER_FORMAT: &str = "something that cannot be read as PEM, or as one item in DER; it may be \
    base64 without BEGIN and END markers, as `kubectl` prints a secret (decode it with `base64 -d`), \
    PKCS #12 (convert it with `openssl pkcs12 -nodes -in FILE`), \
    an encrypted key (remove its password with `openssl pkey -in FILE`), \
    PKCS #7 (convert it with `openssl pkcs7 -inform DER -print_certs -in FILE`), \
    a Java keystore (make it PKCS #12 with `keytool -importkeystore -srckeystore FILE -destkeystore new.p12`), \
    or DER that is truncated, joined or followed by a line break \
    (convert each part with `openssl x509`, `crl` or `pkey`, and join the PEM)";

const BLOCK_CAUSES: &str = "be truncated or damaged (copy it again), be commented out (delete it), \
    stand in quotes or have `\\n` or spaces in place of line breaks (give its BEGIN and END markers lines of their own), \
    be in another encoding than the start of the file (save all as UTF-8)";

/// The reason why a file is refused. No variant can hold a part of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum PemError {
    #[error("expected {wanted}, found {found}")]
    Missing { wanted: &'static str, found: &'static str },
    #[error("it has {OTHER_FORMAT}")]
    OtherFormat,
    #[error(
        "only {read} of {marked} blocks with certificates or revocation lists can be read; a block may {BLOCK_CAUSES}, \
         be PKCS #7 (convert it with `openssl pkcs7 -print_certs -in FILE`), \
         or have another label, such as TRUSTED CERTIFICATE (convert it with `openssl x509 -in FILE`); \
         a comment that has the words of a marker counts as a block (delete it)"
    )]
    Skipped { read: usize, marked: usize },
    #[error(
        "the key's block may be encrypted (remove its password with `openssl pkey -in FILE`), {BLOCK_CAUSES}, \
         or be in another format than PKCS #1, PKCS #8 or SEC1, such as that of OpenSSH"
    )]
    SkippedKey,
}

/// Returns all certificates of a file, in its order. The file may also contain keys and lists.
///
/// # Errors
/// If there is none, or a certificate or a list cannot be read.
pub fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    Ok(all(file, Kind::Certificate)?.into_iter().map(CertificateDer::from).collect())
}

/// Returns all revocation lists of a file.
///
/// # Errors
/// If there is none, or a certificate or a list cannot be read.
pub fn revocation_lists(file: &[u8]) -> Result<Vec<CertificateRevocationListDer<'static>>, PemError> {
    Ok(all(file, Kind::RevocationList)?.into_iter().map(CertificateRevocationListDer::from).collect())
}

/// Returns the first private key of a file that can be read.
///
/// # Errors
/// If there is none, or a certificate or a list in the same file cannot be read.
pub fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    match all(file, Kind::PrivateKey) {
        Ok(mut keys) => PrivateKeyDer::try_from(keys.swap_remove(0)).map_err(|_| PemError::SkippedKey),
        Err(PemError::Missing { .. }) if marker_text(file).contains("PRIVATE KEY") => Err(PemError::SkippedKey),
        Err(error) => Err(error),
    }
}

/// Returns the DER of each item of one kind, and at least one.
fn all(file: &[u8], wanted: Kind) -> Result<Vec<Vec<u8>>, PemError> {
    let items = match Kind::of(file) {
        Some(kind) => vec![(kind, file.to_vec())],
        None => blocks(file)?,
    };
    let (found, others): (Vec<_>, Vec<_>) = items.into_iter().partition(|(kind, _)| *kind == wanted);
    if found.is_empty() {
        let found = match others.first() {
            Some((other, _)) => other.name(),
            None if file.trim_ascii().is_empty() => "an empty text",
            None => OTHER_FORMAT,
        };
        return Err(PemError::Missing { wanted: wanted.name(), found });
    }
    Ok(found.into_iter().map(|(_, der)| der).collect())
}

/// Returns the blocks of a PEM file, unless a certificate or a list would be skipped.
fn blocks(file: &[u8]) -> Result<Vec<(Kind, Vec<u8>)>, PemError> {
    // A marker has to begin its line, also in an indented text, and in files that `cat` has joined.
    let text = decode_lossy(file).replace('\u{feff}', "").replace("----------", "-----\n-----");
    let lines: Vec<_> = text.split(['\r', '\n']).map(str::trim).collect();
    let text = lines.join("\n");

    let mut items = Vec::new();
    let mut read = 0;
    for (section, der) in <(SectionKind, Vec<u8>)>::pem_slice_iter(text.as_bytes()).flatten() {
        let Some(kind) = Kind::of(&der) else { continue };
        if matches!(section, SectionKind::Certificate | SectionKind::Crl | SectionKind::Csr) {
            read += 1;
        }
        items.push((kind, der));
    }

    let markers = marker_text(file);
    if OTHER_MARKERS.iter().any(|marker| markers.contains(marker)) {
        return Err(PemError::OtherFormat);
    }
    let count = |start| LABELS.iter().map(|label| markers.matches(&format!("{start} {label}")).count()).sum::<usize>();
    let marked = count("BEGIN").max(count("-END"));
    if read < marked {
        return Err(PemError::Skipped { read, marked });
    }
    if has_bare_base64(&lines) {
        return Err(PemError::OtherFormat);
    }
    Ok(items)
}

/// Returns `true` if a full line of base64 stands outside the blocks. It may be a revocation list that lacks its markers.
fn has_bare_base64(lines: &[&str]) -> bool {
    let mut is_in_block = false;
    for line in lines {
        is_in_block = !line.contains("-END ") && (is_in_block || line.contains("-BEGIN "));
        let is_base64 = line.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
        // A fingerprint has no letter beyond F, and neither has the line below a heading.
        let is_data = || line.contains(|letter| matches!(letter, 'g'..='z' | 'G'..='Z'));
        if !is_in_block && line.len() >= 60 && is_base64 && is_data() {
            return true;
        }
    }
    false
}

/// Returns a text that has all markers of a file, even if some parts of it are in UTF-16 and others are not.
fn marker_text(file: &[u8]) -> String {
    file.iter().copied().filter(|byte| *byte != 0).map(char::from).collect()
}
