//! A service of tarpc, which a client calls over TCP.

macro_rules! service {
    ($($method:ident)*) => {
        use futures::StreamExt;
        use tarpc::{
            client, context,
            serde_transport::tcp,
            server::{BaseChannel, Channel},
            tokio_serde::formats::Bincode,
        };

        #[tarpc::service]
        trait Service {
            $(async fn $method(order: $method::Order) -> Result<$method::Receipt, $method::Refusal>;)*
        }

        #[derive(Clone)]
        struct Server;

        impl Service for Server {
            $(
                async fn $method(self, _: context::Context, order: $method::Order) -> Result<$method::Receipt, $method::Refusal> {
                    $method::serve(order)
                }
            )*
        }

        pub(crate) async fn call_all() -> Result<usize, Box<dyn std::error::Error>> {
            let mut listener = tcp::listen("127.0.0.1:0", Bincode::default).await?;
            let address = listener.local_addr();
            tokio::spawn(async move {
                while let Some(Ok(transport)) = listener.next().await {
                    let channel = BaseChannel::with_defaults(transport);
                    channel.execute(Server.serve()).for_each(|call| async { drop(tokio::spawn(call)) }).await;
                }
            });
            let transport = tcp::connect(address, Bincode::default).await?;
            let service = ServiceClient::new(client::Config::default(), transport).spawn();
            let mut served = 0;
            $(served += usize::from(service.$method(context::current(), Default::default()).await?.is_ok());)*
            Ok(served)
        }
    };
}
