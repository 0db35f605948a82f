//! The data that the calls carry.

use bytes::Bytes;
use fastrand::Rng;

/// Number of log records in a call.
const BATCH: usize = 200;

const SERVICES: [&str; 4] = ["checkout", "catalog", "payments", "accounts"];
const PATHS: [&str; 5] = ["/api/orders", "/api/products", "/api/carts", "/api/customers", "/api/invoices"];
const EVENTS: [(&str, &str, &str); 6] = [
    ("INFO", "shop::http", "request finished"),
    ("INFO", "shop::http", "request started"),
    ("DEBUG", "shop::database", "query finished"),
    ("DEBUG", "shop::cache", "entry not found, loading it from the database"),
    ("INFO", "shop::auth", "token accepted"),
    ("WARN", "shop::upstream", "the upstream service is slow, trying again"),
];

#[derive(Clone)]
pub(crate) enum Work {
    /// `logs`: batches of log records go to the server, over the slow link.
    Logs(Vec<String>),
    /// `random-N`: N KiB of random bytes go there and back.
    Echo(Bytes),
    /// `stream-N`: the server returns a stream of items with N KiB of random bytes.
    Stream(Bytes),
}

impl Work {
    pub(crate) fn of(name: &str, seed: u64) -> Option<Self> {
        let mut random = Rng::with_seed(seed);
        if name == "logs" {
            return Some(Self::Logs(log_records(&mut random)));
        }
        let (kind, kibibytes) = name.split_once('-')?;
        let mut bytes = vec![0; kibibytes.parse::<usize>().ok()? * 1024];
        random.fill(&mut bytes);
        match kind {
            "random" => Some(Self::Echo(bytes.into())),
            "stream" => Some(Self::Stream(bytes.into())),
            _ => None,
        }
    }

    pub(crate) fn has_slow_link(&self) -> bool {
        matches!(self, Self::Logs(_))
    }

    pub(crate) fn calls_in_flight(&self) -> usize {
        match self {
            Self::Logs(_) => 8,
            Self::Echo(_) => 16,
            Self::Stream(_) => 1,
        }
    }
}

/// Returns lines of JSON, as the services of a shop write them. Eight requests are under way at a time, and each writes about
/// four records.
fn log_records(random: &mut Rng) -> Vec<String> {
    let mut requests: Vec<String> = (0..8).map(|_| fields_of_request(random)).collect();
    let mut micros = 0;
    let mut records = Vec::new();
    for _ in 0..BATCH {
        micros += random.u32(..5000);
        let time = format!("2026-03-14T09:26:{:02}.{:06}Z", micros / 1_000_000, micros % 1_000_000);
        let (level, target, message) = EVENTS[random.usize(..EVENTS.len())];
        let position = random.usize(..requests.len());
        let request = &requests[position];
        let elapsed = random.u32(..400);
        records.push(format!(
            r#"{{"time":"{time}","level":"{level}","target":"{target}","message":"{message}",{request},"elapsed_ms":{elapsed}}}"#
        ));
        if random.u8(..4) == 0 {
            requests[position] = fields_of_request(random);
        }
    }
    records
}

fn fields_of_request(random: &mut Rng) -> String {
    let service = SERVICES[random.usize(..SERVICES.len())];
    let pod = random.u8(..3);
    let trace = random.u128(..);
    let path = PATHS[random.usize(..PATHS.len())];
    let id = random.u32(..1_000_000);
    let user = random.u32(..50_000);
    format!(
        r#""service":"{service}","host":"{service}-{pod}","trace_id":"{trace:032x}","path":"{path}/{id}","user":{user}"#
    )
}
