//! No timeout that a client chooses leaves a transfer half done.

use std::time::Duration;

use actor_testkit::{LoopbackSystem, Network, seeds};
use distributed_actor::{ActorRef, Bytes, CallError, MemoryStore, Node, Outcome, SystemError, distributed_actor};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{MS, SECOND};
use crate::other_process::{Other, serve_with};

fn outcome(result: Result<(), CallError>) -> Option<Outcome> {
    result.err().map(|error| SystemError::from(error).outcome())
}

macro_rules! bank {
    ($account:ident, $bank:ident, $system:ty) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        struct $account {
            balance: i64,
        }

        #[distributed_actor(system = $system)]
        impl $account {
            #[distributed]
            async fn add(&mut self, cents: i64, time: Duration) {
                if !time.is_zero() {
                    sleep(time).await;
                }
                self.balance += cents;
            }

            #[distributed]
            fn add_with_receipt(&mut self, cents: i64, _receipt: Bytes) {
                self.balance += cents;
            }

            #[distributed]
            fn balance(&self) -> i64 {
                self.balance
            }
        }

        #[derive(Clone)]
        struct $bank {
            from: ActorRef<$account>,
            to: ActorRef<$account>,
        }

        #[distributed_actor(system = $system)]
        impl $bank {
            /// Has no way to undo the withdrawal.
            #[distributed]
            async fn transfer(&self, time: Duration) -> Result<(), CallError> {
                self.from.add(-1, time).await?;
                self.to.add(1, time).await
            }

            #[distributed]
            async fn transfer_with_receipt(&self, time: Duration) -> Result<(), CallError> {
                self.from.add(-1, time).await?;
                self.to.add_with_receipt(1, vec![7; 200_000].into()).await
            }

            #[distributed]
            async fn transfer_or_refund(&self, time: Duration) -> Result<(), CallError> {
                self.from.add(-1, time).await?;
                if outcome(self.to.add(1, time).await) == Some(Outcome::NotExecuted) {
                    self.from.add(1, time).await?;
                }
                Ok(())
            }
        }
    };
}

bank!(Account, Bank, Node);
bank!(Purse, Teller, LoopbackSystem);

/// Returns a bank whose two accounts it reaches in the way with this number, and the nodes.
async fn open_bank(network: &Network, way: u64) -> (ActorRef<Bank>, Bank, [Node; 3]) {
    let home = network.node_with(|node| node.entities::<Account>("Account", MemoryStore::new())).await;
    let [other, client] = network.nodes().await;
    let mut accounts = Vec::new();
    for name in ["from", "to"] {
        let there = || other.register(name, &other.spawn(Account::default())).unwrap();
        let account = match way % 6 {
            0 => home.spawn(Account::default()),
            1 => home.spawn_pool(1, Account::default),
            2 => home.entity(name),
            3 => {
                there();
                home.lookup(other.address(), name).await.unwrap()
            }
            4 => {
                there();
                home.service(other.address(), name).unwrap()
            }
            _ => {
                there();
                home.replicas([other.address()], name).unwrap()
            }
        };
        assert_eq!(account.balance().await, Ok(0));
        accounts.push(account);
    }
    let bank = Bank { from: accounts.remove(0), to: accounts.remove(0) };
    home.register("bank", &home.spawn_cloned(bank.clone())).unwrap();
    (client.lookup(home.address(), "bank").await.unwrap(), bank, [home, other, client])
}

#[tokio::test(start_paused = true)]
async fn no_timeout_leaves_a_transfer_between_idle_accounts_half_done() {
    for seed in seeds(12) {
        let network = Network::seeded(seed);
        network.latency(MS * (1 + seed as u32 % 4));
        let (reference, bank, _nodes) = open_bank(&network, seed).await;
        for timeout in 1..=70 {
            let _ = reference.transfer(20 * MS).timeout(timeout * MS).await;
            sleep(SECOND).await;
            let balances = (bank.from.balance().await.unwrap(), bank.to.balance().await.unwrap());
            assert_eq!(balances, (-i64::from(timeout), i64::from(timeout)), "seed {seed}");
        }
    }
}

