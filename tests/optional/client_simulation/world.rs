//! The servers of a run, and what happens to them.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::{
    ActorId, ActorRef, Bytes, Context, Limits, MemoryStore, Node, NodeBuilder, Streaming, distributed_actor,
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{
    interceptors::Drawn,
    plan::{Event, MS, Plan, Reference, Way},
};
use crate::switch::{SILENT, Switch};

pub(super) const SERVERS: [&str; 2] = ["switch://a", "switch://b"];
pub(super) const CREDENTIAL: &str = "the word";

/// A request that has begun to run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    pub(super) number: usize,
    pub(super) server: usize,
    pub(super) actor: ActorId,
    pub(super) at: Instant,
}

/// What all nodes of a run write to.
#[derive(Default)]
pub(super) struct Records {
    pub(super) runs: Vec<Run>,
    pub(super) dead_letters: Vec<String>,
}

/// What a server provides to its actors: its position, and the records.
struct Desk(usize, Arc<Mutex<Records>>);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Clerk;

#[distributed_actor]
impl Clerk {
    #[distributed]
    pub(super) async fn work(&mut self, number: usize, time: Duration, _load: Bytes, #[ctx] ctx: &Context<Self>) {
        record(number, ctx);
        if !time.is_zero() {
            sleep(time).await;
        }
    }

    #[distributed(idempotent)]
    pub(super) async fn read(&mut self, number: usize, time: Duration, #[ctx] ctx: &Context<Self>) {
        self.work(number, time, Bytes::new(), ctx).await;
    }

    /// It must not run twice all the same, because it reads a stream.
    #[distributed(idempotent)]
    pub(super) fn echo(&self, number: usize, items: Streaming<u8>, #[ctx] ctx: &Context<Self>) -> Streaming<u8> {
        record(number, ctx);
        items
    }

    #[distributed]
    pub(super) fn count(&self, number: usize, #[ctx] ctx: &Context<Self>) -> Streaming<u8> {
        record(number, ctx);
        Streaming::from_iter(0..20)
    }
}

fn record(number: usize, ctx: &Context<Clerk>) {
    let Desk(server, records) = ctx.get::<Desk>();
    records.lock().unwrap().runs.push(Run { number, server: *server, actor: *ctx.id(), at: Instant::now() });
}

pub(super) struct World {
    pub(super) plan: Plan,
    pub(super) limits_of_client: Limits,
    limits_of_servers: Limits,
    pub(super) switch: Switch,
    pub(super) records: Arc<Mutex<Records>>,
    store: MemoryStore,
    servers: Mutex<Vec<Node>>,
}

impl World {
    pub(super) async fn start(plan: &Plan, [limits_of_client, limits_of_servers]: [Limits; 2]) -> Self {
        let switch = Switch::default();
        switch.wiring().latencies = SERVERS.map(String::from).into_iter().zip(plan.latencies).collect();
        switch.wiring().bandwidth = plan.is_slow_line.then_some(4_000_000);
        switch.wiring().host = SERVERS.into_iter().chain((plan.way == Way::HostWithSilent).then_some(SILENT)).collect();
        let plan = plan.clone();
        let store = MemoryStore::new();
        let world = Self {
            plan,
            limits_of_client,
            limits_of_servers,
            switch,
            records: Arc::default(),
            store,
            servers: Mutex::default(),
        };
        let servers = vec![world.server(0).await, world.server(1).await];
        *world.servers.lock().unwrap() = servers;
        world
    }

    pub(super) fn builder(&self) -> NodeBuilder {
        let records = self.records.clone();
        let report = move |text| records.lock().unwrap().dead_letters.push(text);
        self.switch.builder().on_dead_letter(move |letter| report(letter.error.to_string()))
    }

    async fn server(&self, place: usize) -> Node {
        let mut builder = self.builder().listen(SERVERS[place]).provide(Desk(place, self.records.clone()));
        builder = builder.limits(self.limits_of_servers.clone());
        // Services and replicas go by name. Only trusted clients may use ids, and entities that are not open to guests.
        if matches!(self.plan.reference, Reference::Plain | Reference::Entity) {
            builder = builder.trust(|_| true);
        }
        if self.plan.has_credential {
            builder = builder.admit(|call| if call.credential() == Some(CREDENTIAL) { Ok(call) } else { Err("no") });
        }
        if let Some(manners) = self.plan.interceptors {
            for place in [2, 3] {
                builder = builder.intercept(Drawn::new(manners, self.plan.seed, place));
            }
        }
        if self.plan.reference == Reference::Entity && place == 0 {
            builder = builder.entities::<Clerk>("Clerk", self.store.clone());
        }
        let node = builder.start().await.unwrap();
        self.register(&node, place);
        node
    }

    fn register(&self, node: &Node, place: usize) {
        if !matches!(self.plan.way, Way::HostWithOneName | Way::HostWithSilent) || place == 1 {
            node.unregister("clerk");
            let clerk = node.spawn(Clerk);
            // A plain reference that was made from its id does not keep it alive.
            node.retain(&clerk).unwrap();
            node.register("clerk", &clerk).unwrap();
        }
    }

    /// Returns the actor that has the name on a server.
    pub(super) fn clerk(&self, place: usize) -> ActorRef<Clerk> {
        self.servers.lock().unwrap()[place].find("clerk").unwrap()
    }

    pub(super) async fn cause(&self, event: Event) {
        let place = self.records.lock().unwrap().runs.last().map_or(0, |run| run.server);
        let address = SERVERS[place];
        let server = self.servers.lock().unwrap()[place].clone();
        match event {
            Event::Reset => self.switch.reset_at(address),
            Event::Stall(time) => {
                self.switch.wiring().stalled.insert(address.into());
                sleep(time).await;
                self.switch.wiring().stalled.remove(address);
            }
            Event::Crash => {
                self.switch.reset_at(address);
                server.close();
            }
            Event::Restart => server.shutdown().await,
            Event::NewRegistration => self.register(&server, place),
        }
        if event.ends_node() {
            sleep(300 * MS).await;
            let server = self.server(place).await;
            self.servers.lock().unwrap()[place] = server;
        }
    }
}
