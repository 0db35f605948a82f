//! Today's code reads what the release has stored. `fixtures/README.md` says how the files were made.

use std::{fs, io::Write};

use released::{store, stored};

use crate::{gateway::post, program::Build, servers::Server};

#[tokio::test(flavor = "multi_thread")]
async fn a_released_folder_opens_whole() {
    let folder = tempfile::tempdir().unwrap();
    for line in include_str!("../../fixtures/files.txt").lines() {
        let mut fields = line.split(' ');
        let path = folder.path().join(fields.next().unwrap());
        let Some(length) = fields.next() else {
            fs::create_dir(path).unwrap();
            continue;
        };
        let digits = fields.next().unwrap_or_default();
        let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap());
        let mut file = fs::File::create(path).unwrap();
        file.write_all(&bytes.collect::<Vec<_>>()).unwrap();
        file.set_len(length.parse().unwrap()).unwrap();
    }
    stored::read(store::open(folder.path().to_str().unwrap()).await, 0).await;
}

/// At this size, the released engine has moved states from its journal to sorted files.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the released program: see .ci/servers"]
async fn a_released_folder_of_forty_megabytes_opens_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    Build::Released.start(&["write", path, "400"]).finish().await;
    assert_ne!(fs::read_dir(folder.path().join("data/partitions/entities/segments")).unwrap().count(), 0);
    stored::read(store::open(path).await, 400).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_released_table_opens_whole() {
    let server = Server::postgres().await;
    let (client, connection) = tokio_postgres::connect(&server.address, tokio_postgres::NoTls).await.unwrap();
    let connection = tokio::spawn(connection);
    client.batch_execute(include_str!("../../fixtures/postgres.sql")).await.unwrap();
    drop(client);
    connection.await.unwrap().unwrap();
    stored::read(store::open(&server.address).await, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn released_keys_of_etcd_open_whole() {
    let server = Server::etcd().await;
    for pair in include_str!("../../fixtures/etcd.jsonl").lines() {
        let (status, answer) = post(server.address.trim_start_matches("http://"), "/v3/kv/put", pair).await;
        assert_eq!(status, 200, "{answer}");
    }
    stored::read(store::open(&server.address).await, 0).await;
}
