//! Constructors that list the types of their actor, or their own.

use std::str::FromStr;

use distributed_actor::distributed_actor;

use super::over_tcp;

struct Slot<T>(T);

#[distributed_actor]
impl<T: Clone + Send + 'static> Slot<T> {
    #[distributed(spawn, for T in [u32, String])]
    fn new(value: T) -> Self {
        Self(value)
    }

    #[distributed(spawn, for T in [u8, i8], for U in [i64, char])]
    async fn parsed<U: ToString>(value: U) -> anyhow::Result<Self>
    where
        T: FromStr,
    {
        value.to_string().parse().map(Self).map_err(|_| anyhow::anyhow!("out of range"))
    }

    #[distributed]
    fn get(&self) -> T {
        self.0.clone()
    }
}

struct Label(String);

#[distributed_actor]
impl Label {
    #[distributed(spawn, for T in [u8, bool])]
    fn of<T: ToString>(value: &T) -> Self {
        Self(value.to_string())
    }

    #[distributed]
    fn get(&self) -> String {
        self.0.clone()
    }
}

#[tokio::test]
async fn each_instance_starts_here_and_on_another_node() {
    let (server, client) = over_tcp().await;
    for node in [server.id(), client.id()] {
        let number = client.spawn_on(node, Slot::spawn_new(7u32)).await.unwrap();
        assert_eq!((number.id().node(), number.get().await.unwrap()), (node, 7));
        let text = client.spawn_on(node, Slot::<String>::spawn_new("a".into())).await.unwrap();
        assert_eq!(text.get().await.unwrap(), "a");

        let signed = client.spawn_on(node, Slot::<i8>::spawn_parsed(-1)).await.unwrap();
        assert_eq!(signed.get().await.unwrap(), -1);
        let unsigned = client.spawn_on(node, Slot::<u8>::spawn_parsed(-1)).await;
        assert_eq!(unsigned.unwrap_err().to_string(), "out of range");

        let label = client.spawn_on(node, Label::spawn_of(&true)).await.unwrap();
        assert_eq!(label.get().await.unwrap(), "true");
    }
}
