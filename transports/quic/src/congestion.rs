//! Congestion control that lets a keep-alive packet through.
//!
//! During an outage, lost packets fill the congestion window. quinn then sends only its probes, whose pauses double and begin
//! anew with each ping. So a connection would stay silent for long after the network is back.

use std::{
    any::Any,
    sync::Arc,
    time::{Duration, Instant},
};

use quinn::{
    Runtime, TokioRuntime,
    congestion::{Controller, ControllerFactory, Cubic},
};
use quinn_proto::RttEstimator;

/// While nothing is acknowledged, one packet may exceed the window each time that this has passed.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

pub(crate) struct ProbingCubicConfig;

impl ControllerFactory for ProbingCubicConfig {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        let cubic = Cubic::new(Arc::default(), now, mtu);
        Box::new(ProbingCubic { cubic, mtu, in_flight: 0, probe_at: now + PROBE_PAUSE })
    }
}

#[derive(Clone)]
struct ProbingCubic {
    cubic: Cubic,
    mtu: u16,
    /// The bytes that were in flight at the latest acknowledgement, and those that were sent since.
    in_flight: u64,
    probe_at: Instant,
}

impl Controller for ProbingCubic {
    fn window(&self) -> u64 {
        let usual = self.cubic.window();
        // quinn sends a packet if the bytes in flight then stay below the window.
        let with_probe = self.in_flight + u64::from(self.mtu) + 1;
        if with_probe > usual && TokioRuntime.now() >= self.probe_at { with_probe } else { usual }
    }

    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet: u64) {
        self.in_flight += bytes;
        if now >= self.probe_at {
            self.probe_at = now + PROBE_PAUSE;
        }
        self.cubic.on_sent(now, bytes, last_packet);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest_acked: Option<u64>) {
        self.in_flight = in_flight;
        self.probe_at = now + PROBE_PAUSE;
        self.cubic.on_end_acks(now, in_flight, app_limited, largest_acked);
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.mtu = mtu;
        self.cubic.on_mtu_update(mtu);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, round_trip: &RttEstimator) {
        self.cubic.on_ack(now, sent, bytes, app_limited, round_trip);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
