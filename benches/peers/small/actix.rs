//! A small actor of actix. Each method is a message.

use std::error::Error;

pub(crate) fn block_on(run: impl AsyncFnOnce(&()) -> Result<(), Box<dyn Error>>) -> Result<(), Box<dyn Error>> {
    actix::System::new().block_on(run(&()))
}

macro_rules! actor {
    ($actor:ident) => {
        actor!($actor, usize, |actor| actor.names.len() + 1);
    };
    ($actor:ident async) => {
        actor!($actor, AtomicResponse<Self, usize>, |actor| {
            let waiting = tokio::task::yield_now().into_actor(actor);
            AtomicResponse::new(Box::pin(waiting.map(|(), actor, _| actor.names.len() + 1)))
        });
    };
    ($actor:ident, $result:ty, |$this:ident| $count:expr) => {
        use actix::prelude::*;

        struct $actor {
            names: Vec<String>,
        }

        impl Actor for $actor {
            type Context = Context<Self>;
        }

        struct Add(String);

        impl Message for Add {
            type Result = ();
        }

        impl Handler<Add> for $actor {
            type Result = ();

            fn handle(&mut self, Add(name): Add, _: &mut Context<Self>) {
                self.names.push(name);
            }
        }

        struct Count;

        impl Message for Count {
            type Result = usize;
        }

        impl Handler<Count> for $actor {
            type Result = $result;

            fn handle(&mut self, _: Count, _: &mut Context<Self>) -> $result {
                let $this = self;
                $count
            }
        }

        pub(crate) async fn call_all(_: &()) -> Result<usize, Box<dyn std::error::Error>> {
            let actor = $actor { names: Vec::new() }.start();
            actor.try_send(Add("name".to_owned()))?;
            Ok(actor.send(Count).await?)
        }
    };
}
