//! The actor behind a process. It runs the function as its main task, and delivers messages to the inbox.

use std::{
    error::Error,
    fmt,
    future::poll_fn,
    mem::DropGuard,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::Poll,
};

use actor_core::{
    ActorId, ActorRef, ActorSystem, BoxFuture, CancelToken, Context, DeadLetter, Outcome, SystemError, Terminated,
    WeakRef, await_backlog_at_end, catch_panic, distributed_actor,
};
use actor_node::Node;

use crate::{
    inbox::{Delivered, Inbox},
    letter::Letter,
    mailbox::{ENDED, Key},
};

/// How many messages a process holds, unless it says otherwise.
const HELD_MAX: usize = 1 << 20;

/// A reference to a process, on this node or another one.
///
/// It can be printed, compared and sent in messages, and is watched and stopped like every [`ActorRef`].
pub type Pid = ActorRef<Process>;

/// An actor that runs one async function.
///
/// Spawn it like any other actor. A supervisor takes a function that makes it:
///
/// ```
/// use distributed_actor::{
///     Node,
///     process::{Handle, Mailbox, Process},
///     supervision::{Child, Restart, Strategy, Supervisor},
/// };
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder().start().await?;
/// let jobs = Mailbox::<u32>::local();
/// let worker = move |mut me: Handle| async move {
///     loop {
///         100_u32.checked_div(me.next(jobs).await).ok_or("division by zero")?;
///     }
/// #   #[allow(unreachable_code)]
/// #   Ok::<(), &str>(())
/// };
/// let worker = Child::new("worker", move || Process::new(worker)).restart(Restart::Transient);
/// let tree = Supervisor::builder(Strategy::OneForOne).child(worker).start(&node).await?;
/// jobs.cast(&tree.child("worker")?, 0).await?;
/// # tree.stop().await;
/// # Ok(())
/// # }
/// ```
///
/// # Limits
/// A process holds up to 1,048,576 messages that it has not received, unless [`queue`](Self::queue) sets another
/// limit, and 64 MiB of messages from other nodes. Beyond that, messages wait in the actor's own mailbox. If that is
/// full, too, the [`Overflow`](actor_core::Overflow) policy decides, which is set with
/// [`SpawnOptions`](actor_core::SpawnOptions) as for all actors.
pub struct Process {
    run: Option<ProcessFunction>,
    inbox: Arc<Inbox>,
    /// Set once the function runs.
    running: Option<RunningFunction>,
}

/// The function of a process. It builds its [`Handle`](crate::Handle) from the context and the inbox.
type ProcessFunction =
    Box<dyn FnOnce(Arc<Context<Process>>, Arc<Inbox>) -> BoxFuture<'static, Result<(), Failure>> + Send>;

/// The error that a process ends with.
pub(crate) type Failure = Box<dyn Error + Send + Sync>;

struct RunningFunction {
    me: WeakRef<Process>,
    task: CancelToken,
}

impl Process {
    pub(crate) fn running(run: ProcessFunction) -> Self {
        Self { run: Some(run), inbox: Arc::new(Inbox::new(HELD_MAX)), running: None }
    }

    /// Limits how many messages may wait to be received, at least 1.
    #[must_use]
    pub fn queue(mut self, length_max: usize) -> Self {
        self.inbox = Arc::new(Inbox::new(length_max.max(1)));
        self
    }
}

#[distributed_actor(system = Node, crate = actor_core, name = "distributed_actor::Process")]
impl Process {
    /// Adds a message to the queue of its mailbox. [`Mailbox::cast`](crate::Mailbox::cast) calls this.
    #[distributed]
    pub fn deliver(&mut self, letter: Letter) {
        let Some(RunningFunction { me, .. }) = &self.running else { return };
        match self.inbox.deliver(letter) {
            Delivered::HasRoom => {}
            Delivered::Full => {
                // `make_room` is urgent and takes `&mut self`, so it runs next, and holds further deliveries up while
                // it waits.
                if let Some(me) = me.upgrade() {
                    // If this fails, the process is about to end.
                    let _ = me.make_room().send();
                }
            }
            Delivered::Refused(letter) => {
                if let Some(me) = me.upgrade() {
                    refuse(&me, letter.mailbox, Outcome::NotExecuted);
                }
            }
        }
    }

    /// Keeps further messages in the actor's own mailbox until the process has room for them.
    #[doc(hidden)]
    #[distributed(urgent, complete)]
    pub async fn make_room(&mut self, #[ctx] ctx: &Context<Self>) {
        // When the actor is asked to stop, its running method is polled again.
        poll_fn(|cx| if ctx.is_stopping() { Poll::Ready(()) } else { self.inbox.poll_room(cx.waker()) }).await;
    }

    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) {
        let Some(run) = self.run.take() else { return };
        await_backlog_at_end(ctx, self.inbox.clone());
        let inbox = self.inbox.clone();
        let task = ctx.spawn_main(|context| async move {
            let context = Arc::new(context);
            let mut function = run(context.clone(), inbox.clone());
            // Declared last, so that it is dropped before the function's handle.
            let unless_ended = DropGuard::new(inbox, |inbox| inbox.is_cut.store(true, Relaxed));
            let result = function.as_mut().await;
            DropGuard::dismiss(unless_ended);
            drop(function);
            if let Err(error) = result {
                context.fail(error);
            }
        });
        self.running = Some(RunningFunction { me: ctx.actor_ref().downgrade(), task });
    }

    #[on_terminated]
    fn ended(&mut self, who: ActorId, how: Terminated) {
        self.deliver(Letter::new(ENDED.key, (who, how)));
    }

    /// Drops the function, which the actor's end waits for. In a shutdown, this happens while other actors run their hooks, so the
    /// function's last messages are still delivered.
    #[on_stop]
    fn stop(&mut self) {
        if let Some(RunningFunction { task, .. }) = &self.running {
            task.cancel();
        }
    }
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Process")
    }
}

/// Reports a message that a process has not received, or has not finished.
pub(crate) fn refuse(pid: &Pid, mailbox: Key, outcome: Outcome) {
    let error = SystemError::ActorStopped { outcome };
    let letter = DeadLetter::new(pid.to_string(), mailbox.to_string(), error);
    // The system's hook is user code.
    let _ = catch_panic(|| pid.system().dead_letter(letter));
}
