use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Node, distributed_actor,
    transport::{Address, Connection, Listener, Transport, TransportError, message_connection},
};
use futures::TryStreamExt;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

/// Sends messages over TCP, each after its length: `framed://host:port`.
struct Framed;

#[async_trait]
impl Transport for Framed {
    fn scheme(&self) -> &str {
        "framed"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let listener = TcpListener::bind(address.host_and_port()?).await?;
        let address = address.bound_to(listener.local_addr()?)?;
        Ok(Box::new(Accepting { listener, address }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        connection(TcpStream::connect(address.host_and_port()?).await?)
    }

    fn is_exposed(&self, address: &Address) -> bool {
        !address.is_loopback()
    }
}

struct Accepting {
    listener: TcpListener,
    address: Address,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        loop {
            // Skip a connection that its peer has reset already.
            if let Ok(connection) = connection(self.listener.accept().await?.0) {
                return Ok(connection);
            }
        }
    }
}

fn connection(socket: TcpStream) -> Result<Box<dyn Connection>, TransportError> {
    socket.set_nodelay(true)?;
    let remote = socket.peer_addr()?.ip().to_string();
    let (reader, writer) = socket.into_split();
    let stream = FramedRead::new(reader, LengthDelimitedCodec::new()).map_ok(|message| message.freeze());
    let sink = FramedWrite::new(writer, LengthDelimitedCodec::new());
    Ok(message_connection(stream, sink, remote).message_length_max(16 * 1024).into())
}

struct Greeter;

#[distributed_actor]
impl Greeter {
    #[distributed]
    fn hello(&self, name: String) -> String {
        format!("Hello, {name}!")
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let server = Node::builder().transport(Framed).listen("framed://127.0.0.1:0").start().await?;
    server.register("greeter", &server.spawn(Greeter))?;

    let client = Node::builder().transport(Framed).start().await?;
    let greeter: ActorRef<Greeter> = client.lookup(server.address(), "greeter").await?;
    assert_eq!(greeter.hello("world".to_owned()).await?, "Hello, world!");
    Ok(())
}

#[cfg(test)]
actor_testkit::conformance!(Framed, at = "framed://127.0.0.1:0");
