//! The page of the chat. `index.html` creates a `Chat`, and passes it what the user types.

use api::{Room, Screen};
use distributed_actor::{ActorRef, CallError, Node, SystemError, distributed_actor};
use gloo_timers::future::TimeoutFuture;
use wasm_bindgen::prelude::*;
use web_sys::Element;

struct Lines;

#[distributed_actor]
impl Screen for Lines {
    fn show(&self, line: String) {
        let _ = element("lines").append_with_str_2(&line, "\n");
    }
}

/// The connection of one user to the room.
#[wasm_bindgen]
pub struct Chat {
    node: Node,
    room: ActorRef<dyn Room>,
    screen: ActorRef<dyn Screen>,
}

#[wasm_bindgen]
impl Chat {
    /// Starts a node for the room at this address.
    pub async fn start(address: String) -> Result<Self, JsError> {
        console_error_panic_hook::set_once();
        let node = Node::builder().start().await?;
        let room = node.service(&address, "room")?;
        let screen = node.spawn(Lines).into();
        Ok(Self { node, room, screen })
    }

    /// Joins the room, and again whenever the server was restarted or the page has slept. Returns when the user has to log in,
    /// or the node has ended.
    pub async fn stay(&self) {
        while self.node.is_running() {
            element("status").set_text_content(Some("connecting"));
            let lost = self.room.terminated();
            match self.room.join(self.screen.clone()).await {
                Ok(()) => {
                    element("status").set_text_content(Some("connected"));
                    lost.await;
                }
                Err(CallError::System(SystemError::Unauthorized { .. })) => {
                    element("status").set_text_content(Some("logged out"));
                    return;
                }
                Err(_) => {}
            }
            // tokio's timers do not work in a page.
            TimeoutFuture::new(100).await;
        }
        element("status").set_text_content(Some("disconnected"));
    }

    /// Ends the node, with its calls and callbacks. The next user needs a new `Chat`.
    pub async fn shut_down(&self) {
        self.node.shutdown().await;
    }

    /// Says something in the room.
    pub async fn say(&self, text: String) -> Result<(), JsError> {
        self.room.say(text).await.map_err(|error| JsError::new(&error.to_string()))
    }
}

fn element(id: &str) -> Element {
    web_sys::window().and_then(|window| window.document()?.get_element_by_id(id)).unwrap_throw()
}
