//! Tests what a program does during a network partition, without a network.
//!
//!     cargo run --example partition
//!
//! A client deposits money into an account on another node, while the network fails. It repeats a call that may not
//! have run. Each deposit has a number, so the account counts it only once. The simulated clock makes the wait for the
//! timeout take no time. In your own crate, write this as a test with `#[tokio::test(start_paused = true)]`.

use std::{collections::BTreeSet, error::Error, time::Duration};

use actor_testkit::Network;
use distributed_actor::{ActorRef, CallError, Outcome, distributed_actor};

#[derive(Default)]
struct Account {
    cents: u64,
    /// The numbers of the deposits that have arrived.
    deposits: BTreeSet<u64>,
}

#[distributed_actor]
impl Account {
    /// Can be called again with the same number, and then changes nothing.
    #[distributed]
    fn deposit(&mut self, number: u64, cents: u64) -> u64 {
        if self.deposits.insert(number) {
            self.cents += cents;
        }
        self.cents
    }
}

/// Calls until the deposit has arrived.
async fn deposit(account: &ActorRef<Account>, number: u64, cents: u64) -> Result<u64, CallError> {
    loop {
        match account.deposit(number, cents).timeout(Duration::from_secs(1)).await {
            Err(CallError::System(error)) if error.outcome() != Outcome::Executed => {
                println!("calling again, because the outcome is {:?}", error.outcome());
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            result => return result,
        }
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result<(), Box<dyn Error>> {
    let network = Network::seeded(7);
    let [bank, client] = network.nodes().await;
    let account = bank.spawn(Account::default());
    let remote: ActorRef<Account> = client.resolve(account.id())?;
    println!("balance: {}", deposit(&remote, 1, 100).await?);

    // The deposit arrives, but its reply does not.
    let reply = network.hold_next_reply(&bank, &client);
    let (balance, ()) = tokio::join!(deposit(&remote, 2, 100), async {
        tokio::time::sleep(Duration::from_millis(1500)).await;
        reply.release();
    });
    println!("balance: {}", balance?);

    // Nothing arrives for two seconds.
    network.partition(&bank, &client);
    let (balance, ()) = tokio::join!(deposit(&remote, 3, 100), async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        network.heal();
    });
    println!("balance: {}", balance?);
    Ok(())
}
