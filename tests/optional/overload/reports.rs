//! `health()` names the actors that are overloaded.

use distributed_actor::{MemoryStore, Node, health::ProblemKind};
use tokio::time::sleep;

use super::{
    Hot, Kind, SECOND,
    traffic::{offer, outcome},
};

#[tokio::test(start_paused = true)]
async fn an_overloaded_actor_is_named_until_it_has_caught_up_and_its_node_stays_ready() {
    for kind in Kind::ALL {
        let node = Node::builder().entities::<Hot>("Hot", MemoryStore::new()).start().await.unwrap();
        let (server, _) = kind.spawn(&node, 1);
        node.register("catalog", &server).unwrap();
        let phases = [(4 * SECOND, 200.0)];
        let load = offer(1, &phases, |_, ms| {
            let server = server.clone();
            let entity = node.entity::<Hot>("front\npage");
            async move {
                let (result, _) = tokio::join!(server.work(ms).timeout(SECOND), entity.work(ms).timeout(SECOND));
                result.map_err(outcome)
            }
        });
        let look = async {
            sleep(SECOND).await;
            assert_eq!(node.health(), [], "no call has failed yet");
            sleep(2 * SECOND).await;
            assert!(node.is_ready());
            node.health()
        };
        let (_, mut problems) = tokio::join!(load, look);
        problems.sort_by_key(ToString::to_string);
        let [actor, entity] = &problems[..] else { panic!("{kind:?}: {problems:?}") };
        assert_eq!([actor.kind, entity.kind], [ProblemKind::Overloaded; 2]);
        assert!(actor.message.starts_with(&format!("actor {} (catalog) of type", server.id())), "{actor}");
        assert!(entity.message.contains(r"front\npage") && entity.message.contains("Hot"), "{entity}");
        sleep(SECOND).await;
        assert_eq!(node.health(), []);
    }
}
