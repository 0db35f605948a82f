//! The page of the chat. `index.html` creates a `Chat`, and passes it what the user types.

use api::{Room, Screen};
use distributed_actor::{ActorRef, Node, distributed_actor};
use gloo_timers::future::TimeoutFuture;
use wasm_bindgen::prelude::*;
use web_sys::Element;

struct Lines;

#[distributed_actor]
impl Screen for Lines {
    fn show(&mut self, line: String) {
        let _ = element("lines").append_with_str_2(&line, "\n");
    }
}

/// The connection to the room.
#[wasm_bindgen]
pub struct Chat {
    room: ActorRef<dyn Room>,
}

#[wasm_bindgen]
impl Chat {
    /// Starts a node that stays in the room at this address.
    pub async fn enter(address: String) -> Result<Self, JsError> {
        console_error_panic_hook::set_once();
        let node = Node::builder().start().await?;
        let room: ActorRef<dyn Room> = node.service(address, "room")?;
        wasm_bindgen_futures::spawn_local(stay(node, room.clone()));
        Ok(Self { room })
    }

    /// Says something in the room.
    pub async fn say(&self, text: String) -> Result<(), JsError> {
        Ok(self.room.say(text).await?)
    }
}

/// Joins again whenever the server was restarted, or the page has slept.
async fn stay(node: Node, room: ActorRef<dyn Room>) {
    let screen = node.spawn(Lines);
    while node.is_running() {
        element("status").set_text_content(Some("connecting"));
        let lost = room.terminated();
        if room.join((&screen).into()).await.is_ok() {
            element("status").set_text_content(Some("connected"));
            lost.await;
        }
        // tokio's timers do not work in a page.
        TimeoutFuture::new(100).await;
    }
}

fn element(id: &str) -> Element {
    web_sys::window().and_then(|window| window.document()?.get_element_by_id(id)).unwrap_throw()
}
