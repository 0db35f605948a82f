//! The options with which the terminal enters a cluster.

use std::{collections::BTreeMap, error::Error, fs};

use actor_transport::{Node, NodeBuilder};
use transport_quic::QuicTransport;
use transport_security::{Identity, Tls, Trust};
use transport_tcp::TcpTransport;
use transport_tls::TlsTransport;
use transport_websocket::WebSocketTransport;

pub(super) const USAGE: &str = "usage: actor-console [options] <address of a node> [view] [text]

actor-console tcp://127.0.0.1:5301
actor-console tcp://127.0.0.1:5301 actors bank
actor-console --cluster shop --ca ca.pem --cert me.pem --key me.key tls://shop-0.shop:5301

views: overview, methods, supervision, actors, entities, nodes, stuck, failures, calls

options:
  --cluster <name>      the name of the cluster
  --ca <file>           the authorities that issue the certificates of the nodes (PEM)
  --cert <file>         the certificate that this program shows (PEM)
  --key <file>          the key of that certificate (PEM)
  --secret-file <file>  the shared secret of the cluster";

const OPTIONS: [&str; 5] = ["--cluster", "--ca", "--cert", "--key", "--secret-file"];

/// Returns the builder of the terminal's node, and the arguments that are no options.
pub(super) fn parse(arguments: &[String]) -> Result<(NodeBuilder, Vec<&str>), Box<dyn Error>> {
    let (mut options, mut rest) = (BTreeMap::new(), Vec::new());
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        if !argument.starts_with("--") {
            rest.push(argument);
            continue;
        }
        let (name, value) = argument.split_once('=').map_or((argument, None), |(name, value)| (name, Some(value)));
        if !OPTIONS.contains(&name) {
            return Err(if name == "--help" {
                USAGE.into()
            } else {
                format!("unknown option {name}\n\n{USAGE}").into()
            });
        }
        options.insert(name, value.or_else(|| arguments.next()).ok_or_else(|| format!("{name} needs a value"))?);
    }
    Ok((builder(&options)?, rest))
}

fn builder(options: &BTreeMap<&str, &str>) -> Result<NodeBuilder, Box<dyn Error>> {
    let mut builder = Node::builder().transport(TcpTransport::new()).transport(WebSocketTransport::new());
    let tls = match ["--ca", "--cert", "--key"].map(|name| options.get(name)) {
        [None, None, None] => None,
        [Some(ca), None, None] => Some(Tls::client(Trust::from_pem_file(ca)?)?),
        [Some(ca), Some(cert), Some(key)] => {
            Some(Tls::mutual(Identity::from_pem_files(cert, key)?, Trust::from_pem_file(ca)?)?)
        }
        _ => return Err("--cert and --key need each other, and --ca".into()),
    };
    if let Some(tls) = tls {
        builder = builder.transport(TlsTransport::new(tls.clone())).transport(QuicTransport::new(tls.clone()));
        builder = builder.transport(WebSocketTransport::secure(tls));
    }
    // A node with a certificate takes its name from there.
    if !options.contains_key("--cert") {
        builder = builder.name("actor-console");
    }
    if let Some(name) = options.get("--cluster") {
        builder = builder.cluster_name(*name);
    }
    if let Some(file) = options.get("--secret-file") {
        let secret = fs::read(file).map_err(|error| format!("cannot read the secret in {file}: {error}"))?;
        let wrong = |secret: Vec<u8>| format!("the secret in {file} has {} bytes, but must have 32", secret.len());
        builder = builder.shared_secret(secret.try_into().map_err(wrong)?);
    }
    Ok(builder)
}
