//! Actors that come from `macro_rules!`, and attributes within `#[cfg_attr(..)]`.

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, Delegated, ExitReason, Node, Streaming, distributed_actor,
    system::{Callable, MethodInfo},
};
use futures::StreamExt;
use serde::{Serialize, de::DeserializeOwned};

/// The path by which a macro of a library names the facade.
pub(crate) use distributed_actor as facade;

macro_rules! generated {
    (
        $actor:ident, $ty:ty, $system:ty, $name:literal, $protocol:path, $doc:literal,
        #[$mark:meta], #[$ctx:meta], #[$hook:meta], $option:meta, $visibility:vis,
        $context:ty, $number:ty, $result:ty, $delegated:ty, $stream:ty, $made:ty, $pattern:pat, $body:block,
        $($item:item)*
    ) => {
        struct $actor(u64);

        #[distributed_actor(system = $system, name = $name, crate = $crate::macro_input::facade)]
        impl $ty {
            #[distributed(spawn)]
            fn create(#[ctx] _ctx: $context, value: $number) -> $made {
                Ok(Self(value))
            }

            #[$hook]
            fn start(&mut self, #[$ctx] _ctx: &Context<Self>) {
                self.0 += 1;
            }

            #[on_stop]
            async fn end(&mut self, _reason: &ExitReason, #[ctx] _ctx: $context) {}

            #[doc = $doc]
            #[$mark]
            $visibility async fn take(&mut self, #[$ctx] ctx: $context, amount: $number) -> $result {
                self.0.checked_sub(amount).ok_or_else(|| ctx.id().to_string())
            }

            #[distributed($option)]
            fn later(&self, $pattern: ($number, u8)) -> $delegated $body

            #[distributed]
            fn echo(&self, numbers: $stream) -> $stream {
                numbers
            }

            $($item)*
        }

        #[distributed_actor(name = "named")]
        trait Named {
            fn named(&self, #[$ctx] ctx: $context, amount: $number) -> $result;
        }

        #[distributed_actor]
        impl $protocol for $ty {
            fn named(&self, #[$ctx] ctx: $context, _: $number) -> $result {
                Err(ctx.id().to_string())
            }
        }
    };
}

generated! {
    Generated, Generated, Node, "account", Named, " Takes some.",
    #[distributed(complete)], #[ctx], #[on_start], urgent, pub(crate),
    &Context<Self>, u64, Result<u64, String>, Delegated<u8>, Streaming<u64>, Result<Self, String>, (_, _), { 9.into() },

    #[distributed]
    fn me(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Self> {
        ctx.actor_ref()
    }
}

/// Has the methods of `Generated`, written without a macro.
struct Written;

#[distributed_actor(name = "account")]
impl Written {
    /// Takes some.
    #[distributed(complete)]
    async fn take(&mut self, #[ctx] _ctx: &Context<Self>, amount: u64) -> Result<u64, String> {
        Ok(amount)
    }

    #[distributed(urgent)]
    fn later(&self, (_, _): (u64, u8)) -> Delegated<u8> {
        0.into()
    }

    #[distributed]
    fn echo(&self, numbers: Streaming<u64>) -> Streaming<u64> {
        numbers
    }

    #[distributed]
    fn me(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Self> {
        ctx.actor_ref()
    }
}

#[test]
fn methods_from_a_macro_are_described_as_those_without_one() {
    let described = |methods: &[&MethodInfo]| format!("{methods:?}");
    assert_eq!(described(Generated::CALLED).replace("Generated", "Written"), described(Written::CALLED));
}

#[tokio::test(start_paused = true)]
async fn an_actor_from_a_macro_works_as_one_without() {
    let [server, client] = Network::seeded(1).nodes().await;
    let actor = client.spawn_on(server.id(), Generated::spawn_create(4)).await.unwrap();
    let refused = Err(CallError::Actor(actor.id().to_string()));
    assert_eq!((actor.take(1).await, actor.take(6).await), (Ok(4), refused.clone()));
    assert_eq!(actor.later((1, 2)).await, Ok(9));
    assert_eq!(actor.me().await.unwrap(), actor);
    let numbers = actor.echo(Streaming::new(futures::stream::iter([1, 2]))).await.unwrap();
    assert_eq!(numbers.map(Result::unwrap).collect::<Vec<_>>().await, [1, 2]);
    assert_eq!(ActorRef::<dyn Named>::from(&actor).named(1).await, refused);
    assert_eq!(client.resolve::<Written>(actor.id()).unwrap().take(2).await, Ok(3));
}

struct Holder<T>(Option<T>);

macro_rules! holder {
    ($parameter:ident, $result:ty) => {
        #[allow(unused_parens)]
        #[distributed_actor]
        impl<$parameter: Send + Serialize + DeserializeOwned + 'static> $crate::macro_input::Holder<$parameter> {
            #[distributed]
            fn take(&mut self, #[ctx] _ctx: (&Context<Self>)) -> $result {
                self.0.take().ok_or(1)
            }

            #[distributed]
            fn take_later(&mut self) -> (Delegated<(Result<$parameter, u8>)>) {
                self.0.take().ok_or(2).into()
            }
        }
    };
}

holder!(T, Result<T, u8>);

#[tokio::test(start_paused = true)]
async fn a_generic_result_is_recognized_in_a_fragment_and_in_parentheses() {
    let [node] = Network::seeded(2).nodes().await;
    let holder = node.spawn(Holder(Some('a')));
    assert_eq!((holder.take().await, holder.take().await), (Ok('a'), Err(CallError::Actor(1))));
    assert_eq!(holder.take_later().await, Err(CallError::Actor(2)));
}

#[derive(Default)]
struct Switch {
    starts: u8,
}

#[cfg_attr(test, distributed_actor(name = "switch"))]
impl Switch {
    #[cfg_attr(test, distributed(spawn))]
    fn create() -> Self {
        Self::default()
    }

    #[cfg_attr(test, inline, distributed)]
    fn on(&self, #[cfg_attr(test, ctx)] ctx: &Context<Self>) -> u8 {
        self.off(ctx)
    }

    #[cfg_attr(not(test), distributed)]
    fn off(&self, #[ctx] _ctx: &Context<Self>) -> u8 {
        self.starts
    }

    #[cfg_attr(true, cfg_attr(test, distributed(urgent, name = "first")))]
    #[cfg_attr(not(test), distributed(name = "second"))]
    fn either(&self) {}

    #[cfg_attr(test, on_start)]
    fn start(&mut self) {
        self.starts += 1;
    }

    #[cfg(not(test))]
    #[on_start]
    fn start_otherwise(&mut self) {
        no_such_function();
    }

    #[cfg(test)]
    #[on_stop]
    fn end(&mut self) {}
}

#[distributed_actor]
trait Toggle {
    #[cfg_attr(test, distributed(urgent))]
    fn toggle(&self);
}

#[tokio::test(start_paused = true)]
async fn attributes_within_cfg_attr_apply_if_their_predicate_holds() {
    let described = |methods: &[&MethodInfo]| methods.iter().map(|it| (it.name(), it.is_urgent())).collect::<Vec<_>>();
    assert_eq!(described(Switch::CALLED), [("switch::on", false), ("first", true)]);
    assert!(<dyn Toggle>::CALLED[0].is_urgent());
    let [server, client] = Network::seeded(3).nodes().await;
    let switch = client.spawn_on(server.id(), Switch::spawn_create()).await.unwrap();
    assert_eq!(switch.on().await, Ok(1));
}
