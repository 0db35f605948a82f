//! References across any number of nodes.

use actor_core::{CallError, SystemError};

use super::{
    ground::{Ground, place, sessions, until},
    worker::{Team, Worker, pattern},
};

/// A node that receives a reference learns the address of the actor's node.
pub async fn a_received_reference_to_an_actor_on_a_third_node_can_be_called(ground: &Ground) {
    let (server, client) = ground.pair().await;
    let third = ground.node("third").await;
    let (_there, there) = ground.worker(&third, &client);
    let (_kept, remote) = ground.worker(&server, &client);
    // The server does not know the third node yet.
    assert_eq!(server.peers().iter().filter(|peer| peer.id == third.id()).count(), 0);
    let (_, from_elsewhere) = remote.surroundings_of(there.clone()).await.unwrap().expect("it can be called");
    assert!(from_elsewhere);
    assert_eq!(remote.same(there.clone()).await.unwrap(), there);
}

pub async fn a_stale_reference_never_reaches_a_new_actor(ground: &Ground) {
    let (server, client) = ground.pair().await;
    let (local, remote) = ground.worker(&server, &client);
    remote.nothing().await.unwrap();
    let address = server.address().clone();
    server.shutdown().await;
    drop((server, local));
    // Calls made before the client notices the disconnection would fail.
    until(|| sessions(&client) == 0).await;
    let (again, _) = ground.plan("server").at(&address).start().await;
    let _other = again.spawn(Worker::new(ground.ledger()));
    let found = client.connect(&address).await.unwrap();
    assert_eq!(found, again.id());
    match remote.nothing().await {
        Err(CallError::System(SystemError::NodeReplaced { new, .. })) => assert_eq!(new, again.id()),
        other => panic!("{other:?}"),
    }
}

/// A message can carry many references, and each of them can be called.
pub async fn a_hundred_references_travel_in_one_message(ground: &Ground) {
    let (server, client) = ground.pair().await;
    let (_kept, remote) = place(&server, &client, Worker::new(ground.ledger()));
    let mine: Vec<_> = (0..100).map(|_| client.spawn(Worker::new(ground.ledger()))).collect();
    let team = Team { first: mine[0].clone(), others: mine[1..].to_vec(), missing: None };
    let back = remote.mixed(team).await.unwrap();
    assert_eq!(back.len(), 100);
    for (number, worker) in back.iter().enumerate() {
        worker.mark(number as u64, pattern(0, 0)).await.unwrap();
    }
}
