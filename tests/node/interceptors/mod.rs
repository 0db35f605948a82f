//! Code around a call, on servers and on references.

mod guards;
mod limits;
mod order;
mod outcomes;
mod references;
mod server;
mod versions;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::{
    ActorRef, Context, Node, NodeBuilder, Streaming, SystemError, distributed_actor,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use tokio::time::sleep;

use crate::support::Refused;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// A list that a test shares with its actors and interceptors.
#[derive(Clone)]
struct List<T>(Arc<Mutex<Vec<T>>>);

impl<T> Default for List<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone> List<T> {
    fn push(&self, item: T) {
        self.0.lock().unwrap().push(item);
    }

    fn items(&self) -> Vec<T> {
        self.0.lock().unwrap().clone()
    }

    /// Returns the items once all that was begun has come to rest, in virtual time.
    async fn at_rest(&self) -> Vec<T> {
        sleep(60 * SECOND).await;
        self.items()
    }
}

struct Role(&'static str);

/// Notes the numbers of the payments and reads that run.
#[derive(Clone, Default)]
struct Till(List<u32>);

#[distributed_actor]
impl Till {
    #[distributed(spawn)]
    fn open() -> Self {
        Self::default()
    }

    #[distributed]
    fn pay(&self, number: u32) -> u32 {
        self.0.push(number);
        number
    }

    #[distributed(cancellable)]
    async fn pay_slowly(&self, number: u32, time: Duration) -> u32 {
        self.0.push(number);
        sleep(time).await;
        number
    }

    #[distributed]
    fn pay_with(&self, number: u32, _load: Vec<u8>) {
        self.0.push(number);
    }

    #[distributed(idempotent, cancellable)]
    async fn read(&self, number: u32, time: Duration) -> usize {
        self.0.push(number);
        sleep(time).await;
        self.0.items().len()
    }

    #[distributed]
    fn refuse(&self) -> Result<(), Refused> {
        Err(Refused { missing: 1 })
    }

    #[distributed]
    fn caller(&self, #[ctx] ctx: &Context<Self>) -> [Option<String>; 3] {
        [ctx.user(), ctx.metadata("request"), ctx.try_get::<Role>().map(|role| role.0)].map(|text| text.map(Into::into))
    }

    #[distributed(idempotent)]
    async fn sum(&self, mut numbers: Streaming<u32>) -> u32 {
        let mut sum = 0;
        while let Some(Ok(number)) = numbers.next().await {
            sum += number;
        }
        self.0.push(sum);
        sum
    }

    #[distributed]
    fn count(&self, end: u32) -> Streaming<u32> {
        Streaming::from_iter(0..end)
    }

    #[distributed]
    fn drawer(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Till> {
        ctx.system().spawn(self.clone())
    }

    #[distributed]
    async fn pay_into(&self, other: ActorRef<Till>, number: u32) -> Result<u32, SystemError> {
        Ok(other.pay(number).await?)
    }

    #[distributed]
    fn span(&self) -> Option<String> {
        tracing::Span::current().metadata().map(|span| span.name().into())
    }
}

/// A server with a till, and a client.
struct Shop {
    server: Node,
    client: Node,
    till: ActorRef<Till>,
    paid: List<u32>,
}

impl Shop {
    async fn start(build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Self {
        let server = build(Node::builder().listen("mem://?")).start().await.unwrap();
        let paid = List::default();
        server.register("till", &server.spawn(Till(paid.clone()))).unwrap();
        let client = Node::builder().start().await.unwrap();
        let till = client.lookup(server.address(), "till").await.unwrap();
        Self { server, client, till, paid }
    }

    async fn with(interceptor: impl Interceptor) -> Self {
        Self::start(|builder| builder.intercept(interceptor)).await
    }
}

/// Writes the user, the method and the error of each call to a list.
fn log(lines: &List<String>) -> impl Interceptor {
    let lines = lines.clone();
    move |mut call: Intercepted| {
        let lines = lines.clone();
        async move {
            let ended = call.run().await;
            let error = ended.error_type().map_or("ok", |error| error.rsplit("::").next().unwrap());
            lines.push(format!("{} {} {error}", call.user().unwrap_or("-"), call.method().method()));
            Ok(ended)
        }
    }
}

/// Takes 20 ms to look a token up.
async fn log_in(mut call: Intercepted) -> Result<Ended, Rejection> {
    sleep(20 * MS).await;
    let user = call.credential().and_then(|token| token.strip_prefix("token of ")).map(String::from);
    call.set_user(user.ok_or(Rejection::unauthorized("unknown token"))?);
    Ok(call.run().await)
}

/// Waits for the milliseconds in the metadata `wait`, and then rejects a call with the metadata `reject`.
async fn wait(mut call: Intercepted) -> Result<Ended, Rejection> {
    if let Some(millis) = call.metadata("wait") {
        sleep(MS * millis.parse::<u32>().unwrap()).await;
    }
    if call.metadata("reject").is_some() {
        return Err(Rejection::unauthorized("as requested"));
    }
    Ok(call.run().await)
}

fn unauthorized(why: &str) -> SystemError {
    SystemError::Unauthorized { why: why.into() }
}
