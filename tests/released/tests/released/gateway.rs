//! Clients that were written against the released gateway: its routes, its JSON and its field numbers.

use std::collections::BTreeMap;

use distributed_actor::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{Request, Response, body::Incoming, client::conn, http::request::Builder};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use serde_json::{Value, json};
use tokio::net::TcpStream;

use crate::program::Build;

#[tokio::test]
async fn released_clients_get_the_same_answers_from_the_gateway() {
    let (_node, address) = released::shop::gateway().await;
    with_http(&address.to_string()).await;
    with_grpc(&address.to_string()).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn the_expected_answers_are_those_of_the_released_gateway() {
    let mut gateway = Build::Released.start(&["gateway"]);
    let address = gateway.read_line().await;
    with_http(&address).await;
    with_grpc(&address).await;
    gateway.finish().await;
}

async fn with_http(address: &str) {
    let call = async |method: &str, body: Value| {
        let (status, answer) = post(address, &format!("/town/corner-shop/{method}"), &body.to_string()).await;
        (status, serde_json::from_str(&answer).unwrap_or(Value::String(answer)))
    };
    let item = json!({
        "name": "lamp", "cents": "-5", "size": "Small", "form": {"Ball": {"radius": 1.5}}, "tags": ["a", "b"],
        "stock": {"Rome": 0}, "note": "new", "picture": "AAH/", "unknown": 1,
    });
    let improved = json!({
        "name": "LAMP", "cents": -10, "size": "VeryLarge", "form": {"Ball": {"radius": 3.0}}, "tags": ["b", "a"],
        "stock": {"Rome": 1}, "note": "new!", "picture": "/wEA", "is_new": true,
    });
    assert_eq!(call("improve", json!({"item": item})).await, (200, improved));
    assert_eq!(call("place_order", json!({"item_name": "tea", "count": 2})).await, (200, json!("2 tea")));
    assert_eq!(call("sum", json!({"numbers": [1, 2]})).await, (200, json!(3)));
    let events = "data: 1\n\ndata: 2\n\nevent: end\ndata: null\n\n";
    assert_eq!(call("count", json!({"to": 2})).await, (200, json!(events)));
    for (method, body, expected) in [
        ("place_order", json!({"item_name": "tea", "count": 10}), (422, "executed", json!({"left": 9}))),
        ("place_order", json!({"item_name": "tea"}), (400, "not-executed", Value::Null)),
        ("missing", json!({}), (404, "not-executed", Value::Null)),
    ] {
        let (status, answer) = call(method, body).await;
        assert_eq!((status, answer["outcome"].as_str().unwrap(), answer["error"].clone()), expected);
        assert!(answer["message"].is_string(), "{answer}");
    }
    for (path, part) in [
        ("/livez", "alive"),
        ("/readyz", "ready"),
        ("/openapi.json", "\"/town/corner-shop/place_order\""),
        ("/town/corner-shop.proto", "rpc PlaceOrder(PlaceOrderRequest) returns (PlaceOrderResponse);"),
    ] {
        let (status, answer) = send(address, Request::get(path), "").await;
        assert!(status == 200 && answer.contains(part), "{path}: {status} {answer}");
    }
}

async fn with_grpc(address: &str) {
    let item = |name: &str, cents, size, radius, tags: [&str; 2], count, note: &str, picture: [u8; 2], is_new| Item {
        name: name.into(),
        cents,
        size,
        form: Some(Form { ball: Some(Ball { radius }) }),
        tags: tags.map(String::from).into(),
        stock: [("Rome".into(), count)].into(),
        note: Some(note.into()),
        picture: picture.into(),
        is_new: Some(is_new),
    };
    let request = Improve { item: Some(item("lamp", -5, SMALL, 1.5, ["a", "b"], 4, "new", [0, 255], true)) };
    let value = Some(item("LAMP", -10, VERY_LARGE, 3.0, ["b", "a"], 5, "new!", [255, 0], false));
    assert_eq!(grpc(address, "Improve", &[request]).await, (0, vec![Improved { value }]));

    // Other results are the field 1 of their message, as in the wrapper types that `prost` maps to numbers and texts.
    let order = |count| [PlaceOrder { item_name: "tea".into(), count }];
    assert_eq!(grpc(address, "PlaceOrder", &order(2)).await, (0, vec![String::from("2 tea")]));
    assert_eq!(grpc::<String>(address, "PlaceOrder", &order(10)).await, (9, Vec::new()));
    assert_eq!(grpc(address, "Count", &[Count { to: 2 }]).await, (0, vec![1_u32, 2]));
    assert_eq!(grpc(address, "Sum", &[4, 5].map(|number| Sum { numbers: Some(number) })).await, (0, vec![9_u32]));
    assert_eq!(grpc::<()>(address, "Missing", &[()]).await, (12, Vec::new()));
}

pub(crate) async fn post(address: &str, path: &str, body: &str) -> (u16, String) {
    send(address, Request::post(path), body).await
}

pub(crate) async fn send(address: &str, request: Builder, body: &str) -> (u16, String) {
    let (head, body) = begin(address, request, body).await.into_parts();
    (head.status.as_u16(), String::from_utf8(body.collect().await.unwrap().to_bytes().into()).unwrap())
}

/// Returns when the head of the response has arrived.
pub(crate) async fn begin(address: &str, request: Builder, body: &str) -> Response<Incoming> {
    let (mut sender, connection) = conn::http1::handshake(connect(address).await).await.unwrap();
    tokio::spawn(connection);
    let request = request.header("host", address).body(Full::<Bytes>::from(body.to_owned())).unwrap();
    sender.send_request(request).await.unwrap()
}

/// Returns the status and the messages of the answer.
async fn grpc<R: Message + Default>(address: &str, method: &str, messages: &[impl Message]) -> (u8, Vec<R>) {
    let (mut sender, connection) = conn::http2::handshake(TokioExecutor::new(), connect(address).await).await.unwrap();
    tokio::spawn(connection);
    let frame = |message: Vec<u8>| [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
    let body: Vec<u8> = messages.iter().map(Message::encode_to_vec).flat_map(frame).collect();
    let request = Request::post(format!("http://{address}/town.corner_shop.CornerShop/{method}"));
    let request = request.header("content-type", "application/grpc").body(Full::<Bytes>::from(body)).unwrap();
    let (head, body) = sender.send_request(request).await.unwrap().into_parts();
    let body = body.collect().await.unwrap();
    let status = body.trailers().unwrap_or(&head.headers)["grpc-status"].to_str().unwrap().parse().unwrap();
    let (mut body, mut answers) = (body.to_bytes(), Vec::new());
    while !body.is_empty() {
        let length = u32::from_be_bytes(body.split_to(5)[1..].try_into().unwrap());
        answers.push(R::decode(body.split_to(length as usize)).unwrap());
    }
    (status, answers)
}

async fn connect(address: &str) -> TokioIo<TcpStream> {
    TokioIo::new(TcpStream::connect(address).await.unwrap())
}

const SMALL: i32 = 8_414_728;
const VERY_LARGE: i32 = 4_947_960;

#[derive(PartialEq, Message)]
struct Item {
    #[prost(string, tag = "20561312")]
    name: String,
    #[prost(int64, tag = "9480086")]
    cents: i64,
    #[prost(int32, tag = "27318605")]
    size: i32,
    #[prost(message, optional, tag = "5818215")]
    form: Option<Form>,
    #[prost(string, repeated, tag = "1502170")]
    tags: Vec<String>,
    #[prost(btree_map = "string, uint32", tag = "820212")]
    stock: BTreeMap<String, u32>,
    #[prost(string, optional, tag = "26872949")]
    note: Option<String>,
    #[prost(bytes = "vec", tag = "19911569")]
    picture: Vec<u8>,
    #[prost(bool, optional, tag = "32980150")]
    is_new: Option<bool>,
}

#[derive(PartialEq, Message)]
struct Form {
    #[prost(message, optional, tag = "24133065")]
    ball: Option<Ball>,
}

#[derive(PartialEq, Message)]
struct Ball {
    #[prost(double, tag = "28986549")]
    radius: f64,
}

#[derive(Message)]
struct Improve {
    #[prost(message, optional, tag = "20460457")]
    item: Option<Item>,
}

#[derive(PartialEq, Message)]
struct Improved {
    #[prost(message, optional, tag = "1")]
    value: Option<Item>,
}

#[derive(Message)]
struct PlaceOrder {
    #[prost(string, tag = "10696913")]
    item_name: String,
    #[prost(uint32, tag = "28433896")]
    count: u32,
}

#[derive(Message)]
struct Count {
    #[prost(uint32, tag = "4540421")]
    to: u32,
}

#[derive(Message)]
struct Sum {
    #[prost(uint32, optional, tag = "26451067")]
    numbers: Option<u32>,
}
