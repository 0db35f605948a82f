//! Instances of a generic actor have the same methods, so a look-up also compares their types.

use std::assert_matches;

use actor_testkit::Network;
use distributed_actor::{CallError, Node, SystemError, distributed_actor};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

struct Store<T>(T);

#[distributed_actor]
impl<T: Clone + Serialize + DeserializeOwned + Send + Sync + 'static> Store<T> {
    #[distributed]
    fn get(&self) -> T {
        self.0.clone()
    }
}

macro_rules! amounts {
    ($($name:ident)*) => {$(
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        struct $name(u64);
    )*};
}

amounts!(Cents Euros Pennies);

async fn server_and_client() -> [Node; 2] {
    let [server, client] = Network::seeded(1).nodes().await;
    server.register("cents", &server.spawn(Store(Cents(500)))).unwrap();
    server.register("euros", &server.spawn(Store(Euros(5)))).unwrap();
    [server, client]
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_the_server_has_under_another_name_is_refused() {
    let [server, client] = server_and_client().await;
    let at = server.address();
    assert_matches!(client.lookup::<Store<Euros>>(at, "cents").await, Err(SystemError::WrongType { .. }));
    for node in [&client, &server] {
        for wrong in [node.service::<Store<Euros>>(at, "cents"), node.replicas::<Store<Euros>>(at, "cents")] {
            assert_matches!(wrong.unwrap().get().await, Err(CallError::System(SystemError::WrongType { .. })));
        }
    }
    assert_eq!(client.lookup::<Store<Euros>>(at, "euros").await.unwrap().get().await, Ok(Euros(5)));
}

#[tokio::test(start_paused = true)]
async fn an_argument_that_the_server_does_not_know_may_have_been_renamed() {
    let [server, client] = server_and_client().await;
    let at = server.address();
    assert_eq!(client.lookup::<Store<Pennies>>(at, "cents").await.unwrap().get().await, Ok(Pennies(500)));
    assert_eq!(client.service::<Store<Pennies>>(at, "cents").unwrap().get().await, Ok(Pennies(500)));
}

#[tokio::test(start_paused = true)]
async fn one_node_cannot_refer_to_a_service_as_two_instances() {
    let [server, client] = server_and_client().await;
    let cents = client.service::<Store<Cents>>(server.address(), "cents").unwrap();
    let error = client.service::<Store<Euros>>(server.address(), "cents").unwrap_err().to_string();
    assert!(error.contains("Cents>") && error.contains("Euros>"), "{error}");
    assert_eq!(cents.get().await, Ok(Cents(500)));
}
