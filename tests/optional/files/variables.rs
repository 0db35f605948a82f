//! Environment variables, as an env file leaves them.

use actor_node::Node;
use tempfile::TempDir;
use transport_security::DevelopmentCa;
use transport_tls::TlsTransport;

use super::saved::{assert_discreet, save, text_forms};

async fn start_with(name: &str, value: &str) -> Node {
    let variables = [("SHOP_LISTEN", "tcp://127.0.0.1:0"), ("SHOP_TRUST", "all"), (name, value)];
    Node::builder().from_vars("SHOP", variables).unwrap().start().await.unwrap()
}

fn has_label(node: &Node, key: &str, value: &str) -> bool {
    node.cluster().view().labeled(key, value).count() == 1
}

#[tokio::test]
async fn quotes_and_white_space_around_a_setting_are_removed() {
    let ca = DevelopmentCa::new().unwrap();
    let issued = ca.issue("node").unwrap();
    let folder = TempDir::new().unwrap();
    let settings = [
        ("SHOP_LISTEN", "tls://127.0.0.1:0"),
        ("SHOP_ADVERTISE", "tls://127.0.0.1:0"),
        ("SHOP_JOIN", ""),
        ("SHOP_LABELS", "zone=a,disk=ssd"),
        ("SHOP_TLS_CERT", &save(&folder, "chain", issued.pem())),
        ("SHOP_TLS_KEY", &save(&folder, "key", issued.key_pem())),
        ("SHOP_TLS_CA", &save(&folder, "ca", ca.pem())),
        ("SHOP_TLS_SPIFFE_IDS", "spiffe://shop.test"),
        ("SHOP_SECRET_FILE", &save(&folder, "secret", [7; 32])),
        ("SHOP_TRUST", "secret,*.shop.test"),
        ("SHOP_TRUSTED_PROXIES", "127.0.0.1,::1"),
        ("SHOP_CALL_TIMEOUT", "5s"),
        ("SHOP_DRAIN_TIME", "1s"),
        ("SHOP_DANGER_ALLOW_PLAINTEXT", "false"),
    ];
    let client = Node::builder().transport(TlsTransport::new(ca.tls("client").unwrap())).shared_secret([7; 32]);
    let client = client.start().await.unwrap();
    for form in ["\"*\"", "'*'", " \" * \"\r", "\u{feff}*\t\n"] {
        let variables = settings.map(|(name, value)| (name, form.replace('*', value)));
        let node = Node::builder().from_vars("SHOP", variables).expect(form).start().await.expect(form);
        assert!(has_label(&node, "zone", "a") && has_label(&node, "disk", "ssd"), "{form}");
        client.connect(node.address()).await.expect(form);
    }
    let node = start_with("SHOP_LABELS", r#""zone=a", "disk=ssd""#).await;
    assert!(has_label(&node, "zone", "a") && has_label(&node, "disk", "ssd"));

    for (name, _) in settings {
        let error = Node::builder().from_vars("SHOP", [(name, issued.key_pem())]).unwrap_err();
        assert_discreet(error, "PEM text", issued.key_pem());
    }
}

#[test]
fn stray_quotes_and_byte_order_marks_are_refused() {
    let refusal = |name: &str, value: &str| {
        let variables = [("SHOP_LISTEN", "tcp://127.0.0.1:0"), (name, value)];
        Node::builder().from_vars("SHOP", variables).unwrap_err().to_string()
    };
    for name in ["\"shop\"", "'shop'", "shop\"", "“shop”", "\"shop\" # the name"] {
        assert!(refusal("SHOP_NAME", name).starts_with("SHOP_NAME: a value has quotes"), "{name}");
        assert!(refusal("SHOP_CLUSTER_NAME", name).starts_with("SHOP_CLUSTER_NAME: a value has quotes"), "{name}");
        assert!(
            refusal("SHOP_LABELS", &format!("zone={name}")).starts_with("SHOP_LABELS: a value has quotes"),
            "{name}"
        );
    }
    for (name, value) in
        [("SHOP_SECRET_FILE", "\"secret"), ("SHOP_TRUST", "all'"), ("SHOP_JOIN", "tcp://a:1,mem://b\"")]
    {
        assert!(refusal(name, value).starts_with(&format!("{name}: a value has quotes")), "{name}");
    }
    assert!(refusal("SHOP_CLUSTER_NAME", "\u{feff}shop").contains("byte order mark"));
    for name in ["export SHOP_SECRET_FILE", "\"SHOP_SECRET_FILE", "\u{feff}shop_secret_file"] {
        assert!(refusal(name, "secret").ends_with("did you mean SHOP_SECRET_FILE?"), "{name}");
    }
    for mark in ["\u{feff}", "ï»¿"] {
        let error = refusal(&format!("{mark}SHOP_SECRET_FILE"), "secret");
        assert!(error.starts_with("SHOP_SECRET_FILE: its name begins with a byte order mark"), "{error}");
    }
}

#[tokio::test]
async fn a_shared_secret_is_the_same_in_each_form() {
    let folder = TempDir::new().unwrap();
    let client = Node::builder().shared_secret([b'a'; 32]).start().await.unwrap();
    let raw = "a".repeat(32);
    let mut forms = vec![("raw", raw.clone().into_bytes())];
    forms.extend(["\n", "\r\n"].map(|end| (end, format!("{raw}{end}").into_bytes())));
    for text in ["61".repeat(32), format!("\"{}YWE=\"", "YWFh".repeat(10))] {
        forms.extend(text_forms(&format!("{text}\n")));
    }
    for (form, content) in forms {
        let server = start_with("SHOP_SECRET_FILE", &save(&folder, "secret", content)).await;
        client.connect(server.address()).await.expect(form);
    }
}

#[tokio::test]
async fn a_raw_secret_keeps_the_bytes_that_look_like_text() {
    let folder = TempDir::new().unwrap();
    for (start, end) in [(*b" \t", b'\r'), (*b"\xff\xfe", b'\n'), (*b"\"a", b'"')] {
        let mut secret = [b'a'; 32];
        secret[..2].copy_from_slice(&start);
        secret[31] = end;
        let client = Node::builder().shared_secret(secret).start().await.unwrap();
        for line_break in ["", "\n", "\r\n"] {
            let file = save(&folder, "secret", [&secret, line_break.as_bytes()].concat());
            client.connect(start_with("SHOP_SECRET_FILE", &file).await.address()).await.unwrap();
        }
    }
}

#[test]
fn a_raw_secret_with_other_bytes_around_it_is_refused_with_the_cure() {
    let folder = TempDir::new().unwrap();
    let secret = "0123456789abcdef".repeat(2);
    let mut files =
        ["'*'", " *", "* \n", "*\n\n", "\u{feff}*"].map(|form| form.replace('*', &secret).into_bytes()).to_vec();
    files.push(format!("\u{feff}{secret}").encode_utf16().flat_map(u16::to_le_bytes).collect());
    for file in files {
        let error = Node::builder().from_vars("SHOP", [("SHOP_SECRET_FILE", save(&folder, "secret", file))]);
        assert_discreet(error.unwrap_err(), "save them in UTF-8, without quotes", &secret);
    }
}
