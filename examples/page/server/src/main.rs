//! A chat whose page is written in Rust. Run `cargo run` in `examples/page`, and open the address in two browsers.

use std::{
    collections::HashMap,
    env,
    error::Error,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use api::{Room, Screen};
use axum::{
    Router,
    extract::State,
    http::{
        HeaderMap, StatusCode,
        header::{COOKIE, SET_COOKIE},
    },
    response::{Html, IntoResponse},
    routing::{get, post},
    serve::ListenerExt,
};
use distributed_actor::{ActorRef, Context, Login, Node, Pages, distributed_actor};
use tokio::net::TcpListener;

#[derive(Default)]
struct Lobby {
    screens: Vec<ActorRef<dyn Screen>>,
}

#[distributed_actor]
impl Room for Lobby {
    fn join(&mut self, screen: ActorRef<dyn Screen>) {
        self.screens.retain(|known| *known != screen);
        self.screens.push(screen);
    }

    fn say(&mut self, #[ctx] ctx: &Context<Self>, text: String) -> Result<(), String> {
        let user = ctx.user().ok_or("log in first")?;
        let line = format!("{user}: {text}");
        self.screens.retain(ActorRef::is_alive);
        for screen in &self.screens {
            // A slow page misses the line, but stays in the room.
            let _ = screen.show(line.clone()).send();
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Site {
    node: Node,
    /// The user of each session. A real server keeps these in a database, and lets them expire.
    sessions: Arc<Mutex<HashMap<String, String>>>,
}

impl Site {
    fn user_of(&self, headers: &HeaderMap) -> Option<String> {
        let mut cookies = headers.get(COOKIE)?.to_str().ok()?.split("; ");
        let session = cookies.find_map(|cookie| cookie.strip_prefix("chat-session="))?;
        self.sessions.lock().unwrap().get(session).cloned()
    }
}

/// Believes the name. A real server checks a password first.
async fn log_in(State(site): State<Site>, name: String) -> Result<impl IntoResponse, StatusCode> {
    if !(1..=128).contains(&name.len()) {
        return Err(StatusCode::BAD_REQUEST);
    }
    let mut secret = [0; 16];
    getrandom::fill(&mut secret).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    let session = format!("{:032x}", u128::from_le_bytes(secret));
    let cookie = format!("chat-session={session}; HttpOnly; SameSite=Strict");
    site.sessions.lock().unwrap().insert(session, name);
    Ok([(SET_COOKIE, cookie)])
}

/// Logs the user out in all tabs and browsers.
async fn log_out(State(site): State<Site>, headers: HeaderMap) {
    if let Some(user) = site.user_of(&headers) {
        // The sessions end first, because the pages dial again.
        site.sessions.lock().unwrap().retain(|_, name| *name != user);
        site.node.dismiss_user(&user);
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let (profile, folder) = if cfg!(debug_assertions) { ("dev", "debug") } else { ("small", "small") };
    let files = server::build_page(&["--package", "page", "--profile", profile], &format!("{folder}/page.wasm"))?;

    let node = Node::builder().start().await?;
    node.register("room", &node.spawn(Lobby::default()))?;
    let site = Site { node: node.clone(), sessions: Arc::default() };
    let accounts = Router::new().route("/login", post(log_in)).route("/logout", post(log_out)).with_state(site.clone());
    let pages =
        Pages::new(&node).expose("room").login(async move |request| site.user_of(request.headers()).map(Login::new));
    let app = files.merge(accounts).route("/", get(Html(include_str!("index.html")))).nest_service("/actors", pages);

    let listener = TcpListener::bind(env::args().nth(1).as_deref().unwrap_or("127.0.0.1:8080")).await?;
    println!("open http://{}", listener.local_addr()?);
    // Without this, small messages can wait 40 ms.
    let listener = listener.tap_io(|tcp| _ = tcp.set_nodelay(true));
    Ok(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await?)
}
