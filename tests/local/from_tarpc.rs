//! Forms that services of other frameworks have: futures as results, and modules without the prelude.

use distributed_actor::{ActorRef, Node, distributed_actor};

#[distributed_actor]
trait Clock {
    fn later(&mut self, by: u64) -> impl Future<Output = Result<u64, String>> + Send;
    fn now(&self) -> impl Future<Output = u64>;
}

struct Tower(u64);

#[distributed_actor]
impl Clock for Tower {
    async fn later(&mut self, by: u64) -> Result<u64, String> {
        tokio::task::yield_now().await;
        self.0 = self.0.checked_add(by).ok_or("too late")?;
        Ok(self.0)
    }

    fn now(&self) -> impl Future<Output = u64> {
        std::future::ready(self.0)
    }
}

#[distributed_actor]
impl Tower {
    /// Its body has no await, and its future waits all the same.
    #[distributed]
    fn pause(&self) -> impl Future<Output = ()> + Send {
        tokio::task::yield_now()
    }
}

#[tokio::test]
async fn a_method_that_returns_a_future_acts_like_an_async_fn() {
    let node = Node::builder().start().await.unwrap();
    for tower in [node.spawn(Tower(1)), actor_testkit::remote(Tower(1)).await] {
        let clock = ActorRef::<dyn Clock>::from(&tower);
        for hour in 2..5 {
            tower.pause().await.unwrap();
            assert_eq!((clock.later(1).await, clock.now().await), (Ok(hour), Ok(hour)));
        }
        assert!(clock.later(u64::MAX).await.unwrap_err().to_string().contains("too late"));
    }
}

#[no_implicit_prelude]
mod bare {
    use ::distributed_actor::{Context, Delegated, distributed_actor};
    use ::std::{convert::Into, option::Option, result::Result, string::String};

    #[distributed_actor]
    pub(super) trait Named {
        async fn name(&self, #[ctx] ctx: &Context<Self>, prefix: &str) -> Result<String, u8>;
    }

    pub(super) struct Plain(pub(super) String);

    #[distributed_actor]
    impl Plain {
        #[distributed(spawn)]
        fn new(name: String) -> Self {
            Self(name)
        }

        #[on_start]
        fn start(&mut self) {}

        #[on_stop]
        async fn end(&mut self) {}

        #[distributed(when = is_named)]
        pub(super) fn rename(
            &mut self,
            name: impl Into<String>,
            _: Option<&str>,
            _: &[u8],
        ) -> Result<(), &'static str> {
            self.0 = name.into();
            Result::Ok(())
        }

        #[distributed]
        fn later(&mut self) -> Delegated<u8> {
            Delegated::new(async { 1 })
        }

        fn is_named(&self) -> bool {
            !self.0.is_empty()
        }
    }

    #[distributed_actor(extend)]
    impl Plain {
        #[distributed]
        fn length(&self) -> usize {
            self.0.len()
        }
    }

    #[distributed_actor]
    impl Named for Plain {
        async fn name(&self, _: &Context<Self>, prefix: &str) -> Result<String, u8> {
            Result::Ok([prefix, &self.0].concat())
        }
    }

    pub(super) struct Holder<T>(pub(super) T);

    #[distributed_actor(reentrant)]
    impl<T: ::std::clone::Clone + ::std::marker::Send + ::std::marker::Sync + 'static> Holder<T> {
        #[distributed]
        pub(super) async fn value(&self) -> T {
            self.0.clone()
        }
    }
}

#[tokio::test]
async fn generated_code_needs_no_prelude() {
    let node = Node::builder().start().await.unwrap();
    let plain = node.spawn(bare::Plain("old".into()));
    plain.rename("new", None, &[]).await.unwrap();
    assert_eq!(ActorRef::<dyn bare::Named>::from(&plain).name("a ").await.unwrap(), "a new");
    assert_eq!(node.spawn(bare::Holder(7_u8)).value().await.unwrap(), 7);
}
