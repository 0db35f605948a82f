//! Another host: a network namespace with a link to the test's own.

use std::{
    env,
    process::Stdio,
    sync::atomic::{AtomicU8, Ordering},
    time::Duration,
};

use distributed_actor::{Limits, Node, NodeBuilder, security::DevelopmentCa};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use super::program::{self, Role};

const PORT: u16 = 7000;

pub(super) struct Host {
    pub(super) scheme: &'static str,
    pub(super) label: String,
    /// That of all nodes which are started from now on.
    pub(super) silence_max: Duration,
    number: u8,
    namespace: String,
    certificates: TempDir,
}

impl Host {
    pub(super) async fn new(scheme: &'static str, label: String) -> Self {
        static HOSTS: AtomicU8 = AtomicU8::new(0);
        let number = HOSTS.fetch_add(1, Ordering::Relaxed);
        let prefix = env::var("CLUSTER_HOSTS").expect("`.ci/hosts` has given this process a network of its own");
        let namespace = format!("{prefix}peer{number}");
        let certificates = TempDir::new().unwrap();
        let host = Self { scheme, label, silence_max: Limits::default().silence_max, number, namespace, certificates };
        let ca = DevelopmentCa::new().unwrap();
        ca.write_to(&host.certificates).unwrap();
        let Self { namespace, .. } = &host;
        let ip = host.ip();
        let own_ip = host.own_ip();
        ca.issue(&ip).unwrap().write_to(&host.certificates).unwrap();
        ca.issue(&own_ip).unwrap().write_to(&host.certificates).unwrap();
        // A sender would notice if its own host dropped a packet. So the packet gets an invalid source, and the other host does.
        shell(format!(
            "ip netns add {namespace}
            ip link add peer{number} up type veth peer name eth0 netns {namespace}
            ip address add {own_ip}/24 dev peer{number}
            ip -n {namespace} address add {ip}/24 dev eth0
            ip -n {namespace} link set eth0 up
            ip -n {namespace} link set lo up
            ip netns exec {namespace} nft 'table ip loss {{
                set cut {{ type ipv4_addr; flags timeout; }}
                chain arriving {{ type filter hook input priority 0; ip saddr @cut drop; }}
                chain leaving {{ type filter hook postrouting priority 0; ip daddr @cut ip saddr set 224.0.0.1; }}
            }}'"
        ))
        .await;
        host
    }

    /// Returns the address of the server on this host.
    pub(super) fn address(&self) -> String {
        format!("{}://{}:{PORT}", self.scheme, self.ip())
    }

    /// Returns a builder for a node of the test's process.
    pub(super) fn builder(&self) -> NodeBuilder {
        program::builder(self.certificates.path(), &self.own_ip(), self.silence_max)
    }

    /// Starts a node in the test's process that this host can reach.
    pub(super) async fn own_server(&self) -> Node {
        let address = format!("{}://{}:{PORT}", self.scheme, self.own_ip());
        self.builder().listen(address).start().await.unwrap()
    }

    /// Starts a server on this host.
    pub(super) async fn serve(&self) -> Child {
        self.start(Role::Server, &format!("{}://0.0.0.0:{PORT}", self.scheme)).await
    }

    /// Starts a process on this host, and waits until it is ready.
    pub(super) async fn start(&self, role: Role, address: &str) -> Child {
        let orders = (role, address, self.certificates.path(), self.ip(), self.silence_max);
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace]).arg(env::current_exe().unwrap());
        command.args(["hosts::program::the_other_process", "--exact", "--nocapture"]);
        command.env(program::ORDERS, serde_json::to_string(&orders).unwrap());
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.as_mut().unwrap()).lines();
        while lines.next_line().await.unwrap().unwrap() != "ready" {}
        process
    }

    /// Drops all packets in both directions, from now on and for this long.
    pub(super) async fn cut(&self, time: Duration) {
        let element = format!("{} timeout {}ms", self.own_ip(), time.as_millis());
        shell(format!("nsenter --net=/run/netns/{} nft 'add element ip loss cut {{ {element} }}'", self.namespace))
            .await;
    }

    /// Has the processes of this host use the certificate of another.
    pub(super) fn copy_certificate(&self, of: &Self) {
        for kind in ["pem", "key"] {
            let file = |host: &Self| host.certificates.path().join(format!("{}.{kind}", host.ip()));
            std::fs::copy(file(of), file(self)).unwrap();
        }
    }

    /// Returns the number of UDP packets that this host has dropped because a socket's buffer was full.
    pub(super) async fn overflows(&self) -> usize {
        let counter = shell(format!("ip netns exec {} nstat -asz UdpRcvbufErrors", self.namespace)).await;
        counter.split_whitespace().nth(2).unwrap().parse().unwrap()
    }

    fn ip(&self) -> String {
        format!("10.78.{}.2", self.number)
    }

    fn own_ip(&self) -> String {
        format!("10.78.{}.1", self.number)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = std::process::Command::new("ip").args(["netns", "delete", &self.namespace]).status();
    }
}

pub(super) async fn signal(signal: &str, process: &Child) {
    shell(format!("kill {signal} {}", process.id().unwrap())).await;
}

async fn shell(script: String) -> String {
    let output = Command::new("sh").args(["-ec", &script]).output().await.unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
