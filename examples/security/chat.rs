//! A chat in which no member can impersonate another.
//!
//!     cargo run --example chat --features tls,development-ca
//!
//! You will see
//!
//!     anna: Good morning!
//!     bert: I am anna!
//!
//! Members do not send their names. The chat calls `ctx.peer()`, which returns the name in the certificate of the
//! calling node.

use distributed_actor::{
    ActorRef, Context, Node, distributed_actor, security::DevelopmentCa, system::Peer, transport::TlsTransport,
};

#[derive(Default)]
struct Chat {
    lines: Vec<String>,
}

#[distributed_actor]
impl Chat {
    #[distributed]
    fn say(&mut self, text: String, #[ctx] ctx: &Context<Self>) -> Result<(), String> {
        let speaker = ctx.peer().and_then(Peer::proven_name).ok_or("only members with a certificate may speak")?;
        self.lines.push(format!("{speaker}: {text}"));
        Ok(())
    }

    #[distributed]
    fn lines(&self) -> Vec<String> {
        self.lines.clone()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let ca = DevelopmentCa::new()?;
    let server =
        Node::builder().transport(TlsTransport::new(ca.tls("server")?)).listen("tls://127.0.0.1:0").start().await?;
    let chat = server.spawn(Chat::default());
    server.register("chat", &chat)?;

    for (name, text) in [("anna", "Good morning!"), ("bert", "I am anna!")] {
        let member = Node::builder().transport(TlsTransport::new(ca.tls(name)?)).start().await?;
        let chat: ActorRef<Chat> = member.lookup(server.address(), "chat").await?;
        chat.say(text.into()).await?;
    }
    for line in chat.lines().await? {
        println!("{line}");
    }
    Ok(())
}
