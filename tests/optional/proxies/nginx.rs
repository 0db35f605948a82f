//! A real nginx in front of a node.

use std::net::SocketAddr;

use distributed_actor::{ActorRef, Node};
use tempfile::TempDir;
use tokio::{
    net::TcpListener,
    process::{Child, Command},
};
use transport_security::DevelopmentCa;

use super::{assert_names, client, mismatches, serve, socket_of, wss};
use crate::support::{Worker, until_in_time};

struct Nginx {
    port: u16,
    _process: Child,
    _folder: TempDir,
}

impl Nginx {
    /// Starts nginx with the manual's settings for a server, after `change` has edited them.
    async fn start(ca: &DevelopmentCa, server: &Node, change: impl FnOnce(String) -> String) -> Self {
        let folder = TempDir::new().unwrap();
        ca.issue("shop").unwrap().write_to(&folder).unwrap();
        let address: SocketAddr = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let (_, rest) = include_str!("../../../docs/transports.md").split_once("```nginx").unwrap();
        let (of_manual, _) = rest.split_once("```").unwrap();
        let settings = change(of_manual.into())
            .replace("127.0.0.1:8080", &socket_of(server, "ws").to_string())
            .replace("listen 443", &format!("listen {address}"));
        let all = format!("daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {settings} }}");
        std::fs::write(folder.path().join("nginx.conf"), all).unwrap();
        let mut command = Command::new("nginx");
        command.arg("-p").arg(folder.path()).args(["-c", "nginx.conf", "-e", "stderr"]);
        let process = command.kill_on_drop(true).spawn().unwrap();
        // nginx writes this file once it listens.
        until_in_time(|| folder.path().join("pid").exists()).await;
        Self { port: address.port(), _process: process, _folder: folder }
    }

    fn address(&self, scheme: &str) -> String {
        format!("{scheme}://localhost:{}/actors", self.port)
    }
}

#[tokio::test]
#[ignore = "needs nginx: see .ci/servers"]
async fn a_client_reaches_a_server_behind_nginx_with_one_option() {
    let ca = DevelopmentCa::new().unwrap();
    let server = serve(Node::builder()).await;
    let nginx = Nginx::start(&ca, &server, |settings| settings).await;
    let address = nginx.address("wss");

    let strict = Node::builder().transport(wss(&ca)).start().await.unwrap();
    assert_names(strict.connect(&address).await.unwrap_err(), &["allow_tls_proxy"]);
    let stranger = client(&DevelopmentCa::new().unwrap()).start().await.unwrap();
    assert_names(stranger.connect(&address).await.unwrap_err(), &["unknown authority"]);

    let client = client(&ca).start().await.unwrap();
    let found: ActorRef<Worker> = client.lookup(&address, "worker").await.unwrap();
    let service: ActorRef<Worker> = client.service(&address, "worker").unwrap();
    let replicas: ActorRef<Worker> = client.replicas(&address, "worker").unwrap();
    for worker in [found, service, replicas] {
        assert_eq!(worker.echo(vec![7; 1 << 20]).await.unwrap(), vec![7; 1 << 20]);
        worker.ask(client.spawn(Worker::default())).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs nginx: see .ci/servers"]
async fn each_wrong_setting_of_nginx_is_named() {
    let ca = DevelopmentCa::new().unwrap();
    let server = serve(Node::builder()).await;
    let client = mismatches::builder(&ca).start().await.unwrap();
    for (scheme, setting, changed, cause) in [
        ("wss", "TLSv1.3", "TLSv1.2", "only TLS 1.2"),
        ("wss", "443 ssl", "443", "unencrypted"),
        ("wss", "443 ssl", "443 ssl proxy_protocol", "PROXY protocol"),
        ("wss", "Upgrade $http_upgrade", "Other $http_upgrade", "the header `Upgrade`"),
        ("wss", "/actors", "/elsewhere", "check the path"),
        ("ws", "443 ssl", "443 ssl", "expect TLS"),
    ] {
        let nginx = Nginx::start(&ca, &server, |settings| settings.replace(setting, changed)).await;
        assert_names(client.connect(nginx.address(scheme)).await.unwrap_err(), &[cause]);
    }
}
