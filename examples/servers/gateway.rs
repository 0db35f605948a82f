//! An actor that programs in other languages call.
//!
//! Run `cargo run --example gateway --features gateway`, and then the commands that it prints, in another terminal.

use std::{error::Error, net::SocketAddr};

use distributed_actor::{Gateway, Node, distributed_actor};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

struct Greeter;

#[distributed_actor]
impl Greeter {
    /// Returns a greeting.
    #[distributed]
    fn hello(&self, name: String) -> String {
        format!("Hello, {name}!")
    }
}

const COMMANDS: &str = r#"The greeter can be called from other languages.

With curl:
curl 127.0.0.1:8080/greeter/hello -d '{"name": "world"}'

With grpcurl:
grpcurl -plaintext -d '{"name": "world"}' 127.0.0.1:8080 greeter.Greeter/Hello

With Python:
python3 -c 'import json, urllib.request as http; print(json.load(http.urlopen("http://127.0.0.1:8080/greeter/hello", b"{\"name\": \"world\"}")))'

With Python and gRPC, after `pip install grpcio-reflection`:
python3 -c 'import grpc; from google.protobuf import descriptor_pool as pool, message_factory as messages; from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase as Reflection; channel = grpc.insecure_channel("127.0.0.1:8080"); hello = pool.DescriptorPool(Reflection(channel)).FindMethodByName("greeter.Greeter.Hello"); Request, Response = map(messages.GetMessageClass, (hello.input_type, hello.output_type)); print(channel.unary_unary("/greeter.Greeter/Hello", Request.SerializeToString, Response.FromString)(Request(name="world")).value)'
"#;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = Node::builder().start().await?;
    node.register("greeter", &node.spawn(Greeter))?;

    // `.ci/examples` sets this, and needs an example that ends.
    if std::env::var_os("EXAMPLES_END").is_some() {
        let gateway = Gateway::new(&node).expose("greeter").serve("127.0.0.1:0").await?;
        println!("{COMMANDS}");
        println!("{}", request(gateway.address(), r#"{"name": "world"}"#).await?);
        gateway.stop().await;
        return Ok(());
    }
    Gateway::new(&node).expose("greeter").serve("127.0.0.1:8080").await?;
    println!("{COMMANDS}\nPress Ctrl+C to stop.");
    tokio::signal::ctrl_c().await?;
    Ok(())
}

/// What `curl` does.
async fn request(address: SocketAddr, body: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = TcpStream::connect(address).await?;
    let length = body.len();
    let head = format!("POST /greeter/hello HTTP/1.0\r\nContent-Length: {length}\r\n\r\n");
    stream.write_all((head + body).as_bytes()).await?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await?;
    Ok(reply.lines().last().unwrap_or_default().into())
}
