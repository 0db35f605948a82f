//! The node calls its guests, whatever another guest or a pause does.

use std::{sync::Arc, time::Duration};

use distributed_actor::{ActorRef, Limits, Node, distributed_actor, transport::Accept};
use tokio::{
    io::{copy_bidirectional, duplex},
    time::{sleep, timeout},
};

use super::{Scene, Shelf, settle};

#[tokio::test(start_paused = true)]
async fn a_service_at_the_connections_of_guests_carries_references_to_their_actors() {
    let server = Node::builder().start().await.unwrap();
    let mut guests = Vec::new();
    for _ in 0..2 {
        let guest = Node::builder().start().await.unwrap();
        guest.register("screen", &guest.spawn(Shelf::default())).unwrap();
        let (near, far) = duplex(4096);
        let (peer, _) = tokio::try_join!(server.accept(far).as_guest(), guest.connect_over(near)).unwrap();
        guests.push((guest, peer));
    }
    let (anna, annas_line) = &guests[0];
    let (_, bens_line) = &guests[1];
    let annas: ActorRef<Shelf> = server.service(annas_line, "screen").unwrap();
    let either: ActorRef<Shelf> = server.service([annas_line, bens_line], "screen").unwrap();
    let bens: ActorRef<Shelf> = server.lookup(bens_line, "screen").await.unwrap();
    let screen: ActorRef<Shelf> = anna.find("screen").unwrap();

    for service in [annas, either] {
        let own = service.open().await.unwrap();
        service.keep(own.clone()).await.unwrap();
        assert_eq!(screen.last().await.unwrap().id(), own.id());
        assert_eq!(screen.last().await.unwrap().bump().await, Ok(1));

        service.keep(bens.clone()).send().unwrap();
        assert_eq!(service.last().await.unwrap().id(), bens.id());
        assert!(service.last().await.unwrap().bump().await.is_ok());
    }
}

/// The room of the guide's chat, without its limit on the length of a line.
#[derive(Default)]
struct Room {
    screens: Vec<ActorRef<Screen>>,
}

#[distributed_actor]
impl Room {
    #[distributed]
    fn join(&mut self, screen: ActorRef<Screen>) {
        self.screens.push(screen);
    }

    /// Returns the number of screens, and of those that were sent the line.
    #[distributed]
    fn say(&mut self, line: String) -> (usize, usize) {
        let line = format!("{:100}: {line}", "a name");
        self.screens.retain(ActorRef::is_alive);
        let sent = self.screens.iter().filter(|screen| screen.show(line.clone()).send().is_ok()).count();
        (self.screens.len(), sent)
    }
}

struct Screen;

#[distributed_actor]
impl Screen {
    #[distributed]
    fn show(&self, _line: String) {}
}

#[tokio::test(start_paused = true)]
async fn a_line_that_cannot_be_sent_costs_the_room_no_screen_and_a_guest_that_leaves_costs_one() {
    let scene = Scene::begin().await;
    scene.server.register("room", &scene.server.spawn(Room::default())).unwrap();
    let guests: [Node; 2] = scene.network.nodes().await;
    let rooms = guests.each_ref().map(|guest| guest.service::<Room>(scene.server.address(), "room").unwrap());
    for (guest, room) in guests.iter().zip(&rooms) {
        room.join(guest.spawn(Screen)).await.unwrap();
    }
    assert_eq!(rooms[0].say("x".repeat((4 << 20) - 50)).await, Ok((2, 0)));
    assert_eq!(rooms[0].say("hello".into()).await, Ok((2, 2)));
    guests[1].close();
    settle().await;
    assert_eq!(rooms[0].say("hello".into()).await, Ok((1, 1)));
}

#[tokio::test(start_paused = true)]
async fn a_page_may_pause_for_a_minute_unless_the_program_has_chosen_another_time() {
    let as_page: fn(Accept) -> Accept = |accept| accept.as_page(Arc::default());
    for (prepare, ping_interval, silence_max, pause, stays) in [
        (as_page, 1, 5, 50, true),
        (as_page, 3, 5, 50, true),
        (as_page, 1, 5, 70, false),
        (as_page, 1, 6, 10, false),
        (Accept::as_guest, 1, 5, 10, false),
    ] {
        let mut limits = Limits::default();
        limits.ping_interval = Duration::from_secs(ping_interval);
        limits.silence_max = Duration::from_secs(silence_max);
        let server = Node::builder().limits(limits).start().await.unwrap();
        let page = Node::builder().start().await.unwrap();
        page.register("screen", &page.spawn(Shelf::default())).unwrap();
        let (near, mut one) = duplex(4096);
        let (mut other, far) = duplex(4096);
        tokio::spawn(async move {
            drop(timeout(Duration::from_secs(1), copy_bidirectional(&mut one, &mut other)).await);
            sleep(Duration::from_secs(pause)).await;
            drop(copy_bidirectional(&mut one, &mut other).await);
        });
        let connecting = page.connect_over(near).silence_max(Duration::MAX);
        let (peer, _) = tokio::try_join!(prepare(server.accept(far)), connecting).unwrap();
        let screen: ActorRef<Shelf> = server.lookup(&peer, "screen").await.unwrap();
        sleep(Duration::from_secs(pause + 2)).await;
        assert_eq!(screen.bump().await.is_ok(), stays, "{silence_max} s allowed, {pause} s paused");
    }
}
