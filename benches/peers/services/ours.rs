//! A service as an actor, which another node calls.

macro_rules! service {
    ($($method:ident)*) => {
        use distributed_actor::{ActorRef, Node, distributed_actor};

        struct Service;

        #[distributed_actor]
        impl Service {
            $(
                #[distributed]
                async fn $method(&mut self, order: $method::Order) -> Result<$method::Receipt, $method::Refusal> {
                    $method::serve(order)
                }
            )*
        }

        pub(crate) async fn call_all() -> Result<usize, Box<dyn std::error::Error>> {
            let server = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
            server.register("service", &server.spawn(Service))?;
            let client = Node::builder().start().await?;
            let service: ActorRef<Service> = client.lookup(server.address(), "service").await?;
            let mut served = 0;
            $(served += usize::from(service.$method(Default::default()).await.is_ok());)*
            Ok(served)
        }
    };
}
