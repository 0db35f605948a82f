//! A client changes its user at random, with requests of all kinds pending, through outages and restarts.
//!
//! The rule: a request runs as the user who has made it or not at all, and a guest sees nothing of another user.

use std::mem;

use actor_wire::split_mix;
use distributed_actor::{ActorRef, Address, CallError, Dial, Live, Node, transport::IntoAddress};
use futures::FutureExt;
use tokio::time::sleep;

use super::site::{Account, Desk, MS, Screen, Site, URLS, is_unauthorized};

const USERS: [&str; 3] = ["anna", "ben", "cleo"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Login {
    CookieOfDial,
    CookieOfUrls,
    OwnDial,
    OwnUrl,
    GivenConnection,
    Token,
}

const LOGINS: [Login; 6] =
    [Login::CookieOfDial, Login::CookieOfUrls, Login::OwnDial, Login::OwnUrl, Login::GivenConnection, Login::Token];

/// The references that come with a login.
struct Door {
    dial: Option<Dial>,
    addresses: Vec<Address>,
    service: ActorRef<Desk>,
    replicas: ActorRef<Desk>,
}

struct Client {
    site: Site,
    node: Node,
    login: Login,
    user: &'static str,
    door: Door,
    screen: ActorRef<Screen>,
    plain: Option<ActorRef<Desk>>,
    account: ActorRef<Account>,
    subscriptions: Vec<Live<String>>,
    random: u64,
    place: String,
}

impl Door {
    async fn open(site: &Site, node: &Node, login: Login, user: &'static str) -> Self {
        let addresses = match login {
            Login::CookieOfDial => return Self::of_dial(node, site.dial(0, "")),
            Login::OwnDial => return Self::of_dial(node, site.dial(0, user)),
            Login::CookieOfUrls => URLS.map(|url| url.parse().unwrap()).into(),
            Login::OwnUrl => vec![format!("{}{user}", URLS[0]).parse().unwrap()],
            Login::Token => vec![format!("{}guest", URLS[0]).parse().unwrap()],
            Login::GivenConnection => vec![(&site.give_connection(node, 0, user).await).into_address().unwrap()],
        };
        let service = node.service(&addresses, "desk").unwrap();
        let replicas = node.replicas(&addresses, "desk").unwrap();
        Self { dial: None, addresses, service, replicas }
    }

    fn of_dial(node: &Node, dial: Dial) -> Self {
        let service = node.service(dial.clone(), "desk").unwrap();
        let replicas = node.replicas(dial.clone(), "desk").unwrap();
        Self { dial: Some(dial), addresses: Vec::new(), service, replicas }
    }
}

impl Client {
    async fn start(login: Login, seed: u64) -> Self {
        let site = Site::start().await;
        let node = site.client().await;
        Self {
            door: Door::open(&site, &node, login, "anna").await,
            screen: node.spawn(Screen),
            account: node.entity("kept"),
            site,
            node,
            login,
            user: "anna",
            plain: None,
            subscriptions: Vec::new(),
            random: split_mix(seed),
            place: format!("seed {seed}, {login:?}"),
        }
    }

    fn draw(&mut self, count: usize) -> usize {
        self.random = split_mix(self.random.wrapping_add(1));
        (self.random % count as u64) as usize
    }

    async fn pause(&mut self) {
        let ms = [0, 0, 1, 7, 60, 700, 3000][self.draw(7)];
        if ms > 0 {
            sleep(ms * MS).await;
        }
    }

    fn desk(&self, desk: &ActorRef<Desk>) -> ActorRef<Desk> {
        if self.login == Login::Token { ActorRef::with_credential(desk, self.user) } else { desk.clone() }
    }

    fn account(&mut self) -> ActorRef<Account> {
        let key = self.draw(100);
        let account = if key < 50 { self.account.clone() } else { self.node.entity(key.to_string()) };
        if self.login == Login::Token { ActorRef::with_credential(&account, self.user) } else { account }
    }

    /// Makes some requests, and does not wait for them.
    fn begin_requests(&mut self) {
        for _ in 0..self.draw(5) {
            let way = self.draw(4);
            let mut kind = self.draw(3);
            // A pending call holds its service, and so would keep the former `Dial` or URL in use.
            if way < 2 && matches!(self.login, Login::OwnDial | Login::OwnUrl) {
                kind = 0;
            }
            let maker = format!("{} by way {way} of kind {kind}", self.user);
            let ms = [0, 0, 50][self.draw(3)];
            let desk = [Some(&self.door.service), Some(&self.door.replicas), self.plain.as_ref(), None][way];
            let desk = desk.map(|desk| self.desk(desk));
            let account = self.account();
            let mut request = Box::pin(async move {
                match (desk, kind) {
                    (Some(desk), 0) => drop(desk.work(maker, ms).send()),
                    (Some(desk), 1) => drop(desk.work(maker, ms).await),
                    (Some(desk), _) => drop(desk.work(maker, ms).exactly_once().await),
                    (None, 0) => drop(account.work(maker, ms).send()),
                    (None, 1) => drop(account.work(maker, ms).await),
                    (None, _) => drop(account.work(maker, ms).exactly_once().await),
                }
            });
            // A call is made at its first poll.
            if tokio::task::unconstrained(&mut request).now_or_never().is_none() {
                tokio::spawn(request);
            }
        }
    }

    async fn log_out(&mut self) {
        match &self.door.dial {
            Some(dial) => self.node.log_out(dial.clone()).await,
            None => self.node.log_out(&self.door.addresses[0]).await,
        }
        let dials = self.site.state().dials;
        self.pause().await;
        assert_eq!(self.site.state().dials, dials, "{}: a dial after the logout", self.place);
        for mut subscription in self.subscriptions.drain(..) {
            while let Some(value) = tokio::time::timeout(MS, subscription.next()).await.expect(&self.place) {
                assert!(value.is_ok() || is_unauthorized(&value), "{}: {value:?}", self.place);
            }
        }
    }

    async fn change_user(&mut self) {
        let has_cookie = matches!(self.login, Login::CookieOfDial | Login::CookieOfUrls);
        let logs_out = self.draw(2) == 0;
        // Without a logout, these keep their user until the connection is lost.
        let needs_outage = !logs_out && (has_cookie || self.login == Login::GivenConnection);
        let trouble = self.draw(6);
        self.place += &format!(" (logout: {logs_out}, trouble: {trouble})");
        self.begin_requests();
        self.pause().await;
        let mut refused = None;
        match trouble {
            0 => self.site.cut(0),
            1 => self.site.restart(0).await,
            2 => drop(self.site.server(0).dismiss_user(self.user)),
            4 if has_cookie => refused = Some(self.be_refused_and_hand_over().await),
            _ => {}
        }
        if needs_outage || trouble == 3 {
            self.site.begin_outage();
        }
        self.pause().await;
        self.begin_requests();
        self.pause().await;
        if needs_outage {
            // A request whose own dial succeeds belongs to the next user, so each has to run into the outage.
            sleep(60 * MS).await;
        }
        self.user = USERS[self.draw(3)];
        // Without a logout, what has waited through the outage counts as the refused user's.
        if !logs_out && refused == Some(self.user) {
            self.user = "fred";
        }
        self.site.state().cookie = Some(self.user);
        self.site.end_outage();
        if logs_out {
            self.log_out().await;
        }
        if !has_cookie {
            self.door = Door::open(&self.site, &self.node, self.login, self.user).await;
        }
        self.begin_requests();
        self.subscribe().await;
    }

    /// Has the user refused, and another one begin during an outage. Returns the refused user.
    async fn be_refused_and_hand_over(&mut self) -> &'static str {
        self.site.state().cookie = None;
        self.site.cut(0);
        self.site.cut(1);
        sleep(100 * MS).await;
        let refusal = self.door.service.work(self.user.into(), 0).await;
        assert!(is_unauthorized(&refusal), "{}: {refusal:?}", self.place);
        self.site.begin_outage();
        self.site.state().cookie = Some("emil");
        mem::replace(&mut self.user, "emil")
    }

    async fn subscribe(&mut self) {
        if self.login == Login::Token || self.draw(2) == 0 {
            return;
        }
        let Ok(mut subscription) = self.account().reader().live().await else { return };
        assert_eq!(subscription.next().await, Some(Ok(self.user.into())), "{}", self.place);
        self.subscriptions.push(subscription);
    }

    /// Checks that the present user gets through. A first call may still have waited for the outage.
    async fn check_service(&mut self) {
        let user = Ok::<_, CallError>(self.user.to_owned());
        drop(self.desk(&self.door.service).work(self.user.into(), 0).await);
        drop(self.desk(&self.door.replicas).work(self.user.into(), 0).await);
        sleep(3000 * MS).await;
        assert_eq!(self.desk(&self.door.service).work(self.user.into(), 0).await, user, "{}", self.place);
        assert_eq!(self.desk(&self.door.replicas).work(self.user.into(), 0).await, user, "{}", self.place);
        assert_eq!(self.account().work(self.user.into(), 0).await, user, "{}", self.place);
        self.plain = if self.draw(2) == 0 { Some(self.door.service.plain().await.unwrap()) } else { None };
        if self.draw(2) == 0 {
            self.door.service.join(self.screen.clone()).await.unwrap();
        }
        self.subscribe().await;
    }

    /// Has another user call the client's screen.
    async fn check_callback(&self) {
        let other = self.site.client().await;
        let desk: ActorRef<Desk> = other.service(self.site.dial(0, "dora"), "desk").unwrap();
        let seen = desk.show_latest().metadata("role", "admin").await.unwrap();
        assert_eq!(seen.unwrap_or_default(), [""; 0], "{}", self.place);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_runs_as_its_maker_or_not_at_all_for_each_way_to_a_server_and_to_log_in() {
    for seed in actor_testkit::seeds(100) {
        for login in LOGINS {
            let mut client = Client::start(login, seed).await;
            client.check_service().await;
            for _ in 0..6 {
                client.change_user().await;
                client.check_service().await;
                client.check_callback().await;
                for (maker, user) in client.site.take_runs() {
                    assert_eq!(maker.split(' ').next(), Some(&*user), "{}: {maker}", client.place);
                }
            }
            for node in [client.node, client.site.server(0), client.site.server(1)] {
                node.close();
            }
        }
    }
}
