//! Tokens and addresses that come straight from a file.

use std::net::SocketAddr;

use actor_node::Node;
use actor_testkit::{CapturedLog, in_own_process};
use distributed_actor::{
    Console, Gateway,
    entities::{EtcdStore, PostgresStore},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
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
        let gateway = Gateway::new(&node).expose("unused").bearer_token(saved).serve("127.0.0.1:0").await.unwrap();
        let console = Console::builder().token(saved).serve(&node, "127.0.0.1:0").await.unwrap();
        for (server, path) in [(gateway.address(), "/openapi.json"), (console.address(), "/metrics")] {
            assert_eq!(status(server, path, &format!("Bearer {sent}")).await, 200, "{saved:?} {path}");
            for wrong in ["ab", "abcd", "Abc", "abC"] {
                assert_eq!(status(server, path, &format!("Bearer {wrong}")).await, 401, "{wrong}");
            }
        }
        assert_eq!(status(gateway.address(), &format!("/openapi.json?access_token={sent}%0A"), "").await, 200);
    }
}

#[test]
fn a_token_that_no_client_can_send_causes_a_warning_and_matches_nothing() {
    in_own_process(|| {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let log = CapturedLog::start();
            let node = Node::builder().start().await.unwrap();
            for (token, cause) in [("\n", "blank"), ("first-half\nsecond-half\n", "line")] {
                let gateway = Gateway::new(&node).expose("unused").bearer_token("good").bearer_token(token);
                let gateway = gateway.serve("127.0.0.1:0").await.unwrap();
                let console = Console::builder().token(token).serve(&node, "127.0.0.1:0").await.unwrap();
                assert_eq!(log.lines(&["WARN", "token", cause]).len(), 2);
                assert_eq!(status(gateway.address(), "/openapi.json", "Bearer good").await, 200);
                for sent in ["", "Bearer ", "Bearer first-half"] {
                    assert_eq!(status(gateway.address(), "/openapi.json", sent).await, 401);
                    assert_eq!(status(console.address(), "/metrics", sent).await, 401);
                }
                assert_eq!(status(gateway.address(), "/openapi.json?access_token=%0A", "").await, 401);
            }
            assert!(log.lines(&["-half"]).is_empty());
        });
    });
}

#[tokio::test]
async fn a_gateway_does_not_start_with_an_empty_token_or_only_a_blank_one() {
    let node = Node::builder().start().await.unwrap();
    for gateway in [
        Gateway::new(&node).expose("unused").bearer_token("\r\n"),
        Gateway::new(&node).expose("unused").bearer_token("good").bearer_token(""),
    ] {
        let error = gateway.serve("127.0.0.1:0").await.unwrap_err();
        assert!(error.to_string().contains("empty"), "{error}");
    }
}

#[test]
fn the_login_in_a_url_is_not_printed() {
    for url in ["http://bank:top-secret@server:1", "nats://top-secret@server:1", "bank:a@top-secret@server:1"] {
        let nats = transport_nats::NatsTransport::new().cluster([url]).token(url, "top-secret");
        assert_discreet(format!("{nats:?}"), "server:1", "top-secret");
        let grpc = distributed_actor::GrpcService::new(url, "bank.Bank");
        assert_discreet(format!("{grpc:?}"), "server:1", "top-secret");
    }
}

#[tokio::test]
async fn no_store_or_client_quotes_a_secret_from_any_part_of_its_url() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    let error = EtcdStore::connect(["http://top-secret@127.0.0.1"]).await.unwrap_err();
    assert_discreet(error, "`http://***@127.0.0.1` is not the address", "top-secret");

    let node = Node::builder().start().await.unwrap();
    for rest in [
        format!("top-secret@{server}"),
        format!(":top-secret@{server}"),
        format!("bank:12/top-secret@{server}/v3"),
        format!("bank:top-secret%40{server}/v3"),
        format!("{server}?top-secret"),
        format!("{server}#top-secret"),
        format!("{server}/#token=top-secret"),
        "bank:top-secret".into(),
    ] {
        for scheme in ["http://", "etcd://", ""] {
            let error = EtcdStore::connect([format!("{scheme}{rest}")]).await.unwrap_err();
            assert_discreet(error, "etcd server", "top-secret");
        }
        let url = format!("unknown://{rest}");
        assert_discreet(node.connect(&*url).await.unwrap_err(), "***", "top-secret");
        let grpc = distributed_actor::GrpcService::new(&url, "bank.Bank");
        let nats = transport_nats::NatsTransport::new().cluster([&*url]);
        assert_discreet(
            format!("{grpc:?} {nats:?} {:?}", url.parse::<actor_transport::Address>()),
            "***",
            "top-secret",
        );
    }
    let port = server.port();
    for rest in [
        format!("top-secret@{server}/bank?"),
        format!("bank:12/top-secret@{server}/bank?"),
        format!("database#top-secret/bank?hostaddr=127.0.0.1&port={port}&"),
        format!("bank%3Atop-secret%40database/bank?hostaddr=127.0.0.1&port={port}&"),
    ] {
        for mode in ["disable", "require"] {
            let error = PostgresStore::connect(&format!("postgres://{rest}sslmode={mode}")).await.unwrap_err();
            assert_discreet(error, "", "top-secret");
        }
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
        assert!(!error.to_string().contains("password"), "{error}");
        assert_discreet(error, "cannot connect", "top-secret");
    }
}

#[tokio::test]
async fn a_password_that_postgres_refuses_gets_a_hint() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let length = client.read_u32().await.unwrap();
            client.read_exact(&mut vec![0; length as usize - 4]).await.unwrap();
            client.write_all(b"E\0\0\0\x17SFATAL\0C28P01\0Mno\0\0").await.unwrap();
        }
    });
    let address = format!("postgres://bank:top-secret\n@{server}/bank?sslmode=disable");
    let error = PostgresStore::connect(&address).await.unwrap_err();
    assert_discreet(error, "the password ends with a line break", "top-secret");
}
