//! Serves the nodes in web pages, within a server of axum.

use std::{
    convert::Infallible,
    fmt,
    future::{Ready, ready},
    net::SocketAddr,
    sync::Arc,
    task::{Context, Poll},
};

use actor_node::{__private::LoginAnswer, Node};
use actor_transport::__private::Proven;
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
    exposed::{Exposed, ListOfNames, NothingExposed},
    halves::{MESSAGE_LENGTH, split},
    login::Login,
    origin::Origins,
    relogin::{FindLogin, PageLogin},
    stream::{Stream, config},
    transport::CARRIES,
};

/// A service for axum that accepts the WebSockets of nodes in web pages, as [guests](actor_node::NodeBuilder::guests).
///
/// Visitors reach only the actors that you list with [`expose`](Self::expose), and those whose references they are given. Without a
/// list, this is no service, and the program does not compile.
///
/// Pages need neither the node's shared secret nor the name of its cluster. They have the limits of [`Accept::as_guest`](actor_node::Accept::as_guest).
///
/// Behind a load balancer, let each page stay with one server. If a page reconnects and reaches another server twice in a row, it assumes
/// that its own has restarted. Its services then move to the other server, and its other references fail with `NodeReplaced`. After a long
/// outage, Firefox waits some seconds before it dials.
///
/// The calls of a page without a [login](Self::login) fail with `Unauthorized`. A page of another [origin](Self::origin) gets the status
/// 403, which browsers hide, so this service logs the reason. Needs the feature `pages`.
///
/// ```
/// # use std::net::SocketAddr;
/// # use actor_node::Node;
/// # use axum::{Router, http::HeaderMap, serve::ListenerExt};
/// # use tokio::net::TcpListener;
/// # use transport_websocket::{Login, Pages};
/// # async fn user_of(_: &HeaderMap) -> Option<String> { None }
/// async fn serve(node: &Node, listener: TcpListener) -> std::io::Result<()> {
///     let pages = Pages::new(node).expose("room").origin("https://shop.example").login(async |request| {
///         let user = user_of(request.headers()).await?;
///         Some(Login::new(user))
///     });
///     let app = Router::new().nest_service("/actors", pages);
///     // Without this, small messages can wait 40 ms.
///     let listener = listener.tap_io(|tcp| _ = tcp.set_nodelay(true));
///     // With their IP addresses, pages are limited for each address, too.
///     axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await
/// }
/// ```
#[doc(alias("browser", "wasm"))]
#[derive(Clone)]
pub struct Pages<Names = Exposed> {
    node: Node,
    names: Names,
    origins: Origins,
    login: Option<Arc<FindLogin>>,
    /// Limits how often refusals are logged.
    lines: Arc<LogLimit>,
}

impl Pages<NothingExposed> {
    /// Serves pages on this node, which need not listen.
    #[must_use]
    pub fn new(node: &Node) -> Self {
        Self {
            node: node.clone(),
            names: NothingExposed,
            origins: Origins::default(),
            login: None,
            lines: Arc::default(),
        }
    }
}

impl<Names: Into<Exposed>> Pages<Names> {
    /// Lets visitors reach the actor that is [registered](Node::register) under this name, now or later. Call it once for each name.
    ///
    /// To a visitor, other names do not exist. A type of entities that is open to guests needs its name here, too.
    ///
    /// A page has one connection to a node. So if a node has several `Pages`, a page reaches the names of the one that it has
    /// dialed first.
    #[must_use]
    pub fn expose(self, name: impl Into<String>) -> Pages {
        let Self { node, names, origins, login, lines } = self;
        Pages { node, names: names.into().and(name.into()), origins, login, lines }
    }

    /// Accepts pages of this origin, such as `https://shop.example`. Can be called several times.
    ///
    /// By default, only pages of this server are accepted, by the header `Host`. If that is a domain name other than `localhost`,
    /// they also need a [`login`](Self::login), because another site could have given its own name this server's address.
    ///
    /// Programs other than browsers can send any origin, or none. They are accepted as guests, too.
    #[doc(alias = "cors")]
    #[must_use]
    pub fn origin(mut self, origin: impl AsRef<str>) -> Self {
        self.origins.allow(origin.as_ref());
        self
    }

