#![allow(unused)]

use distributed_actor::distributed_actor;

struct Account {
    cents: u64,
}

#[distributed_actor]
impl Account {
    #[distributed]
    fn balance(&self) -> u64 {
        self.cents
    }
}

#[distributed_actor]
impl Account {
    #[distributed]
    fn deposit(&mut self, cents: u64) {
        self.cents += cents;
    }
}

// what follows from it is not reported
async fn calls(node: distributed_actor::Node) {
    let account = node.spawn(Account { cents: 0 });
    account.deposit(1).await.unwrap();
    assert_eq!(account.balance().await.unwrap(), 1);
}

fn main() {}
