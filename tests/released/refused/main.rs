//! A node that is too old for today's nodes. `.ci/released` builds it only against 0.1.6.

use std::{env, error::Error};

use distributed_actor::Node;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve"] => {
            let node = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
            println!("{}", node.address());
            tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await?;
        }
        ["dial", address] => match Node::builder().start().await?.connect(address).await {
            Ok(_) => println!("connected"),
            Err(error) => println!("{error}"),
        },
        _ => return Err(format!("unknown role {arguments:?}").into()),
    }
    Ok(())
}
