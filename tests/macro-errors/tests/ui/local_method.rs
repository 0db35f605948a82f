use std::{rc::Rc, sync::mpsc::Sender};

use distributed_actor::distributed_actor;

struct Feed;

#[distributed_actor]
impl Feed {
    #[distributed]
    fn subscribe(&mut self, _lines: Sender<String>) {}

    #[local]
    fn share(&mut self, _line: Rc<String>) {}

    #[local]
    async fn load(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        Ok(())
    }

    #[local(name = "feed/clear")]
    fn clear(&mut self) {}
}

fn main() {}
