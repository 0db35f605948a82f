//! The login of pages. A node that dials a WebSocket stands in for a page, and has its cookie in the URL.

use std::{
    collections::HashMap,
    future::ready,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{Router, extract::Request, http::StatusCode, middleware};
use distributed_actor::{ActorRef, Context, Login, Node, Pages, SystemError, distributed_actor};
use tokio::{
    sync::{RwLock, watch},
    time::{sleep, timeout},
};

use super::pages::{serve, serve_app};

struct Cookie(String);
struct Desk;

#[distributed_actor]
impl Desk {
    /// Keeps the reference for a minute.
    #[distributed]
    fn subscribe(&self, screen: ActorRef<Desk>) {
        tokio::spawn(async move {
            sleep(Duration::from_mins(1)).await;
            drop(screen);
        });
    }

    /// Returns the user, and the cookie of the login.
    #[distributed]
    fn login(&self, #[ctx] ctx: &Context<Self>) -> Option<(String, String)> {
        Some((ctx.metadata("user")?.into(), ctx.try_get::<Cookie>()?.0.clone()))
    }
}

#[derive(Default)]
struct Sessions {
    users: Mutex<HashMap<&'static str, &'static str>>,
    /// The number of look-ups that have read the table.
    asked: watch::Sender<usize>,
    /// Holds their answers back while it is locked.
    answers: RwLock<()>,
}

impl Sessions {
    async fn find(&self, cookie: &str) -> Option<&'static str> {
        assert_ne!(cookie, "panic", "on purpose");
        let user = self.users.lock().unwrap().get(cookie).copied();
        self.asked.send_modify(|count| *count += 1);
        drop(self.answers.read().await);
        user
    }
}

struct Site {
    server: Node,
    address: SocketAddr,
    sessions: Arc<Sessions>,
}

impl Site {
    async fn start() -> Self {
        // A page must not go around the login by this listener.
        let server = Node::builder().listen("ws://127.0.0.1:0").guests().start().await.unwrap();
        server.register("desk", &server.spawn(Desk)).unwrap();
        let sessions = Arc::new(Sessions::default());
        sessions.users.lock().unwrap().extend([("a", "anna"), ("b", "bert")]);
        let store = sessions.clone();
        let pages = Pages::new(&server).expose("desk").login(async move |request| {
            let cookie = request.uri().query()?;
            let user = store.find(cookie).await?;
            Some(Login::new(user).with(Cookie(cookie.into())))
        });
        Self { server, address: serve(pages).await, sessions }
    }

    fn desk(&self, page: &Node, cookie: &str) -> ActorRef<Desk> {
        page.service(format!("ws://{}/actors?{cookie}", self.address), "desk").unwrap()
    }

    fn asked(&self) -> usize {
        *self.sessions.asked.borrow()
    }

    fn log_out(&self, cookie: &str) -> usize {
        let user = self.sessions.users.lock().unwrap().remove(cookie).unwrap();
        self.server.dismiss_user(user)
    }
}

async fn page() -> Node {
    Node::builder().start().await.unwrap()
}

/// Returns the user and the cookie, or the reason of a refusal.
async fn login_at(desk: &ActorRef<Desk>) -> Result<(String, String), String> {
    match desk.login().await.map_err(SystemError::from) {
        Ok(login) => Ok(login.unwrap()),
        Err(SystemError::Unauthorized { why }) => Err(why.into()),
        Err(error) => panic!("{error}"),
    }
}

#[tokio::test]
async fn a_page_without_a_login_is_refused_once_for_each_call_and_gets_in_as_soon_as_it_has_one() {
    let site = Site::start().await;
    let page = page().await;
    let desk = site.desk(&page, "c");
    for round in 0..2 {
        for call in 1..=3 {
            assert!(login_at(&desk).await.unwrap_err().contains("has found no user"));
            assert_eq!(site.asked(), 4 * round + call);
        }
        site.sessions.users.lock().unwrap().insert("c", "cleo");
        assert_eq!(login_at(&desk).await, Ok(("cleo".into(), "c".into())));
        let lost = page.watch_node(site.server.id());
        assert_eq!(site.log_out("c"), 1);
        lost.await;
    }
    assert!(login_at(&site.desk(&page, "panic")).await.unwrap_err().contains("has panicked"));
}

#[tokio::test]
async fn a_logout_while_the_hook_runs_has_it_asked_again_only_for_that_user() {
    let site = Site::start().await;
    let annas_page = page().await;
    let berts_page = page().await;
    let annas = site.desk(&annas_page, "a");
    let berts = site.desk(&berts_page, "b");
    let held_back = site.sessions.answers.write().await;
    let log_out = async {
        site.sessions.asked.subscribe().wait_for(|count| *count == 2).await.unwrap();
        assert_eq!(site.log_out("a"), 0);
        drop(held_back);
    };
    let (anna, bert, ()) = tokio::join!(login_at(&annas), login_at(&berts), log_out);
    assert!(anna.unwrap_err().contains("has found no user"));
    assert_eq!((bert, site.asked()), (Ok(("bert".into(), "b".into())), 3));
}

