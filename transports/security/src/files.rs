//! Certificate files that are read again when they are renewed.

use std::path::Path;

use actor_transport::__private::{TlsFiles, TlsFilesError};

use crate::{
    CertificateError, Identity, Trust,
    certificates::{certificates, read},
};

/// Certificate files, and what they contained when they were last read.
pub(crate) struct WatchedFiles {
    files: TlsFiles,
    /// `None` for a file that could not be read.
    contents: Vec<Option<Vec<u8>>>,
}

impl WatchedFiles {
    pub(crate) fn new(files: TlsFiles) -> Self {
        Self { contents: contents(&files), files }
    }

    /// Returns `true` once after each change. Compares the contents, because a renewal may keep times and lengths.
    pub(crate) fn have_changed(&mut self) -> bool {
        let contents = contents(&self.files);
        let have_changed = contents != self.contents;
        self.contents = contents;
        have_changed
    }

    pub(crate) fn load(&self) -> Result<(Option<Identity>, Trust), TlsFilesError> {
        let identity = self.files.identity.as_ref().map(|(chain, key)| identity(chain, key)).transpose()?;
        let mut trust = parse(&self.files.authorities, Trust::from_pem).map_err(TlsFilesError::Authorities)?;
        if let Some(path) = &self.files.revocations {
            trust = parse(path, |lists| trust.with_revocations(lists)).map_err(TlsFilesError::Revocations)?;
        }
        Ok((identity, trust))
    }
}

/// Reads all files, always in the same order, so that two results can be compared.
fn contents(files: &TlsFiles) -> Vec<Option<Vec<u8>>> {
    let identity = files.identity.iter().flat_map(|(chain, key)| [chain, key]);
    identity.chain([&files.authorities]).chain(&files.revocations).map(|path| read(path).ok()).collect()
}

fn identity(chain: &Path, key: &Path) -> Result<Identity, TlsFilesError> {
    // The chain is parsed alone first, so that an error names the right one of the two files.
    let pem = parse(chain, |pem| certificates(&pem).map(|_| pem)).map_err(TlsFilesError::Certificate)?;
    let identity = parse(key, |key| Identity::from_pem(pem, key)).map_err(TlsFilesError::Key)?;
    identity.check_key().map_err(|error| TlsFilesError::Key(format!("{}: {error}", key.display())))?;
    if identity.names().is_empty() {
        return Err(TlsFilesError::Certificate(format!(
            "the first certificate in {} has neither a DNS name nor a SPIFFE ID among its subject alternative names; \
             with `openssl req`, pass `-addext subjectAltName=DNS:<name> -addext basicConstraints=critical,CA:FALSE`",
            chain.display()
        )));
    }
    Ok(identity)
}

/// Reads a file and parses it. The error names the file.
fn parse<T>(path: &Path, parse: impl FnOnce(Vec<u8>) -> Result<T, CertificateError>) -> Result<T, String> {
    let pem = read(path).map_err(|error| error.to_string())?;
    parse(pem).map_err(|error| format!("{}: {error}", path.display()))
}
