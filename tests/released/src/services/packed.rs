//! Values with names that fit into a message only when they are packed.

use distributed_actor::{ActorRef, CallError, Limits, Node, Streaming, distributed_actor};
use serde::{Deserialize, Serialize};

use crate::{PATIENCE, values::Varied};

/// The longest message of a [`narrow`] node.
const LENGTH_MAX: usize = 4096;
const ROWS: usize = 150;
const HUGE_ROWS: usize = 90_000;
/// The names alone of these rows exceed the narrow limit, and the default one.
const _: () = {
    let names = "type Counted warehouse_number units_available remark".len();
    assert!(ROWS * names > LENGTH_MAX && HUGE_ROWS * names > 4 << 20);
};

/// Because of the tag, this has no encoding without names.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Movement {
    Counted { warehouse_number: u8, units_available: i32, remark: Option<String> },
    Closed,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Report {
    movements: Vec<Movement>,
    varied: Varied,
}

impl Report {
    pub(super) fn long() -> Self {
        Self::with_rows(ROWS)
    }

    /// Returns a value with every kind of element, and with texts that repeat.
    fn with_rows(rows: usize) -> Self {
        let counted = |row: usize| Movement::Counted {
            warehouse_number: row as u8,
            units_available: 70 - row as i32,
            remark: row.is_multiple_of(7).then(|| format!("damaged {}", row % 3)),
        };
        Self { movements: (0..rows).map(counted).chain([Movement::Closed]).collect(), varied: Varied::full() }
    }
}

pub struct Depot;

/// Each side compares what it gets with a value of its own, so two faults cannot cancel each other.
#[distributed_actor]
impl Depot {
    #[distributed]
    fn check(&self, before: u8, report: Report, after: String) -> bool {
        (before, report, after) == (7, Report::long(), "end".into())
    }

    #[distributed]
    fn report(&self, fails: bool) -> Result<Report, Box<Report>> {
        if fails { Err(Box::new(Report::long())) } else { Ok(Report::long()) }
    }

    #[distributed]
    fn huge_item(&self) -> Streaming<Report> {
        Streaming::from_iter([Report::with_rows(HUGE_ROWS)])
    }
}

/// Returns a node whose limit applies to both directions of its connections.
pub(super) async fn narrow() -> Node {
    let mut limits = Limits::default();
    limits.message_length_max = LENGTH_MAX as u64;
    Node::builder().limits(limits).call_timeout(PATIENCE).start().await.unwrap()
}

pub(super) async fn visit(address: &str) {
    let node = narrow().await;
    let depots: [ActorRef<Depot>; 2] =
        [node.service(address, "depot").unwrap(), node.lookup(address, "depot").await.unwrap()];
    for depot in depots {
        assert_eq!(depot.check(7, Report::long(), "end".into()).await, Ok(true));
        assert_eq!(depot.report(false).await, Ok(Report::long()));
        assert_eq!(depot.report(true).await, Err(CallError::Actor(Box::new(Report::long()))));
    }
    node.shutdown().await;

    // An item is packed only if it exceeds the default limit.
    let node = Node::builder().call_timeout(PATIENCE).start().await.unwrap();
    let mut items = node.service::<Depot>(address, "depot").unwrap().huge_item().await.unwrap();
    assert!(items.next().await.unwrap().unwrap() == Report::with_rows(HUGE_ROWS));
    node.shutdown().await;
}
