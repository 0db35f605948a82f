//! Methods that this node and a peer have in different versions (`docs/protocol.md`, section 4).

use std::{borrow::Cow, collections::HashMap};

use actor_core::{DecodeContext, MethodInfo, MethodSchema, MethodTypes, Mismatch, Results, SystemError};
use actor_wire::now;
use bytes::Bytes;

use super::encoded::WrittenArguments;
use crate::{
    node::PeerLink,
    protocol::{RemoteMethod, ReplyBody, SCHEMA_LENGTH_MAX},
};

/// Total length of the schemas that a callee keeps for one peer, in bytes. In memory, they take some ten times as much.
const SCHEMAS_LENGTH_MAX: usize = 1024 * 1024;

/// What a callee knows of its caller's versions.
#[derive(Default)]
pub(crate) struct CallerVersions {
    /// The result of each comparison, by the structures of the caller and of this node.
    compared: HashMap<(u64, u64), Result<Option<WrittenArguments>, SystemError>>,
    /// Total length of the schemas that were compared.
    length: usize,
    /// The structure whose schema the callee has asked for, and the schema when it is there.
    asked: Option<(u64, Option<Bytes>)>,
}

impl CallerVersions {
    /// Compares the caller's version of a method with this node's.
    ///
    /// Returns `None` if the caller has to send its schema first, and asks for it. Otherwise returns how the caller
    /// writes the arguments: `Ok(None)` if it writes them as this node does.
    pub(crate) fn compare(
        &mut self,
        link: &PeerLink,
        method: &RemoteMethod,
        info: &'static MethodInfo,
        types: MethodTypes,
    ) -> Option<Result<Option<WrittenArguments>, SystemError>> {
        // The caller has sent no hash of the types' structure, so only the signatures can be compared.
        if method.structure == 0 {
            let is_same = *info.signature() == *method.signature;
            return Some(if is_same { Ok(None) } else { Err(signature_mismatch(method, info)) });
        }
        let structure = types.structure(&link.context);
        if structure == method.structure {
            return Some(Ok(None));
        }
        let versions = (method.structure, structure);
        if let Some(written) = self.compared.get(&versions) {
            return Some(written.clone());
        }
        let ours = types.schema(&link.context);
        let Some((_, Some(schema))) = self.asked.take().filter(|(asked, _)| *asked == method.structure) else {
            let schema = ours.to_bytes();
            if schema.len() > SCHEMA_LENGTH_MAX || self.length > SCHEMAS_LENGTH_MAX {
                return Some(Err(bad_arguments(method, "the types are too large to compare")));
            }
            self.asked = Some((method.structure, None));
            let is_answer = false;
            link.with(|session| session.schema(now(), method.structure, is_answer, &schema));
            return None;
        };
        self.length += schema.len();
        let written: Result<Option<WrittenArguments>, SystemError> = match MethodSchema::from_bytes(schema) {
            Ok(theirs) => match ours.accept(&theirs) {
                Ok(written) => Ok(Some(written.into())),
                Err(mismatch) => Err(refusal(method, info, &mismatch)),
            },
            Err(error) => Err(bad_arguments(method, &format!("the peer's types are not known: {error}"))),
        };
        self.compared.insert(versions, written.clone());
        Some(written)
    }

    /// Takes the schema that was asked for.
    pub(crate) fn answered(&mut self, structure: u64, schema: &Bytes) {
        if let Some((asked, answer)) = &mut self.asked
            && *asked == structure
        {
            *answer = Some(schema.clone());
        }
    }

    /// Returns `true` while the schema has not arrived.
    pub(crate) fn is_waiting(&self) -> bool {
        matches!(self.asked, Some((_, None)))
    }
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
