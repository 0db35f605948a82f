//! Logins with NKeys and `.creds` files, and TLS before the greeting.

use std::fs;

use actor_core::{ActorRef, Bytes};
use actor_node::Node;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use nkeys::KeyPair;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use transport_nats::NatsTransport;
use transport_security::{Alpn, DevelopmentCa};

use super::{
    nodes::{Store, serve},
    server::Server,
};
use crate::files::saved::text_forms;

/// Starts a node, and calls it from another one with the same settings.
async fn call_with(transport: NatsTransport, authority: &str) {
    let node = Node::builder().transport(transport.clone()).listen(format!("nats://{authority}/node0"));
    let node = node.start().await.unwrap();
    node.register("store", &node.spawn(Store)).unwrap();
    let client = Node::builder().transport(transport).start().await.unwrap();
    let store: ActorRef<Store> = client.lookup(node.address(), "store").await.unwrap();
    assert_eq!(store.echo(Bytes::from_static(b"hello")).await.unwrap(), "hello");
}

async fn refusal(transport: NatsTransport, server: &Server) -> String {
    serve(transport, server, "node0").await.unwrap_err().to_string()
}

fn jwt(issuer: &KeyPair, subject: &KeyPair, nats: &Value) -> String {
    let claims = json!({ "jti": "1", "iat": 1, "iss": issuer.public_key(), "sub": subject.public_key(), "nats": nats });
    let parts = [json!({ "typ": "JWT", "alg": "ed25519-nkey" }), claims];
    let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(issuer.sign(signed.as_bytes()).unwrap()))
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_node_logs_in_with_an_nkey() {
    let user = KeyPair::new_user();
    let server = Server::with(&format!("authorization {{ users: [{{ nkey: {} }}] }}", user.public_key()));
    let transport = |seed: String| NatsTransport::new().nkey(server.authority(), seed);
    let refused = refusal(transport(KeyPair::new_user().seed().unwrap()), &server).await;
    assert!(refused.contains("Authorization Violation"), "{refused}");
    let refused = refusal(transport("SUsecret".into()), &server).await;
    assert!(refused.contains("its seed is not valid") && !refused.contains("secret"), "{refused}");
    call_with(transport(user.seed().unwrap() + "\n"), &server.authority()).await;
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_node_logs_in_with_a_credentials_file() {
    let operator = KeyPair::new_operator();
    let account = KeyPair::new_account();
    let user = KeyPair::new_user();
    let limits = json!({ "subs": -1, "data": -1, "payload": -1, "conn": -1, "wildcards": true });
    let server = Server::with(&format!(
        "operator: {:?}\nresolver: MEMORY\nresolver_preload: {{ {}: {:?} }}",
        jwt(&operator, &operator, &json!({ "type": "operator", "version": 2 })),
        account.public_key(),
        jwt(&operator, &account, &json!({ "type": "account", "version": 2, "limits": limits })),
    ));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("orders.creds");
    let transport = NatsTransport::new().credentials_file(server.authority(), &file);
    let refused = refusal(transport.clone(), &server).await;
    assert!(refused.contains("orders.creds"), "{refused}");
    fs::write(&file, "something else").unwrap();
    let refused = refusal(transport.clone(), &server).await;
    assert!(refused.contains("orders.creds: cannot parse"), "{refused}");

    let token = jwt(&account, &user, &json!({ "type": "user", "version": 2, "subs": -1, "data": -1, "payload": -1 }));
    let block = |name: &str, text: String| format!("-----BEGIN {name}-----\r\n{text}\r\n------END {name}------");
    let blocks = [block("NATS USER JWT", token), block("USER NKEY SEED", user.seed().unwrap())];
    for (_, content) in text_forms(&blocks.join("\n\n*** IMPORTANT ***\nThe seed is a secret.\n\n")) {
        fs::write(&file, content).unwrap();
        call_with(NatsTransport::new().credentials_file(server.authority(), &file), &server.authority()).await;
    }
    call_with(transport, &server.authority()).await;
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_refusal_names_the_line_break_of_a_token() {
    let server = Server::with("authorization { token: s3cret }");
    let refused = refusal(NatsTransport::new().token(server.authority(), "s3cret\n"), &server).await;
    assert!(refused.contains("the token ends with a line break") && !refused.contains("s3cret"), "{refused}");
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_login_cannot_add_fields_or_operations() {
    let server = Server::with(r#"authorization { user: "a\",\"b\\", password: "c\r\nPUB x" }"#);
    let transport = NatsTransport::new().login(server.authority(), "a\",\"b\\", "c\r\nPUB x");
    call_with(transport, &server.authority()).await;
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_server_that_expects_tls_first_is_reached_with_it() {
    let server = Server::start();
    let ca = DevelopmentCa::new().unwrap();
    // Debian's server is too old for `handshake_first`. A proxy that ends TLS looks the same to a client.
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let authority = proxy.local_addr().unwrap().to_string();
    let behind = server.authority();
    let config = ca.tls("broker").unwrap().server_config(Alpn::Node).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = proxy.accept().await {
            let mut client = transport_security::accept(config.clone(), stream).await.unwrap();
            let mut server = TcpStream::connect(&behind).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    let transport = NatsTransport::new().tls_first(ca.tls("client").unwrap());
    let refused = refusal(transport.clone(), &server).await;
    assert!(refused.contains("does not begin with TLS"), "{refused}");
    call_with(transport, &authority).await;
}

#[tokio::test]
#[ignore = "needs a NATS server: see .ci/servers"]
async fn a_server_without_tls_is_refused_by_a_node_that_requires_it() {
    let server = Server::start();
    let ca = DevelopmentCa::new().unwrap();
    let refused = refusal(NatsTransport::new().server_tls(ca.tls("client").unwrap()), &server).await;
    assert!(refused.contains("does not offer TLS"), "{refused}");
}
