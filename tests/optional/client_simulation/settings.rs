//! The limits of a run's nodes: up to a hundred times above and below their defaults.
//!
//! Some values ask for what the rules forbid: a message that is too long has to fail, and a silence that is shorter than a
//! round trip has to end its connection. So each limit stays within what the plan needs of it.

use std::time::Duration;

use distributed_actor::Limits;

use super::plan::{Event, MS, Plan, Traffic, Way, one_of};
use crate::random::Random;

const SECOND: Duration = Duration::from_secs(1);
/// The factors, in hundredths.
const FACTORS: [u32; 8] = [1, 1, 10, 30, 300, 1000, 10_000, 10_000];

trait Scale: Ord + Sized {
    fn hundredths(self, factor: u32) -> Self;
}

macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Scale for $number {
            fn hundredths(self, factor: u32) -> Self {
                (self as u64 * u64::from(factor) / 100) as Self
            }
        }
    )*};
}
numbers!(u32 u64 usize);

impl Scale for Duration {
    fn hundredths(self, factor: u32) -> Self {
        self * factor / 100
    }
}

/// Returns the limits of the client, and those of the servers.
pub(super) fn draw(plan: &Plan) -> [Limits; 2] {
    let random = &mut Random::seeded(plan.seed.rotate_left(32) ^ 0x5e77);
    let of_client = draw_valid(plan, random);
    let of_servers = if random.below(2) == 0 { of_client.clone() } else { draw_valid(plan, random) };
    [of_client, of_servers]
}

/// Acts like [`draw`], but also leaves calls and shutdowns too little time, and makes the pauses long.
pub(super) fn draw_hasty(plan: &Plan) -> [Limits; 2] {
    let random = &mut Random::seeded(plan.seed.rotate_left(16) ^ 0x4a57);
    draw(plan).map(|mut limits| {
        let default = Limits::default();
        // The first call has to succeed, because it finds the reference.
        let least = 8 * plan.short_timeout();
        limits.call_deadline = default.call_deadline.hundredths(one_of(random, &[1, 10, 30])).max(least);
        limits.drain_time_max = default.drain_time_max.hundredths(one_of(random, &[1, 10, 30]));
        limits.backoff_min = default.backoff_min.hundredths(one_of(random, &[100, 10_000]));
        limits.backoff_max = limits.backoff_max.max(limits.backoff_min);
        limits
    })
}

fn draw_valid(plan: &Plan, random: &mut Random) -> Limits {
    let rarity = one_of(random, &[2, 4, 12]);
    std::iter::repeat_with(|| draw_any(plan, random, rarity)).find(|limits| limits.validate().is_ok()).unwrap()
}

