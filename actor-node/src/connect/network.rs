//! Groups connections by the network that they come from.

use std::net::{IpAddr, Ipv6Addr};

/// Returns the key by which limits count a connection: its remote address or, with IPv6, the /64 network, because a
/// single host can use all addresses in it. Addresses that are not IP addresses are returned unchanged.
pub(crate) fn network_of(remote: &str) -> String {
    prefix_of(remote, 64)
}

/// Returns the larger network by which connections compete for room. An attacker with many /64 networks usually has
/// them in one /48.
pub(crate) fn site_of(remote: &str) -> String {
    prefix_of(remote, 48)
}

fn prefix_of(remote: &str, length: u32) -> String {
    // Only IPv6 addresses have colons, and an IPv4 address has just one spelling.
    if !remote.contains(':') {
        return remote.to_owned();
    }
    match remote.parse::<IpAddr>().map(|address| address.to_canonical()) {
        Ok(IpAddr::V6(address)) if !address.is_loopback() => {
            let network = Ipv6Addr::from_bits(address.to_bits() & !(u128::MAX >> length));
            format!("{network}/{length}")
        }
        Ok(address) => address.to_string(),
        Err(_) => remote.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_addresses_of_one_network_count_together() {
        assert_eq!(network_of("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::/64");
        assert_eq!(network_of("2001:db8:1:2::9"), network_of("2001:db8:1:2:ffff::"));
        assert_ne!(network_of("2001:db8:1:2::9"), network_of("2001:db8:1:3::9"));
        assert_eq!(site_of("2001:db8:1:2::9"), site_of("2001:db8:1:3::9"));
        assert_ne!(site_of("2001:db8:1:2::9"), site_of("2001:db8:2:2::9"));
    }

    #[test]
    fn other_addresses_stand_for_themselves() {
        for remote in ["192.0.2.1", "::1", "process 7"] {
            assert_eq!((network_of(remote), site_of(remote)), (remote.to_owned(), remote.to_owned()));
        }
        // A listener for both families sees IPv4 addresses like this.
        assert_eq!(network_of("::ffff:192.0.2.1"), "192.0.2.1");
    }
}
