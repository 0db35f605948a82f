//! Stores that fail, and states that cannot be read.

use std::{
    assert_matches,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};

use distributed_actor::{
    CallError, MemoryStore, Node, NodeId, Outcome, SystemError, distributed_actor,
    entities::{Change, Claim, Claimed, Entities, EntityId, Epoch, Saved, StateStore, StoreError},
    system::BoxFuture,
};
use serde::{Deserialize, Serialize};

use crate::bank::{Account, anna, node};

/// A store in memory that fails on request.
#[derive(Clone)]
pub(crate) struct Troubled {
    store: MemoryStore,
    trouble: Arc<Mutex<Trouble>>,
    saves: Arc<AtomicU64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trouble {
    None,
    /// Changes are not written.
    Fails,
    /// Changes are written, and the answer is lost.
    FailsAfterwards,
    /// Changes are written after this time.
    Slow(Duration),
}

impl Troubled {
    pub(crate) fn new() -> Self {
        Self { store: MemoryStore::new(), trouble: Arc::new(Mutex::new(Trouble::None)), saves: Arc::default() }
    }

    pub(crate) fn set(&self, trouble: Trouble) {
        *self.trouble.lock().unwrap() = trouble;
    }

    pub(crate) fn saves(&self) -> u64 {
        self.saves.load(Ordering::Relaxed)
    }
}

impl StateStore for Troubled {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        self.store.claim(owner, claims)
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.saves.fetch_add(changes.len() as u64, Ordering::Relaxed);
        let store = self.store.clone();
        let trouble = *self.trouble.lock().unwrap();
        // Like a request that was sent, this goes on if its sender gives up.
        let saving = tokio::spawn(async move {
            match trouble {
                Trouble::None => store.save(changes).await,
                Trouble::Fails => Err(StoreError::new("the disk is full")),
                Trouble::FailsAfterwards => {
                    store.save(changes).await?;
                    Err(StoreError::new("the connection was lost"))
                }
                Trouble::Slow(time) => {
                    tokio::time::sleep(time).await;
                    store.save(changes).await
                }
            }
        });
        Box::pin(async move { saving.await.map_err(StoreError::new)? })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.release(held)
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.store.due(now, limit)
    }
}

#[tokio::test(start_paused = true)]
async fn a_reply_leaves_when_its_change_is_durable_and_reads_wait_for_earlier_changes() {
    let store = Troubled::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    anna.deposit(1).await.unwrap();
    store.set(Trouble::Slow(Duration::from_secs(2)));
    let begun = tokio::time::Instant::now();
    let after = |time| assert_eq!(begun.elapsed().as_secs(), time);
    let (deposited, read) = tokio::join!(
        async {
            let reply = anna.deposit(1).await;
            after(2);
            reply
        },
        async {
            let reply = anna.balance().await;
            after(2);
            reply
        }
    );
    assert_eq!((deposited, read), (Ok(2), Ok(2)));
    assert_eq!(anna.balance().await, Ok(2));
    after(2);
}

