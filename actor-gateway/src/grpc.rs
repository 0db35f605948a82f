//! Serves gRPC.

use std::{
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_core::{BoxFuture, SystemError};
use actor_transport::EncodedItems;
use axum::http::{Request, Response};
use bytes::{Buf, BufMut, Bytes};
use futures_core::Stream;
use tokio::sync::OwnedSemaphorePermit;
use tonic::{
    Status, Streaming,
    body::Body,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    server::{Grpc, StreamingService},
};

use crate::{
    Client, Invalid,
    call::{Options, within},
    catalog::Target,
    failure::Failure,
    method::Method,
    postcard::Reader,
    protobuf::{Fields, VALUE},
    reflection::{self, Reflection},
    shared::{BODY_TIME_MAX, Shared},
};

/// Encoded messages that are sent to the client.
type Answers = Pin<Box<dyn Stream<Item = Result<Bytes, Status>> + Send>>;

/// Answers one request.
pub(crate) async fn serve(shared: Arc<Shared>, client: Client, request: Request<Body>) -> Response<Body> {
    match begin(&shared, &client, &request) {
        Ok(GrpcRequest::Call(call)) => {
            Grpc::new(Plain).max_decoding_message_size(shared.settings.body_max).streaming(call, request).await
        }
        Ok(GrpcRequest::Reflection) => Grpc::new(Plain).streaming(Reflection { shared, client }, request).await,
        Err(failure) => failure.to_status().into_http(),
    }
}

enum GrpcRequest {
    Call(Call),
    Reflection,
}

fn begin(shared: &Arc<Shared>, client: &Client, request: &Request<Body>) -> Result<GrpcRequest, Failure> {
    let path = request.uri().path().trim_start_matches('/');
    if path.rsplit_once('/').is_some_and(|(service, _)| reflection::is_service(service)) {
        return Ok(GrpcRequest::Reflection);
    }
    let target = shared.catalog.target(client, path, true)?;
    let options = Options::read(client, request.headers(), &shared.settings.passed)?;
    let permit = shared.admit(target.method.is_streaming())?;
    Ok(GrpcRequest::Call(Call(Some(Box::new(Admitted { shared: shared.clone(), target, options, permit })))))
}

/// A call that waits for its arguments. On the wire, a unary call is a stream of one message in each direction.
struct Call(Option<Box<Admitted>>);

struct Admitted {
    shared: Arc<Shared>,
    target: Target,
    options: Options,
    permit: OwnedSemaphorePermit,
}

impl StreamingService<Bytes> for Call {
    type Response = Bytes;
    type ResponseStream = Answers;
    type Future = BoxFuture<'static, Result<tonic::Response<Answers>, Status>>;

    fn call(&mut self, request: tonic::Request<Streaming<Bytes>>) -> Self::Future {
        let (call, mut messages) = (self.0.take(), Box::new(request.into_inner()));
        Box::pin(async move {
            let Admitted { shared, target, options, permit } =
                *call.ok_or_else(|| Status::internal("the call has begun already"))?;
            let late = |_| Status::deadline_exceeded("the message has not arrived in time");
            let first =
                within(BODY_TIME_MAX, pin!(parameters(&target.method, &mut messages))).await.map_err(late)??;
            let arguments = arguments(&target, &first).map_err(|failure| failure.to_status())?;
            let method = target.method.clone();
            let stream = method.stream.map(|position| {
                let first = Some(first).filter(|first| !first.is_empty());
                Box::pin(RequestItems { messages, method: method.clone(), position, first }) as EncodedItems
            });
            let result = target.call(&shared, arguments, stream, options).await;
            let mut result = result.map_err(|failure| failure.to_status())?;
            let answers: Answers = match method.value.item() {
                Some(item) => {
                    let items = result.streams.pop().ok_or_else(|| Status::internal("the result has no stream"))?;
                    Box::pin(Results { items, method, item, shared, _permit: permit })
                }
                None => {
                    let answer = message(&method, 0, &result.body).map_err(|failure| failure.to_status());
                    Box::pin(Once(Some(answer)))
                }
            };
            Ok(tonic::Response::new(answers))
        })
    }
}

/// Waits for the first message, which has the parameters.
async fn parameters(method: &Method, messages: &mut Streaming<Bytes>) -> Result<Bytes, Status> {
    // If there are none but the stream, the client may wait for the answer before it sends anything.
    if method.stream.is_some() && method.parameters.len() == 1 {
        return Ok(Bytes::new());
    }
    let first = messages.message().await?.ok_or_else(|| Status::invalid_argument("there is no message"))?;
    if !method.is_streaming() {
        // An answer before the end of the request would reset the stream.
        messages.trailers().await?;
    }
    Ok(first)
}

/// Encodes the arguments that are in a request's message.
fn arguments(target: &Target, message: &[u8]) -> Result<Vec<u8>, Failure> {
    let fields = Fields::read(message).map_err(|error| Failure::invalid(&error))?;
    target.arguments(|parameter, body| {
        let encoded = parameter.ty.encode_field_of(0, parameter.number, &fields, body);
        encoded.map_err(|error| error.within(&parameter.name))
    })
}

/// Makes the message for a value that the method has returned, or for an item of a stream.
fn message(method: &Method, at: u32, value: &[u8]) -> Result<Bytes, Failure> {
    let mut message = Vec::with_capacity(value.len() + 8);
    let written = method.value.decode_field(at, VALUE, &mut Reader(value), &mut message);
    written.map(|()| message.into()).map_err(|error| Failure::bad_result(&error))
}

/// The items that a client sends.
struct RequestItems {
    messages: Box<Streaming<Bytes>>,
    method: Arc<Method>,
    /// The position of the parameter that is the stream.
    position: usize,
    /// The message with the other parameters. It may have an item, too.
    first: Option<Bytes>,
}

impl RequestItems {
    /// Returns the item in a message, if there is one.
    fn item(&self, message: &[u8]) -> Result<Option<Bytes>, Invalid> {
        let Some(parameter) = self.method.parameters.get(self.position) else { return Ok(None) };
        let fields = Fields::read(message)?;
        if !fields.has(parameter.number) {
            return Ok(None);
        }
        let (at, mut item) = (parameter.ty.item().unwrap_or_default(), Vec::new());
        parameter.ty.encode_field_of(at, parameter.number, &fields, &mut item)?;
        Ok(Some(item.into()))
    }
}

impl Stream for RequestItems {
    type Item = Result<Bytes, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let bad = |error: &Invalid| SystemError::Opaque { text: error.to_string().into() };
        if let Some(first) = self.first.take()
            && let Some(item) = self.item(&first).transpose()
        {
            return Poll::Ready(Some(item.map_err(|error| bad(&error))));
        }
        let message = match ready!(Pin::new(&mut self.messages).poll_next(cx)) {
            None => return Poll::Ready(None),
            Some(Err(status)) => return Poll::Ready(Some(Err(SystemError::Opaque { text: status.message().into() }))),
            Some(Ok(message)) => message,
        };
        let item = self.item(&message).and_then(|item| item.ok_or_else(|| Invalid::new("a message has no item")));
        Poll::Ready(Some(item.map_err(|error| bad(&error))))
    }
}

