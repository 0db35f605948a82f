//! Methods under `#[on_reply]`, which take the results of posts.

use std::{any::Any, fmt, marker::PhantomData};

use actor_wire::Described;
#[cfg(feature = "entities")]
use bytes::Bytes;

#[cfg(feature = "entities")]
use super::post::StoredValues;
use crate::{
    ActorSystem, Arguments, BoxFuture, Context, DistributedActor, FailureOf, MethodInfo, MethodTypes, Reply,
    RequirementOf,
};
#[cfg(feature = "entities")]
use crate::{
    CodecError, DecodeContext, NameTable, OnceReply, SystemError,
    call::arguments::{self, Written},
    catch_panic,
};

/// A method under `#[on_reply]`.
#[doc(hidden)]
pub trait ReplyMethod<A: DistributedActor>: 'static {
    /// The arguments before the result, as a tuple.
    type Args: Arguments<RequirementOf<A>>;
    /// The result.
    type Reply: Reply<RequirementOf<A>>;
    /// The method's description.
    const INFO: &'static MethodInfo;

    /// Runs the method.
    fn invoke<'a>(
        actor: &'a mut A,
        context: &'a Context<A>,
        args: Self::Args,
        result: <Self::Reply as Reply<RequirementOf<A>>>::Declared,
    ) -> BoxFuture<'a, ()>;
}

/// A call of a method under `#[on_reply]`, without the result of type `R`: see [`Posting::then`](crate::Posting::then).
#[must_use = "pass this to `ctx.post(..).then(..)`"]
pub struct OnReply<A: DistributedActor, R> {
    pub(super) method: &'static MethodInfo,
    pub(super) types: MethodTypes,
    pub(super) record: Box<Record<A>>,
    result: PhantomData<fn(R)>,
}

type Record<A> =
    dyn Fn(&mut <<A as crate::Callable>::System as ActorSystem>::Encoder) -> Result<(), FailureOf<A>> + Send;

impl<A: DistributedActor, R> OnReply<A, R> {
    /// Creates the call of `M`.
    #[doc(hidden)]
    pub fn of<M: ReplyMethod<A>>(args: M::Args) -> Self {
        let record: Box<Record<A>> = Box::new(move |encoder| args.record(encoder));
        Self { method: M::INFO, types: ReplyEntry::<A>::of::<M>().types, record, result: PhantomData }
    }
}

impl<A: DistributedActor, R> fmt::Debug for OnReply<A, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("OnReply").field(&self.method.name()).finish()
    }
}

/// Runs one method under `#[on_reply]` with stored values.
#[doc(hidden)]
pub struct ReplyEntry<A: DistributedActor> {
    info: &'static MethodInfo,
    types: MethodTypes,
    #[cfg(feature = "entities")]
    decode: fn(Encoded, &DecodeContext) -> Result<Decoded<A>, CodecError>,
    actor: PhantomData<fn(&A)>,
}

/// The arguments and the result, each with the structure in which it is written.
#[cfg(feature = "entities")]
struct Encoded {
    arguments: Bytes,
    written: Option<Written>,
    is_value: bool,
    result: Bytes,
    result_context: DecodeContext,
}

#[cfg(feature = "entities")]
pub(super) type Decoded<A> = Box<dyn for<'a> FnOnce(&'a mut A, &'a Context<A>) -> BoxFuture<'a, ()> + Send>;

struct ReplyOf<A, M>(PhantomData<(A, M)>);

impl<A: DistributedActor, M: ReplyMethod<A>> Described<RequirementOf<A>> for ReplyOf<A, M> {
    const INFO: &'static MethodInfo = M::INFO;
    type Args = M::Args;
    type Reply = M::Reply;
}

impl<A: DistributedActor> ReplyEntry<A> {
    /// Creates the entry of `M`.
    #[must_use]
    pub const fn of<M: ReplyMethod<A>>() -> Self {
        Self {
            info: M::INFO,
            types: MethodTypes::of::<RequirementOf<A>, ReplyOf<A, M>>(),
            #[cfg(feature = "entities")]
            decode: decode::<A, M>,
            actor: PhantomData,
        }
    }

    /// Finds the method under `#[on_reply]` that `own` names. Decodes `own`, which holds the arguments that the sender
    /// has saved with its post, and the post's `result`.
    #[cfg(feature = "entities")]
    pub(super) fn prepare(
        own: &StoredValues,
        result: &StoredValues,
        context: &DecodeContext,
    ) -> Result<Decoded<A>, SystemError> {
        let name = own.signature.name();
        // Only the method's own name is compared, so that the actor's type can move to another module.
        let is_meant = |entry: &&Self| name.rsplit("::").next() == Some(entry.info.method());
        let entry = A::__replies().iter().filter_map(|entry| entry.downcast_ref::<Self>()).find(is_meant);
        let entry = entry.ok_or_else(|| SystemError::UnknownMethod { method: (*name).into() })?;
        let bad = |why: String| SystemError::BadReply { method: result.signature.name().into(), why: why.into() };
        let (is_value, bytes) = OnceReply::split_posted(result.bytes.clone()).map_err(bad)?;
        let mut result_context = context.clone();
        // If the result was written with another structure, it is read by the schema that came with it.
        if entry.types.structure_of_results(context) != result.signature.results {
            let written = entry.types.schema(context).result_of(&result.signature.schema()?, is_value);
            result_context = result_context.with_written(written.map_err(|mismatch| bad(mismatch.to_string()))?);
        }
        let written = own.signature.written_for(entry.types, context)?;
        let encoded = Encoded { arguments: own.bytes.clone(), written, is_value, result: bytes, result_context };
        (entry.decode)(encoded, context).map_err(|error| own.signature.bad_arguments(&error))
    }
}

impl<A: DistributedActor> fmt::Debug for ReplyEntry<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReplyEntry").field(&self.info.name()).finish()
    }
}

/// A [`ReplyEntry`] without its type.
#[doc(hidden)]
pub type AnyReplyEntry = &'static (dyn Any + Send + Sync);

/// Decodes the stored arguments and the result for `M`, and returns a closure that runs `M` with them.
#[cfg(feature = "entities")]
fn decode<A: DistributedActor, M: ReplyMethod<A>>(
    Encoded { arguments, written, is_value, mut result, result_context }: Encoded,
    context: &DecodeContext,
) -> Result<Decoded<A>, CodecError> {
    let args: M::Args = arguments::decode(arguments, written, context)?;
    let names = NameTable::at_end_of(&result);
    let read = || match is_value {
        true => M::Reply::decode_value(&mut result, &result_context).map(Ok),
        false => M::Reply::decode_error(&mut result, &result_context).map(Err),
    };
    let result = catch_panic(|| NameTable::scope(names.as_ref(), read))
        .unwrap_or_else(|_| Err(CodecError::new("a `Deserialize` impl panicked")))?;
    Ok(Box::new(move |actor, context| M::invoke(actor, context, args, M::Reply::join(result))))
}
