//! Single rows, and the keys that hold them.

use actor_entity::{Change, Claim, Claimed, EntityId, EtcdStore, Record, Saved, StateStore, StoreError};
use distributed_actor::NodeId;

use crate::servers::Servers;

pub(crate) fn record(length: usize) -> Record {
    Record { bytes: vec![b'x'; length].into(), version: 7, remind_at: None }
}

/// Takes an entity over and saves a state. Returns the former one.
pub(crate) async fn swap(store: &EtcdStore, key: &str, new: Record) -> Result<Option<Record>, StoreError> {
    let (id, mut replaces) = (EntityId::new("row", key), None);
    loop {
        match store.claim(NodeId::from_bits(5), vec![Claim { id: id.clone(), replaces }]).await?.remove(0) {
            Claimed::Won { epoch, record } => {
                assert_eq!(store.save(vec![Change { id, epoch, record: new }]).await?, [Saved::Written]);
                return Ok(record);
            }
            Claimed::Held { epoch, .. } => replaces = Some(epoch),
        }
    }
}

/// Members of all releases share these keys.
#[tokio::test]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn keys_and_values_have_the_documented_layout() {
    let servers = Servers::shared();
    let store = servers.store().await.prefix("layout/");
    swap(&store, "anna", Record { remind_at: Some(258), ..record(2) }).await.unwrap();
    let expected: [&[u8]; 7] = [
        b"layout/d\0\0\0\0\0\0\x01\x02row\0anna",
        b"",
        b"layout/orow\0anna",
        b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x05",
        b"layout/srow\0anna",
        b"\0\0\0\x07\0\0\0\0\0\0\x01\x02xx",
        b"",
    ];
    assert_eq!(servers.control("get --prefix layout/"), expected.join(&b'\n'));
}

#[tokio::test]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn rows_are_listed_and_vacant_ones_leave_no_key() {
    let servers = Servers::shared();
    crate::removal::lists_and_removes_rows(&servers.store().await.prefix("removal/")).await;
    let keys = servers.control("get --prefix removal/ --keys-only");
    assert_eq!(keys.split(|byte| *byte == b'\n').filter(|key| !key.is_empty()).count(), 42);
}
