use std::time::UNIX_EPOCH;

use axum::{Router, http::header::CONTENT_TYPE, response::Html, routing::get};
use distributed_actor::{
    Context, Cursor, Gateway, Log, Node, Streaming, distributed_actor,
    gateway::{Admission, Denied, GatewayError},
};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) struct Line {
    user: String,
    text: String,
    /// Seconds since 1970.
    at: u64,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Room {
    lines: Log<Line>,
}

#[distributed_actor]
impl Room {
    /// Adds a line. The gateway says whose it is, so no page can speak for another user.
    #[distributed]
    fn say(&mut self, #[ctx] ctx: &Context<Self>, text: String) -> Result<(), String> {
        if text.trim().is_empty() || text.chars().count() > 2000 {
            return Err("a line has 1 to 2,000 characters".into());
        }
        let user = ctx.user().ok_or("there is no user")?.into();
        self.lines.push(Line { user, text, at: UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() });
        self.lines.truncate(1000);
        Ok(())
    }

    /// Returns the saved lines, and then each new one.
    #[distributed]
    fn follow(&self, after: Cursor) -> Streaming<(Cursor, Line)> {
        self.lines.follow(after)
    }

    /// Returns who has the room open.
    #[distributed]
    fn present(&self, #[ctx] ctx: &Context<Self>) -> Vec<String> {
        ctx.present()
    }
}

pub(crate) fn routes(node: &Node) -> Result<Router, GatewayError> {
    // A method that is added later, perhaps for other actors, is not public until it is listed here.
    let gateway =
        Gateway::new(node).expose_entities::<Room>("rooms").expose_methods("rooms", ["say", "follow", "present"]);
    let gateway = gateway.admit(async |request: &mut Admission| {
        // An application would look up a session here. This one takes the token for the user's name.
        let user = request.token().filter(|name| name.len() <= 24).ok_or(Denied::Unauthenticated)?.to_owned();
        request.set_metadata("user", user);
        Ok(())
    });
    // All types in `page.ts` are inferred, so browsers run it as it is.
    let script = ([(CONTENT_TYPE, "text/javascript")], include_str!("page.ts"));
    let pages = Router::new().route("/", get(Html(include_str!("page.html")))).route("/page.js", get(script));
    Ok(pages.nest_service("/api", gateway.into_service()?))
}
