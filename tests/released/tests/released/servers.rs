//! Servers on free ports of this machine. Each ends with its value, or with the test's process.

use std::{
    net::{TcpListener, TcpStream},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use released::PATIENCE;

pub(crate) struct Server {
    shell: Child,
    pub(crate) address: String,
}

impl Server {
    pub(crate) async fn nats() -> Self {
        Self::start("nats://", "", r#"exec nats-server --addr 127.0.0.1 --port "$1""#).await
    }

    pub(crate) async fn etcd() -> Self {
        let script = r#"
            client=http://127.0.0.1:$1 peer=http://127.0.0.1:$2
            exec etcd --listen-client-urls "$client" --advertise-client-urls "$client" --listen-peer-urls "$peer" \
                --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer"
        "#;
        Self::start("http://", "", script).await
    }

    pub(crate) async fn postgres() -> Self {
        let script = r#"
            bin=$(dirname "$(command -v initdb || ls /usr/lib/postgresql/*/bin/initdb | tail -n 1)")
            # The server refuses to run as root.
            [ "$(id -u)" != 0 ] || { chown postgres . && as="setpriv --reuid=postgres --regid=postgres --clear-groups"; }
            $as "$bin/initdb" -D data -U postgres -A trust -E UTF8 --no-sync
            exec $as "$bin/postgres" -D data -k "" -h 127.0.0.1 -p "$1"
        "#;
        let server = Self::start("postgres://postgres@", "/postgres", script).await;
        // It listens before it accepts sessions.
        let began = Instant::now();
        while let Err(error) = tokio_postgres::connect(&server.address, tokio_postgres::NoTls).await {
            assert!(began.elapsed() < PATIENCE, "{error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        server
    }

    /// Runs `script` in an empty folder, with two free ports as its arguments. Waits until it listens on the first.
    async fn start(scheme: &str, path: &str, script: &str) -> Self {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners.map(|listener| listener.local_addr().unwrap().port().to_string());
        let script = format!(
            r#"folder=$(mktemp -d); cd "$folder"; ({script}) > log 2>&1 & cat; kill -INT $!; wait; rm -rf "$folder""#
        );
        let shell = Command::new("sh").args(["-c", &script, "sh"]).args(&ports).stdin(Stdio::piped()).spawn().unwrap();
        let authority = format!("127.0.0.1:{}", ports[0]);
        let server = Self { shell, address: format!("{scheme}{authority}{path}") };
        let began = Instant::now();
        while TcpStream::connect(&authority).is_err() {
            assert!(began.elapsed() < PATIENCE, "{} has not started: is it installed?", server.address);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Ends the shell's input first.
        let _ = self.shell.wait();
    }
}
