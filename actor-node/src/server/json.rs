//! Serves the JSON that a gateway on another node has passed on, so that the user's serde code runs where the actor lives.

use std::task::{Context, Poll, ready};

use actor_core::{__json::JsonForms, CallError, MethodInfo};
use actor_wire::forms::Refusal;
use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig, general_purpose::STANDARD},
};
use bytes::Bytes;

use super::{
    encoded_reply::{EncodedReply, EncodedResult, ReplyTo},
    reply::NodeReply,
};
use crate::{
    message::{
        arguments::NodeDecoder,
        encoded::{Encoded, EncodedItems},
        passing::{Audience, Departing, ItemBatch, ItemSource},
    },
    server::handler::NodeHandler,
};

/// The forms of JSON in a program that has a gateway, which submits them.
#[derive(Debug)]
pub struct GatewayForms(pub &'static JsonForms);

inventory::collect!(GatewayForms);

/// Returns the forms in which this node reads JSON.
fn json_forms() -> &'static JsonForms {
    /// Only a gateway can print JSON, which an argument needs if it keeps its raw text.
    static WITHOUT_GATEWAY: JsonForms =
        JsonForms { bytes: decode_base64, text: |_| Err(Refusal::NeedsTypes.reason().into()) };
    inventory::iter::<GatewayForms>.into_iter().next().map_or(&WITHOUT_GATEWAY, |forms| forms.0)
}

/// Decodes base64. Unless it `is_strict`, the text may have the URL-safe alphabet, and may lack its padding.
///
/// # Errors
/// Fails with the reason if the text is not base64.
pub fn decode_base64(text: &str, is_strict: bool) -> Result<Vec<u8>, String> {
    const CONFIG: GeneralPurposeConfig =
        GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    static LENIENT: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, CONFIG);
    static URL_SAFE: GeneralPurpose = GeneralPurpose::new(&alphabet::URL_SAFE, CONFIG);
    let bytes = if is_strict {
        STANDARD.decode(text)
    } else {
        LENIENT.decode(text).or_else(|error| URL_SAFE.decode(text).or(Err(error)))
    };
    bytes.map_err(|error| error.to_string())
}

/// Returns the decoder for the arguments of a call in JSON, and the handler that answers it in JSON.
#[inline(never)]
pub(super) fn open(method: &'static MethodInfo, body: Bytes, reply: NodeReply) -> (NodeDecoder, NodeHandler) {
    let link = reply.link.clone();
    let instance = reply.instance();
    let mut handler = EncodedReply::new(&link.inner, method, ReplyTo::Gateway(Box::new(reply)));
    handler.instance = instance;
    handler.is_json = true;
    // The gateway passes the JSON to its client as it is.
    handler.audience = Audience::Stranger;
    (NodeDecoder::of_json(body, link, json_forms()), NodeHandler::Encoded(handler))
}

/// Sends the result of a call in JSON to the gateway's node. A method's own error is sent twice: as JSON, then in binary.
pub(super) fn send(mut reply: NodeReply, result: EncodedResult) {
    match result {
        Ok(Encoded { body, streams, .. }) => reply.answer(None, |out| {
            out.put_bytes(body);
            // `depart` adds each stream to the reply. Its result is not needed: `body` has the positions already.
            for items in streams {
                drop(Departing::depart(Box::new(JsonItems(items))));
            }
            Ok(())
        }),
        Err(CallError::Actor(Encoded { body, report: Some(report), .. })) => {
            reply.answer(Some(report.code), |out| {
                out.put_bytes(report.json);
                out.put_bytes(body);
                Ok(())
            });
        }
        // Dropping the reply fails the call.
        Err(CallError::Actor(_)) => {}
        Err(CallError::System(error)) => reply.fail(error),
    }
}

/// The items of a returned stream, each as the pieces of one value.
struct JsonItems(EncodedItems);

impl ItemSource for JsonItems {
    fn poll_encode(&mut self, cx: &mut Context<'_>, batch: &mut ItemBatch) -> Poll<()> {
        while batch.has_room() {
            match ready!(self.0.as_mut().poll_next(cx)) {
                Some(Ok(item)) => batch.add(|out| {
                    out.put_slice(&item);
                    Ok(())
                }),
                end => batch.finish(end.transpose().map(drop)),
            }
        }
        Poll::Ready(())
    }

    fn name(&self) -> &'static str {
        "a stream in JSON"
    }
}