    /// Sets a hook that finds the user of a page by its request, for example by a cookie. It returns `None` to refuse the page.
    ///
    /// The calls of a refused page fail with `Unauthorized` at once, and it dials again only for its next call. A panic refuses
    /// the page, too. A hook that takes longer than the handshake may take is dropped, and the page tries again. If the
    /// look-up can fail, use [`try_login`](Self::try_login).
    ///
    /// The hook runs for each connection, and again each minute with the same request. If it then refuses the page or finds
    /// another user, the page is [dismissed](Node::dismiss). If it fails or takes over a minute, the connection stays. The
    /// attached values stay those of the first answer.
    ///
    /// To end a user's connections at once, call [`Node::dismiss_user`] at a logout. If that happens during a page's login, the
    /// hook runs again. It is cloned for each run, like a handler of axum: keep its state in an `Arc`.
    ///
    /// ```
    /// # use std::sync::Arc;
    /// # use axum::http::HeaderMap;
    /// # use transport_websocket::{Login, Pages};
    /// # struct User { name: String }
    /// # struct Sessions;
    /// # impl Sessions { async fn find(&self, _: &HeaderMap) -> Option<User> { None } }
    /// fn with_login(pages: Pages, sessions: Arc<Sessions>) -> Pages {
    ///     pages.login(async move |request| {
    ///         let user = sessions.find(request.headers()).await?;
    ///         Some(Login::new(user.name.clone()).with(user))
    ///     })
    /// }
    /// ```
    #[doc(alias = "authentication")]
    #[must_use]
    pub fn login<F>(self, hook: impl FnOnce(Request<()>) -> F + Clone + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Option<Login>> + Send + 'static,
    {
        self.try_login(move |request| {
            let finding = hook(request);
            async move { Ok::<_, Infallible>(finding.await) }
        })
    }

    /// Sets a hook like that of [`login`](Self::login), which can also fail, for example while the store of sessions is down.
    ///
    /// The page takes an error for an outage: it stays logged in and dials again, while its calls wait. A page that is
    /// connected stays so. The server logs the error, and does not show it to the page. This hook replaces that of `login`.
    ///
    /// ```
    /// # use std::{io, sync::Arc};
    /// # use axum::http::HeaderMap;
    /// # use transport_websocket::{Login, Pages};
    /// # struct Sessions;
    /// # impl Sessions { async fn user_of(&self, _: &HeaderMap) -> io::Result<Option<String>> { Ok(None) } }
    /// fn with_login(pages: Pages, sessions: Arc<Sessions>) -> Pages {
    ///     pages.try_login(async move |request| -> io::Result<_> {
    ///         let user = sessions.user_of(request.headers()).await?;
    ///         Ok(user.map(Login::new))
    ///     })
    /// }
    /// ```
    #[must_use]
    pub fn try_login<F, E>(mut self, hook: impl FnOnce(Request<()>) -> F + Clone + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<Option<Login>, E>> + Send + 'static,
        E: fmt::Display,
    {
        let lines = self.lines.clone();
        self.login = Some(Arc::new(move |request| {
            let finding = hook.clone()(request);
            let lines = lines.clone();
            Box::pin(async move { login_answer(finding.await, &lines) })
        }));
        self
    }
}

impl<Names: ListOfNames> Pages<Names> {
    /// Answers a handshake, and serves its socket in the background.
    fn serve(&self, mut request: Request, remote: &str) -> Result<Response, (StatusCode, String)> {
        let response = answer(&request);
        let upgrade = request.extensions_mut().remove::<OnUpgrade>();
        let Some((response, upgrade)) = response.zip(upgrade) else {
            let why = "expected a WebSocket: a proxy has to pass the headers `Upgrade` and `Connection` on";
            return Err((StatusCode::UPGRADE_REQUIRED, why.into()));
        };
        let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
        let host = host.or_else(|| Some(request.uri().authority()?.as_str())).unwrap_or_default();
        let origins = self.origins.or_own(host, self.login.is_some());
        if let Some(origin) = origins.refused(request.headers()) {
            return Err((StatusCode::FORBIDDEN, format!("the origin `{origin}` is not allowed (see `Pages::origin`)")));
        }
        // The hook runs again, and only a request without its body can be cloned.
        let login = self.login.clone().map(|find| PageLogin::new(find, request.map(drop)));
        let node = self.node.clone();
        let names = self.names.names();
        let remote = remote.to_owned();
        tokio::spawn(async move {
            let Ok(stream) = upgrade.await else { return };
            // Nothing counts these buffers, so they hold no more than a node sends at once.
            let length = Some(MESSAGE_LENGTH);
            let config =
                config().read_buffer_size(4096).write_buffer_size(0).max_message_size(length).max_frame_size(length);
            let stream: Box<dyn Stream> = Box::new(TokioIo::new(stream));
            let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
            let accept = node.accept(CARRIES.established(remote, split(socket), Proven::default())).as_page(names);
            // A connection must not keep the node open.
            drop(node);
            match login {
                Some(login) => login.serve(accept).await,
                // The node reports a refusal itself.
                None => drop(accept.await),
            }
        });
        Ok(response)
    }
}

/// Converts the result of a login hook, and logs its error.
fn login_answer(found: Result<Option<Login>, impl fmt::Display>, lines: &LogLimit) -> LoginAnswer {
    match found {
        Ok(Some(login)) => LoginAnswer::User(login.user, login.values),
        Ok(None) => LoginAnswer::Refused,
        Err(error) => {
            if let Some(line) = lines.admit("login") {
                tracing::warn!(error = %OneLine(error), skipped = line.skipped, "the login of a web page could not be checked");
            }
            LoginAnswer::Unavailable
        }
    }
}

/// Returns the response that opens a WebSocket, if the request asks for one.
fn answer(request: &Request) -> Option<Response> {
    if request.method() == Method::CONNECT {
        // HTTP/2, as in RFC 8441.
        let protocol = request.extensions().get::<Protocol>()?;
        return if protocol.as_str() == "websocket" { Some(Response::default()) } else { None };
    }
    create_response_with_body(request, Body::empty).ok()
}

impl<Names: ListOfNames> tower::Service<Request> for Pages<Names> {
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

impl<Names: fmt::Debug> fmt::Debug for Pages<Names> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pages").field("names", &self.names).field("origins", &self.origins).finish_non_exhaustive()
    }
}
