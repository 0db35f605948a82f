//! The addresses of WebSockets are URLs.

use distributed_actor::{
    Node,
    transport::{Transport, WebSocketTransport},
};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::TcpListener,
};

#[tokio::test]
async fn the_path_and_the_query_reach_the_server() {
    for (tail, target) in [("?token=a/b:1", "/?token=a/b:1"), ("", "/"), ("/actors?token=a#top", "/actors?token=a")] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Node::builder().start().await.unwrap();
        let first_line = async {
            let (stream, _) = listener.accept().await.unwrap();
            BufReader::new(stream).lines().next_line().await.unwrap().unwrap()
        };
        let url = format!("ws://{}{tail}", listener.local_addr().unwrap());
        let (line, _) = tokio::join!(first_line, client.connect(url));
        assert_eq!(line, format!("GET {target} HTTP/1.1"));
    }
}

#[tokio::test]
async fn a_url_without_a_port_has_that_of_its_scheme() {
    for (url, socket) in [("ws://127.0.0.1/actors", "127.0.0.1:80"), ("wss://[::1]?token=a", "[::1]:443")] {
        let sockets = WebSocketTransport::new().sockets_of(&url.parse().unwrap()).await.unwrap();
        assert_eq!(sockets, [socket.parse().unwrap()]);
    }
}
