//! Processes: this one, and its children, which are the same program.

use std::{
    io::{BufRead, BufReader, Read, Write},
    process::{Child, Command, Stdio},
    time::Duration,
};

use nix::{
    sched::{CpuSet, sched_getaffinity, sched_setaffinity},
    sys::resource::{Resource, getrlimit, setrlimit},
    time::{ClockId, clock_getcpuclockid},
    unistd::Pid,
};
use tokio::runtime::Runtime;

use crate::subject::Serve;

/// Creates the runtime that both processes use.
pub(crate) fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

/// Creates a runtime that runs all tasks on the calling thread.
pub(crate) fn current_thread_runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// Returns a command that starts this program again.
pub(crate) fn again() -> Command {
    Command::new(std::env::current_exe().unwrap())
}

/// Keeps this process, and those that it starts, on the first of its cores.
pub(crate) fn stay_on_one_core() {
    let allowed = sched_getaffinity(Pid::this()).unwrap();
    let first = (0..CpuSet::count()).find(|core| allowed.is_set(*core).unwrap()).unwrap();
    let mut one = CpuSet::new();
    one.set(first).unwrap();
    sched_setaffinity(Pid::this(), &one).unwrap();
}

/// Lets this process, and those that it starts, open as many files as the system allows.
pub(crate) fn open_many_files() {
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, most, most).unwrap();
}

/// Returns a command that starts this program in a network namespace that loses one packet in fifty, with the MTU of a
/// real network. Returns `None` without root, `ip` or `nft`.
pub(crate) fn again_with_losses() -> Option<Command> {
    const SET_UP: &str = "ip link set lo up mtu 1500 gso_max_segs 1 && nft add table inet loss && \
        nft add chain inet loss input '{ type filter hook input priority 0; }' && \
        nft add rule inet loss input numgen random mod 100 '<' 2 drop";
    let mut command = Command::new("unshare");
    command.args(["--net", "--", "sh", "-c"]);
    let script = |then: &str| format!("{SET_UP} && {then}");
    let mut trial = Command::new("unshare");
    trial.args(["--net", "--", "sh", "-c", &script("true")]).stderr(Stdio::null());
    if !trial.status().is_ok_and(|status| status.success()) {
        return None;
    }
    command.arg(script("exec \"$0\" \"$@\"")).arg(std::env::current_exe().unwrap());
    Some(command)
}

/// The bytes of this process that are in memory.
pub(crate) fn resident() -> u64 {
    resident_of("self")
}

fn resident_of(process: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
}

/// The environment variable with the scheme of the child's transport. If it is not set, the contender chooses.
pub(crate) const OVER: &str = "PEERS_OVER";

/// In place of a scheme: serves streams of items.
#[cfg(feature = "streams")]
pub(crate) const STREAMS: &str = "streams";

/// In place of a scheme: serves methods that wait.
pub(crate) const WAITING: &str = "waiting";

/// The other process of a remote contender.
pub(crate) struct Server {
    child: Child,
    address: String,
    clock: ClockId,
}

impl Server {
    /// Starts the server of the contender that this process measures, and reads its address. `over` is its `OVER`.
    pub(crate) fn start(over: Option<&str>) -> Self {
        let contender = std::env::args().nth(3).unwrap();
        let mut command = again();
        command.args(["serve", &contender]).envs(over.map(|scheme| (OVER, scheme)));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut address = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut address).unwrap();
        let clock = clock_getcpuclockid(Pid::from_raw(child.id() as i32)).unwrap();
        Self { child, address: address.trim().to_owned(), clock }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    pub(crate) fn processor_time_of_both(&self) -> Duration {
        let here = ClockId::CLOCK_PROCESS_CPUTIME_ID.now().unwrap();
        Duration::from(here) + self.processor_time()
    }

    #[cfg(feature = "streams")]
    pub(crate) fn resident_of_both(&self) -> u64 {
        resident() + self.resident()
    }

    pub(crate) fn resident(&self) -> u64 {
        resident_of(&self.child.id().to_string())
    }

    pub(crate) fn processor_time(&self) -> Duration {
        Duration::from(self.clock.now().unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The child's side: serves until its input ends.
pub(crate) fn serve(serve: Serve) {
    let runtime = runtime();
    let (address, _kept) = runtime.block_on(async { tokio::spawn(serve()).await.unwrap() });
    println!("{address}");
    std::io::stdout().flush().unwrap();
    let _ = std::io::stdin().read(&mut [0]);
}
