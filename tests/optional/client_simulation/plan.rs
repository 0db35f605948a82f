//! What happens in one run.

use std::time::Duration;

use super::interceptors::Manners;
use crate::random::Random;

pub(super) const MS: Duration = Duration::from_millis(1);

#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) reference: Reference,
    pub(super) way: Way,
    pub(super) has_credential: bool,
    /// Not drawn, so that the recorded seeds keep their plans.
    pub(super) interceptors: Option<Manners>,
    /// The time in one direction, for each of the two servers.
    pub(super) latencies: [Duration; 2],
    pub(super) is_slow_line: bool,
    /// `true` if the client may have only a few calls in flight.
    pub(super) has_few_slots: bool,
    pub(super) traffic: Traffic,
    /// Each event comes after its pause. It concerns the server that has run the latest request.
    pub(super) events: Vec<(Duration, Event)>,
    /// `true` if the client shuts down while its last requests are pending.
    pub(super) leaves_early: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Reference {
    Plain,
    Service,
    Replicas,
    Entity,
}

/// How the client connects.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Way {
    /// To a list of both servers.
    Listed,
    BehindDead,
    BehindSilent,
    /// To a host name with both servers.
    Host,
    /// To a host name whose second server alone has the name.
    HostWithOneName,
    /// To such a host with a third IP address, which is silent.
    HostWithSilent,
    Balancer,
    /// The program gives it a connection to the first server, and a new one when that has ended.
    Given,
    Closure,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Traffic {
    /// Calls that have little more time than a round trip.
    HastyCalls,
    /// All kinds of requests.
    Mixed,
    /// Mixed requests, and a burst of more messages than a connection takes.
    Flood,
    /// Mixed requests, and such a burst of calls.
    CallFlood,
    /// Mixed requests, and a burst of more bytes than a connection takes.
    LargeFlood,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Event {
    Reset,
    Stall(Duration),
    Crash,
    Restart,
    NewRegistration,
}

impl Plan {
    pub(super) fn draw(seed: u64) -> Self {
        use Reference::*;
        Self::draw_for(seed, &[Service, Service, Service, Plain, Entity])
    }

    /// Replicas have runs of their own, so that the recorded seeds keep their plans.
    pub(super) fn draw_replicas(seed: u64) -> Self {
        Self::draw_for(seed, &[Reference::Replicas])
    }

    fn draw_for(seed: u64, references: &[Reference]) -> Self {
        use {Event::*, Reference::*, Traffic::*, Way::*};
        let random = &mut Random::seeded(seed);
        let reference = one_of(random, references);
        let way = match reference {
            Entity => one_of(random, &[Listed, Given]),
            Plain => one_of(random, &[Listed, Host, Given, Closure]),
            Service | Replicas => one_of(
                random,
                &[
                    Listed,
                    Listed,
                    BehindDead,
                    BehindSilent,
                    Host,
                    HostWithOneName,
                    HostWithSilent,
                    Balancer,
                    Given,
                    Closure,
                ],
            ),
        };
        // Most rules need runs with one kind of event.
        let short_stall = Stall(3000 * MS);
        let long_stall = Stall(8000 * MS);
        let kinds: &[Event] = match random.below(6) {
            0 | 1 => &[Restart],
            2 => &[Reset],
            3 => &[Reset, short_stall, Restart],
            _ => &[Reset, short_stall, long_stall, Crash, Restart, NewRegistration],
        };
        // Further away, it may take longer than messages wait to find a lone host of entities after its restart.
        let farthest = if reference == Entity { 150 } else { 400 };
        let latencies = [(); 2].map(|()| one_of(random, &[0, 1, 20, 70, 70, 150, farthest]) * MS);
        // A server stays for long enough to be found. For an entity, that begins with dials to its former node.
        let pause_min = 1500 * MS + latencies[0].max(latencies[1]) * if reference == Entity { 24 } else { 8 };
        let events = (0..random.below(4)).map(|_| (pause_min + MS * random.below(1500) as u32, one_of(random, kinds)));
        Self {
            events: events.collect(),
            seed,
            reference,
            way,
            has_credential: random.below(2) == 0,
            interceptors: None,
            latencies,
            has_few_slots: random.below(6) == 0,
            is_slow_line: random.below(4) == 0,
            traffic: one_of(random, &[HastyCalls, Mixed, Mixed, Flood, Flood, CallFlood, LargeFlood]),
            leaves_early: random.below(5) == 0,
        }
    }

    /// Returns a timeout that is enough for one round trip to either server, and not for a dial.
    pub(super) fn short_timeout(&self) -> Duration {
        self.latencies[0].max(self.latencies[1]) * 2 + 60 * MS
    }

    /// Returns `true` if the client's requests go to both servers.
    pub(super) fn uses_both_servers(&self) -> bool {
        self.reference == Reference::Replicas
            && matches!(self.way, Way::Listed | Way::BehindDead | Way::BehindSilent | Way::Host)
    }

    pub(super) fn has(&self, is_meant: impl Fn(Event) -> bool) -> bool {
        self.events.iter().any(|(_, event)| is_meant(*event))
    }
}

impl Event {
    /// Returns `true` if the event ends connections without a goodbye.
    pub(super) fn breaks_connections(self) -> bool {
        self == Self::Reset || self.loses_server()
    }

    /// Returns `true` if the client has to give the server up without a word from it.
    pub(super) fn loses_server(self) -> bool {
        matches!(self, Self::Stall(time) if time > 4000 * MS) || self == Self::Crash
    }

    pub(super) fn ends_node(self) -> bool {
        matches!(self, Self::Crash | Self::Restart)
    }
}

pub(crate) fn one_of<T: Copy>(random: &mut Random, all: &[T]) -> T {
    all[random.below(all.len())]
}
