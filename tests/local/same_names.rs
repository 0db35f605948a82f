//! Actors of different modules that have one name.

use actor_testkit::LoopbackSystem;
use distributed_actor::{ActorRef, Context, Node, WeakRef, distributed_actor, system::spawn};

trait Ask {
    async fn ask(&self) -> u8;
}

macro_rules! session {
    ($module:ident, $visibility:vis, $system:ty, $answer:literal) => {
        mod $module {
            use super::*;

            $visibility struct Session;

            #[distributed_actor(system = $system)]
            impl Session {
                #[distributed]
                fn answer(&self, #[ctx] _ctx: &Context<Self>) -> u8 {
                    $answer
                }
            }

            impl Ask for ActorRef<Session> {
                async fn ask(&self) -> u8 {
                    self.answer().await.unwrap()
                }
            }

            impl Ask for (WeakRef<Session>, distributed_actor::system::IdOf<Session>) {
                fn ask(&self) -> impl Future<Output = u8> {
                    let session = self.0.upgrade().unwrap();
                    async move { session.ask().await }
                }
            }

            pub(super) async fn asked(system: &$system) -> u8 {
                let session = spawn(system, Session);
                (session.downgrade(), *session.id()).ask().await
            }
        }
    };
}

session!(first, pub, Node, 1);
session!(second, pub, Node, 2);
session!(private, , Node, 3);
session!(elsewhere, , LoopbackSystem, 4);

#[tokio::test]
async fn a_trait_with_an_async_fn_is_implemented_for_the_references_of_each() {
    let node = Node::builder().start().await.unwrap();
    assert_eq!(first::asked(&node).await, 1);
    assert_eq!(second::asked(&node).await, 2);
    assert_eq!(private::asked(&node).await, 3);
    assert_eq!(elsewhere::asked(&LoopbackSystem::new()).await, 4);
}
