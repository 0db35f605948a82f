//! The number of guests, and what they may hold.

use std::time::Duration;

use distributed_actor::{Limits, Node, SystemError, transport::PeerConnection};

use super::{Line, Scene, settle};

async fn accept(server: &Node, is_guest: bool) -> Result<(Node, PeerConnection), SystemError> {
    let client = Node::builder().start().await?;
    let (near, far) = tokio::io::duplex(4096);
    let accept = server.accept(far);
    let (peer, dialed) = tokio::join!(if is_guest { accept.as_guest() } else { accept }, client.connect_over(near));
    assert_eq!(peer.is_ok(), dialed.is_ok());
    Ok((client, peer?))
}

#[tokio::test(start_paused = true)]
async fn accepted_guests_count_like_the_connections_of_a_listener() {
    let mut limits = Limits::default();
    limits.connections_per_listener_max = 100;
    let server = Node::builder().trust(|_| true).limits(limits).start().await.unwrap();
    let mut guests = Vec::new();
    for _ in 0..100 {
        guests.push(accept(&server, true).await.unwrap());
    }
    let refusal = accept(&server, true).await.unwrap_err();
    assert!(refusal.to_string().contains("too many connections"), "{refusal}");
    accept(&server, false).await.unwrap();
    guests.pop().unwrap().1.close();
    settle().await;
    // A connection that never says hello takes the last place.
    let (_silent, far) = tokio::io::duplex(4096);
    let waiting = tokio::spawn(server.accept(far).as_guest());
    settle().await;
    assert!(accept(&server, true).await.is_err());
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(waiting.await.unwrap().is_err());
    accept(&server, true).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_greedy_guest_leaves_references_for_the_others() {
    let mut limits = Limits::default();
    limits.references_max = 100;
    limits.connections_per_listener_max = 10;
    let scene = Scene::with(|builder| builder.limits(limits)).await;
    let mut kept = Vec::new();
    for expected in [50, 3, 3] {
        let (guest, shop) = scene.guest().await;
        let mut carts = Vec::new();
        let refusal = loop {
            match shop.open().await {
                Ok(cart) => carts.push(cart),
                Err(error) => break error.to_string(),
            }
        };
        assert!(carts.len() == expected && refusal.contains("references_max"), "{}: {refusal}", carts.len());
        kept.push((guest, carts));
    }
}

#[tokio::test(start_paused = true)]
async fn guests_that_come_one_after_the_other_leave_references_for_the_others() {
    let mut limits = Limits::default();
    limits.references_max = 100;
    limits.connections_per_listener_max = 10;
    let scene = Scene::with(|builder| builder.limits(limits)).await;
    let mut kept = Vec::new();
    for _ in 0..30 {
        let guest = Node::builder().start().await.unwrap();
        let line = Line::of_guest(&scene.server, &guest).await.unwrap();
        while let Ok(cart) = line.shop.open().await {
            kept.push(cart);
        }
        line.cut();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert!(scene.guest().await.1.open().await.is_ok());
}
