//! A service as an actor that stays in its process.

macro_rules! service {
    ($($method:ident)*) => {
        use distributed_actor::{Node, distributed_actor};

        struct Service;

        #[distributed_actor]
        impl Service {
            $(
                #[local]
                async fn $method(&mut self, order: $method::Order) -> Result<$method::Receipt, $method::Refusal> {
                    $method::serve(order)
                }
            )*
        }

        pub(crate) async fn call_all() -> Result<usize, Box<dyn std::error::Error>> {
            let node = Node::builder().start().await?;
            let service = node.spawn(Service);
            let mut served = 0;
            $(served += usize::from(service.$method(Default::default()).await.is_ok());)*
            Ok(served)
        }
    };
}
