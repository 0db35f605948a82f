// Runs a server and a client in two processes. `station.rs` includes this file.

use std::{env, error::Error, process::Stdio};

use distributed_actor::{ActorRef, system::spawn};
use tokio::{
    io::AsyncBufReadExt,
    net::{TcpListener, TcpStream},
    process::Command,
};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.as_slice() {
        [] => run_both().await,
        [role] if role == "server" => run_server().await,
        [role, address, id] if role == "client" => run_client(address, id).await,
        _ => Err("expected no arguments, `server`, or `client ADDRESS ID`".into()),
    }
}

async fn run_both() -> Result<(), Box<dyn Error>> {
    let mut server =
        Command::new(env::current_exe()?).arg("server").stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = server.stdout.take().ok_or("the server's output is not piped")?;
    let line = BufReader::new(output).lines().next_line().await?.unwrap_or_default();
    let (address, id) = line.split_once(' ').ok_or("the server ended before it was ready")?;
    run_client(address, id).await
}

/// Spawns a counter, and prints the address and the id by which a client reaches it.
async fn run_server() -> Result<(), Box<dyn Error>> {
    let station = Station::new();
    let counter = spawn(&station, Counter(0));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{} {}", listener.local_addr()?, counter.id());
    loop {
        let (stream, _) = listener.accept().await?;
        let station = station.clone();
        tokio::spawn(async move {
            stream.set_nodelay(true)?;
            station.connect(stream).await
        });
    }
}

async fn run_client(address: &str, id: &str) -> Result<(), Box<dyn Error>> {
    let station = Station::new();
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    station.connect(stream).await?;
    let counter = ActorRef::<Counter>::resolve(&station, id.parse()?)?;
    for n in 1..=3 {
        counter.add(n).cast().await?;
    }
    println!("1 + 2 + 3 + 4 = {}", counter.add(4).await?);
    Ok(())
}
