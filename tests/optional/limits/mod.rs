//! Goes through all fields of `Limits`: a refusal names its field, raising one field is enough, and no other one shrinks.

mod refusals;

use std::time::Duration;

use actor_testkit::{CapturedLog, alone_in_virtual_time, in_own_process};
use distributed_actor::Limits;

use self::refusals::*;
use crate::support::{pair_with, worker};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// The value of a field.
trait Value: Sized {
    /// Returns a little more, much more, and the most.
    fn raised(self) -> [Self; 3];
}

macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Value for $number {
            fn raised(self) -> [Self; 3] {
                [self + 1, self.saturating_mul(1000), Self::MAX]
            }
        }
    )*};
}
numbers!(u32 u64 usize);

impl Value for Duration {
    fn raised(self) -> [Self; 3] {
        [self + MILLI, self.saturating_mul(1000), Self::MAX]
    }
}

/// Takes for each field its largest value if the protocol has one, a low value, and a run that exceeds this.
macro_rules! fields {
    ($($field:ident $(<= $most:expr)?, $low:expr, $exceed:expr;)*) => {
        const FIELDS: &[&str] = &[$(stringify!($field)),*];

        /// Returns the default limits with one field raised, in ascending order for each field.
        fn raised() -> Vec<(&'static str, [Limits; 3])> {
            vec![$((stringify!($field), Limits::default().$field.raised().map(|value| {
                let mut limits = Limits::default();
                limits.$field = value$(.min($most))?;
                limits
            }))),*]
        }

        fn is_within(less: &Limits, more: &Limits) -> bool {
            $(less.$field <= more.$field)&&*
        }

        /// Returns for each field the errors and the log of the run that exceeds it.
        async fn refusals(log: &CapturedLog) -> Vec<(&'static str, String)> {
            vec![$({
                let mut limits = Limits::default();
                let known = log.lines(&[]).len();
                limits.$field = $low;
                let error = Box::pin($exceed(limits)).await;
                (stringify!($field), format!("{error} {:?}", &log.lines(&[])[known..]))
            }),*]
        }
    };
}

// The fields with `start` make work wait, and refuse nothing but a value with which nothing could ever pass.
fields! {
    handshake_time_max, SECOND, stay_silent;
    handshakes_pending_max, 0, start;
    dial_time_max, SECOND, dial_in_vain;
    backoff_min, Duration::ZERO, start;
    backoff_max, MILLI, start;
    connections_per_listener_max, 1, connect_twice;
    connections_per_address_max, 1, connect_twice;
    message_length_max <= 64 << 20, 1000, send_long_values;
    chunk_length_max <= 1 << 20, 1, start;
    inbound_bytes_max, 1000, start;
    inbound_bytes_per_node_max, 16 << 20, flood;
    calls_in_flight_max <= 65_536, 0, start;
    casts_in_flight_max <= 65_536, 0, start;
    methods_max <= 65_536, 0, start;
    streams_max <= 65_536, 0, open_a_quiet_stream;
    stream_items_max, 0, start;
    stream_bytes_max, 0, start;
    calls_waiting_max, 1, flood;
    calls_waiting_bytes_max, 1000, flood;
    replies_waiting_bytes_max, 0, start;
    outbound_bytes_per_node_max, 8 << 20, flood;
    watches_max, 0, watch;
    system_messages_max, 0, gossip;
    system_messages_per_peer_max, 0, gossip;
    spawned_per_peer_max, 0, spawn_elsewhere;
    spawned_max, 0, spawn_elsewhere;
    references_per_peer_max, 0, pass_a_reference;
    references_max, 0, pass_a_reference;
    relayed_per_peer_max, 0, call_through_a_relay;
    mailbox_length_max, 1, fill_a_mailbox;
    queue_time_max, MILLI, wait_in_a_mailbox;
    links_per_actor_max, 0, link;
    call_deadline, SECOND, hang;
    call_deadline_max, 60 * SECOND, hang;
    hook_time_max, MILLI, start_slowly;
    call_chain_length_max, 1, nest;
    decode_depth_max, 1, send_nested_lists;
    decode_heap_base_bytes, 0, send_nested_lists;
    decode_heap_per_message_byte, 0, send_nested_lists;
    ping_interval, Duration::ZERO, start;
    silence_max, 2 * SECOND, freeze;
    message_stall_max, 100 * MILLI, send_slowly;
    stream_idle_max, SECOND, open_a_quiet_stream;
    write_stall_max, SECOND, freeze;
    reconnect_time_max, SECOND, lose_a_holder;
    drain_time_max, SECOND, shut_down_while_busy;
    anomalies_max, 0, ping_often;
    pings_per_second_max, 1, ping_often;
    hearsay_per_second_max, 0, gossip;
}

#[test]
fn the_table_knows_every_field() {
    let printed = format!("{:#?}", Limits::default());
    let mut fields = Vec::from_iter(printed.lines().filter_map(|line| Some(line.trim().split_once(':')?.0)));
    fields.retain(|field| !FIELDS.contains(field));
    assert!(fields.is_empty() && FIELDS.len() == printed.lines().count() - 2, "{fields:?}");
}

#[test]
fn each_refusal_names_its_field() {
    in_own_process(|| {
        let log = CapturedLog::start();
        alone_in_virtual_time(async {
            let mut refusals = refusals(&log).await;
            refusals.retain(|(field, text)| !text.contains(&format!("{field}`")));
            assert!(refusals.is_empty(), "{refusals:#?}");
        });
    });
}

#[tokio::test]
async fn raising_one_field_is_enough_and_never_allows_less() {
    for (field, all) in raised() {
        let mut before = Limits::default();
        for limits in all {
            assert!(is_within(&before, &limits.effective()), "{field}: {:#?}", limits.effective());
            before = limits.effective();
            let (server, client) = pair_with("mem://?", limits).await;
            let (_kept, remote) = worker(&server, &client).await;
            assert_eq!(remote.shared(vec![7; 1 << 20].into()).await.map(|bytes| bytes.len()), Ok(1 << 20), "{field}");
            client.shutdown().await;
            server.shutdown().await;
        }
    }
}
