//! Tokens and addresses that come straight from a file.

use std::net::SocketAddr;

use actor_transport::Node;
use distributed_actor::{
    Console, Gateway,
    entities::{EtcdStore, PostgresStore},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};

use super::saved::assert_discreet;

async fn status(server: SocketAddr, path: &str, authorization: &str) -> u16 {
    let mut stream = TcpStream::connect(server).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: {server}\r\nAuthorization: {authorization}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let line = BufReader::new(stream).lines().next_line().await.unwrap().unwrap();
    line.split(' ').nth(1).unwrap().parse().unwrap()
}

#[tokio::test]
async fn a_token_loses_the_white_space_of_its_file_and_keeps_its_quotes() {
    let node = Node::builder().start().await.unwrap();
    for (saved, sent) in [("abc\n", "abc"), ("\u{feff}abc\r\n", "abc"), (" abc\t", "abc"), ("'abc'\n", "'abc'")] {
        let gateway = Gateway::new(&node).bearer_token(saved).serve("127.0.0.1:0").await.unwrap();
        let console = Console::builder().token(saved).serve(&node, "127.0.0.1:0").await.unwrap();
        for (server, path) in [(gateway.address(), "/openapi.json"), (console.address(), "/metrics")] {
            assert_eq!(status(server, path, &format!("Bearer {sent}")).await, 200, "{saved:?} {path}");
            assert_eq!(status(server, path, "Bearer ab").await, 401);
        }
        assert_eq!(status(gateway.address(), &format!("/openapi.json?access_token={sent}%0A"), "").await, 200);
    }
}

#[tokio::test]
async fn a_token_that_no_client_can_send_fails_the_start() {
    let node = Node::builder().start().await.unwrap();
    let error = Gateway::new(&node).bearer_token("\r\n").serve("127.0.0.1:0").await.unwrap_err();
    assert!(error.to_string().contains("empty"), "{error}");
    for (token, cause) in [("\n", "empty"), ("first-half\nsecond-half\n", "one line")] {
        assert_discreet(Console::builder().token(token).serve(&node, "127.0.0.1:0").await.unwrap_err(), cause, token);
    }
}

#[tokio::test]
async fn the_address_of_a_store_may_have_quotes_and_a_line_break() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    for form in ["URL\n", "\u{feff}URL\r\n", "\"URL\"", "'URL' "] {
        let etcd = form.replace("URL", &format!("http://bank:top-secret@{server}"));
        assert_discreet(EtcdStore::connect([etcd]).await.unwrap_err(), &format!("etcd server {server}"), "top-secret");
        let postgres = form.replace("URL", &format!("postgres://bank:top-secret\n@{server}/bank?sslmode=disable"));
        let error = PostgresStore::connect(&postgres).await.unwrap_err();
        assert_discreet(error, "the password ends with a line break", "top-secret");
    }
}