/// The items that a client receives.
struct Results {
    items: EncodedItems,
    method: Arc<Method>,
    item: u32,
    shared: Arc<Shared>,
    _permit: OwnedSemaphorePermit,
}

impl Stream for Results {
    type Item = Result<Bytes, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let item = ready!(self.items.as_mut().poll_next(cx));
        Poll::Ready(item.map(|item| {
            let item = item.map_err(|error| Failure::of_stream(&error, &self.shared.settings.statuses));
            item.and_then(|item| message(&self.method, self.item, &item)).map_err(|failure| failure.to_status())
        }))
    }
}

/// The answer of a method that returns no stream.
struct Once(Option<Result<Bytes, Status>>);

impl Stream for Once {
    type Item = Result<Bytes, Status>;

    fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        Poll::Ready(self.0.take())
    }
}

/// Passes messages on as they are.
pub(crate) struct Plain;

impl Codec for Plain {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Plain {
    type Item = Bytes;
    type Error = Status;

    fn buffer_settings(&self) -> BufferSettings {
        small_buffer()
    }

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for Plain {
    type Item = Bytes;
    type Error = Status;

    fn buffer_settings(&self) -> BufferSettings {
        small_buffer()
    }

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}

/// tonic's default allocates 8 KiB twice for each call. Buffers grow when a message needs it.
fn small_buffer() -> BufferSettings {
    BufferSettings::new(256, 32 * 1024)
}
