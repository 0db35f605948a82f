#![allow(unused)]

use distributed_actor::distributed_actor;

struct Greeter(String);

#[distributed_actor]
impl Greeter {
    #[distributed]
    fn text(&self) -> &str {
        &self.0
    }

    #[distributed]
    fn nested(&self) -> Result<Vec<&str>, u8> {
        Ok(vec!["a"])
    }
}

fn main() {}
