#![allow(unused)]

use std::path::Path;

use distributed_actor::distributed_actor;

#[derive(serde::Serialize, serde::Deserialize)]
struct Ticket;

struct Greeter;

#[distributed_actor]
impl Greeter {
    #[distributed]
    fn not_clone(&mut self, ticket: &Ticket) {}

    #[distributed]
    fn slice_of_not_clone(&mut self, tickets: Option<&[Ticket]>) {}

    #[distributed]
    fn nested(&mut self, name: u8, list: Option<&[&'static str]>, path: &Path) {}

    #[distributed]
    fn exclusive(&mut self, list: &mut Vec<u8>) {}

    #[distributed]
    fn unknown(&mut self, name: std::str::Chars<'_>) {}
}

fn main() {}
