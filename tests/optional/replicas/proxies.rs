//! Servers behind a real load balancer.

use std::{
    net::SocketAddr,
    path::Path,
    sync::atomic::{AtomicBool, Ordering::SeqCst},
};

use distributed_actor::{ActorRef, Node, Servers};
use futures::future::join_all;
use tokio::{
    net::{TcpSocket, TcpStream},
    process::{Child, Command},
    time::{sleep, timeout},
};

use super::{Clerk, MS, SECOND};

/// A port that refuses connections until a server listens there, and that no other test can take meanwhile.
struct Port {
    address: SocketAddr,
    _reserved: TcpSocket,
}

impl Port {
    fn new() -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        Self { address: socket.local_addr().unwrap(), _reserved: socket }
    }

    async fn serve(&self) -> (Node, Clerk) {
        let server = Node::builder().listen(format!("tcp://{}", self.address)).start().await.unwrap();
        let clerk = Clerk::default();
        server.register("clerk", &server.spawn_cloned(clerk.clone())).unwrap();
        (server, clerk)
    }
}

/// Starts a balancer that takes turns. As a cluster IP, it neither checks its servers nor tries a second one.
async fn start_haproxy(folder: &Path, front: SocketAddr, ports: &[Port]) -> Child {
    let mut settings = format!(
        "global\n  maxconn 200\ndefaults\n  mode tcp\n  retries 0\n  timeout connect 5s\n  timeout client 1m\n  timeout server 1m\n\
         listen clerks\n  bind {front}\n  balance roundrobin\n"
    );
    for (number, port) in ports.iter().enumerate() {
        settings.push_str(&format!("  server s{number} {}\n", port.address));
    }
    std::fs::write(folder.join("haproxy.cfg"), settings).unwrap();
    let mut command = Command::new("haproxy");
    command.args(["-db", "-f"]).arg(folder.join("haproxy.cfg"));
    let mut process = command.kill_on_drop(true).spawn().unwrap();
    while TcpStream::connect(front).await.is_err() {
        assert_eq!(process.try_wait().unwrap(), None);
        sleep(10 * MS).await;
    }
    process
}

/// Waits for a second in which each of these servers gets its share of the calls, give or take a quarter.
async fn await_even(servers: &[(Node, Clerk)]) {
    loop {
        let take_counts = || Vec::from_iter(servers.iter().map(|(_, clerk)| clerk.0.begun.swap(0, SeqCst)));
        take_counts();
        sleep(SECOND).await;
        let counts = take_counts();
        let share = counts.iter().sum::<usize>() / counts.len();
        if share > 0 && counts.iter().all(|count| count.abs_diff(share) <= share / 4) {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs HAProxy: see .ci/servers"]
async fn behind_haproxy_new_servers_get_their_share_and_a_rollout_fails_no_call() {
    let ports = [(); 8].map(|()| Port::new());
    let front = Port::new();
    let folder = tempfile::tempdir().unwrap();
    let mut servers = join_all(ports[..2].iter().map(Port::serve)).await;
    let _haproxy = start_haproxy(folder.path(), front.address, &ports).await;
    let is_over = AtomicBool::new(false);
    let call = async |_| {
        let client = Node::builder().start().await.unwrap();
        let all = Servers::behind(format!("tcp://{}", front.address)).unwrap();
        let clerk: ActorRef<Clerk> = client.replicas(all, "clerk").unwrap();
        while !is_over.load(SeqCst) {
            clerk.work(10).await.unwrap();
        }
    };
    let changes = async {
        await_even(&servers).await;
        // By now the clients dial only rarely.
        sleep(8 * SECOND).await;
        servers.extend(join_all(ports[2..4].iter().map(Port::serve)).await);
        let begun = std::time::Instant::now();
        await_even(&servers).await;
        eprintln!("the new servers have their share after {:?}", begun.elapsed());
        for port in &ports[4..] {
            servers.push(port.serve().await);
            servers.remove(0).0.shutdown().await;
            sleep(SECOND).await;
        }
        await_even(&servers).await;
        is_over.store(true, SeqCst);
    };
    timeout(120 * SECOND, async { tokio::join!(changes, join_all((0..10).map(call))) }).await.unwrap();
}