#[tokio::test(start_paused = true)]
async fn changes_that_arrive_during_a_commit_share_the_next_one() {
    let store = Troubled::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    anna.deposit(1).await.unwrap();
    store.set(Trouble::Slow(Duration::from_secs(1)));
    let begun = tokio::time::Instant::now();
    let replies = futures::future::join_all((0..100).map(|_| anna.deposit(1))).await;
    assert_eq!(replies.into_iter().map(Result::unwrap).max(), Some(101));
    assert!(begun.elapsed() <= Duration::from_secs(2), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_change_that_was_not_saved_is_reported_and_forgotten() {
    let store = Troubled::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    anna.deposit(5).await.unwrap();
    store.set(Trouble::Fails);
    let error = anna.deposit(1).await.unwrap_err();
    let CallError::System(error @ SystemError::Storage { .. }) = error else { panic!("{error:?}") };
    assert_eq!(error.outcome(), Outcome::Unknown);
    assert!(error.to_string().contains("Account/anna: the disk is full"), "{error}");
    store.set(Trouble::None);
    assert_eq!(anna.balance().await, Ok(5));
    assert_eq!(anna.deposit(1).await, Ok(6));
}

#[tokio::test(start_paused = true)]
async fn a_change_whose_outcome_is_unknown_is_read_again() {
    let store = Troubled::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    anna.deposit(5).await.unwrap();
    store.set(Trouble::FailsAfterwards);
    assert!(anna.deposit(1).await.is_err());
    store.set(Trouble::None);
    assert_eq!(anna.balance().await, Ok(6));
}

#[tokio::test(start_paused = true)]
async fn a_change_that_arrives_late_at_the_store_cannot_overwrite_newer_ones() {
    let store = Troubled::new();
    let node = node(Entities::new(store.clone()).store_timeout(Duration::from_secs(1))).await;
    let anna = anna(&node);
    anna.deposit(5).await.unwrap();
    store.set(Trouble::Slow(Duration::from_mins(1)));
    let error = anna.deposit(100).await.unwrap_err();
    assert_matches!(error, CallError::System(error) if error.outcome() == Outcome::Unknown);
    store.set(Trouble::None);
    assert_eq!(anna.deposit(1).await, Ok(6));
    tokio::time::sleep(Duration::from_secs(100)).await;
    drop(anna.stop());
    assert_eq!(anna.balance().await, Ok(6));
}

#[derive(Default, Serialize, Deserialize)]
struct Dollars {
    dollars: u64,
}

#[distributed_actor(name = "Account")]
impl Dollars {
    #[distributed]
    fn set(&mut self, dollars: u64) {
        self.dollars = dollars;
    }
}

/// Another version of the account.
#[derive(Default, Serialize, Deserialize)]
struct Savings {
    #[serde(default)]
    interest: u64,
    cents: u64,
}

#[distributed_actor(name = "Account")]
impl Savings {
    #[distributed]
    fn credit(&mut self, interest: u64) -> u64 {
        self.interest += interest;
        self.cents + self.interest
    }
}

#[tokio::test(start_paused = true)]
async fn a_field_with_a_default_may_be_added_to_a_state_or_removed() {
    let store = MemoryStore::new();
    let old = node(store.clone()).await;
    assert_eq!(anna(&old).deposit(5).await, Ok(5));
    old.shutdown().await;
    let new = distributed_actor::Node::builder().entities::<Savings>("Account", store.clone()).start().await.unwrap();
    assert_eq!(new.entity::<Savings>("anna").credit(2).await, Ok(7));
    new.shutdown().await;
    assert_eq!(anna(&node(store).await).balance().await, Ok(5));
}

#[tokio::test(start_paused = true)]
async fn a_state_that_cannot_be_read_is_kept_and_the_error_names_its_version() {
    let store = MemoryStore::new();
    let old = distributed_actor::Node::builder().entities::<Dollars>("Account", store.clone()).start().await.unwrap();
    old.entity::<Dollars>("anna").set(5).await.unwrap();
    old.shutdown().await;

    // The field has another name, and is given up without a new version.
    let careless = node(Entities::new(store.clone()).remove_field("dollars")).await;
    for _ in 0..2 {
        let error = anna(&careless).deposit(1).await.unwrap_err();
        let CallError::System(error) = error;
        assert_eq!(error.outcome(), Outcome::NotExecuted);
        assert!(error.to_string().contains("version 1") && error.to_string().contains("cents"), "{error}");
    }
    // No migration from version 1.
    let forgetful = node(Entities::new(store.clone()).version(2)).await;
    let error = anna(&forgetful).balance().await.unwrap_err().to_string();
    assert!(error.contains("has version 1") && error.contains("reads version 2"), "{error}");

    // Back to the old program, which the migration then has to follow.
    let old = distributed_actor::Node::builder().entities::<Dollars>("Account", store.clone()).start().await.unwrap();
    old.shutdown().await;
    let migrating =
        Entities::new(store.clone()).version(2).migrate(1, |old: Dollars| Account { cents: old.dollars * 100 });
    let migrating = node(migrating).await;
    assert_eq!(anna(&migrating).deposit(1).await, Ok(501));
    migrating.shutdown().await;
    assert_eq!(anna(&node(Entities::new(store).version(2)).await).balance().await, Ok(501));
}

#[tokio::test(start_paused = true)]
async fn a_change_that_was_written_succeeds_although_a_later_state_cannot_be_encoded() {
    /// serde cannot write a time before 1970.
    #[derive(Default, Serialize, Deserialize)]
    struct Diary(Vec<SystemTime>);

    #[distributed_actor]
    impl Diary {
        #[distributed]
        fn add(&mut self, seconds_before_1970: u64) -> usize {
            self.0.push(SystemTime::UNIX_EPOCH - Duration::from_secs(seconds_before_1970));
            self.0.len()
        }
    }

    let store = Troubled::new();
    store.set(Trouble::Slow(Duration::from_secs(1)));
    let node = Node::builder().entities::<Diary>("Diary", store).start().await.unwrap();
    let diary = node.entity::<Diary>("anna");
    let (written, refused) = tokio::join!(diary.add(0), async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        diary.add(1).await
    });
    assert_eq!(diary.add(0).await, Ok(2));
    assert_eq!(written, Ok(1));
    assert_matches!(refused, Err(CallError::System(error)) if error.outcome() == Outcome::NotExecuted);
}

#[tokio::test(start_paused = true)]
async fn an_entity_is_loaded_while_others_keep_several_batches_of_changes_queued() {
    let store = Troubled::new();
    let node = node(store.clone()).await;
    let busy: Vec<_> = (0..9000).map(|key| node.entity::<Account>(key.to_string())).collect();
    futures::future::try_join_all(busy.iter().map(|account| account.balance())).await.unwrap();
    store.set(Trouble::Slow(Duration::from_secs(1)));
    for account in busy {
        tokio::spawn(async move { while account.deposit(1).await.is_ok() {} });
    }
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert_eq!(anna(&node).balance().await, Ok(0));
}
