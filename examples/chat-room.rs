//! A chat between processes.
//!
//!     cargo run --example chat-room open tcp://127.0.0.1:5301
//!     cargo run --example chat-room join tcp://127.0.0.1:5301 Ada
//!
//! Run the first command in one shell, and the second one in others, with other names. Then type, and press Enter.
//!
//! Each client gives the room a reference to an actor of its own, which prints what others say. The clients do not
//! listen: the room calls them over the connections that they have opened.
//!
//! Without arguments, the program plays all parts, and prints what Ada sees.

use std::{error::Error, process::Stdio};

use distributed_actor::{ActorRef, Group, Node, distributed_actor};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines, stdin},
    process::{Child, ChildStdout, Command},
};

#[derive(Default)]
struct Room {
    screens: Group<Screen>,
}

#[distributed_actor]
impl Room {
    #[distributed]
    async fn join(&mut self, name: String, screen: ActorRef<Screen>) {
        if self.screens.join(&screen).is_ok() {
            self.show(format!("{name} joins")).await;
        }
    }

    #[distributed]
    async fn say(&mut self, name: String, text: String) {
        self.show(format!("{name}: {text}")).await;
    }

    /// Not distributed: only the room itself calls it.
    async fn show(&self, line: String) {
        let show = |screen: ActorRef<Screen>| {
            let line = line.clone();
            async move { screen.show(line).cast().await }
        };
        self.screens.broadcast(show).await;
    }
}

struct Screen;

#[distributed_actor]
impl Screen {
    #[distributed]
    fn show(&self, line: String) {
        println!("{line}");
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["open", address] => open(address).await,
        ["join", address, name] => join(address, name).await,
        _ => play().await,
    }
}

async fn open(address: &str) -> Result<(), Box<dyn Error>> {
    let node = Node::builder().listen(address).start().await?;
    node.register("room", &node.spawn(Room::default()))?;
    println!("{}", node.address());
    node.all_actors_ended().await; // until Ctrl+C
    Ok(())
}

async fn join(address: &str, name: &str) -> Result<(), Box<dyn Error>> {
    let node = Node::builder().start().await?;
    let room: ActorRef<Room> = node.lookup(address, "room").await?;
    let screen = node.spawn(Screen);
    room.join(name.into(), screen.clone()).await?;
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        room.say(name.into(), line).await?;
    }
    Ok(())
}

/// Starts a room and two clients, types what they say, and prints what Ada sees.
async fn play() -> Result<(), Box<dyn Error>> {
    let mut room = start(&["open", "tcp://127.0.0.1:0"])?;
    let address = output(&mut room)?.next_line().await?.ok_or("the room did not open")?;
    let mut ada = start(&["join", &address, "Ada"])?;
    let mut screen = output(&mut ada)?;
    println!("{}", screen.next_line().await?.ok_or("Ada has left")?);
    let mut bob = start(&["join", &address, "Bob"])?;
    println!("{}", screen.next_line().await?.ok_or("Ada has left")?);
    for (client, text) in [(&mut ada, "Hello, Bob!\n"), (&mut bob, "Hello, Ada!\n")] {
        client.stdin.as_mut().ok_or("the input is piped")?.write_all(text.as_bytes()).await?;
        println!("{}", screen.next_line().await?.ok_or("Ada has left")?);
    }
    Ok(())
}

fn start(arguments: &[&str]) -> Result<Child, Box<dyn Error>> {
    let mut program = Command::new(std::env::current_exe()?);
    Ok(program.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?)
}

fn output(process: &mut Child) -> Result<Lines<BufReader<ChildStdout>>, Box<dyn Error>> {
    Ok(BufReader::new(process.stdout.take().ok_or("the output is piped")?).lines())
}