/// Passes a deposit on, after a check that takes time.
struct Clearing(ActorRef<Account>);

#[distributed_actor]
impl Clearing {
    #[distributed]
    async fn deposit(&self) -> Result<(), CallError> {
        sleep(10 * MS).await;
        self.0.add(1, MS).await
    }

    #[distributed]
    async fn transfer(&self, through: ActorRef<Clearing>) -> Result<(), CallError> {
        self.0.add(-1, 20 * MS).await?;
        let _ = through.deposit().await;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn no_timeout_splits_a_transfer_whose_deposit_passes_one_more_service() {
    let network = Network::seeded(1);
    network.latency(MS);
    let [home, other] = network.nodes().await;
    for place in [&home, &other] {
        let [from, to] = [(); 2].map(|()| home.spawn(Account::default()));
        let clearing = place.spawn(Clearing(place.resolve(to.id()).unwrap()));
        let bank = home.spawn(Clearing(from.clone()));
        for timeout in 1..=60 {
            let _ = bank.transfer(home.resolve(clearing.id()).unwrap()).timeout(timeout * MS).await;
            sleep(SECOND).await;
            assert_eq!((from.balance().await, to.balance().await), (Ok(-i64::from(timeout)), Ok(timeout.into())));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_deposit_that_is_on_its_way_at_the_deadline_arrives() {
    let network = Network::seeded(1);
    network.latency(2 * MS);
    let (reference, bank, _nodes) = open_bank(&network, 3).await;
    for timeout in 20..=45 {
        let _ = reference.transfer_with_receipt(20 * MS).timeout(timeout * MS).await;
        sleep(SECOND).await;
        assert_eq!(bank.from.balance().await.unwrap() + bank.to.balance().await.unwrap(), 0, "{timeout} ms");
    }
    assert_eq!(bank.to.balance().await, Ok(26));
}

#[tokio::test(start_paused = true)]
async fn a_deposit_to_a_busy_account_has_not_run_at_the_deadline_so_the_transfer_is_undone() {
    for seed in seeds(12) {
        let network = Network::seeded(seed);
        network.latency(MS);
        let (reference, bank, _nodes) = open_bank(&network, seed).await;
        for timeout in [30, 45, 200, 3000] {
            // It is busy for longer than the deposit's own timeout.
            bank.to.add(0, 15 * SECOND).send().unwrap();
            let _ = reference.transfer_or_refund(20 * MS).timeout(timeout * MS).await;
            sleep(100 * MS).await;
            assert_eq!(bank.from.balance().await, Ok(0), "seed {seed}, {timeout} ms");
            sleep(20 * SECOND).await;
            assert_eq!(bank.to.balance().await, Ok(0), "seed {seed}, {timeout} ms");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_timeout_leaves_a_transfer_half_done_on_another_actor_system() {
    let system = LoopbackSystem::new();
    let purses = [(); 2].map(|()| system.spawn(Purse::default()));
    let [from, to] = [&purses[0], &purses[1]].map(|purse| ActorRef::<Purse>::remote(&system, *purse.id()));
    let near = system.spawn(Teller { from: from.clone(), to: to.clone() });
    let teller = ActorRef::<Teller>::remote(&system, *near.id());
    for timeout in 1..=50 {
        let _ = teller.transfer(20 * MS).timeout(timeout * MS).await;
        sleep(SECOND).await;
        assert_eq!((from.balance().await, to.balance().await), (Ok(-i64::from(timeout)), Ok(timeout.into())));
    }
    to.add(0, 15 * SECOND).cast().await.unwrap();
    let _ = teller.transfer_or_refund(20 * MS).timeout(50 * MS).await;
    sleep(20 * SECOND).await;
    assert_eq!((from.balance().await, to.balance().await), (Ok(-50), Ok(50)));
}

/// Serves the accounts of the next test, which starts it. Does nothing otherwise.
#[test]
fn the_accounts() {
    serve_with(
        |node| node,
        |node| {
            for name in ["from", "to"] {
                node.register(name, &node.spawn(Account::default())).unwrap();
            }
        },
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_timeout_leaves_a_transfer_half_done_between_real_processes() {
    let other = Other::start_test("finishing::transfers::the_accounts", "tcp://127.0.0.1:0", &[]);
    let node = Node::builder().start().await.unwrap();
    let from: ActorRef<Account> = node.lookup(&other.address, "from").await.unwrap();
    let to: ActorRef<Account> = node.lookup(&other.address, "to").await.unwrap();
    let bank = node.spawn(Bank { from: from.clone(), to: to.clone() });
    let mut timed_out = 0;
    for micros in (20..4000).step_by(13) {
        let time = if micros % 2 == 0 { MS } else { Duration::ZERO };
        timed_out += u32::from(bank.transfer(time).timeout(Duration::from_micros(micros)).await.is_err());
        // The bank takes this call when the transfer has ended.
        bank.when_local(|_| ()).await.unwrap();
        assert_eq!(from.balance().await.unwrap() + to.balance().await.unwrap(), 0, "{micros} us");
    }
    assert!(timed_out > 0 && to.balance().await.unwrap() > 0);
}

/// Makes calls after its deadline.
struct Latecomer(ActorRef<Account>, ActorRef<Reader>, Vec<(Duration, Option<Outcome>)>);

struct Reader;

#[distributed_actor]
impl Reader {
    #[distributed(idempotent)]
    async fn read(&self) {
        sleep(5 * SECOND).await;
    }

    fn is_never(&self) -> bool {
        false
    }

    #[distributed(when = is_never)]
    fn wait(&self) {}
}

#[distributed_actor]
impl Latecomer {
    #[distributed]
    async fn act(&mut self, steps: Vec<String>) {
        let start = Instant::now();
        for step in steps {
            let result = match &*step {
                "add" => self.0.add(1, MS).await,
                "send" => self.0.add(1, MS).send().map_err(CallError::System),
                "hang" => self.0.add(1, 20 * SECOND).await,
                "look" => self.0.balance().await.map(drop),
                "read" => self.1.read().await,
                "wait" => self.1.wait().await,
                seconds => {
                    sleep(seconds.parse::<u32>().unwrap() * SECOND).await;
                    continue;
                }
            };
            self.2.push((start.elapsed(), outcome(result)));
        }
    }

    #[distributed]
    fn take(&mut self) -> Vec<(u64, Option<Outcome>)> {
        self.2.drain(..).map(|(at, outcome)| (at.as_secs_f64().round() as u64, outcome)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_makes_calls_after_its_deadline_only_to_finish_its_work() {
    const REFUSED: Option<Outcome> = Some(Outcome::NotExecuted);
    const UNKNOWN: Option<Outcome> = Some(Outcome::Unknown);
    let [node, other] = Network::seeded(1).nodes().await;
    for home in [&node, &other] {
        let kept = (home.spawn(Account::default()), home.spawn(Reader));
        let late =
            node.spawn(Latecomer(node.resolve(kept.0.id()).unwrap(), node.resolve(kept.1.id()).unwrap(), vec![]));
        let cases: [(&str, &[_]); 9] = [
            ("send 2 add", &[(0, None), (2, None)]),
            ("2 add add", &[(2, REFUSED), (2, REFUSED)]),
            ("add 2 add", &[(0, None), (2, None)]),
            ("look 2 add", &[(0, None), (2, None)]),
            // By now, this `fn` has proved short.
            ("look 2 add", &[(0, None), (2, None)]),
            ("add 30 add 2 add", &[(0, None), (30, None), (32, REFUSED)]),
            ("hang", &[(10, UNKNOWN)]),
            ("read 1 read", &[(1, UNKNOWN), (10, None)]),
            ("wait 1 add", &[(1, REFUSED), (2, REFUSED)]),
        ];
        for (steps, expected) in cases {
            let _ = late.act(steps.split(' ').map(String::from).collect()).timeout(SECOND).await;
            sleep(60 * SECOND).await;
            assert_eq!(late.take().await.unwrap(), expected, "{steps}, local: {}", home.id() == node.id());
        }
    }
}
