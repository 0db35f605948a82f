//! Generic methods of protocols.

use std::fmt::Display;

use distributed_actor::{ActorRef, Context, Node, distributed_actor, system::ActorSystem};

use super::over_tcp;

#[distributed_actor]
trait Echo {
    #[distributed(for T in [u32, String, ActorRef<Wall>])]
    async fn echo<T>(&self, value: T) -> T;

    #[distributed(for T in [u8, bool])]
    async fn show<T: Display>(&self, #[ctx] ctx: &Context<Self>, value: &T) -> String;

    #[distributed(for T in [u8, u64])]
    fn size<T>(&self) -> usize {
        size_of::<T>()
    }

    #[local(for T in [u8, fn() -> u8])]
    fn keep<T>(&mut self, value: T) -> T {
        value
    }

    #[cfg(any())]
    #[distributed(for T in [Missing])]
    fn absent<T>(&self);
}

#[distributed_actor]
trait Loud: Echo {}

#[distributed_actor(system = S)]
trait Tagged<K, S: ActorSystem = Node> {
    #[distributed(for T in [u8, bool])]
    async fn tag<T>(&mut self, key: K, value: T) -> (K, T);
}

struct Wall;

#[distributed_actor(reentrant)]
impl Echo for Wall {
    fn echo<U>(&self, value: U) -> U {
        value
    }

    async fn show<T: Display>(&self, #[ctx] _ctx: &Context<Self>, value: &T) -> String {
        tokio::task::yield_now().await;
        value.to_string()
    }
}

#[distributed_actor]
impl Loud for Wall {}

#[distributed_actor]
impl Tagged<char> for Wall {
    async fn tag<T>(&mut self, key: char, value: T) -> (char, T) {
        (key, value)
    }
}

async fn use_each_reference(wall: ActorRef<Wall>) {
    let echo: ActorRef<dyn Echo> = wall.clone().into();
    let loud: ActorRef<dyn Loud> = wall.clone().into();
    let tagged: ActorRef<dyn Tagged<char>> = wall.clone().into();
    macro_rules! use_echo {
        ($($reference:ident)*) => {$(
            assert_eq!($reference.echo(7).await.unwrap(), 7);
            assert_eq!($reference.echo("a".to_owned()).await.unwrap(), "a");
            assert_eq!($reference.echo(wall.clone()).await.unwrap(), wall);
            assert_eq!($reference.show(&true).await.unwrap(), "true");
            assert_eq!($reference.size::<u8>().await.unwrap(), 1);
            assert_eq!($reference.size::<u64>().await.unwrap(), 8);
            assert_eq!($reference.keep(3u8).await.ok(), wall.is_local().then_some(3));
        )*};
    }
    use_echo!(wall echo loud);
    assert_eq!(wall.tag('k', true).await.unwrap(), ('k', true));
    assert_eq!(tagged.tag('k', 2).await.unwrap(), ('k', 2));
}

#[tokio::test]
async fn each_reference_reaches_each_instance_locally_and_over_tcp() {
    let (server, client) = over_tcp().await;
    let local = server.spawn(Wall);
    let remote = ActorRef::resolve(&client, *local.id()).unwrap();
    tokio::spawn(use_each_reference(remote)).await.unwrap();
    tokio::spawn(use_each_reference(local)).await.unwrap();
}
