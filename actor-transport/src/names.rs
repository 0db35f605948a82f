//! The names in certificates.

/// Returns `true` if a name in a certificate stands for `name`: it is the same, or it is a wildcard such as
/// `*.shop.example`, and `name` has one label in place of the star.
pub fn covers(in_certificate: &str, name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    let label = in_certificate.strip_prefix('*').and_then(|domain| name.strip_suffix(domain));
    in_certificate == name || label.is_some_and(is_label)
}

/// Like [`covers`], for the host of an address, in which letter case and a final dot do not matter.
pub fn covers_host(in_certificate: &str, host: &str) -> bool {
    covers(&in_certificate.to_ascii_lowercase(), host.to_ascii_lowercase().trim_end_matches('.'))
}
