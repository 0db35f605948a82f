//! Writes a node's figures in Prometheus' text format. Names follow OpenTelemetry's conventions for RPC.

use std::fmt::{Display, Write};

use actor_transport::{
    health::ProblemKind,
    snapshot::{Diagnosis, Histogram, NodeSnapshot, Side},
};

/// The content type of the format.
pub(crate) const KIND: &str = "text/plain; version=0.0.4; charset=utf-8";

const SYSTEM: (&str, &str) = ("rpc_system_name", "distributed_actor");

pub(crate) fn text(node: &NodeSnapshot, diagnosis: &Diagnosis) -> String {
    let mut out = Text(String::new());
    let name = [("node", node.name.as_str())];

    for (side, metric, help) in [
        (Side::Callee, "rpc_server_call_duration_seconds", "Run time of methods on this node."),
        (Side::Caller, "rpc_client_call_duration_seconds", "Time from a call to another node until its reply."),
    ] {
        out.head(metric, "histogram", help);
        for calls in diagnosis.durations.iter().filter(|calls| calls.side == side) {
            let method = rpc_method(&calls.actor_type, &calls.method);
            let mut labels = vec![SYSTEM, ("rpc_method", &*method)];
            labels.extend(Some(("error_type", &*calls.error_type)).filter(|(_, name)| !name.is_empty()));
            out.histogram(metric, &labels, &calls.latency);
        }
    }
    for (side, metric, help) in [
        (Side::Callee, "rpc_server_call_failures_total", "Calls of methods on this node that have failed."),
        (Side::Caller, "rpc_client_call_failures_total", "Calls to other nodes that have failed."),
    ] {
        out.head(metric, "counter", help);
        for method in node.methods.iter().filter(|method| method.side == side) {
            out.line(
                metric,
                &[SYSTEM, ("rpc_method", &rpc_method(&method.actor_type, &method.method))],
                method.failures,
            );
        }
    }

    out.head("actor_running", "gauge", "Actors that run, by type.");
    for one in &node.types {
        out.line("actor_running", &[("actor_type", &one.name)], one.running);
    }
    out.head("actor_started_total", "counter", "Actors that have started, by type.");
    for one in &node.types {
        out.line("actor_started_total", &[("actor_type", &one.name)], one.started);
    }
    out.head("actor_failed_total", "counter", "Actors that have panicked or failed, by type.");
    for one in &node.types {
        out.line("actor_failed_total", &[("actor_type", &one.name)], one.failed);
    }
    out.single("actor_dead_letters_total", "counter", "One-way messages that have failed.", &name, node.dead_letters);
    let late = "Replies whose callers had given up.";
    out.single("actor_late_replies_total", "counter", late, &name, node.late_replies);
    out.single("actor_stuck", "gauge", "Actors with a long method or a full mailbox.", &name, node.stuck.len());
    out.single("actor_node_uptime_seconds", "gauge", "Time since the node was started.", &name, node.uptime_seconds);
    out.single("actor_node_streams", "gauge", "Open streams to and from other nodes.", &name, node.streams);
    let connected = node.connections.iter().filter(|connection| connection.connected).count();
    out.single("actor_node_connections", "gauge", "Connections to other nodes.", &name, connected);

    out.head("actor_node_problems", "gauge", "Problems of this node, by kind.");
    for kind in ProblemKind::ALL {
        let count = diagnosis.problems.iter().filter(|problem| problem.kind == *kind).count();
        out.line("actor_node_problems", &[name[0], ("kind", kind.name())], count);
    }
    let is_ready = !diagnosis.problems.iter().any(|problem| problem.blocks_readiness);
    out.single("actor_node_ready", "gauge", "1 if the node is ready for requests.", &name, u8::from(is_ready));

    out.head("actor_entities_loaded", "gauge", "Entities that are loaded, by type.");
    for one in &node.entities {
        out.line("actor_entities_loaded", &[("entity_type", &one.name)], one.loaded);
    }
    out.head("actor_store_request_duration_seconds", "histogram", "Time of requests to the store.");
    for store in &diagnosis.stores {
        out.histogram("actor_store_request_duration_seconds", &[("entity_type", &store.entity_type)], &store.latency);
    }
    out.head("actor_store_errors_total", "counter", "Requests to the store that have failed.");
    for store in &diagnosis.stores {
        out.line("actor_store_errors_total", &[("entity_type", &store.entity_type)], store.errors);
    }
    out.0
}

fn rpc_method(actor_type: &str, method: &str) -> String {
    format!("{actor_type}/{method}")
}

type Labels<'a> = &'a [(&'a str, &'a str)];

struct Text(String);

impl Text {
    fn head(&mut self, metric: &str, kind: &str, help: &str) {
        let _ = writeln!(self.0, "# HELP {metric} {help}\n# TYPE {metric} {kind}");
    }

    fn single(&mut self, metric: &str, kind: &str, help: &str, labels: Labels<'_>, value: impl Display) {
        self.head(metric, kind, help);
        self.line(metric, labels, value);
    }

    /// The format wants the number of calls up to each bound, and not those of each bucket.
    fn histogram(&mut self, metric: &str, labels: Labels<'_>, latency: &Histogram) {
        let mut calls = 0_u64;
        for (at, bound) in Histogram::BOUNDS.iter().enumerate() {
            calls = calls.saturating_add(latency.counts.get(at).copied().unwrap_or_default());
            self.line(&format!("{metric}_bucket"), &[labels, &[("le", &bound.to_string())]].concat(), calls);
        }
        self.line(&format!("{metric}_bucket"), &[labels, &[("le", "+Inf")]].concat(), latency.count());
        self.line(&format!("{metric}_sum"), labels, latency.sum_seconds);
        self.line(&format!("{metric}_count"), labels, latency.count());
    }

    fn line(&mut self, metric: &str, labels: Labels<'_>, value: impl Display) {
        self.0.push_str(metric);
        for (at, (name, value)) in labels.iter().enumerate() {
            let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let _ = write!(self.0, "{}{name}=\"{value}\"", if at == 0 { '{' } else { ',' });
        }
        let _ = writeln!(self.0, "{} {value}", if labels.is_empty() { "" } else { "}" });
    }
}

#[cfg(test)]
mod tests {
    use actor_transport::snapshot::DurationSnapshot;

    use super::*;

    #[test]
    fn a_histogram_counts_the_calls_up_to_each_bound() {
        let mut method = DurationSnapshot::default();
        (method.actor_type, method.method) = ("bank::Vault<\"x\">".into(), "open".into());
        method.latency.counts = vec![3, 4];
        method.latency.sum_seconds = 0.5;
        let mut diagnosis = Diagnosis::default();
        diagnosis.durations.push(method);

        let text = text(&NodeSnapshot::default(), &diagnosis);
        let labels = r#"rpc_system_name="distributed_actor",rpc_method="bank::Vault<\"x\">/open""#;
        for line in [
            format!(r#"rpc_server_call_duration_seconds_bucket{{{labels},le="0.000001"}} 3"#),
            format!(r#"rpc_server_call_duration_seconds_bucket{{{labels},le="0.000002"}} 7"#),
            format!(r#"rpc_server_call_duration_seconds_bucket{{{labels},le="+Inf"}} 7"#),
            format!("rpc_server_call_duration_seconds_sum{{{labels}}} 0.5"),
            format!("rpc_server_call_duration_seconds_count{{{labels}}} 7"),
        ] {
            assert!(text.lines().any(|one| one == line), "no {line} in {text}");
        }
    }
}
