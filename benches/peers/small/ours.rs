//! A small actor that stays in its process.

use std::error::Error;

use distributed_actor::Node;

pub(crate) fn block_on(run: impl AsyncFnOnce(&Node) -> Result<(), Box<dyn Error>>) -> Result<(), Box<dyn Error>> {
    tokio::runtime::Runtime::new()?.block_on(async { run(&Node::builder().start().await?).await })
}

macro_rules! actor {
    ($actor:ident) => {
        actor!($actor, fn count(&mut self) -> usize { self.names.len() + 1 });
    };
    ($actor:ident async) => {
        actor!($actor, async fn count(&mut self) -> usize { tokio::task::yield_now().await; self.names.len() + 1 });
    };
    ($actor:ident, $($count:tt)*) => {
        use distributed_actor::{Node, distributed_actor};

        struct $actor {
            names: Vec<String>,
        }

        #[distributed_actor]
        impl $actor {
            #[local]
            fn add(&mut self, name: String) {
                self.names.push(name);
            }

            #[local]
            $($count)*
        }

        pub(crate) async fn call_all(node: &Node) -> Result<usize, Box<dyn std::error::Error>> {
            let actor = node.spawn($actor { names: Vec::new() });
            actor.add("name".to_owned()).send()?;
            Ok(actor.count().await?)
        }
    };
}
