//! Accepts connections, and passes their requests on.

use std::{
    convert::Infallible,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use axum::{
    body::Body,
    http::{HeaderValue, Method as Verb, Request, Response, StatusCode, Version, header},
};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
};

use crate::{Client, grpc, http, shared::Shared, tls::Tls};

/// The time between two checks for idle connections. The headers of a request have at least so long to arrive.
const HEADER_TIME_MAX: Duration = Duration::from_secs(60);

/// Requests in flight may take this long after the gateway was stopped.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(10);
/// Connections that are open at the same time.
const CONNECTIONS_MAX: usize = 10_000;

/// Serves connections until the gateway is stopped, or its node is closed.
pub(crate) async fn serve(listener: TcpListener, tls: Tls, shared: Arc<Shared>, mut stop: watch::Receiver<bool>) {
    let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    // Connections check whether they are idle when it changes, and end when its sender is dropped.
    let open = watch::Sender::new(());
    let accept = async {
        // The semaphore is never closed.
        while let Ok(permit) = connections.clone().acquire_owned().await {
            match listener.accept().await {
                Ok((stream, address)) => {
                    let requests =
                        RequestHandler { shared: shared.clone(), client: Client::new(shared.node.id(), address) };
                    let (tls, checks) = (tls.clone(), open.subscribe());
                    tokio::spawn(async move {
                        connection(stream, address, &tls, requests, checks).await;
                        drop(permit);
                    });
                }
                // There are too many open files, for example.
                Err(error) => {
                    tracing::warn!(%error, "the gateway cannot accept a connection");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    };
    let check = async {
        loop {
            tokio::time::sleep(HEADER_TIME_MAX).await;
            open.send_replace(());
        }
    };
    tokio::select! {
        () = accept => {}
        () = check => {}
        () = shared.node.closed() => {}
        // Without its handle, the gateway ends with the node.
        Ok(_) = stop.wait_for(|stop| *stop) => {}
    }
    drop((listener, open));
    let _ = connections.acquire_many(CONNECTIONS_MAX as u32).await;
}

async fn connection(
    stream: TcpStream,
    address: SocketAddr,
    tls: &Tls,
    requests: RequestHandler,
    checks: watch::Receiver<()>,
) {
    // Answers are short, and should not wait for more.
    let _ = stream.set_nodelay(true);
    let ended = match tls {
        Tls::Off => http_connection(stream, requests, checks).await,
        #[cfg(feature = "tls")]
        Tls::On(acceptor) => match tokio::time::timeout(HEADER_TIME_MAX, acceptor.accept(stream)).await {
            Ok(Ok(stream)) => http_connection(stream, requests, checks).await,
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err("the TLS handshake has taken too long".into()),
        },
    };
    if let Err(error) = ended {
        tracing::debug!(%address, error, "a connection to the gateway has failed");
    }
}

/// Serves a connection until it ends or is idle.
///
/// hyper's own limit for headers would set a timer for each request, and begins only when the first bytes have shown
/// which version of HTTP the client speaks.
async fn http_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    requests: RequestHandler,
    mut checks: watch::Receiver<()>,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http2().timer(TokioTimer::new()).keep_alive_interval(Duration::from_secs(60));
    let (http1_requests, http2_requests) = (AtomicU64::new(0), AtomicU64::new(0));
    let service = service_fn(|request: Request<Incoming>| {
        let count = if request.version() == Version::HTTP_2 { &http2_requests } else { &http1_requests };
        count.fetch_add(1, Ordering::Relaxed);
        requests.clone().answer(request)
    });
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let mut at_last_check = None;
    loop {
        tokio::select! {
            ended = connection.as_mut() => return ended,
            check = checks.changed() => if check.is_err() { break },
        }
        let count = http1_requests.load(Ordering::Relaxed);
        // HTTP/2 has pings for this.
        if at_last_check.replace(count) == Some(count) && http2_requests.load(Ordering::Relaxed) == 0 {
            if count == 0 {
                break;
            }
            // A response in progress, such as a stream of events, goes on to its end.
            connection.as_mut().graceful_shutdown();
        }
    }
    connection.as_mut().graceful_shutdown();
    tokio::time::timeout(DRAIN_TIME_MAX, connection).await.unwrap_or(Ok(()))
}

/// Answers the requests of one connection.
#[derive(Clone)]
struct RequestHandler {
    shared: Arc<Shared>,
    client: Client,
}

impl RequestHandler {
    async fn answer(self, request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
        let Self { shared, client } = self;
        if let Some(answer) = probe(&shared, &request) {
            return Ok(answer);
        }
        let access = &shared.settings.access;
        let site = match access.site(request.headers()) {
            Ok(site) => site,
            Err(failure) => return Ok(failure.to_response()),
        };
        let mut response = if site.is_some() && *request.method() == Verb::OPTIONS {
            allowed_requests(&shared.settings.passed)
        } else {
            let client = client.with_token(request.headers());
            let content = request.headers().get(header::CONTENT_TYPE);
            let is_grpc = content.is_some_and(|content| content.as_bytes().starts_with(b"application/grpc"));
            match access.authenticate(&client) {
                // Boxed, because it is large, and hyper moves the future of each request several times.
                Ok(()) if is_grpc => Box::pin(grpc::serve(shared, client, request)).await.map(Body::new),
                Ok(()) => http::serve(&shared, &client, request).await,
                Err(failure) if is_grpc => failure.to_status().into_http(),
                Err(failure) => failure.to_response(),
            }
        };
        if let Some(site) = site.and_then(|site| HeaderValue::from_str(&site).ok()) {
            response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, site);
            response.headers_mut().insert(header::VARY, HeaderValue::from_static("origin"));
        }
        Ok(response)
    }
}

/// Answers the probes of Kubernetes and of load balancers, which have no token.
fn probe(shared: &Shared, request: &Request<Incoming>) -> Option<Response<Body>> {
    let (status, text) = match request.uri().path() {
        _ if *request.method() != Verb::GET => return None,
        "/livez" => (StatusCode::OK, "alive"),
        "/readyz" if shared.node.is_running() => (StatusCode::OK, "ready"),
        "/readyz" => (StatusCode::SERVICE_UNAVAILABLE, "the node is shutting down"),
        _ => return None,
    };
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = status;
    Some(response)
}

/// Tells a browser which requests a page may make. `passed` are the names of the headers that methods can read.
fn allowed_requests(passed: &[Box<str>]) -> Response<Body> {
    let names = ["authorization", "content-type", "grpc-timeout", "traceparent"];
    let names: Vec<&str> = names.into_iter().chain(passed.iter().map(|name| &**name)).collect();
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST"),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, &names.join(", ")),
        (header::ACCESS_CONTROL_MAX_AGE, "3600"),
    ] {
        if let Ok(value) = HeaderValue::from_str(value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}
