#![allow(unused)]

struct Account {
    cents: u64,
}

mod reading {
    #[distributed_actor::distributed_actor]
    impl super::Account {
        #[distributed]
        fn balance(&self) -> u64 {
            self.cents
        }
    }
}

mod writing {
    #[distributed_actor::distributed_actor]
    impl super::Account {
        #[distributed]
        fn deposit(&mut self, cents: u64) {
            self.cents += cents;
        }

        #[on_start]
        fn start(&mut self, #[ctx] ctx: &distributed_actor::Context<Self>) {}
    }
}

fn main() {}
