//! A chat whose page is written in Rust. Run `cargo run` in `examples/page`, and open the address in two browsers.

use std::{
    env,
    error::Error,
    hash::{BuildHasher, RandomState},
    net::SocketAddr,
};

use api::{Room, Screen};
use axum::{
    http::{
        HeaderMap,
        header::{COOKIE, SET_COOKIE},
    },
    response::{AppendHeaders, Html, IntoResponse},
    routing::get,
    serve::ListenerExt,
};
use distributed_actor::{ActorRef, Context, Node, Pages, distributed_actor};
use tokio::net::TcpListener;

struct User(String);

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

    fn say(&mut self, #[ctx] ctx: &Context<Self>, text: String) {
        let line = format!("{}: {text}", ctx.get::<User>().0);
        self.screens.retain(ActorRef::is_alive);
        for screen in &self.screens {
            // A slow page misses the line, but stays in the room.
            let _ = screen.show(line.clone()).send();
        }
    }
}

/// Believes the cookie. A real server would look a session up by it.
fn user_of(headers: &HeaderMap) -> Option<User> {
    let mut cookies = headers.get(COOKIE)?.to_str().ok()?.split("; ");
    cookies.find_map(|cookie| cookie.strip_prefix("chat-user=")).map(|name| User(name.into()))
}

async fn index(headers: HeaderMap) -> impl IntoResponse {
    let cookie = format!("chat-user=visitor-{}; HttpOnly; SameSite=Strict", RandomState::new().hash_one(()) % 1000);
    (AppendHeaders(user_of(&headers).is_none().then_some((SET_COOKIE, cookie))), Html(include_str!("index.html")))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let (profile, folder) = if cfg!(debug_assertions) { ("dev", "debug") } else { ("small", "small") };
    let files = server::build_page(&["--package", "page", "--profile", profile], &format!("{folder}/page.wasm"))?;

    let node = Node::builder().start().await?;
    node.register("room", &node.spawn(Lobby::default()))?;
    let pages = Pages::new(&node).admit(|request| user_of(request.headers()));
    let app = files.route("/", get(index)).nest_service("/actors", pages);

    let listener = TcpListener::bind(env::args().nth(1).as_deref().unwrap_or("127.0.0.1:8080")).await?;
    println!("open http://{}", listener.local_addr()?);
    // Without this, small messages can wait 40 ms.
    let listener = listener.tap_io(|tcp| _ = tcp.set_nodelay(true));
    Ok(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await?)
}
