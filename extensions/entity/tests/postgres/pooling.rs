//! The limit on connections, queries that are given up, and PgBouncer.

use std::{process::ChildStdin, time::Duration};

use actor_entity::{PostgresStore, StateStore};
use distributed_actor::{ActorRef, Node};
use futures::future::join_all;
use tokio::time::{sleep, timeout};

use crate::{
    Counter,
    server::{Server, ask, client, free_port, run, until},
};

/// Its arguments are the server's host and port, and its own port. If the host is the server's folder, it has TLS.
const PGBOUNCER: &str = r#"
    set -eu
    program=$(command -v pgbouncer || ls /usr/sbin/pgbouncer)
    folder=$(mktemp -d)
    cd "$folder"
    printf '%s\n' '[databases]' "* = host=$1 port=$2 user=postgres" '[pgbouncer]' listen_addr=127.0.0.1 "listen_port=$3" \
        unix_socket_dir= auth_type=any pool_mode=transaction default_pool_size=6 server_round_robin=1 > settings.ini
    [ ! -d "$1" ] || printf '%s\n' client_tls_sslmode=allow "client_tls_cert_file=$1/server.crt" \
        "client_tls_key_file=$1/server.key" >> settings.ini
    "$program" settings.ini > log 2>&1 &
    echo started
    cat > /dev/null
    kill -KILL $!
    rm -rf "$folder"
"#;

/// Starts PgBouncer in transaction mode. Returns the address of a database behind it.
pub(crate) async fn pgbouncer(server: &Server, database: &str) -> (String, ChildStdin) {
    start_pgbouncer(&server.folder, server.port, database).await
}

/// Starts PgBouncer in front of a port of this machine.
pub(crate) async fn pgbouncer_at(port: u16, database: &str) -> (String, ChildStdin) {
    start_pgbouncer("127.0.0.1", port, database).await
}

async fn start_pgbouncer(host: &str, server_port: u16, database: &str) -> (String, ChildStdin) {
    let port = free_port();
    let (_, input) = run(PGBOUNCER, &[host, &server_port.to_string(), &port.to_string()]);
    let address = format!("postgres://postgres@127.0.0.1:{port}/{database}");
    client(&address).await;
    (address, input)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server and PgBouncer: see .ci/servers"]
async fn queries_that_are_given_up_are_cancelled_and_hold_no_connections() {
    let server = Server::shared();
    let database = server.create_database().await;
    let (proxied, _pgbouncer) = pgbouncer(server, &database).await;
    let encrypted = format!("postgres://only_tls:se%2Fcr%40t%20w'ord@127.0.0.1:{}/{database}", server.port);
    let locker = client(&server.address(&database)).await;
    let observer = client(&server.address("postgres")).await;
    let waiting =
        format!("SELECT count(*) FROM pg_stat_activity WHERE datname = '{database}' AND wait_event_type = 'Lock'");
    for address in [
        server.address(&database),
        encrypted,
        format!("{proxied}?sslmode=disable"),
        format!("{proxied}?sslmode=require"),
    ] {
        let store = PostgresStore::connect(&address).await.unwrap();
        ask(&locker, "BEGIN; LOCK distributed_actor_entities").await;
        for _ in 0..3 {
            tokio::select! {
                answered = join_all((0..6).map(|_| store.due(0, 1))) => panic!("{answered:?}"),
                () = async {
                    until(&observer, &waiting, "4").await;
                    sleep(Duration::from_millis(100)).await;
                    let count: usize = ask(&observer, &waiting).await.parse().unwrap();
                    assert!(count <= 4, "{address}: {count} connections");
                } => {}
            }
        }
        until(&observer, &waiting, "0").await;
        ask(&locker, "ROLLBACK").await;
        assert_eq!(timeout(Duration::from_secs(30), store.due(0, 1)).await, Ok(Ok(Vec::new())));
    }
}

/// Fails each commit that would not wait for the disk.
const ONLY_DURABLE: &str = "
    CREATE FUNCTION check_durable() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF current_setting('synchronous_commit') = 'off' THEN RAISE 'the commit is not durable'; END IF;
        RETURN NULL;
    END $$;
    CREATE CONSTRAINT TRIGGER durable AFTER INSERT OR UPDATE ON distributed_actor_entities
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_durable()";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server and PgBouncer: see .ci/servers"]
async fn commits_are_durable_through_pgbouncer_in_transaction_mode() {
    let server = Server::shared();
    let (address, _pgbouncer) = pgbouncer(server, &server.create_database().await).await;
    let stores = join_all((0..3).map(|_| PostgresStore::connect(&address))).await;
    let other = client(&address).await;
    ask(&other, ONLY_DURABLE).await;
    let counting = stores.into_iter().enumerate().map(|(key, store)| async move {
        let node = Node::builder().entities::<Counter>("Counter", store.unwrap()).start().await.unwrap();
        let counter: ActorRef<Counter> = node.entity(key.to_string());
        for count in 1..=20 {
            assert_eq!(counter.add(1).await, Ok(count));
        }
        node.shutdown().await;
    });
    join_all(counting).await;
    assert_eq!(
        ask(&other, "SELECT count(*) FROM distributed_actor_entities WHERE owner IS NULL").await,
        "4",
        "three entities, and the names of their fields"
    );
    // The sessions that other clients get are unchanged.
    for _ in 0..6 {
        assert_eq!(ask(&other, "SHOW synchronous_commit").await, "off");
    }
}
