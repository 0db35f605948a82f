//! Three processes: plain async functions that pick their messages.
//!
//!     cargo run --features process --example processes
//!
//! `a` waits for the message A or B, and says each second that it has not come. `b` sends it nothing but C, and after
//! five seconds an A. The controller only tells them to whom to send. The six C do not disturb `a`: they stay in its
//! queue.

use std::time::Duration;

use distributed_actor::{
    Node, SystemError,
    process::{Handle, Pid, Process, mailbox, spawn},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
enum X {
    A,
    B,
    C,
}

mailbox! {
    /// To whom to send.
    static PIDS: Pid;
    /// A message, and the process that sends it.
    static XS: (Pid, X);
}

/// Prints a line.
type Print = fn(String);

async fn a(mut me: Handle, print: Print) -> Result<(), SystemError> {
    print(format!("a: my pid is {}", show(&me.pid())));
    let to = me.next(PIDS).await;
    print(format!("a: received instruction to send to {}", show(&to)));
    for _ in 0..3 {
        XS.cast(&to, (me.pid(), X::A)).await?;
    }
    loop {
        let received = me
            .receive()
            .when(XS, |(_, x)| *x == X::A, Some)
            .when(XS, |(_, x)| *x == X::B, Some)
            .after(Duration::from_secs(1), || None);
        match received.await {
            Some((from, x)) => {
                print(format!("a: received {x:?} from {}", show(&from)));
                return Ok(());
            }
            None => print("a: I haven't received anything useful yet".into()),
        }
    }
}

async fn b(mut me: Handle, print: Print) -> Result<(), SystemError> {
    print(format!("b: my pid is {}", show(&me.pid())));
    let to = me.next(PIDS).await;
    print(format!("b: received instruction to send to {}", show(&to)));
    for _ in 0..6 {
        XS.cast(&to, (me.pid(), X::C)).await?;
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    XS.cast(&to, (me.pid(), X::A)).await?;
    let (from, x) = me.next(XS).await;
    print(format!("b: received {x:?} from {}", show(&from)));
    Ok(())
}

async fn controller(me: Handle, print: Print, a: Pid, b: Pid) -> Result<(), SystemError> {
    print(format!("controller: my pid is {}", show(&me.pid())));
    PIDS.cast(&a, b.clone()).await?;
    tokio::task::yield_now().await; // `a` runs first
    print("controller: sent instructions to a".into());
    PIDS.cast(&b, a).await?;
    tokio::task::yield_now().await;
    print("controller: sent instructions to b".into());
    Ok(())
}

/// Writes a pid as in Erlang: 0 for this node, and the number of the process there. The first two numbers are reserved.
fn show(pid: &Pid) -> String {
    format!("({}, {})", u8::from(!pid.is_local()), pid.id().instance() + 2)
}

/// Runs `a` on one node and `b` on another, or both on the same.
pub async fn run(one: &Node, other: &Node, print: Print) {
    let a = one.spawn(Process::new(move |me| a(me, print)));
    let b = other.spawn(Process::new(move |me| b(me, print)));
    let for_controller = (a.clone(), one.resolve(b.id()).unwrap_or_else(|_| b.clone()));
    spawn(one, move |me| controller(me, print, for_controller.0, for_controller.1));
    tokio::join!(a.terminated(), b.terminated());
}

/// In virtual time, which does not wait. Without `start_paused`, the program takes five seconds.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::builder().start().await?;
    run(&node, &node, |line| println!("{line}")).await;
    Ok(())
}