/// Changes one in `rarity` of the limits.
fn draw_any(plan: &Plan, random: &mut Random, rarity: usize) -> Limits {
    let mut limits = Limits::default();
    // A default that is below the need stays possible, because the rules hold for it.
    macro_rules! draw {
        ($($field:ident >= $least:expr $(, <= $most:expr)?;)*) => {$(
            if random.below(rarity) == 0 {
                let least = limits.$field.min($least);
                limits.$field = limits.$field.hundredths(one_of(random, &FACTORS)).max(least)$(.min($most))?;
            }
        )*};
    }
    let round_trip = plan.short_timeout();
    // The time for which the network may deliver nothing, although the connection has to last.
    let has_stall = plan.has(|event| matches!(event, Event::Stall(_)));
    let outage =
        if has_stall { 4 * SECOND } else { round_trip + if plan.is_slow_line { SECOND } else { Duration::ZERO } };
    // The most requests and bytes that wait at once.
    let (requests, bytes) = match plan.traffic {
        Traffic::HastyCalls => (20, 10_000),
        Traffic::Mixed => (1000, 16 << 20),
        Traffic::Flood | Traffic::CallFlood | Traffic::LargeFlood => (4000, 32 << 20),
    };
    let backlog = if plan.traffic == Traffic::HastyCalls { 4 * round_trip } else { 10 * SECOND };
    let message = if plan.traffic == Traffic::HastyCalls { 1000 } else { 310_000 };
    // What a round trip has to carry, so that the backlog takes no longer than with the defaults.
    let per_round_trip = |all: u64| all * plan.latencies[0].max(plan.latencies[1]).as_millis() as u64 * 2 / 10_000;
    let slots = per_round_trip(requests as u64).max(1) as u32;
    // A server that restarts again stays for only 1.5 s, and has to be found in that time.
    let restarts = plan.events.iter().filter(|(_, event)| event.ends_node()).count();
    let pause = if restarts > 1 { 500 * MS } else { Duration::MAX };
    // The pings of a stall arrive together. Those above a lowered `pings_per_second_max` are anomalies.
    let anomalies = if has_stall { 10 * plan.events.len() as u32 } else { 1 };
    draw! {
        handshake_time_max >= 2 * round_trip;
        handshakes_pending_max >= 1;
        dial_time_max >= 3 * round_trip;
        backoff_min >= Duration::ZERO, <= pause;
        backoff_max >= Duration::ZERO;
        connections_per_listener_max >= 1;
        connections_per_address_max >= 6;
        message_length_max >= message, <= 64 << 20;
        chunk_length_max >= 1024, <= 1 << 20;
        inbound_bytes_max >= 2 * per_round_trip(bytes);
        inbound_bytes_per_node_max >= 4 * bytes;
        calls_in_flight_max >= slots, <= 65_536;
        casts_in_flight_max >= slots, <= 65_536;
        methods_max >= 1, <= 65_536;
        streams_max >= requests as u32 / 4, <= 65_536;
        stream_items_max >= 4;
        stream_bytes_max >= 1024;
        calls_waiting_max >= requests;
        calls_waiting_bytes_max >= bytes;
        replies_waiting_bytes_max >= 1;
        outbound_bytes_per_node_max >= 4 * bytes;
        watches_max >= 1;
        system_messages_max >= 1;
        system_messages_per_peer_max >= 1;
        spawned_per_peer_max >= 1;
        spawned_max >= 1;
        references_per_peer_max >= 1;
        references_max >= 1;
        relayed_per_peer_max >= 1;
        mailbox_length_max >= 1;
        links_per_actor_max >= 1;
        call_deadline >= 10 * SECOND;
        call_deadline_max >= 60 * SECOND;
        hook_time_max >= MS;
        call_chain_length_max >= 1;
        decode_depth_max >= 1;
        decode_heap_base_bytes >= 1;
        decode_heap_per_message_byte >= 1;
        ping_interval >= Duration::ZERO;
        silence_max >= limits.ping_interval.max(1125 * MS) + outage;
        message_stall_max >= backlog + outage;
        stream_idle_max >= MS;
        write_stall_max >= round_trip + outage;
        reconnect_time_max >= MS;
        drain_time_max >= 10 * SECOND;
        anomalies_max >= anomalies;
        pings_per_second_max >= 1;
        hearsay_per_second_max >= 1;
    }
    limits
}

/// Returns how many times as many dials these limits ask for as the defaults do. That is 1 unless a pause is lowered.
pub(super) fn dial_factor(limits: &Limits) -> usize {
    // By default, the pauses of a search double from 10 to 500 ms. From 0.5 ms, that takes fewer than twice as many steps.
    let for_first = if limits.backoff_min < 10 * MS { 2 } else { 1 };
    let for_longest = 500_u128.div_ceil(limits.backoff_max.as_millis()) as usize;
    for_first * for_longest
}

/// Returns how much longer than with the default limits one dial may take. That is zero unless `dial_time_max` is raised.
pub(super) fn extra_dial_time(plan: &Plan, limits: &Limits) -> Duration {
    let dial_time_max = limits.effective().dial_time_max;
    let round_trip = 2 * plan.latencies[0].max(plan.latencies[1]);
    let dial_time = match plan.way {
        // A dial seeks its node behind a load balancer with up to 64 connections, one after the other.
        Way::Balancer => dial_time_max.min(64 * round_trip),
        // A crashed node may be at the silent IP address. Only after that wait is the address dialed that it has announced.
        Way::HostWithSilent => dial_time_max,
        _ => Duration::ZERO,
    };
    dial_time.saturating_sub(Limits::default().dial_time_max)
}

/// Returns the limits that differ from their defaults, as text.
pub(super) fn changes(limits: &Limits) -> String {
    let drawn = format!("{limits:#?}");
    let default = format!("{:#?}", Limits::default());
    drawn
        .lines()
        .zip(default.lines())
        .filter(|(drawn, default)| drawn != default)
        .map(|(drawn, _)| drawn.trim())
        .collect()
}
