//! `Pages` in a server of axum. `.ci/browsers` tests it with real pages.

use std::{assert_matches, net::SocketAddr};

use axum::{Router, http::header::COOKIE};
use distributed_actor::{
    ActorRef, Context, Dial, Login, MemoryStore, Node, Pages, SystemError, Terminated, distributed_actor,
    entities::Entities, transport::message_connection,
};
use futures_util::{SinkExt, StreamExt, TryStreamExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::{
    WebSocketStream, client_async,
    tungstenite::{Error, Message, client::IntoClientRequest},
};

struct User(String);
struct Desk;

#[distributed_actor]
impl Desk {
    #[distributed]
    fn user(&self, #[ctx] ctx: &Context<Self>) -> (String, String) {
        (ctx.get::<User>().0.clone(), ctx.peer().unwrap().address().into())
    }
}

pub(super) async fn serve(pages: Pages) -> SocketAddr {
    serve_app(Router::new().nest_service("/actors", pages)).await
}

pub(super) async fn serve_app(app: Router) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future());
    address
}

pub(super) async fn open(
    address: SocketAddr,
    headers: &[(&'static str, &str)],
) -> Result<WebSocketStream<TcpStream>, Error> {
    let mut request = format!("ws://{address}/actors").into_client_request()?;
    for (name, value) in headers {
        request.headers_mut().insert(*name, value.parse().unwrap());
    }
    Ok(client_async(request, TcpStream::connect(address).await?).await?.0)
}

#[tokio::test]
async fn pages_of_other_origins_are_refused() {
    let node = Node::builder().start().await.unwrap();
    let plain = serve(Pages::new(&node).expose("desk")).await;
    let listed = serve(Pages::new(&node).expose("desk").origin("https://Shop.example:443/")).await;
    let with_hook = serve(Pages::new(&node).expose("desk").login(async |_| Some(Login::new("anna")))).await;
    for (address, host, origin, is_accepted) in [
        (plain, "127.0.0.1:8080", "http://127.0.0.1:8080", true),
        (plain, "localhost", "https://localhost", true),
        (plain, "127.0.0.1:8080", "http://127.0.0.1:8081", false),
        (plain, "localhost", "null", false),
        // The name may be that of another site.
        (plain, "shop.example", "https://shop.example", false),
        (with_hook, "shop.example", "https://shop.example", true),
        (with_hook, "shop.example", "https://evil.example", false),
        (listed, "backend", "https://shop.example", true),
        (listed, "shop.example", "http://shop.example", false),
        (listed, "shop.example", "https://shop.example.evil.example", false),
    ] {
        match open(address, &[("host", host), ("origin", origin)]).await {
            Err(Error::Http(refusal)) => assert!(!is_accepted && refusal.status() == 403, "{origin} at {host}"),
            opened => assert!(is_accepted && opened.is_ok(), "{origin} at {host}"),
        }
    }
}

#[tokio::test]
async fn a_cookie_becomes_the_user_of_a_guest_that_knows_no_secret() {
    let server = Node::builder().shared_secret([7; 32]).cluster_name("shop").start().await.unwrap();
    let desk = server.spawn(Desk);
    let hidden = server.spawn(Desk);
    server.register("desk", &desk).unwrap();
    let pages = Pages::new(&server).expose("desk").login(async |request| {
        let name = request.headers().get(COOKIE)?.to_str().ok()?;
        Some(Login::new(name).with(User(name.into())))
    });
    let address = serve(pages).await;

    let dial = Dial::with(move || async move {
        let (sink, stream) = open(address, &[("cookie", "anna")]).await?.split();
        let stream = stream.map_ok(Message::into_data).map_err(std::io::Error::other);
        let sink = sink.with(async |bytes| Ok::<_, Error>(Message::Binary(bytes)));
        Ok::<_, Error>(message_connection(stream, sink, "the site"))
    });
    let page = Node::builder().start().await.unwrap();
    let remote: ActorRef<Desk> = page.service(dial, "desk").unwrap();
    assert_eq!(remote.user().await, Ok(("anna".into(), "127.0.0.1".into())));
    assert!(page.resolve::<Desk>(hidden.id()).unwrap().user().await.is_err());
}

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Room;

#[distributed_actor]
impl Room {
    #[distributed]
    fn knock(&self) {}

    #[distributed]
    async fn knock_at(&self, other: ActorRef<Room>) -> bool {
        other.knock().await.is_ok()
    }

    #[distributed]
    async fn neighbours(&self, #[ctx] ctx: &Context<Self>) -> [ActorRef<Room>; 2] {
        let node = ctx.system();
        [node.lookup(node.address(), "cellar").await.unwrap(), node.entity("given")]
    }
}

#[tokio::test]
async fn a_visitor_reaches_only_the_exposed_names_and_what_it_is_given() {
    let rooms = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["knock"]);
    let server = Node::builder().listen("mem://?").entities::<Room>("Room", rooms).start().await.unwrap();
    let cellar = server.spawn(Room);
    server.register("hall", &server.spawn(Room)).unwrap();
    server.register("cellar", &cellar).unwrap();
    let url = format!("ws://{}/actors", serve(Pages::new(&server).expose("hall")).await);
    // The guests of a listener reach all names.
    let guest = Node::builder().start().await.unwrap();
    guest.service::<Room>(server.address(), "cellar").unwrap().knock().await.unwrap();

    let page = Node::builder().start().await.unwrap();
    let hall: ActorRef<Room> = page.lookup(&*url, "hall").await.unwrap();
    assert_matches!(page.lookup::<Room>(&*url, "cellar").await, Err(SystemError::UnknownName { .. }));
    let service: ActorRef<Room> = page.service(&*url, "cellar").unwrap();
    service.knock().timeout(std::time::Duration::from_millis(300)).await.unwrap_err();
    // The number after the cellar's and the hall's stands for the name that the guest has used.
    for instance in [cellar.id().instance(), hall.id().instance() + 1] {
        let guessed: ActorRef<Room> = page.resolve(&distributed_actor::ActorId::new(server.id(), instance)).unwrap();
        guessed.knock().await.unwrap_err();
        hall.knock_at(guessed.clone()).await.unwrap_err();
        assert_eq!(guessed.terminated().await, Terminated::NoSuchActor);
    }
    let entity = page.entity::<Room>("other");
    assert!(entity.knock().await.unwrap_err().to_string().contains("`Pages::expose`"));
    hall.knock_at(entity).await.unwrap_err();

    for given in hall.neighbours().await.unwrap() {
        given.knock().await.unwrap();
        assert_eq!(hall.knock_at(given).await, Ok(true));
    }
}
