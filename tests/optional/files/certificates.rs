//! Each part that takes certificates and keys.

use actor_node::Node;
use base64::{Engine, prelude::BASE64_STANDARD};
use distributed_actor::{
    Gateway,
    entities::{EtcdOptions, EtcdStore, PostgresStore},
};
use tempfile::TempDir;
use tokio::net::TcpListener;
use transport_nats::NatsTransport;
use transport_security::{DevelopmentCa, Identity, Tls, Trust};
use transport_tls::TlsTransport;

use super::saved::{assert_discreet, block, der, forms, pem_forms, save};
use crate::zoo::{meet, mutual};

async fn assert_connects(client: Tls, server: Tls, form: &str) {
    let (client, server) = meet(TlsTransport::new(client), TlsTransport::new(server)).await;
    assert!(client.is_ok() && server.is_ok(), "{form}: {client:?}, {server:?}");
}

#[tokio::test]
async fn each_authority_of_a_joined_bundle_is_trusted() {
    let one = DevelopmentCa::new().unwrap();
    let two = DevelopmentCa::new().unwrap();
    for ((form, first), (_, second)) in pem_forms(one.pem()).into_iter().zip(pem_forms(two.pem())) {
        let trust = Trust::from_pem([first, second].concat()).expect(form);
        let tls = |ca: &DevelopmentCa| mutual(ca.issue("node").unwrap().identity().unwrap(), trust.clone());
        assert_connects(tls(&one), tls(&two), form).await;
    }
}

#[tokio::test]
async fn an_identity_is_read_in_each_form() {
    let ca = DevelopmentCa::new().unwrap();
    let issued = ca.issue("node").unwrap();
    let node = Node::builder().start().await.unwrap();
    for ((form, chain), (_, key)) in forms(issued.pem()).into_iter().zip(forms(issued.key_pem())) {
        let client = mutual(Identity::from_pem(&chain, &key).expect(form), ca.trust().unwrap());
        let both = [chain.clone(), key.clone()].concat();
        let server = if form == "DER" { Identity::from_pem(&chain, &key) } else { Identity::from_pem(&both, &both) };
        let server = mutual(server.expect(form), ca.trust().unwrap());
        assert_connects(client, server, form).await;
        Gateway::new(&node).expose("unused").tls(chain, key).serve("127.0.0.1:0").await.expect(form);
    }
}

#[tokio::test]
async fn a_development_authority_is_loaded_in_each_form() {
    let ca = DevelopmentCa::new().unwrap();
    let folder = TempDir::new().unwrap();
    ca.save(&folder).unwrap();
    let key = std::fs::read_to_string(folder.path().join("ca.key")).unwrap();
    for ((form, certificate), (_, key)) in pem_forms(ca.pem()).into_iter().zip(forms(&key)) {
        save(&folder, "ca.pem", certificate);
        save(&folder, "ca.key", key);
        let loaded = DevelopmentCa::load(&folder).expect(form);
        assert_connects(loaded.tls("client").unwrap(), ca.tls("server").unwrap(), form).await;
    }
}

/// Checks that each part that takes paths refuses these.
async fn assert_all_refuse(ca: &str, chain: &str, key: &str, cause: &str, secret: &str) {
    assert_discreet(Identity::from_pem_files(chain, key).unwrap_err(), cause, secret);
    assert_unusable(ca, chain, key, cause, secret).await;
}

/// Checks that each part that takes paths, and signs with the key, refuses these.
pub(super) async fn assert_unusable(ca: &str, chain: &str, key: &str, cause: &str, secret: &str) {
    assert_discreet(Tls::mutual_from_files(chain, key, ca).unwrap_err(), cause, secret);
    let variables = [("SHOP_TLS_CA", ca), ("SHOP_TLS_CERT", chain), ("SHOP_TLS_KEY", key)];
    assert_discreet(Node::builder().from_vars("SHOP", variables).unwrap_err(), cause, secret);

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    let etcd = format!("https://{server}?cacert={ca}&cert={chain}&key={key}");
    assert_discreet(EtcdStore::connect([etcd]).await.unwrap_err(), cause, secret);
    let postgres = format!("postgres://bank@{server}/bank?sslmode=require&sslcert={chain}&sslkey={key}");
    assert_discreet(PostgresStore::connect(&postgres).await.unwrap_err(), cause, secret);
}

#[tokio::test]
async fn a_bad_key_is_refused_with_its_cause_and_is_not_quoted() {
    let ca = DevelopmentCa::new().unwrap();
    let issued = ca.issue("node").unwrap();
    let chain = issued.pem();
    let secret = issued.key_pem();
    let one_line = secret.replace(['\r', '\n'], " ");
    let headers = "KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n";
    let node = Node::builder().start().await.unwrap();
    let folder = TempDir::new().unwrap();
    let authority = save(&folder, "ca", ca.pem());
    for (chain, key, cause) in [
        (chain, one_line[..150].to_owned(), "truncated"),
        (chain, one_line.replacen("KEY-----", "KEY", 1), "truncated"),
        (chain, secret.replacen('M', "!", 1), "damaged"),
        (chain, secret.replace("PRIVATE", "ENCRYPTED PRIVATE"), "encrypted"),
        (chain, secret.replace("PRIVATE", "EC PRIVATE").replacen("KEY-----", headers, 1), "encrypted"),
        (chain, String::new(), "empty"),
        (chain, chain.to_owned(), "found a certificate"),
        (secret, secret.to_owned(), "found a private key"),
        (one_line.as_str(), secret.to_owned(), "expected a certificate"),
        (block("CERTIFICATE", &der(secret)).as_str(), secret.to_owned(), "found a private key"),
    ] {
        assert_all_refuse(&authority, &save(&folder, "chain", chain), &save(&folder, "key", &key), cause, secret).await;
        assert_discreet(
            Gateway::new(&node).expose("unused").tls(chain, key).serve("127.0.0.1:0").await.unwrap_err(),
            cause,
            secret,
        );
    }
}

#[tokio::test]
async fn a_key_in_place_of_its_path_is_not_quoted() {
    let ca = DevelopmentCa::new().unwrap();
    let issued = ca.issue("node").unwrap();
    let folder = TempDir::new().unwrap();
    let authority = save(&folder, "ca", ca.pem());
    let chain = save(&folder, "chain", issued.pem());
    let pem = issued.key_pem();
    let mut keys = vec![pem.to_owned(), BASE64_STANDARD.encode(format!("Bag Attributes\n{pem}"))];
    keys.extend(forms(pem).into_iter().map(|(_, file)| BASE64_STANDARD.encode(file)));
    for key in keys {
        assert_all_refuse(&authority, &chain, &key, "PEM text", &key).await;
        assert_discreet(Trust::from_pem_file(&key).unwrap_err(), "PEM text", &key);
        let etcd = EtcdOptions::new().client_certificate_files(&chain, &key);
        let nats = NatsTransport::new().credentials_file("localhost", &key);
        assert_discreet(format!("{etcd:?} {nats:?} {issued:?} {:?}", issued.identity()), "PEM text", &key);
    }
}

#[test]
fn a_long_path_is_shown() {
    for start in ["/srv", "MEDIA", "SUPPORT"] {
        let path = format!("{start}/{}ca", "certificates/".repeat(12));
        let error = Trust::from_pem_file(&path).unwrap_err().to_string();
        assert!(error.contains(&path), "{error}");
    }
}
