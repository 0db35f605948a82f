//! Live values as server-sent events. Equal subscriptions share each event.

use std::sync::Arc;

use actor_core::{__json::stable_hash, ActorId, BoxFuture, CallError, Place};
use actor_transport::{
    __private::{LiveRequest, LiveValue},
    Encoded, NamedActor,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};

use crate::{
    call::{Form, UntilEnd, try_call},
    catalog::entities::Entities,
    catalog::{failure::Failure, options::Options},
    http::{
        endpoint::Endpoint,
        events::{Frames, frame},
    },
    server::shared::Shared,
};

/// Subscribes to a method. The first event is left out if it is the client's last one, which had the id `seen`.
pub(crate) async fn subscribe(
    shared: &Arc<Shared>,
    (entities, entity): (&Entities, ActorId),
    endpoint: &Arc<Endpoint>,
    arguments: Bytes,
    options: Options,
    seen: Option<&str>,
) -> Result<Frames, Failure> {
    let (expires, timeout, user) = (options.expires, options.timeout(shared), options.user().map(Into::into));
    let (options, asker) = options.for_sharing(shared, LiveRequest::is_personal(endpoint.info))?;
    let form = format!("{:p} {} {asker}\n", Arc::as_ptr(shared), options.style.is_marked);
    let request =
        LiveRequest { entity, method: endpoint.info, key: [form.as_bytes(), &arguments].concat(), user, timeout };
    let query = Arc::new(Query { shared: shared.clone(), endpoint: endpoint.clone(), arguments, options });
    let (by_id, node) = (entities.by_id, shared.node.clone());
    let evaluate = move |place: &Place<_>| -> BoxFuture<'static, _> {
        let actor = match place {
            Place::Here(local) => node.local_actor(entity, local.clone()),
            Place::There(id) => node.referenced(&by_id(&node, *id)),
        };
        Box::pin(query.clone().evaluate(actor))
    };
    let subscribed = shared.node.subscribe_live(request, Box::new(evaluate)).await;
    let (first, subscription) = subscribed.map_err(|error| Failure::of_system(&error))?;
    let first = event(&first)?;
    let first = Some(first).filter(|first| seen.is_none_or(|id| !first.starts_with(format!("id: {id}\n").as_bytes())));
    let later = stream::unfold(subscription, |mut subscription| async move {
        let next = subscription.next().await.map_err(Failure::from);
        Some((next.and_then(|value| event(&value)), subscription))
    });
    Ok(UntilEnd::new(stream::iter(first.map(Ok)).chain(later).boxed(), shared, expires).boxed())
}

fn event(value: &LiveValue) -> Result<Bytes, Failure> {
    value.attached.downcast_ref::<Failure>().map_or_else(|| Ok(value.bytes.clone()), |failure| Err(failure.clone()))
}

struct Query {
    shared: Arc<Shared>,
    endpoint: Arc<Endpoint>,
    arguments: Bytes,
    options: Options,
}

impl Query {
    async fn evaluate(self: Arc<Self>, actor: NamedActor) -> Result<LiveValue, actor_core::SystemError> {
        let Self { shared, endpoint, arguments, options } = &*self;
        let (arguments, form) = (Encoded::new(arguments.clone(), Vec::new()), Form::Json);
        let json = match try_call(shared, &actor, endpoint.info, arguments, form, options).await {
            Ok(result) => endpoint.value.print(&result.body, options.style).map_err(Failure::bad_result),
            Err(CallError::Actor(error)) => Err(Failure::of_method(error, &endpoint.error, options.style)),
            Err(CallError::System(error)) => return Err(error),
        };
        Ok(match json {
            Ok(json) => {
                // All gateways compute one id, so a client that reconnects through another gets no value twice.
                let id = stable_hash(&[json.as_bytes()]);
                LiveValue { bytes: frame(Some(&format!("{id:016x}")), &json), attached: Box::new(()) }
            }
            Err(failure) => LiveValue { bytes: failure.to_json().into(), attached: Box::new(failure) },
        })
    }
}
