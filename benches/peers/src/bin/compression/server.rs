//! The server's process, which is this program again.

use std::{
    env,
    io::{self, BufRead, BufReader, Read},
    net::SocketAddr,
    process::{Child, Command, Stdio},
    time::Duration,
};

use nix::{
    time::{ClockId, clock_getcpuclockid},
    unistd::Pid,
};
use tokio::{runtime::Runtime, task::spawn_blocking};

use crate::{Contender, ours, tonic};

pub(crate) struct Server {
    child: Child,
    address: SocketAddr,
}

impl Server {
    pub(crate) fn start(contender: Contender) -> Self {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["serve", contender.name()]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let address = output.lines().next().expect("the server did not start").unwrap().parse().unwrap();
        Self { child, address }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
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
pub(crate) fn serve(runtime: &Runtime, contender: Contender) {
    runtime.block_on(async {
        let address = if contender.is_ours() { ours::serve(contender).await } else { tonic::serve().await };
        println!("{address}");
        let _ = spawn_blocking(|| io::stdin().read(&mut [0])).await;
    });
}
