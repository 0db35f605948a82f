//! The builder of a dynamic supervisor.

use std::{fmt, sync::Arc, time::Duration};

use actor_core::{Codec, DecodeContext, DistributedActor, SpawnOptions};

use crate::{
    builder::SupervisorBuilder,
    child::{IntoChild, Made, Maker},
    child_driver::{AnyOptions, run_users_code},
    error::{ChildError, StartError},
    factory::{Arguments, Factory, MakeFrom},
    owner::TreeOwner,
    policy::{Backoff, Queued, Restart, Shutdown, Spec, Strategy},
    supervisor::{SupervisionSystem, Supervisor},
    tree::Tree,
};

/// How many children a dynamic supervisor may have by default.
const CHILDREN_MAX: usize = 1_000_000;

/// Configures a dynamic supervisor: see [`Supervisor::dynamic`].
pub struct DynamicBuilder<S> {
    builder: SupervisorBuilder<S>,
    make: Arc<MakeFrom<S>>,
    spec: Spec,
    options: Option<AnyOptions>,
    children_max: usize,
}

impl<S: SupervisionSystem> Supervisor<S> {
    /// Returns a builder for a dynamic supervisor, which has many children of the same kind and starts with none.
    ///
    /// `factory` receives the arguments of each start, and returns the child to start: the call of a constructor, or a
    /// supervisor, for example. Start children with [`Tree::start_new`], or from other nodes with
    /// [`Supervisor::start_at`] if the supervisor is [open](DynamicBuilder::open_to_peers) to them. Each child has a
    /// number as its name, and restarts alone.
    ///
    /// If the children are supervisors, both methods return an `ActorRef<Supervisor<S>>`. [`Tree::supervisor`] returns
    /// the tree.
    #[must_use]
    pub fn dynamic<T, C, M>(factory: impl Fn(T) -> C + Send + Sync + 'static) -> DynamicBuilder<S>
    where
        T: Send + 'static,
        C: IntoChild<S, M>,
        S::Requirement: Codec<T>,
    {
        let make = move |system: &S, arguments: Arguments| {
            let arguments = match arguments {
                Arguments::Here(arguments) => match arguments.downcast::<T>() {
                    Ok(arguments) => *arguments,
                    Err(_) => return Err(bad(format!("they are not a {}", std::any::type_name::<T>()))),
                },
                Arguments::Sent(mut bytes, context) => {
                    let context = context.unwrap_or_else(|| DecodeContext::new(system.clone()));
                    let decoded = run_users_code(|| <S::Requirement as Codec<T>>::decode(&mut bytes, &context));
                    match decoded {
                        Ok(Ok(arguments)) if bytes.is_empty() => arguments,
                        Ok(Ok(_)) => return Err(bad(format!("{} bytes follow them", bytes.len()))),
                        Ok(Err(error)) => return Err(bad(error.to_string())),
                        Err(text) => return Err(bad(format!("decoding them panicked: {text}"))),
                    }
                }
            };
            let made = run_users_code(|| factory(arguments).into_made());
            made.map(|Made(driver)| driver).map_err(|why| ChildError::FactoryPanicked { why })
        };
        let builder = SupervisorBuilder::new(Strategy::OneForOne);
        DynamicBuilder {
            builder,
            make: Arc::new(make),
            spec: Spec::default(),
            options: None,
            children_max: CHILDREN_MAX,
        }
    }
}

impl<S> DynamicBuilder<S> {
    /// Limits the restarts of all children together, as [`SupervisorBuilder::intensity`] does.
    #[must_use]
    pub fn intensity(mut self, restarts_max: u32, within: Duration) -> Self {
        self.builder = self.builder.intensity(restarts_max, within);
        self
    }

    /// Sets whether a child is restarted. The default is `Permanent`: always.
    #[must_use]
    pub fn restart(mut self, restart: Restart) -> Self {
        self.spec.restart = restart;
        self
    }

    /// Limits how long the children may take to stop. When the supervisor ends, all children stop at the same time,
    /// within this limit.
    #[must_use]
    pub fn shutdown(mut self, shutdown: impl Into<Shutdown>) -> Self {
        self.spec.shutdown = Some(shutdown.into());
        self
    }

    /// Sets the pauses before restarts. By default there are none.
    #[must_use]
    pub fn backoff(mut self, backoff: Backoff) -> Self {
        self.spec.backoff = backoff;
        self
    }

    /// Sets what happens to calls that wait for a child while it restarts, as [`Child::queued`](crate::Child::queued)
    /// does.
    #[must_use]
    pub fn queued(mut self, queued: Queued) -> Self {
        self.spec.queued = queued;
        self
    }

    /// Sets the options of each child's actor, as [`Child::options`](crate::Child::options) does.
    #[must_use]
    pub fn options<A: DistributedActor<System = S>>(mut self, options: SpawnOptions<A>) -> Self {
        self.options = Some(Arc::new(options));
        self
    }

    /// Lets other nodes use the supervisor, as [`SupervisorBuilder::open_to_peers`] does.
    #[must_use]
    pub fn open_to_peers(mut self) -> Self {
        self.builder = self.builder.open_to_peers();
        self
    }

    /// Limits the number of children. The default is one million.
    #[must_use]
    pub fn at_most(mut self, children_max: usize) -> Self {
        self.children_max = children_max;
        self
    }

    fn build(self) -> SupervisorBuilder<S> {
        let Self { mut builder, make, spec, options, children_max } = self;
        builder.factory = Some(Factory { make, spec: Arc::new(spec), options, children_max });
        builder
    }
}

impl<S: SupervisionSystem> DynamicBuilder<S> {
    /// Starts the supervisor with a node, or with the `ctx` of an actor: see [`TreeOwner`].
    ///
    /// # Errors
    /// Fails if there is no runtime to run the supervisor, and if the node is shutting down or has shut down.
    ///
    /// # Cancel safety
    /// If the future is dropped early, the supervisor does not keep running.
    pub async fn start<Kind>(self, owner: &impl TreeOwner<S, Kind>) -> Result<Tree<S>, StartError> {
        self.build().start(owner).await
    }
}

impl<S: SupervisionSystem> IntoChild<S> for DynamicBuilder<S> {
    fn into_make(self) -> Maker<S> {
        self.build().into_make()
    }
}

impl<S> fmt::Debug for DynamicBuilder<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DynamicBuilder").field("spec", &self.spec).finish_non_exhaustive()
    }
}

fn bad(why: String) -> ChildError {
    ChildError::BadArguments { why }
}
