//! Explains why rustls cannot use a private key. Its own error is the same for all causes.

use std::fmt::Display;

const SUPPORTED: &str = "supported are RSA of 2048 to 4096 bits, ECDSA on P-256 or P-384, and Ed25519";

/// Object identifiers in DER, each with the cause for a key that contains it.
const UNSUPPORTED: [(&[u8], &str); 5] = [
    (b"\x06\x05\x2b\x81\x04\x00\x23", "it is on the curve P-521"),
    (b"\x06\x05\x2b\x81\x04\x00\x0a", "it is on the curve secp256k1"),
    (b"\x06\x03\x2b\x65\x71", "it is an Ed448 key"),
    (b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a", "it is restricted to RSA-PSS"),
    (
        b"\x06\x07\x2a\x86\x48\xce\x3d\x01\x01",
        "it has the parameters of its curve in place of a name (convert it with `openssl ec -param_enc named_curve`)",
    ),
];

/// The object identifiers of P-256 and P-384, each with the length of a number on that curve, in bytes.
const CURVES: [(&[u8], usize); 2] =
    [(b"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07", 32), (b"\x06\x05\x2b\x81\x04\x00\x22", 48)];

/// Returns the message for a key that rustls has refused with `error`. It quotes nothing of the key.
#[must_use]
pub fn unusable_key(der: &[u8], error: &dyn Display) -> String {
    format!("{}; {SUPPORTED} ({error})", cause(der))
}

fn cause(der: &[u8]) -> &'static str {
    let contains = |identifier: &[u8]| der.windows(identifier.len()).any(|part| part == identifier);
    if let Some((_, cause)) = UNSUPPORTED.iter().find(|(identifier, _)| contains(identifier)) {
        return cause;
    }
    // A whole key has three numbers: the private one, and the two coordinates of the public key.
    if CURVES.iter().any(|(identifier, length)| contains(identifier) && der.len() < 3 * length + identifier.len()) {
        return "it lacks the public key, which `keytool` leaves out (add it with `openssl ec -in old.key -out new.key`)";
    }
    "its kind or its size is not supported, or it is damaged"
}
