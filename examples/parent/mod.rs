//! Lets an example start itself again, and ask that process to end.
//!
//! A service manager would send a signal. A program on Windows cannot do that, so the examples close the process's input.

use std::{env, future::pending, io, process::Stdio, thread};

use tokio::{
    process::{Child, Command},
    sync::oneshot,
};

const HAS_PARENT: &str = "EXAMPLE_HAS_PARENT";

/// Starts this program as another process.
pub(crate) fn start(arguments: &[&str], output: Stdio) -> io::Result<Child> {
    let mut command = Command::new(env::current_exe()?);
    command.args(arguments).env(HAS_PARENT, "1").stdin(Stdio::piped()).stdout(output).kill_on_drop(true).spawn()
}

pub(crate) fn ask_to_end(process: &mut Child) {
    drop(process.stdin.take());
}

/// Waits for `exit`, or until the parent asks this process to end.
pub(crate) async fn or_asks_to_end(exit: impl Future<Output = ()>) {
    let asks = async {
        if env::var_os(HAS_PARENT).is_none() {
            return pending().await;
        }
        // A read of tokio's `stdin` would keep the process alive after a signal.
        let (ended, has_ended) = oneshot::channel();
        thread::spawn(move || ended.send(io::copy(&mut io::stdin(), &mut io::sink())));
        let _ = has_ended.await;
    };
    tokio::select! {
        () = exit => {}
        () = asks => {}
    }
}
