//! The server's process, which is this program again.

use std::{
    env,
    io::{self, BufRead, BufReader, Read},
    process::{self, Child, Command, Stdio},
    thread,
    time::Duration,
};

use nix::{
    time::{ClockId, clock_getcpuclockid},
    unistd::Pid,
};
use tokio::runtime::Runtime;

use crate::{api::Api, cell::Cell, contender::Contender, work::start_backend};

pub(crate) struct Server {
    child: Child,
    address: String,
}

impl Server {
    pub(crate) fn start(contender: &str, workers: &str, cell: &str) -> Self {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["serve", contender, workers, cell]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let address = output.lines().next().expect("the server did not start").unwrap();
        Self { child, address }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Returns the processor time that the server and this process have used.
    pub(crate) fn processor_time_of_both(&self) -> Duration {
        let server = clock_getcpuclockid(Pid::from_raw(self.child.id() as i32)).unwrap();
        let client = ClockId::CLOCK_PROCESS_CPUTIME_ID;
        Duration::from(server.now().unwrap() + client.now().unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The child's side: prints its address, and serves until its input ends.
pub(crate) fn serve<C: Contender>(runtime: &Runtime, cell: Cell) {
    thread::spawn(|| {
        let _ = io::stdin().read(&mut [0]);
        process::exit(0);
    });
    let server = runtime.spawn(async move { C::serve(cell, Api { backend: start_backend() }).await });
    runtime.block_on(server).unwrap();
}
