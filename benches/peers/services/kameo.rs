//! A service as an actor of kameo that stays in its process. The argument of each method is a message.

macro_rules! service {
    ($($method:ident)*) => {
        use kameo::prelude::*;

        #[derive(Actor)]
        struct Service;

        $(
            impl Message<$method::Order> for Service {
                type Reply = Result<$method::Receipt, $method::Refusal>;

                async fn handle(&mut self, order: $method::Order, _: &mut Context<Self, Self::Reply>) -> Self::Reply {
                    $method::serve(order)
                }
            }
        )*

        pub(crate) async fn call_all() -> Result<usize, Box<dyn std::error::Error>> {
            let service = Service::spawn(Service);
            let mut served = 0;
            $(served += usize::from(service.ask($method::Order::default()).await.is_ok());)*
            Ok(served)
        }
    };
}
