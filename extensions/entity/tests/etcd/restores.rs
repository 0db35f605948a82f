//! A state that goes back in time, and a copy of a whole store.

use actor_entity::{Change, Claim, Claimed, EntityId, Record, StateStore};
use distributed_actor::NodeId;

use crate::{
    chats::{is_copied_to_and_from, survives_a_restore},
    servers::Servers,
};

#[tokio::test]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn a_state_that_has_gone_back_in_its_epoch_takes_no_change_that_builds_on_a_later_one() {
    let servers = Servers::shared();
    let store = servers.store().await.prefix("restored/");
    let back_up = async || {
        let rows = [("a", "ASCEND"), ("b", "DESCEND")].map(|(key, order)| {
            let words =
                format!("get --prefix restored/sChat --print-value-only --limit 1 --sort-by KEY --order {order}");
            // The record follows its version and the time of its reminder, and a line break follows it.
            let value = servers.control(&words);
            let bytes = value[12..value.len() - 1].to_vec().into();
            (EntityId::new("Chat", key), Record { bytes, version: 1, remind_at: None })
        });
        let store = store.clone();
        async move || {
            for (id, record) in rows {
                let claims = vec![Claim { id: id.clone(), replaces: None }];
                let claimed = store.claim(NodeId::from_bits(1), claims).await.unwrap();
                let [Claimed::Held { epoch, .. }] = claimed[..] else { panic!("{claimed:?}") };
                store.save(vec![Change { id, epoch, record }]).await.unwrap();
            }
        }
    };
    survives_a_restore(store.clone(), back_up).await;
}

#[tokio::test]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn a_whole_store_is_copied_to_etcd_and_back() {
    is_copied_to_and_from(Servers::shared().store().await).await;
}
