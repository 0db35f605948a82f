//! Every end finishes or reports the work that was accepted.

mod abrupt;
mod crossing;
mod entities;
mod processes;
mod stalls;
mod supervisors;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::{NodeBuilder, Outcome};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// The methods and outcomes of the dead letters of some nodes.
#[derive(Clone, Default)]
struct Letters(Arc<Mutex<Vec<(String, Outcome)>>>);

impl Letters {
    fn watch(&self, node: NodeBuilder) -> NodeBuilder {
        let letters = self.0.clone();
        node.on_dead_letter(move |letter| letters.lock().unwrap().push((letter.method.clone(), letter.error.outcome())))
    }

    fn all(&self) -> Vec<(String, Outcome)> {
        self.0.lock().unwrap().clone()
    }

    fn count(&self, outcome: Outcome) -> usize {
        self.all().iter().filter(|letter| letter.1 == outcome).count()
    }
}
