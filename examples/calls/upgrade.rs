//! Two versions of a program call each other, as they do while a cluster is upgraded.
//!
//! `cargo run --example upgrade`

use distributed_actor::{ActorRef, Node, distributed_actor};
use serde::{Deserialize, Serialize};

/// The version that is being replaced.
mod v1 {
    use super::*;

    #[derive(Serialize, Deserialize)]
    pub(super) struct Person {
        pub(super) name: String,
        pub(super) city: String,
    }

    pub(super) struct Greeter;

    #[distributed_actor(name = "upgrade::Greeter")]
    impl Greeter {
        #[distributed]
        pub(super) fn hello(&self, person: Person) -> String {
            format!("hello {} of {}", person.name, person.city)
        }
    }
}

/// The new version: a field has moved, another one is new.
mod v2 {
    use super::*;

    #[derive(Serialize, Deserialize)]
    pub(super) struct Person {
        pub(super) city: String,
        pub(super) name: String,
        #[serde(default = "english")]
        pub(super) language: String,
    }

    fn english() -> String {
        "English".into()
    }

    pub(super) struct Greeter;

    #[distributed_actor(name = "upgrade::Greeter")]
    impl Greeter {
        #[distributed]
        pub(super) fn hello(&self, person: Person) -> String {
            format!("hello {} of {}, in {}", person.name, person.city, person.language)
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let old = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    let new = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    let old_greeter = old.spawn(v1::Greeter);
    let new_greeter = new.spawn(v2::Greeter);
    old.register("greeter", &old_greeter)?;
    new.register("greeter", &new_greeter)?;

    let greeter: ActorRef<v1::Greeter> = old.lookup(new.address(), "greeter").await?;
    let ann = v1::Person { name: "Ann".into(), city: "Rome".into() };
    println!("old calls new: {}", greeter.hello(ann).await?);

    let greeter: ActorRef<v2::Greeter> = new.lookup(old.address(), "greeter").await?;
    let ben = v2::Person { name: "Ben".into(), city: "Oslo".into(), language: "Norwegian".into() };
    println!("new calls old: {}", greeter.hello(ben).await?);
    Ok(())
}
