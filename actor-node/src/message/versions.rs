//! Methods that this node and a peer have in different versions (`docs/protocol.md`, section 4).

use std::{
    borrow::Cow,
    collections::HashMap,
    pin::pin,
    sync::{Arc, Mutex},
};

use actor_core::{DecodeContext, MethodInfo, MethodSchema, MethodTypes, Mismatch, Results, SystemError};
use actor_wire::{lock, now};
use bytes::Bytes;
use tokio::sync::Notify;

use super::encoded::WrittenArguments;
use crate::{
    node::PeerLink,
    protocol::{RemoteMethod, ReplyBody, SCHEMA_LENGTH_MAX},
    runtime::before,
    waiting::wait_for,
};

/// Total length of the schemas that a callee keeps for one peer, in bytes. In memory, they take some ten times as much.
const SCHEMAS_LENGTH_MAX: usize = 1024 * 1024;

/// How the caller writes the arguments of a method: `Ok(None)` if it writes them as this node does.
type Comparison = Result<Option<WrittenArguments>, SystemError>;

/// What a callee knows of its caller's versions.
#[derive(Default)]
struct CallerVersions {
    schemas: Mutex<Schemas>,
    answered: Notify,
}

#[derive(Default)]
struct Schemas {
    /// The result of each comparison, by the structures of the caller and of this node.
    compared: HashMap<(u64, u64), Comparison>,
    /// Total length of the schemas that were compared.
    length: usize,
    /// The method whose schema the callee waits for. The protocol allows one at a time.
    asked: Option<(Arc<RemoteMethod>, &'static MethodInfo, MethodTypes)>,
}

/// Compares the caller's version of a method with this node's. Returns `None` if that needs the caller's schema.
pub(crate) fn known_comparison(
    link: &PeerLink,
    method: &RemoteMethod,
    info: &'static MethodInfo,
    types: MethodTypes,
) -> Option<Comparison> {
    // The caller has sent no hash of the types' structure, so only the signatures can be compared.
    if method.structure == 0 {
        let is_same = *info.signature() == *method.signature;
        return Some(if is_same { Ok(None) } else { Err(signature_mismatch(method, info)) });
    }
    let structure = types.structure(&link.context);
    if structure == method.structure {
        return Some(Ok(None));
    }
    lock(&link.state::<CallerVersions>().schemas).compared.get(&(method.structure, structure)).cloned()
}

/// Compares the versions of a method by their schemas. That sends this node's schema to the caller.
///
/// # Errors
/// If the two versions do not fit, or if the connection ends first.
pub(crate) async fn compare(
    link: &PeerLink,
    method: &Arc<RemoteMethod>,
    info: &'static MethodInfo,
    types: MethodTypes,
) -> Comparison {
    let versions = link.state::<CallerVersions>();
    let structures = (method.structure, types.structure(&link.context));
    let compared = wait_for(&versions.answered, || {
        let mut schemas = lock(&versions.schemas);
        if let Some(comparison) = schemas.compared.get(&structures) {
            return Some(comparison.clone());
        }
        if schemas.asked.is_some() {
            return None;
        }
        let schema = types.schema(&link.context).to_bytes();
        if schema.len() > SCHEMA_LENGTH_MAX || schemas.length > SCHEMAS_LENGTH_MAX {
            return Some(Err(bad_arguments(method, "the types are too large to compare")));
        }
        schemas.asked = Some((method.clone(), info, types));
        drop(schemas);
        let is_answer = false;
        link.with(|session| session.schema(now(), method.structure, is_answer, &schema));
        None
    });
    before(pin!(link.closed()), compared).await.unwrap_or_else(|| Err(link.unserved()))
}

/// Returns the error for versions that do not fit. It shows the two signatures only if they explain the mismatch.
fn refusal(method: &RemoteMethod, info: &'static MethodInfo, mismatch: &Mismatch) -> SystemError {
    if mismatch.is_inside() || *info.signature() == *method.signature {
        bad_arguments(method, &mismatch.to_string())
    } else {
        signature_mismatch(method, info)
    }
}

/// Returns the error as the caller reads it: `ours` is the caller's signature, and `theirs` is this node's.
fn signature_mismatch(method: &RemoteMethod, info: &'static MethodInfo) -> SystemError {
    SystemError::SignatureMismatch {
        method: method.name.clone(),
        ours: method.signature.clone(),
        theirs: info.signature().into(),
    }
}

fn bad_arguments(method: &RemoteMethod, why: &str) -> SystemError {
    SystemError::BadArguments { method: method.name.clone(), why: why.into() }
}

impl PeerLink {
    /// Compares the schema that this node has asked for with its own, and wakes the calls that wait for that.
    pub(crate) fn schema_has_arrived(&self, structure: u64, schema: &Bytes) {
        let versions = self.state::<CallerVersions>();
        let mut schemas = lock(&versions.schemas);
        let Some((method, info, types)) = schemas.asked.take_if(|(method, ..)| method.structure == structure) else {
            return;
        };
        let comparison = match MethodSchema::from_bytes(schema.clone()) {
            Ok(theirs) => match types.schema(&self.context).accept(&theirs) {
                Ok(written) => Ok(Some(written.into())),
                Err(mismatch) => {
                    self.inner.failure_log.note_other_version(self, info, &mismatch);
                    Err(refusal(&method, info, &mismatch))
                }
            },
            Err(error) => Err(bad_arguments(&method, &format!("the peer's types are not known: {error}"))),
        };
        schemas.length += schema.len();
        schemas.compared.insert((structure, types.structure(&self.context)), comparison);
        drop(schemas);
        versions.answered.notify_waiters();
    }

    /// Answers a callee that has another version of a method, and learns how to read its results.
    pub(crate) fn answer_schema(&self, structure: u64, schema: &Bytes) {
        let ours = MethodTypes::with_structure(structure).map(|types| types.schema(&self.context));
        if let Some(ours) = &ours
            && let Ok(theirs) = MethodSchema::from_bytes(schema.clone())
        {
            // If this node cannot read the callee's results, the callee refuses the call. In case it replies anyway,
            // `unknown` keeps the result from being misread.
            let results = ours.results_of(&theirs).unwrap_or_else(|_| Results::unknown());
            self.callee_versions.insert(structure, results);
        }
        let schema = ours.map(|ours| ours.to_bytes()).filter(|schema| schema.len() <= SCHEMA_LENGTH_MAX);
        let is_answer = true;
        self.with(|session| session.schema(now(), structure, is_answer, &schema.unwrap_or_default()));
    }

    /// Returns the context for decoding a reply. `structure` is this node's structure of the method.
    #[inline]
    pub(crate) fn context_of(&self, reply: &ReplyBody, structure: u64) -> Cow<'_, DecodeContext> {
        let written = self.callee_versions.read(structure, |results| match reply {
            ReplyBody::Value(_) => results.value.clone(),
            ReplyBody::Thrown(_) => results.error.clone(),
        });
        match written {
            Some(written) => Cow::Owned(self.context.clone().with_written(written)),
            None => Cow::Borrowed(&self.context),
        }
    }
}
