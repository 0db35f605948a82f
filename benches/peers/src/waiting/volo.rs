//! volo-thrift, with its default codec. It also runs the rows of plain calls.

use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpSocket;
use volo::{
    client::MkClient,
    context::Context as _,
    net::incoming::DefaultIncoming,
    service::{BoxCloneService, Service},
};
use volo_thrift::{
    ClientError, ServerError,
    client::ClientBuilder,
    context::{ClientContext, ServerContext},
    server::Server,
};

use super::{
    callee::{Callee, Order, TIMER},
    thrift::Message,
};
use crate::subject::{Kept, Remote};

/// The defaults, 50 ms to connect and 1 s for a call, are too short for 1,024 new connections on two cores.
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));

type Client = volo_thrift::Client<BoxCloneService<ClientContext, Message, Option<Message>, ClientError>>;

/// All calls share one connection if `MULTIPLEX` is set. The default is a pool with a connection for each call in flight.
#[derive(Clone)]
pub(crate) struct Volo<const MULTIPLEX: bool>(Client);

impl<const MULTIPLEX: bool> Volo<MULTIPLEX> {
    async fn call(&self, method: &str, arguments: Message) -> Message {
        let mut context = self.0.make_cx(method, false);
        let result = self.0.call(&mut context, arguments).await.unwrap().unwrap();
        // Generated clients keep their contexts like this.
        volo_thrift::context::CLIENT_CONTEXT_CACHE.with_borrow_mut(|cache| {
            if cache.len() < cache.capacity() {
                cache.push(context);
            }
        });
        result
    }
}

impl<const MULTIPLEX: bool> Callee for Volo<MULTIPLEX> {
    async fn serve() -> (String, Kept) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = socket.listen(4096).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = Server::new(Desk).multiplex(MULTIPLEX).run(DefaultIncoming::from(listener));
        (address, Box::new(tokio::spawn(serve)))
    }

    async fn connect(address: String) -> Self {
        let builder = ClientBuilder::new("desk", Desk).address(address.parse::<std::net::SocketAddr>().unwrap());
        let builder = builder.connect_timeout(TIMEOUT).rpc_timeout(TIMEOUT).read_write_timeout(TIMEOUT);
        Self(builder.multiplex(MULTIPLEX).build())
    }

    async fn echo(&self, body: Bytes) -> Bytes {
        let Message::Body(body) = self.call("echo", Message::Body(body)).await else { panic!("expected bytes") };
        body
    }

    async fn store(&self, order: Order) -> u64 {
        let result = self.call("store", Message::Order(Box::new(order))).await;
        let Message::Order(order) = result else { panic!("expected an order") };
        order.id
    }
}

impl<const MULTIPLEX: bool> Remote for Volo<MULTIPLEX> {
    async fn serve() -> (String, Kept) {
        <Self as Callee>::serve().await
    }

    async fn connect(address: String) -> [Self; 2] {
        let client = <Self as Callee>::connect(address).await;
        [client.clone(), client]
    }

    async fn echo(&self, body: Bytes) -> Bytes {
        Callee::echo(self, body).await
    }
}

struct Desk;

impl Service<ServerContext, Message> for Desk {
    type Response = Message;
    type Error = ServerError;

    async fn call(&self, context: &mut ServerContext, arguments: Message) -> Result<Message, ServerError> {
        if context.rpc_info().method().as_str() == "store" {
            tokio::time::sleep(TIMER).await;
        }
        Ok(arguments)
    }
}

impl MkClient<Client> for Desk {
    type Target = Client;

    fn mk_client(&self, client: Client) -> Client {
        client
    }
}
