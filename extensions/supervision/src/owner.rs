//! What a tree or an actor group is started with: a node, or the context of an actor.

use std::ops::Deref;

use actor_core::{Callable, Context, Exit, ExitReason, SpawnSystem, Tie, in_start_of_singleton};

use crate::error::StartError;

/// What a supervisor or an actor group is started with: a node, the [`Context`] of an actor, or a pointer to one of these.
///
/// - **With a node,** the tree runs until it is stopped, gives up, or its node ends.
/// - **With a context,** the tree also ends with that actor's state, after its method under `#[on_stop]`. The actor's end waits for
///   the tree. If the actor is killed, so are the tree's actors on this node. To end the actor when the tree gives up, [link](Context::link) them.
///
/// So a child that waits for an ending owner, as by a call, holds it up until its own [time to stop](crate::Child::shutdown) is over.
///
/// The compiler infers `Kind`.
#[diagnostic::on_unimplemented(
    message = "a tree cannot be started with `{Self}`",
    label = "pass a node, or an actor's `ctx`"
)]
pub trait TreeOwner<S, Kind> {
    /// Returns the system on which the tree runs.
    fn tree_system(&self) -> &S;

    /// Ties the tree to an actor, if this stands for one.
    fn tie(&self) -> Option<Tie>;
}

impl<S: SpawnSystem> TreeOwner<S, ()> for S {
    fn tree_system(&self) -> &S {
        self
    }

    fn tie(&self) -> Option<Tie> {
        None
    }
}

impl<A: ?Sized + Callable> TreeOwner<A::System, Tie> for Context<A> {
    fn tree_system(&self) -> &A::System {
        self.system()
    }

    fn tie(&self) -> Option<Tie> {
        Some(Tie::to(self))
    }
}

impl<S, Kind, P: Deref<Target: TreeOwner<S, Kind>>> TreeOwner<S, (Kind,)> for P {
    fn tree_system(&self) -> &S {
        (**self).tree_system()
    }

    fn tie(&self) -> Option<Tie> {
        (**self).tie()
    }
}

/// Returns the tie of a new tree. Fails for a free tree in the start hook of a singleton, which would go on beside the next one.
pub(crate) fn tie_of<S, Kind>(owner: &impl TreeOwner<S, Kind>, name: &str) -> Result<Option<Tie>, StartError> {
    let tie = owner.tie();
    if tie.is_none() && in_start_of_singleton() {
        let why = "it would outlive its singleton, and run twice; start it with the singleton's context, as in \
                   `.start(ctx)`, and not with the node";
        return Err(StartError::new(name, ExitReason::new(Exit::StartFailed, why)));
    }
    Ok(tie)
}
