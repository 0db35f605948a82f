//! Takes each way to Anna's account, in each protocol. Any failure other than a refusal panics.

use std::fmt::Display;

use actor_core::Bytes;
use distributed_actor::{ActorRef, Node, Terminated};
use futures::{
    SinkExt as _, Stream, StreamExt as _,
    stream::{self, BoxStream},
};
use http_body_util::{BodyExt as _, Full};
use hyper::{Request, Response, body::Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::{client_async, tungstenite::Message};
use tonic::{Code, Status};

use super::site::{Account, Bell, Desk, Place, Site};
use crate::{
    grpc::wire::{bytes, number},
    web::Web,
};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Way {
    Call,
    Message,
    Stream,
    Subscription,
    Log,
    Watch,
}

impl Way {
    pub(super) fn lasts(self) -> bool {
        !matches!(self, Self::Call | Self::Message)
    }

    fn method(self) -> &'static str {
        match self {
            Self::Stream => "changes",
            Self::Log => "history",
            _ => "cents",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Client {
    Node,
    Page,
    Http,
    Socket,
    Grpc,
    GrpcWeb,
}

#[derive(Debug, PartialEq)]
pub(super) struct Refusal(String);

/// Has an item for each result that reaches the client.
pub(super) type Results = BoxStream<'static, Result<(), Refusal>>;

impl Client {
    pub(super) const ALL: [Self; 6] = [Self::Node, Self::Page, Self::Http, Self::Socket, Self::Grpc, Self::GrpcWeb];

    pub(super) fn ways(self) -> &'static [Way] {
        match self {
            Self::Node | Self::Page => &[Way::Call, Way::Message, Way::Stream, Way::Subscription, Way::Log, Way::Watch],
            Self::Http | Self::Socket => &[Way::Call, Way::Stream, Way::Subscription, Way::Log],
            Self::Grpc | Self::GrpcWeb => &[Way::Call, Way::Stream, Way::Log],
        }
    }

    pub(super) fn is_of_gateway(self) -> bool {
        !matches!(self, Self::Node | Self::Page)
    }

    /// Returns the results after the first. A watch has only one, which is left.
    pub(super) async fn open(self, site: &Site, way: Way, token: &str) -> Result<Results, Refusal> {
        let mut results = match self {
            Self::Node => natively(site, site.entry.address().to_string(), way, token).await?,
            Self::Page => natively(site, format!("ws://{}/actors", site.pages), way, token).await?,
            Self::Http => by_http(site.web, way, token).await?,
            Self::Socket => by_socket(site.web, way, token).await?,
            Self::Grpc | Self::GrpcWeb => by_grpc(site.web, self, way, token).await?,
        };
        if way != Way::Watch {
            results.next().await.expect("there is no first result")?;
        }
        Ok(results)
    }
}

fn refusal(error: impl Display) -> Refusal {
    let text = error.to_string();
    assert!(text.contains("not authorized") || text.contains("nothing is registered"), "{text}");
    Refusal(text)
}

fn results<T, E: Display>(items: impl Stream<Item = Result<T, E>> + Send + 'static) -> Results {
    items.map(|item| item.map(drop).map_err(refusal)).boxed()
}

fn once() -> Results {
    stream::iter([Ok(())]).boxed()
}

async fn natively(site: &Site, address: String, way: Way, token: &str) -> Result<Results, Refusal> {
    let node = Node::builder().start().await.unwrap();
    let results = match site.place {
        Place::Host => at_host(site, &node, &address, way, token).await?,
        Place::Front => at_desk(site, &node, &address, way, token).await?,
    };
    Ok(results.inspect(move |_| _ = &node).boxed())
}

async fn at_host(site: &Site, node: &Node, address: &str, way: Way, token: &str) -> Result<Results, Refusal> {
    node.connect(address).await.unwrap();
    let account = ActorRef::with_credential(&node.entity::<Account>("anna"), token);
    Ok(match way {
        Way::Call => results(stream::iter([account.cents().await])),
        Way::Message => delivery(site, async { account.deposit().cast().await.map_err(refusal) }).await?,
        Way::Stream => results(account.changes().await.map_err(refusal)?),
        Way::Subscription => results(account.cents().live().await.map_err(refusal)?),
        Way::Log => results(account.history(None).await.map_err(refusal)?),
        Way::Watch => {
            let bell: ActorRef<Bell> = node.resolve(site.bell.id()).unwrap();
            let ended = ActorRef::with_credential(&bell, token).terminated();
            // Either answer shows that the watch has arrived.
            drop(node.lookup::<Bell>(address, "no bell").await);
            stream::once(ended).map(watched).boxed()
        }
    })
}

async fn at_desk(site: &Site, node: &Node, address: &str, way: Way, token: &str) -> Result<Results, Refusal> {
    let desk: ActorRef<Desk> = node.lookup(address, "desk").await.map_err(refusal)?;
    let desk = ActorRef::with_credential(&desk, token);
    Ok(match way {
        Way::Call => results(stream::iter([desk.cents().await])),
        Way::Message => delivery(site, async { desk.deposit().cast().await.map_err(refusal) }).await?,
        Way::Stream => results(desk.changes().await.map_err(refusal)?),
        Way::Subscription => results(desk.subscribe().await.map_err(refusal)?),
        Way::Log => results(desk.history().await.map_err(refusal)?),
        Way::Watch => desk.watch().await.map_err(refusal)?.map(|how| watched(how.map_err(refusal)?)).boxed(),
    })
}

fn watched(how: Terminated) -> Result<(), Refusal> {
    match how {
        Terminated::Stopped => Ok(()),
        Terminated::NoSuchActor => Err(Refusal(how.to_string())),
        how => panic!("{how}"),
    }
}

/// Sends a message, and waits until it has run or is a dead letter.
async fn delivery(site: &Site, send: impl Future<Output = Result<(), Refusal>>) -> Result<Results, Refusal> {
    let mut dead_letters = site.dead_letters.subscribe();
    let mut changes = site.host.entity::<Account>("anna").changes().await.unwrap();
    changes.next().await;
    send.await?;
    tokio::select! {
        _ = changes.next() => Ok(once()),
        _ = dead_letters.changed() => Err(Refusal("a dead letter".into())),
    }
}

fn check_status(status: u64) -> Result<(), Refusal> {
    match status {
        200 => Ok(()),
        401 | 403 | 404 => Err(Refusal(status.to_string())),
        _ => panic!("status {status}"),
    }
}

/// Returns the results among server-sent events. No event is cut into parts.
fn events(parts: impl Stream<Item = String> + Send + 'static) -> Results {
    let of_event = |event: &str| {
        let (_, data) = event.split_once("data: ")?;
        if !event.contains("event: ") {
            return Some(Ok(()));
        }
        let error: Value = serde_json::from_str(data).unwrap();
        Some(Err(check_status(error["status"].as_u64().expect(event)).unwrap_err()))
    };
    parts.flat_map(move |part| stream::iter(part.split("\n\n").filter_map(of_event).collect::<Vec<_>>())).boxed()
}

fn accepted(way: Way) -> &'static str {
    if way.lasts() { "text/event-stream" } else { "application/json" }
}

async fn by_http(web: Web, way: Way, token: &str) -> Result<Results, Refusal> {
    let request = Request::post(format!("/accounts/anna/{}", way.method())).header("accept", accepted(way));
    let response = web.begin(request.header("authorization", format!("Bearer {token}")), "").await;
    check_status(response.status().as_u16().into())?;
    let parts = response.into_body().into_data_stream().map(|part| String::from_utf8_lossy(&part.unwrap()).into());
    Ok(if way.lasts() { events(parts) } else { once() })
}

async fn by_socket(web: Web, way: Way, token: &str) -> Result<Results, Refusal> {
    let (mut socket, _) = client_async("ws://gateway/socket", TcpStream::connect(web.0).await.unwrap()).await.unwrap();
    let headers = json!({ "authorization": format!("Bearer {token}"), "accept": accepted(way) });
    let head = json!({ "id": 1, "path": format!("/accounts/anna/{}", way.method()), "headers": headers });
    socket.send(Message::text(format!("{head}\n"))).await.unwrap();
    let mut texts = socket.filter_map(async |message| Some(message.ok()?.into_text().ok()?.to_string())).boxed();
    let first = texts.next().await.unwrap();
    let head: Value = serde_json::from_str(first.lines().next().unwrap()).unwrap();
    check_status(head["status"].as_u64().unwrap())?;
    Ok(if way.lasts() { events(texts) } else { once() })
}

async fn by_grpc(web: Web, client: Client, way: Way, token: &str) -> Result<Results, Refusal> {
    let (initial, rest) = way.method().split_at(1);
    let path = format!("/accounts.Accounts/{}{rest}", initial.to_uppercase());
    let message = bytes(number("key"), "anna");
    let body = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
    let request = Request::post(format!("http://gateway{path}")).header("authorization", format!("Bearer {token}"));
    let response: Response<Incoming> = if client == Client::GrpcWeb {
        web.begin(request.uri(path).header("content-type", "application/grpc-web"), body).await
    } else {
        let stream = TokioIo::new(TcpStream::connect(web.0).await.unwrap());
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        let request = request.header("content-type", "application/grpc").body(Full::new(Bytes::from(body)));
        sender.send_request(request.unwrap()).await.unwrap()
    };
    if let Some(status) = Status::from_header_map(response.headers()) {
        return Err(refusal_with(status.code()));
    }
    let frames = stream::unfold(response.into_body(), async |mut body| Some((body.frame().await?.unwrap(), body)));
    let results = frames.map(|frame| match frame.into_data() {
        Ok(data) if data[0] == 0 => Ok(()),
        // gRPC-Web has its trailers in the body.
        Ok(trailers) => {
            let trailers = String::from_utf8_lossy(&trailers[5..]).into_owned();
            let code = trailers.lines().find_map(|line| line.strip_prefix("grpc-status:")).unwrap();
            Err(refusal_with(Code::from_bytes(code.trim().as_bytes())))
        }
        Err(frame) => Err(refusal_with(Status::from_header_map(frame.trailers_ref().unwrap()).unwrap().code())),
    });
    Ok(results.boxed())
}

fn refusal_with(code: Code) -> Refusal {
    assert!(matches!(code, Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented), "{code:?}");
    Refusal(code.to_string())
}