#[tokio::test]
async fn a_second_url_shares_the_connection_only_as_the_same_user() {
    let site = Site::start().await;
    site.sessions.users.lock().unwrap().insert("a2", "anna");
    let page = page().await;
    let annas = site.desk(&page, "a");
    let berts = site.desk(&page, "b");
    assert_eq!(login_at(&annas).await.unwrap().0, "anna");
    assert_eq!(login_at(&site.desk(&page, "a2")).await, Ok(("anna".into(), "a".into())));
    assert!(login_at(&berts).await.unwrap_err().contains("start a new node"));
    let lost = page.watch_node(site.server.id());
    assert_eq!(site.server.dismiss_user("anna"), 1);
    lost.await;
    assert!(login_at(&berts).await.unwrap_err().contains("start a new node"));
    assert_eq!(login_at(&annas).await.unwrap().0, "anna");
}

#[tokio::test]
async fn a_subscriber_without_a_user_comes_back_by_itself_after_a_refusal() {
    let server = page().await;
    server.register("desk", &server.spawn(Desk)).unwrap();
    let (dials, mut seen) = watch::channel(0);
    // Refuses with a status, as a proxy does.
    let refusing = middleware::map_request(move |request: Request| {
        dials.send_modify(|count| *count += 1);
        ready(if (2..=3).contains(&*dials.borrow()) { Err(StatusCode::FORBIDDEN) } else { Ok(request) })
    });
    let address =
        serve_app(Router::new().nest_service("/actors", Pages::new(&server).expose("desk")).layer(refusing)).await;
    let client = page().await;
    let desk: ActorRef<Desk> = client.service(format!("ws://{address}/actors"), "desk").unwrap();
    let screen = client.spawn(Desk);
    desk.subscribe(screen.clone()).await.unwrap();
    assert!(server.dismiss(client.id()));
    timeout(Duration::from_secs(30), seen.wait_for(|count| *count == 4)).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_page_outlasts_an_outage_of_the_store_of_sessions() {
    let server = page().await;
    server.register("desk", &server.spawn(Desk)).unwrap();
    let (dials, mut seen) = watch::channel(0);
    let pages = Pages::new(&server).expose("desk").try_login(async move |_| {
        dials.send_modify(|count| *count += 1);
        let is_down = *dials.borrow() % 3 != 0;
        if is_down { Err("the store is down") } else { Ok(Some(Login::new("anna").with(Cookie("a".into())))) }
    });
    let client = page().await;
    let desk: ActorRef<Desk> = client.service(format!("ws://{}/actors", serve(pages).await), "desk").unwrap();
    assert_eq!(login_at(&desk).await.unwrap().0, "anna");
    let screen = client.spawn(Desk);
    desk.subscribe(screen.clone()).await.unwrap();
    assert!(server.dismiss(client.id()));
    timeout(Duration::from_secs(30), seen.wait_for(|count| *count == 6)).await.unwrap().unwrap();
}

/// What a login hook does when it is asked again.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Answer {
    User(&'static str),
    Refusal,
    Panic,
    Error,
    Silence,
}

#[tokio::test(start_paused = true)]
async fn a_connection_ends_a_minute_after_its_login_and_outlasts_an_outage() {
    let same = Answer::User("anna");
    for later in [same, Answer::Error, Answer::Silence, Answer::Refusal, Answer::Panic, Answer::User("bert")] {
        let server = Node::builder().start().await.unwrap();
        server.register("desk", &server.spawn(Desk)).unwrap();
        let answer = Arc::new(Mutex::new(same));
        let read = answer.clone();
        let pages = Pages::new(&server).expose("desk").try_login(async move |request| {
            assert_eq!(request.uri().query(), Some("a"));
            let answer = *read.lock().unwrap();
            match answer {
                Answer::User(user) => Ok(Some(Login::new(user))),
                Answer::Refusal => Ok(None),
                Answer::Panic => panic!("on purpose"),
                Answer::Error => Err("the sessions are down"),
                Answer::Silence => std::future::pending().await,
            }
        });
        let url = format!("ws://{}/actors?a", serve(pages).await);
        let page = page().await;
        let desk: ActorRef<Desk> = page.service(url, "desk").unwrap();
        desk.login().await.unwrap();
        let mut lost = std::pin::pin!(page.watch_node(server.id()));
        *answer.lock().unwrap() = later;
        assert!(timeout(Duration::from_secs(50), &mut lost).await.is_err(), "{later:?}");
        if [same, Answer::Error, Answer::Silence].contains(&later) {
            assert!(timeout(Duration::from_mins(5), &mut lost).await.is_err(), "{later:?}");
            *answer.lock().unwrap() = Answer::Refusal;
            timeout(Duration::from_secs(125), lost).await.unwrap();
        } else {
            timeout(Duration::from_secs(15), lost).await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_check_of_a_login_ends_with_its_connection_and_does_not_keep_the_node_open() {
    let server = Node::builder().start().await.unwrap();
    server.register("desk", &server.spawn(Desk)).unwrap();
    let kept = Arc::new(());
    let in_hook = kept.clone();
    let pages = Pages::new(&server)
        .expose("desk")
        .login(async move |_| Some(Login::new("anna").with(Arc::strong_count(&in_hook))));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}/actors", listener.local_addr().unwrap());
    let serving = tokio::spawn(axum::serve(listener, Router::new().nest_service("/actors", pages)).into_future());
    let page = page().await;
    page.service::<Desk>(url, "desk").unwrap().login().await.unwrap();
    let lost = page.watch_node(server.id());
    serving.abort();
    drop(server);
    timeout(Duration::from_secs(20), lost).await.unwrap();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(Arc::strong_count(&kept), 1);
}
