//! The supervisors of a system, which describe themselves to tools.

use std::sync::{Mutex, Weak};

use actor_wire::lock;

use crate::ExitReason;

/// A supervisor that can be shown to users. It must answer at once, even while it starts or stops a child.
pub trait DescribeSupervisor: Send + Sync {
    /// Describes the supervisor and its children.
    fn describe(&self) -> SupervisorReport;
}

/// What a supervisor reports about itself.
#[derive(Debug, Clone, Default)]
pub struct SupervisorReport {
    /// The id of the supervisor's actor.
    pub id: String,
    /// Which siblings restart together with a child.
    pub strategy: String,
    /// The children, in the order in which they start. If there are very many, some are missing.
    pub children: Vec<ChildReport>,
}

/// What a supervisor reports about a child.
#[derive(Debug, Clone, Default)]
pub struct ChildReport {
    /// The child's name among its siblings.
    pub name: String,
    /// The id of the child's actor, if it has one at the moment.
    pub actor: Option<String>,
    /// `running`, `waiting` for its restart, or `stopped`.
    pub state: String,
    /// How often the child was restarted.
    pub restarts: u64,
    /// Why the child ended the last time.
    pub last_exit: Option<ExitReason>,
    /// Set if the child is a supervisor itself.
    pub supervisor: Option<SupervisorReport>,
}

/// The supervisors that have no other one above them.
#[derive(Default)]
pub struct Supervisors(Mutex<Vec<Weak<dyn DescribeSupervisor>>>);

impl Supervisors {
    /// Adds a supervisor, until it is dropped.
    pub fn add(&self, supervisor: Weak<dyn DescribeSupervisor>) {
        crate::push_and_tidy(&mut lock(&self.0), supervisor, |known| known.strong_count() > 0);
    }

    /// Returns what the supervisors report.
    #[must_use]
    pub fn describe(&self) -> Vec<SupervisorReport> {
        let all: Vec<_> = lock(&self.0).iter().filter_map(Weak::upgrade).collect();
        all.iter().map(|supervisor| supervisor.describe()).collect()
    }
}
