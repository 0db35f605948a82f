//! A client's release of a loan that its server has forgotten does not end a later loan of the same actor.

use std::{sync::Arc, time::Duration};

use actor_testkit::Network;
use distributed_actor::{ActorRef, Node, distributed_actor};
use tokio::time::sleep;

use crate::support::Worker;

const SECOND: Duration = Duration::from_secs(1);

/// Shares one worker.
struct Lobby(Option<ActorRef<Worker>>);

#[distributed_actor]
impl Lobby {
    #[distributed]
    fn share(&self) -> ActorRef<Worker> {
        self.0.clone().unwrap()
    }

    /// From now on, only the client keeps the worker alive.
    #[distributed]
    fn hand_over(&mut self) -> ActorRef<Worker> {
        self.0.take().unwrap()
    }
}

struct Scene {
    network: Network,
    nodes: [Node; 2],
    lobby: ActorRef<Lobby>,
    life: Arc<()>,
}

impl Scene {
    async fn begin(seed: u64) -> Self {
        let network = Network::seeded(seed);
        let [server, client] = network.nodes().await;
        let life = Arc::new(());
        let worker = server.spawn(Worker { life: life.clone(), ..Worker::default() });
        server.register("lobby", &server.spawn(Lobby(Some(worker)))).unwrap();
        let lobby = client.service(server.address(), "lobby").unwrap();
        Self { network, nodes: [server, client], lobby, life }
    }

    async fn stay_away(&self, time: Duration) {
        let [server, client] = &self.nodes;
        self.network.reset(server, client);
        self.network.partition(server, client);
        sleep(time).await;
        self.network.heal();
        sleep(6 * SECOND).await;
        client.connect(server.address()).await.unwrap();
    }

    /// Checks that the worker lives exactly as long as this reference.
    async fn check_life(&self, worker: ActorRef<Worker>, case: &str) {
        sleep(200 * SECOND).await;
        assert_eq!(worker.seen().await, Ok(Vec::new()), "{case}");
        drop(worker);
        sleep(SECOND).await;
        assert_eq!(Arc::strong_count(&self.life), 1, "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reference_that_replaces_one_from_before_an_outage_keeps_its_actor_alive() {
    for away in [0, 2, 40, 600] {
        let scene = Scene::begin(1).await;
        let old = scene.lobby.share().await.unwrap();
        scene.stay_away(away * SECOND).await;
        drop(old);
        let new = scene.lobby.hand_over().await.unwrap();
        scene.check_life(new, &format!("{away} s")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_actor_ends_at_once_with_a_reference_from_before_a_short_outage() {
    let scene = Scene::begin(2).await;
    let worker = scene.lobby.hand_over().await.unwrap();
    scene.stay_away(SECOND).await;
    scene.check_life(worker, "kept").await;
}

#[tokio::test(start_paused = true)]
async fn an_actor_lives_as_long_as_its_last_reference_after_any_outages() {
    for seed in 0..60 {
        let mut state: u64 = seed;
        let mut draw = |bound: u64| {
            state = state.wrapping_add(actor_wire::SPLIT_MIX_STEP);
            actor_wire::split_mix(state) % bound
        };
        let scene = Scene::begin(seed).await;
        scene.network.latency(Duration::from_millis(draw(40)));
        let mut held = Vec::new();
        for _ in 0..8 {
            match draw(4) {
                0 => {
                    // A release that is lost with its connection is only made up for a minute later.
                    sleep(SECOND).await;
                    scene.stay_away(Duration::from_secs(draw(50))).await;
                }
                1 => held.clear(),
                _ => held.push(scene.lobby.share().await.unwrap()),
            }
        }
        drop(held);
        sleep(Duration::from_millis(draw(15))).await;
        let last = scene.lobby.hand_over().await.unwrap();
        scene.check_life(last, &format!("seed {seed}")).await;
    }
}
