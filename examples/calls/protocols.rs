//! A client that depends on a protocol, and not on the actors behind it.
//!
//!     cargo run --example protocols
//!
//! You will see
//!
//!     Good evening, Ada.
//!     Ada! Ada! Ada!
//!
//! Each module stands for a crate. `client` and `server` both use `greeter_api`, and do not know each other.

#![allow(unreachable_pub, reason = "each module stands for a crate")]

use std::error::Error;

/// What both sides agree on: no implementation, no node.
mod greeter_api {
    use distributed_actor::distributed_actor;

    #[distributed_actor]
    pub trait Greeter {
        /// Greets one person.
        async fn hello(&self, name: String) -> String;
    }
}

mod server {
    use distributed_actor::{ActorRef, Node, distributed_actor};

    use crate::greeter_api::Greeter;

    struct Polite;

    #[distributed_actor]
    impl Greeter for Polite {
        async fn hello(&self, name: String) -> String {
            format!("Good evening, {name}.")
        }
    }

    /// Has a method of its own, too.
    struct Loud {
        times: usize,
    }

    #[distributed_actor]
    impl Loud {
        #[distributed]
        fn repeat(&mut self, times: usize) {
            self.times = times;
        }
    }

    #[distributed_actor]
    impl Greeter for Loud {
        async fn hello(&self, name: String) -> String {
            vec![format!("{name}!"); self.times].join(" ")
        }
    }

    pub async fn start() -> Result<Node, Box<dyn std::error::Error>> {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
        node.register("polite", &node.spawn(Polite))?;

        let loud: ActorRef<Loud> = node.spawn(Loud { times: 1 });
        loud.repeat(3).await?;
        // Refers to the actor through the protocol. Sends nothing.
        let greeter: ActorRef<dyn Greeter> = loud.into();
        node.register("loud", &greeter)?;
        Ok(node)
    }
}

mod client {
    use distributed_actor::{ActorRef, Address, Node};

    use crate::greeter_api::Greeter;

    pub async fn greet(server: &Address) -> Result<(), Box<dyn std::error::Error>> {
        let node = Node::builder().start().await?;
        for name in ["polite", "loud"] {
            let greeter: ActorRef<dyn Greeter> = node.lookup(server, name).await?;
            println!("{}", greeter.hello("Ada".into()).await?);
        }
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let server = server::start().await?;
    client::greet(server.address()).await?;
    server.shutdown().await;
    Ok(())
}
