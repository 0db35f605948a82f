//! The impl of a protocol may write `fn` for an `async fn`.

#![allow(refining_impl_trait, reason = "some impls name their futures")]

use std::{
    future::Ready,
    num::ParseIntError,
    pin::Pin,
    sync::mpsc::{Sender, channel},
};

use distributed_actor::{ActorRef, Context, Node, distributed_actor};

#[distributed_actor]
trait Parser {
    async fn parse(&mut self, text: &str) -> Result<u64, String>;
    async fn name(&self) -> &'static str;
    async fn forget(&mut self);
    fn total(&self) -> impl Future<Output = u64>;
    async fn is_remote(&self, #[ctx] ctx: &Context<Self>) -> bool;
    fn r#loop(&self) -> u64;
}

#[derive(Default)]
struct Quick(u64);

#[distributed_actor(reentrant)]
impl Parser for Quick {
    fn parse(&mut self, text: &str) -> Result<u64, String> {
        if text.is_empty() {
            return Ok(self.0);
        }
        self.0 += text.parse().map(|number: u64| number).map_err(|error: ParseIntError| error.to_string())?;
        Ok(self.0)
    }

    fn name(&self) -> &'static str {
        "quick"
    }

    fn forget(&mut self) {
        self.0 = 0;
    }

    /// Attributes such as this one change nothing.
    #[inline]
    fn total(&self) -> u64 {
        self.0
    }

    fn is_remote(&self, #[ctx] ctx: &Context<Self>) -> bool {
        ctx.peer().is_some()
    }

    fn r#loop(&self) -> u64 {
        self.0
    }
}

#[tokio::test]
async fn a_plain_fn_answers_the_calls_of_an_async_fn() {
    let node = Node::builder().start().await.unwrap();
    let quick = Quick::default;
    for (quick, is_remote) in [(node.spawn(quick()), false), (actor_testkit::remote(quick()).await, true)] {
        let parser = ActorRef::<dyn Parser>::from(&quick);
        assert_eq!((parser.parse("2").await, quick.parse("3").await, parser.parse("").await), (Ok(2), Ok(5), Ok(5)));
        assert!(parser.parse("x").await.unwrap_err().to_string().contains("invalid digit"));
        assert_eq!((parser.total().await, parser.r#loop().await), (Ok(5), Ok(5)));
        parser.forget().await.unwrap();
        assert_eq!((parser.total().await, parser.name().await), (Ok(0), Ok("quick".into())));
        assert_eq!(parser.is_remote().await, Ok(is_remote));
    }
    assert_eq!((Quick::default().total().await, Quick::default().r#loop()), (0, 0));
}

#[distributed_actor]
trait Echo<T> {
    async fn echo(&self, value: T) -> T;
}

struct Mirror;

#[distributed_actor]
impl Mirror {}

#[distributed_actor]
impl Echo<u8> for Mirror {
    fn echo(&self, value: u8) -> u8 {
        value
    }
}

#[distributed_actor]
impl Echo<u16> for Mirror {
    async fn echo(&self, value: u16) -> u16 {
        tokio::task::yield_now().await;
        value
    }
}

#[distributed_actor]
impl Echo<u32> for Mirror {
    fn echo(&self, value: u32) -> Ready<u32> {
        std::future::ready(value)
    }
}

type Later<'a> = Pin<Box<dyn Future<Output = u64> + Send + 'a>>;

#[distributed_actor]
impl Echo<u64> for Mirror {
    fn echo(&self, value: u64) -> Later<'_> {
        Box::pin(async move { value })
    }
}

struct Any;

#[distributed_actor]
impl Any {}

#[distributed_actor]
impl<T: Send + 'static> Echo<T> for Any {
    fn echo(&self, value: T) -> T {
        value
    }
}

#[tokio::test]
async fn impls_of_one_protocol_may_write_fn_or_async_fn_or_name_their_future() {
    let node = Node::builder().start().await.unwrap();
    let mirror = node.spawn(Mirror);
    assert_eq!(ActorRef::<dyn Echo<u8>>::from(&mirror).echo(1).await, Ok(1));
    assert_eq!(ActorRef::<dyn Echo<u16>>::from(&mirror).echo(2).await, Ok(2));
    assert_eq!(ActorRef::<dyn Echo<u32>>::from(&mirror).echo(3).await, Ok(3));
    assert_eq!(ActorRef::<dyn Echo<u64>>::from(&mirror).echo(4).await, Ok(4));
    assert_eq!(ActorRef::<dyn Echo<char>>::from(node.spawn(Any)).echo('5').await, Ok('5'));
}

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

struct Boxing;

#[distributed_actor]
impl Boxing {}

#[distributed_actor]
impl<T: Send + 'static> Echo<T> for Boxing {
    fn echo(&self, value: T) -> Boxed<T> {
        Box::pin(async { value })
    }
}

#[tokio::test]
async fn a_generic_impl_may_name_its_future_through_an_alias() {
    assert_eq!(Boxing.echo(7).await, 7);
}

#[test]
fn parameters_are_dropped_as_in_any_function() {
    struct Loud(u8, Sender<u8>);

    impl Drop for Loud {
        fn drop(&mut self) {
            self.1.send(self.0).unwrap();
        }
    }

    #[distributed_actor]
    trait Sink {
        #[local]
        fn sink(&self, first: Loud, second: Loud, third: Loud, pair: (u8, u8)) -> u8;
    }

    struct Drain;

    #[distributed_actor]
    impl Sink for Drain {
        fn sink(&self, first: Loud, _: Loud, third: Loud, mut pair: (u8, u8)) -> u8 {
            pair.0 = first.0 + third.0;
            pair.0
        }
    }

    let (sender, dropped) = channel();
    let [first, second, third] = [1, 2, 3].map(|number| Loud(number, sender.clone()));
    assert_eq!(Drain.sink(first, second, third, (0, 0)), 4);
    assert_eq!(Vec::from_iter(dropped.try_iter()), [3, 2, 1]);
}
