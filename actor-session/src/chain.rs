//! The credential at the front of a call's chain (`docs/protocol.md`, section 5).
//!
//! A chain is a list of links, and an empty list is the byte 0 alone. So more bytes behind a 0 are no chain of an earlier
//! release.

/// Returns the beginning of a chain with this credential. The links follow.
#[doc(hidden)]
#[must_use]
pub fn begin_chain(credential: &[u8]) -> Vec<u8> {
    // A chain with a longer one is refused for its length.
    let length = u16::try_from(credential.len()).unwrap_or(u16::MAX);
    [&[0][..], &length.to_le_bytes(), credential].concat()
}

/// Splits a chain into its credential, if it has one, and its links.
#[doc(hidden)]
#[inline]
#[must_use]
pub fn split_chain(chain: &[u8]) -> (Option<&[u8]>, &[u8]) {
    if let [0, low, high, rest @ ..] = chain
        && let Some((credential, links)) = rest.split_at_checked(u16::from_le_bytes([*low, *high]).into())
    {
        return (Some(credential), links);
    }
    (None, chain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_split_from_its_links_and_other_chains_stay_whole() {
        for (credential, links) in [(&b""[..], &b""[..]), (b"token", b""), (&[0; 300], &[1, 2, 3])] {
            assert_eq!(split_chain(&[&begin_chain(credential), links].concat()), (Some(credential), links));
        }
        for chain in [&[][..], &[0], &[1, 0, 0, 0], &[0, 9, 0, 1]] {
            assert_eq!(split_chain(chain), (None, chain));
        }
    }
}
