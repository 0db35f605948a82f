//! Serves the nodes in web pages, within a server of axum.

use std::{
    convert::Infallible,
    fmt,
    future::{Ready, ready},
    net::SocketAddr,
    sync::Arc,
    task::{Context, Poll},
};

use actor_transport::{__private::Proven, Accept, Node};
use actor_wire::{LogLimit, OneLine};
use axum::{
    body::Body,
    extract::{ConnectInfo, Request},
    http::{Method, StatusCode, header::HOST},
    response::{IntoResponse, Response},
};
use hyper::{ext::Protocol, upgrade::OnUpgrade};
use hyper_util::rt::TokioIo;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{handshake::server::create_response_with_body, protocol::Role},
};

use crate::{
    halves::{MESSAGE_LENGTH, split},
    origin::Origins,
    stream::{Stream, config},
    transport::CARRIES,
};

/// Returns `None` to refuse a request, and otherwise what attaches its user to the connection.
type Admit = dyn Fn(&Request) -> Option<Attach> + Send + Sync;
type Attach = Box<dyn FnOnce(Accept) -> Accept + Send>;

/// A service for axum that accepts the WebSockets of nodes in web pages, as [guests](actor_transport::NodeBuilder::guests).
///
/// Pages need neither the node's shared secret nor the name of its cluster. They have the limits of [`Accept::as_guest`].
///
/// A browser does not tell a page why it was refused, so this service logs the reason. Needs the feature `pages`.
///
/// ```
/// # use std::net::SocketAddr;
/// # use actor_transport::Node;
/// # use axum::{Router, http::HeaderMap, serve::ListenerExt};
/// # use tokio::net::TcpListener;
/// # use transport_websocket::Pages;
/// # struct User;
/// # fn user_of(_: &HeaderMap) -> Option<User> { None }
/// async fn serve(node: &Node, listener: TcpListener) -> std::io::Result<()> {
///     let pages = Pages::new(node).origin("https://shop.example").admit(|request| user_of(request.headers()));
///     let app = Router::new().nest_service("/actors", pages);
///     // Without this, small messages can wait 40 ms.
///     let listener = listener.tap_io(|tcp| _ = tcp.set_nodelay(true));
///     // With their IP addresses, pages are limited for each address, too.
///     axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await
/// }
/// ```
#[derive(Clone)]
pub struct Pages {
    node: Node,
    origins: Origins,
    admit: Option<Arc<Admit>>,
    lines: Arc<LogLimit>,
}

impl Pages {
    /// Serves pages on this node, which need not listen.
    #[must_use]
    pub fn new(node: &Node) -> Self {
        Self { node: node.clone(), origins: Origins::default(), admit: None, lines: Arc::default() }
    }

    /// Accepts pages of this origin, such as `https://shop.example`. Can be called several times.
    ///
    /// By default, only pages of this server are accepted, by the header `Host`. If that is a domain name other than `localhost`,
    /// they also need [`admit`](Self::admit), because another site could have given its own name this server's address.
    ///
    /// Programs other than browsers can send any origin, or none. They are accepted as guests, too.
    #[must_use]
    pub fn origin(mut self, origin: impl AsRef<str>) -> Self {
        self.origins.allow(origin.as_ref());
        self
    }

    /// Sets a hook that turns the request of a page into its user, for example by a cookie.
    ///
    /// The hook returns an `Option` or a `Result`. Methods get its value with `ctx.get`, and a page without one is refused.
    /// The hook must not block, so look a session up in a middleware, and read it from the request's extensions.
    ///
    /// It is asked once for each connection. At a logout, end that with [`Node::dismiss`].
    #[must_use]
    pub fn admit<U: IntoIterator<Item: Send + Sync + 'static>>(
        mut self,
        user_of: impl Fn(&Request) -> U + Send + Sync + 'static,
    ) -> Self {
        self.admit = Some(Arc::new(move |request| {
            let user = user_of(request).into_iter().next()?;
            Some(Box::new(|accept| accept.with(user)))
        }));
        self
    }

    /// Answers a handshake, and serves its socket in the background.
    fn serve(&self, mut request: Request, remote: &str) -> Result<Response, (StatusCode, String)> {
        let Some((response, upgrade)) = answer(&request).zip(request.extensions_mut().remove::<OnUpgrade>()) else {
            let why = "expected a WebSocket: a proxy has to pass the headers `Upgrade` and `Connection` on";
            return Err((StatusCode::UPGRADE_REQUIRED, why.into()));
        };
        let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
        let host = host.or_else(|| Some(request.uri().authority()?.as_str())).unwrap_or_default();
        let origins = self.origins.or_own(host, self.admit.is_some());
        if let Some(origin) = origins.refused(request.headers()) {
            return Err((StatusCode::FORBIDDEN, format!("the origin `{origin}` is not allowed (see `Pages::origin`)")));
        }
        let refused = || (StatusCode::FORBIDDEN, "the hook of `Pages::admit` has found no user".into());
        let attach = self.admit.as_ref().map(|admit| admit(&request).ok_or_else(refused)).transpose()?;
        let (node, remote) = (self.node.clone(), remote.to_owned());
        tokio::spawn(async move {
            let Ok(stream) = upgrade.await else { return };
            // Nothing counts these buffers, so they hold no more than a node sends at once.
            let length = Some(MESSAGE_LENGTH);
            let config =
                config().read_buffer_size(4096).write_buffer_size(0).max_message_size(length).max_frame_size(length);
            let stream: Box<dyn Stream> = Box::new(TokioIo::new(stream));
            let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
            let accept = node.accept(CARRIES.established(remote, split(socket), Proven::default())).as_page();
            // The node reports a refusal itself.
            let _ = if let Some(attach) = attach { attach(accept) } else { accept }.await;
        });
        Ok(response)
    }
}

/// Returns the response that opens a WebSocket, if the request asks for one.
fn answer(request: &Request) -> Option<Response> {
    if request.method() == Method::CONNECT {
        // HTTP/2, as in RFC 8441.
        return (request.extensions().get::<Protocol>()?.as_str() == "websocket").then(Response::default);
    }
    create_response_with_body(request, Body::empty).ok()
}

impl tower::Service<Request> for Pages {
    type Response = Response;
    type Error = Infallible;
    type Future = Ready<Result<Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let address = request.extensions().get::<ConnectInfo<SocketAddr>>();
        let remote = address.map_or_else(|| "a web page".into(), |address| address.ip().to_string());
        let served = self.serve(request, &remote).inspect_err(|(status, why)| {
            if let Some(line) = self.lines.admit(why) {
                tracing::warn!(%remote, %status, why = %OneLine(why), skipped = line.skipped, "refused a web page");
            }
        });
        ready(Ok(served.into_response()))
    }
}

impl fmt::Debug for Pages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pages").field("origins", &self.origins).finish_non_exhaustive()
    }
}
