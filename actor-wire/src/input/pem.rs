//! The reader of certificates, private keys and revocation lists, in PEM or DER.
//!
//! The results are generic, so that callers get the types of rustls, and this crate need not wait for its build.

use super::{
    item::{Item, Kind, STILL_ENCODED},
    scan::{is_still_encoded, items},
};
pub use super::{
    item::{PemError, fields},
    key::unusable_key,
};

/// Returns all certificates of a file, in its order. The file may also contain keys and lists.
///
/// # Errors
/// If there is none, or a part of the file is damaged.
pub fn certificates<T: From<Vec<u8>>>(file: &[u8]) -> Result<Vec<T>, PemError> {
    all(file, Kind::Certificate)
}

/// Returns all revocation lists of a file.
///
/// # Errors
/// If there is none, or a part of the file is damaged.
pub fn revocation_lists<T: From<Vec<u8>>>(file: &[u8]) -> Result<Vec<T>, PemError> {
    all(file, Kind::RevocationList)
}

/// Returns the first private key of a file that is not encrypted.
///
/// # Errors
/// If there is none, or the file is damaged before its end.
pub fn private_key<T: TryFrom<Vec<u8>>>(file: &[u8]) -> Result<T, PemError> {
    let mut others = Vec::new();
    for item in items(file) {
        let Item { kind, der } = item?;
        if kind == Kind::PrivateKey {
            return T::try_from(der).map_err(|_| PemError::KeyFormat);
        }
        others.push(kind);
    }
    if others.contains(&Kind::EncryptedKey) {
        return Err(PemError::Encrypted);
    }
    Err(missing(file, Kind::PrivateKey, &others))
}

fn all<T: From<Vec<u8>>>(file: &[u8], wanted: Kind) -> Result<Vec<T>, PemError> {
    let mut found = Vec::new();
    let mut others = Vec::new();
    for item in items(file) {
        let Item { kind, der } = item?;
        match kind {
            Kind::WrappedLists if wanted == Kind::RevocationList => return Err(PemError::WrappedLists),
            _ if kind == wanted => found.push(T::from(der)),
            _ => others.push(kind),
        }
    }
    if found.is_empty() {
        return Err(missing(file, wanted, &others));
    }
    for kind in others {
        match kind {
            Kind::Disabled { line } => tracing::warn!(line, "a part of a PEM file is skipped: {}", kind.name()),
            Kind::Unsupported(_) | Kind::WrappedLists => {
                tracing::warn!("a part of a PEM file is skipped: {}", kind.name())
            }
            _ => {}
        }
    }
    Ok(found)
}

fn missing(file: &[u8], wanted: Kind, others: &[Kind]) -> PemError {
    let found = match others.first() {
        Some(other) => other.name(),
        None if file.trim_ascii().is_empty() => "an empty text",
        None if is_still_encoded(file) => STILL_ENCODED,
        None => "neither PEM nor DER",
    };
    PemError::Missing { wanted: wanted.name(), found }
}
