//! Frames lose their checksum only if the two nodes hold the ends of one loopback connection.

use std::{collections::VecDeque, time::Instant};

use super::handshaking::{config, input};
use crate::{Goodbye, Handshake, LoopbackPorts, Progress, Session, limits::Limits};

fn ports(own: &str, peer: &str) -> Option<LoopbackPorts> {
    LoopbackPorts::of(own.parse().unwrap(), peer.parse().unwrap())
}

/// Returns for the dialer and for the acceptor whether its frames have a checksum.
fn checksums(dialer: Option<LoopbackPorts>, acceptor: Option<LoopbackPorts>) -> [bool; 2] {
    let facts = |loopback| crate::ConnectionFacts { loopback, ..Default::default() };
    let mut dialer = Handshake::dial_over(config(1), facts(dialer));
    let mut acceptor = Handshake::listen_over(config(2), facts(acceptor));
    acceptor.receive(&mut input(&dialer.transmit().unwrap())).unwrap();
    let theirs = acceptor.accept().unwrap();
    let answer = dialer.receive(&mut input(&acceptor.transmit().unwrap()));
    let Ok(Some(Progress::Accepted(ours))) = answer else { panic!("{answer:?}") };
    [ours, theirs].map(|agreed| {
        let mut session = Session::new(Limits::default());
        let now = Instant::now();
        let mut out = VecDeque::new();
        session.attach(now, agreed, true);
        session.goodbye(Goodbye::Protocol("a test".into()));
        session.transmit(now, usize::MAX, &mut out);
        let (length, rest) = out[0].split_first_chunk().unwrap();
        rest.len() > u32::from_le_bytes(*length) as usize
    })
}

#[test]
fn the_two_ends_of_a_loopback_connection_leave_out_the_checksum() {
    for (dialer, acceptor) in [
        (ports("127.0.0.1:50000", "127.0.0.2:7000"), ports("127.0.0.2:7000", "127.0.0.1:50000")),
        (ports("[::1]:50000", "[::1]:7000"), ports("[::1]:7000", "[::1]:50000")),
        (ports("127.0.0.1:50000", "127.0.0.1:7000"), ports("[::ffff:127.0.0.1]:7000", "[::ffff:127.0.0.1]:50000")),
    ] {
        assert_eq!(checksums(dialer, acceptor), [false; 2], "{dialer:?} {acceptor:?}");
    }
}

#[test]
fn all_other_connections_keep_the_checksum_in_both_directions() {
    let dialer = ports("127.0.0.1:50000", "127.0.0.1:7000");
    let acceptor = ports("127.0.0.1:7000", "127.0.0.1:50000");
    for (case, dialer, acceptor) in [
        ("two machines", ports("192.0.2.1:50000", "192.0.2.2:7000"), ports("192.0.2.2:7000", "192.0.2.1:50000")),
        ("a tunnel to the same port", dialer, ports("127.0.0.1:7000", "127.0.0.1:50001")),
        ("a tunnel from the same port", dialer, ports("127.0.0.1:7001", "127.0.0.1:50000")),
        ("a forwarded port", dialer, ports("127.0.0.1:7000", "192.0.2.1:50000")),
        ("an acceptor without ports", dialer, None),
        ("a dialer without ports", None, acceptor),
    ] {
        assert_eq!(checksums(dialer, acceptor), [true; 2], "{case}");
    }
}
