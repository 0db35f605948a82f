//! Cookies change, logins are refused, and servers fail at random, while requests of all kinds are pending.
//!
//! The rule: a request runs as the user of its node or not at all, and that user gets through again afterwards.

use actor_wire::split_mix;
use distributed_actor::{ActorRef, Address, CallError, Node, transport::IntoAddress};
use futures::FutureExt;
use tokio::time::sleep;

use super::site::{Account, BALANCER, Desk, MS, Screen, Site, URLS};

const USERS: [&str; 3] = ["anna", "ben", "cleo"];

/// The last two have the server name no user, and refuse the login.
const COOKIES: [Option<&str>; 5] = [Some("anna"), Some("ben"), Some("cleo"), Some("guest"), None];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Dial,
    Urls,
    Balancer,
    GivenConnection,
}

/// A node, and its references.
struct Tab {
    node: Node,
    user: &'static str,
    service: ActorRef<Desk>,
    replicas: ActorRef<Desk>,
    plain: ActorRef<Desk>,
    account: ActorRef<Account>,
}

struct Model {
    site: Site,
    way: Way,
    tab: Tab,
    random: u64,
    place: String,
}

impl Tab {
    async fn open(site: &Site, way: Way, user: &'static str) -> Self {
        site.state().cookie = Some(user);
        site.end_outage();
        let node = site.client().await;
        let at = |addresses: &[Address]| (node.service(addresses, "desk"), node.replicas(addresses, "desk"));
        let (service, replicas) = match way {
            Way::Dial => {
                let dial = site.dial(0, "");
                (node.service(dial.clone(), "desk"), node.replicas(dial, "desk"))
            }
            Way::Urls => at(&URLS.map(|url| url.parse().unwrap())),
            Way::Balancer => at(&[format!("site://{BALANCER}:80/").parse().unwrap()]),
            Way::GivenConnection => at(&[(&site.give_connection(&node).await.unwrap()).into_address().unwrap()]),
        };
        let service: ActorRef<Desk> = service.unwrap();
        let replicas: ActorRef<Desk> = replicas.unwrap();
        // An address that has never had the user may get none, so each logs in first.
        replicas.plain().await.unwrap();
        sleep(100 * MS).await;
        let plain = service.plain().await.unwrap();
        Self { account: node.entity("kept"), node, user, service, replicas, plain }
    }
}

impl Model {
    async fn start(way: Way, seed: u64) -> Self {
        let site = Site::start().await;
        let tab = Tab::open(&site, way, "anna").await;
        Self { site, way, tab, random: split_mix(seed), place: format!("seed {seed}, {way:?}, events") }
    }

    fn draw(&mut self, count: usize) -> usize {
        self.random = split_mix(self.random.wrapping_add(1));
        (self.random % count as u64) as usize
    }

    async fn step(&mut self) {
        self.begin_requests();
        let event = self.draw(12);
        self.place += &format!(" {event}");
        let server = self.draw(2);
        match event {
            0..=2 => {
                let cookie = COOKIES[self.draw(COOKIES.len())];
                self.site.state().cookie = cookie;
            }
            3 | 4 => self.site.cut(server),
            5 => self.site.begin_outage(),
            6 => self.site.end_outage(),
            // A given connection stands for one server, and not for its successor.
            7 if self.way != Way::GivenConnection => self.site.restart(server).await,
            8 => drop(self.site.server(server).dismiss_user(self.tab.user)),
            9 => self.change_user().await,
            10 => self.check_return().await,
            _ => self.reconnect().await,
        }
        let ms = [0, 0, 1, 7, 60, 700, 3000][self.draw(7)];
        if ms > 0 {
            sleep(ms * MS).await;
        }
        self.check_runs();
    }

    /// Makes some requests, and does not wait for them.
    fn begin_requests(&mut self) {
        for _ in 0..self.draw(4) {
            let target = self.draw(4);
            let kind = self.draw(4);
            let user = self.tab.user;
            let maker = format!("{user} to target {target} of kind {kind}");
            let ms = [0, 0, 50][self.draw(3)];
            let key = self.draw(100);
            let tab = &self.tab;
            let desk = [&tab.service, &tab.replicas, &tab.plain].get(target).copied().cloned();
            let account = if key < 50 { tab.account.clone() } else { tab.node.entity(key.to_string()) };
            let site = self.site.clone();
            let mut request = Box::pin(async move {
                match (desk, kind) {
                    (Some(desk), 0) => drop(desk.work(maker, ms).send()),
                    (Some(desk), 1) => drop(desk.work(maker, ms).await),
                    (Some(desk), 2) => drop(desk.work(maker, ms).exactly_once().await),
                    (Some(desk), _) => drop(desk.ticks(maker).await),
                    (None, 0) => drop(account.work(maker, ms).send()),
                    (None, 1) => drop(account.work(maker, ms).await),
                    (None, 2) => drop(account.work(maker, ms).exactly_once().await),
                    (None, _) => {
                        let Ok(mut readers) = account.reader().live().await else { return };
                        while let Some(Ok(reader)) = readers.next().await {
                            site.add_run(maker.clone(), reader);
                        }
                    }
                }
            });
            // A call is made at its first poll.
            if tokio::task::unconstrained(&mut request).now_or_never().is_none() {
                tokio::spawn(request);
            }
        }
    }

    async fn reconnect(&self) {
        if self.way == Way::GivenConnection {
            self.site.give_connection(&self.tab.node).await;
        }
    }

    async fn change_user(&mut self) {
        let user = USERS[self.draw(USERS.len())];
        // The former node may still be sending its messages when the cookie changes.
        let former = self.tab.node.clone();
        self.tab = tokio::join!(former.shutdown(), Tab::open(&self.site, self.way, user)).1;
    }

    /// Checks that the node's user gets through once it has the cookie again.
    async fn check_return(&mut self) {
        let name = self.tab.user;
        self.site.state().cookie = Some(name);
        self.site.end_outage();
        // A connection that has begun with the former cookie ends first.
        sleep(3000 * MS).await;
        self.reconnect().await;
        let user = Ok::<_, CallError>(name.to_owned());
        assert_eq!(self.tab.service.work(name.into(), 0).await, user, "{}", self.place);
        assert_eq!(self.tab.replicas.work(name.into(), 0).await, user, "{}", self.place);
        assert_eq!(self.tab.account.work(name.into(), 0).await, user, "{}", self.place);
        self.tab.plain = self.tab.service.plain().await.unwrap();
        if self.draw(2) == 0 {
            self.tab.service.join(self.tab.node.spawn(Screen)).await.unwrap();
        }
    }

    fn check_runs(&self) {
        for (maker, user) in self.site.take_runs() {
            assert_eq!(maker.split(' ').next(), Some(&*user), "{}: {maker}", self.place);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_request_runs_as_another_user_than_that_of_its_node() {
    for seed in actor_testkit::seeds(50) {
        for way in [Way::Dial, Way::Urls, Way::Balancer, Way::GivenConnection] {
            let mut model = Model::start(way, seed).await;
            for _ in 0..40 {
                model.step().await;
            }
            model.check_return().await;
            model.check_runs();
            for node in [model.tab.node, model.site.server(0), model.site.server(1)] {
                node.close();
            }
        }
    }
}
