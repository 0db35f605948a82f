//! A plugin in a child process, called over its standard input and output.
//!
//!     cargo run --example plugin
//!
//! The program starts itself a second time, as the plugin. Neither process listens. The plugin calls the host back over
//! the same pipes, so it must print only to its standard error.

use std::{error::Error, process::Stdio};

use distributed_actor::{ActorRef, Node, distributed_actor};
use tokio::{
    io::{join, stdin, stdout},
    process::Command,
};

/// All that the host knows of its plugins.
#[distributed_actor]
trait Tool {
    async fn run(&self, text: String, log: ActorRef<Log>) -> String;
}

struct Log;

#[distributed_actor]
impl Log {
    #[distributed]
    fn write(&self, line: String) {
        println!("the plugin says: {line}");
    }
}

struct Shout;

#[distributed_actor]
impl Tool for Shout {
    async fn run(&self, text: String, log: ActorRef<Log>) -> String {
        let _ = log.write(format!("I got {} bytes", text.len())).await;
        text.to_uppercase()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    match std::env::args().nth(1).as_deref() {
        Some("plugin") => plugin().await,
        _ => host().await,
    }
}

async fn host() -> Result<(), Box<dyn Error>> {
    let mut child =
        Command::new(std::env::current_exe()?).arg("plugin").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let (child_out, child_in) = child.stdout.take().zip(child.stdin.take()).ok_or("the plugin has no pipes")?;

    let host = Node::builder().start().await?;
    let plugin = host.connect_over(join(child_out, child_in)).await?;
    let tool: ActorRef<dyn Tool> = host.lookup(&plugin, "tool").await?;
    println!("{}", tool.run("hello".into(), host.spawn(Log)).await?);

    plugin.close();
    println!("the plugin has ended {}", if child.wait().await?.success() { "well" } else { "badly" });
    Ok(())
}

/// Serves until the host closes the connection, or ends.
async fn plugin() -> Result<(), Box<dyn Error>> {
    let node = Node::builder().start().await?;
    node.register("tool", &node.spawn(Shout))?;
    let host = node.accept(join(stdin(), stdout())).await?;
    host.closed().await;
    Ok(())
}
