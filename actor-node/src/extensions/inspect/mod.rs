//! What a node reports about itself: snapshots, problems and metrics.

pub(crate) mod diagnose;
mod gateway;
mod hanging;
pub(crate) mod health;
#[cfg(feature = "metrics")]
pub(crate) mod metrics;
pub(crate) mod overload;
mod sent_diagnosis;
pub(crate) mod snapshot;

use self::{
    diagnose::DIAGNOSE,
    gateway::GATEWAY_REPORT,
    sent_diagnosis::SentDiagnosis,
    snapshot::{INSPECT, Inspection, SNAPSHOT, details, snapshot_in_steps},
};
use crate::{node::extension::Extension, operations::operation::Handler};

impl Extension for Inspection {
    fn operations(&self) -> Vec<Handler> {
        vec![
            INSPECT.handler(|link, actor, reply| reply.send(details(&link.inner, &actor))),
            GATEWAY_REPORT.handler(|link, (), reply| reply.send(Ok(Self::of(&link.inner).gateways.report()))),
            // These two may take milliseconds.
            SNAPSHOT.handler(|link, request, reply| {
                let inner = link.inner.clone();
                reply.later(async move { Ok(snapshot_in_steps(&inner, &request).await) });
            }),
            DIAGNOSE.handler(|link, request, reply| {
                let inner = link.inner.clone();
                reply.later(async move { Ok(SentDiagnosis(diagnose::diagnose(&inner, &request).await)) });
            }),
        ]
    }
}
