//! Errors in the node's own certificates.

use std::path::PathBuf;

/// An error while loading, issuing or writing certificates.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CertificateError {
    /// A file could not be read or written.
    #[error("{}: {error}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// The text is damaged, has a part that would be skipped, is neither PEM nor DER, or contains something else.
    #[error("no {what} could be read from the PEM text: {why}")]
    Pem {
        /// The expected content.
        what: &'static str,
        /// The reason, which never quotes the text.
        why: String,
    },
    /// The certificates can be read, but not used.
    #[error("the certificates cannot be used: {0}")]
    Unusable(String),
}
