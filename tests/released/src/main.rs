//! Runs one role of the program. Roles that serve print their address, and end with their input.

use std::{env, error::Error};

use distributed_actor::Node;
use released::{
    cluster, directory, guests, handover, histories, kinds, ledgers, library, lobby, market, placement, results, rooms,
    services, shop, store, stored, users, wire, workshop,
};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", address, security] => {
            let node = wire::serve(address, security).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit", address, security] => wire::visit(address, security).await,
        ["serve-by-default"] => {
            let node = wire::serve_by_default().await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-by-default", address] => wire::visit_by_default(address).await,
        ["visit-as-guest", address] => wire::visit_as_guest(address).await,
        ["member", store, ref contacts @ ..] => {
            let node = cluster::member(store::open(store).await, contacts).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["load", name, ref contacts @ ..] => {
            let load = cluster::Load::start(name, contacts).await;
            let mut lines = BufReader::new(stdin()).lines();
            println!("started");
            while let Some(members) = lines.next_line().await? {
                load.next_round(members.parse()?).await;
                println!("goes on");
            }
            load.check().await;
        }
        ["gateway"] => {
            let (node, address) = shop::gateway().await;
            serve_until_input_ends(&node, &address.to_string()).await?;
        }
        ["write", store, large] => {
            let _node = stored::write(store::open(store).await, large.parse()?).await;
            // As after a crash, the entities keep their owner.
            std::process::exit(0);
        }
        ["write-rooms", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || rooms::stored::write_ahead(&address)).await?;
            let _nodes = rooms::stored::write(store::open(store).await).await;
            std::process::exit(0);
        }
        ["write-ledgers", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || ledgers::write_ahead(&address)).await?;
            let _node = ledgers::write(store::open(store).await).await;
            std::process::exit(0);
        }
        ["host-rooms"] => {
            let node = rooms::remote::host().await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-rooms", address] => rooms::remote::visit(address).await,
        ["gateway-of-rooms", address] => {
            let (node, address) = rooms::remote::gateway(address).await;
            serve_until_input_ends(&node, &address.to_string()).await?;
        }
        ["write-results", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || results::write_ahead(&address)).await?;
        }
        ["serve-services", address, name] => {
            let node = services::serve(address, name).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-services", address] => {
            let visitor = services::visitor::Visitor::start(address).await;
            let mut names = BufReader::new(stdin()).lines();
            while let Some(name) = names.next_line().await? {
                visitor.visit(&name).await;
                println!("served");
            }
        }
        ["send-samples", address] => services::samples::send(address).await,
        ["write-guests", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || guests::stored::write_ahead(&address)).await?;
        }
        ["serve-guests"] => {
            let (node, addresses) = guests::serve().await;
            serve_until_input_ends(&node, &addresses).await?;
        }
        ["visit-guests", listener, lines, site] => guests::visitor::visit(listener, lines, site).await,
        ["serve-numbers", address, file] => {
            let node = handover::serve(address, file).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["send-numbers", first, second] => {
            handover::send([first, second], BufReader::new(stdin()).lines().next_line()).await;
        }
        ["write-users", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || users::stored::write_ahead(&address)).await?;
        }
        ["serve-users"] => {
            let (node, addresses) = users::serve().await;
            serve_until_input_ends(&node, &addresses).await?;
        }
        ["visit-users", lines, site, successor] => users::visitor::visit(lines, site, successor).await,
        ["serve-workshop"] => {
            let (node, _tree) = workshop::serve().await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-workshop", address] => workshop::visit(address).await,
        ["write-market", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || market::stored::write_ahead(&address)).await?;
            market::stored::write(store::open(store).await).await;
        }
        ["serve-market", name] => {
            let node = market::serve(name).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-market", first, second] => market::visitor::visit([first, second]).await,
        ["serve-lobby"] => {
            let (node, address) = lobby::serve().await;
            serve_until_input_ends(&node, &address).await?;
        }
        ["visit-lobby", address] => lobby::visit(address).await,
        ["write-directory", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || directory::write_ahead(&address)).await?;
        }
        ["write-kinds", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || kinds::write_ahead(&address)).await?;
            let _node = kinds::write(store::open(store).await).await;
            std::process::exit(0);
        }
        ["host-kinds", store, ref contacts @ ..] => {
            let node = kinds::host(store::open(store).await, contacts).await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-kinds", name, ref contacts @ ..] => {
            let mut visitor = kinds::Visitor::start(name, contacts).await;
            let mut lines = BufReader::new(stdin()).lines();
            println!("started");
            while let Some(members) = lines.next_line().await? {
                visitor.next_round(members.parse()?).await;
                println!("goes on");
            }
            visitor.node().shutdown().await;
        }
        ["write-library", store] => {
            let address = store.to_owned();
            tokio::task::spawn_blocking(move || library::write_ahead(&address)).await?;
            library::write(store::open(store).await).await;
        }
        ["serve-library"] => {
            let node = library::serve().await;
            serve_until_input_ends(&node, node.address().as_str()).await?;
        }
        ["visit-library", address] => library::visit(address).await,
        ["host-form", store, form] => {
            let host = histories::FORMS[form.parse::<usize>()?].start(store::open(store).await).await?;
            println!("started");
            let mut lines = BufReader::new(stdin()).lines();
            while let Some(line) = lines.next_line().await? {
                println!("{}", host.exchange(line).await);
            }
            host.node.shutdown().await;
        }
        ["placement"] => print!("{}", placement::table().await),
        _ => return Err(format!("unknown role {arguments:?}").into()),
    }
    Ok(())
}

async fn serve_until_input_ends(node: &Node, address: &str) -> Result<(), Box<dyn Error>> {
    println!("{address}");
    tokio::io::copy(&mut stdin(), &mut tokio::io::sink()).await?;
    node.shutdown().await;
    Ok(())
}
