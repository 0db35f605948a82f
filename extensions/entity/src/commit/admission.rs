//! Compares this program with those that the store has recorded for its type, and records it.
//!
//! No entity is loaded before the comparison. A store that can be read but not written, as on a full disk, admits the program
//! without the record. That is then tried again before each change.

use std::sync::{
    Mutex,
    atomic::{AtomicU64, Ordering},
};

use actor_core::{ActorSystem, OneLine};
use actor_wire::lock;
use tokio::time::{Instant, sleep};

use crate::{
    Change, Claim, Claimed, EntityId, Saved, StoreError,
    commit::committer::{Committer, one_each},
    host::programs::{Program, Programs},
};

/// Decides whether this program may use the states of one type.
pub(crate) struct Admission {
    kind: &'static str,
    row: EntityId,
    program: Program,
    verdict: Mutex<Verdict>,
    /// The names that other programs have stored, as the latest attempt has found them.
    foreign_names: Mutex<Vec<Box<str>>>,
    /// Held during an attempt. The tasks that wait for it share that attempt's result.
    turn: tokio::sync::Mutex<()>,
    /// The number of attempts that have ended.
    attempts: AtomicU64,
}

#[derive(Clone)]
enum Verdict {
    /// The program is not recorded, and may load no entity yet. Has the store's error, if the latest attempt has failed.
    Open(Option<StoreError>),
    /// The program may follow the earlier ones, but the store has not taken its record.
    Unrecorded,
    Recorded,
    Refused(Box<str>),
}

/// What an attempt does with a program that may follow the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Compare,
    Record,
}

impl Admission {
    pub(crate) fn new(kind: &'static str, program: Program) -> Self {
        let verdict =
            program.check_versions().map_or_else(|why| Verdict::Refused(why.into()), |()| Verdict::Open(None));
        Self {
            kind,
            row: Programs::id_for(kind),
            program,
            verdict: Mutex::new(verdict),
            foreign_names: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
            attempts: AtomicU64::new(0),
        }
    }

    /// Returns why the program must not use the states, if that is known.
    pub(crate) fn refusal(&self) -> Option<Box<str>> {
        if let Verdict::Refused(why) = self.verdict() { Some(why) } else { None }
    }

    /// Returns the names of the fields that other programs have stored, and this one does not have.
    pub(crate) fn foreign_names(&self) -> Vec<Box<str>> {
        lock(&self.foreign_names).clone()
    }

    /// Returns the store's error if that has failed the latest attempt, and the program has not been compared.
    pub(crate) fn outage(&self) -> Option<StoreError> {
        if let Verdict::Open(error) = self.verdict() { error } else { None }
    }

    /// Compares the program, and records nothing. A node does that for all its types first, so that it records none if one is
    /// refused.
    pub(crate) async fn compare<S: ActorSystem>(&self, committer: &Committer<S>) {
        self.attempt(committer, Purpose::Compare).await;
    }

    /// Compares and records the program, unless it has been admitted.
    pub(crate) async fn admit<S: ActorSystem>(&self, committer: &Committer<S>) -> Result<(), StoreError> {
        if matches!(self.verdict(), Verdict::Unrecorded) { Ok(()) } else { self.record(committer).await }
    }

    /// Compares and records the program, unless it has been recorded. Succeeds if the program is admitted.
    pub(crate) async fn record<S: ActorSystem>(&self, committer: &Committer<S>) -> Result<(), StoreError> {
        if matches!(self.verdict(), Verdict::Open(_) | Verdict::Unrecorded) {
            // Boxed, because each load has this future.
            Box::pin(self.attempt(committer, Purpose::Record)).await;
        }
        match self.verdict() {
            Verdict::Recorded | Verdict::Unrecorded => Ok(()),
            Verdict::Refused(why) => Err(StoreError::new(why)),
            Verdict::Open(error) => Err(error.unwrap_or_else(|| StoreError::new("its type has not been compared yet"))),
        }
    }

    async fn attempt<S: ActorSystem>(&self, committer: &Committer<S>, purpose: Purpose) {
        let ended = self.attempts.load(Ordering::Acquire);
        let _turn = self.turn.lock().await;
        let before = self.verdict();
        if self.attempts.load(Ordering::Acquire) != ended || matches!(before, Verdict::Recorded | Verdict::Refused(_)) {
            return;
        }
        let verdict = match self.visit_row(committer, purpose).await {
            Ok(verdict) => verdict,
            Err(_) if matches!(before, Verdict::Unrecorded) => before,
            Err(error) => Verdict::Open(Some(error)),
        };
        // A refusal by the first comparison is the error of the node's start.
        if let Verdict::Refused(why) = &verdict
            && purpose == Purpose::Record
        {
            tracing::error!(error = %OneLine(why), "this program must not load the entities of {}", self.kind);
        }
        *lock(&self.verdict) = verdict;
        self.attempts.fetch_add(1, Ordering::Release);
    }

    /// Claims the row, compares, and writes it if need be. Begins again if another node has taken the row in between, so that
    /// of two programs which start at once, one is compared with the other.
    async fn visit_row<S: ActorSystem>(
        &self,
        committer: &Committer<S>,
        purpose: Purpose,
    ) -> Result<Verdict, StoreError> {
        let mut first_fenced = None;
        let mut replaces = None;
        loop {
            let asked_at = Instant::now();
            let claim = Claim { id: self.row.clone(), replaces };
            let (epoch, record) = match one_each(committer.claim_now(vec![claim]).await, 1)?.remove(0) {
                Claimed::Won { epoch, record } => (epoch, record),
                Claimed::Held { epoch, .. } if replaces == Some(epoch) => {
                    return Err(StoreError::new(format_args!("the row {} cannot be taken over", self.row)));
                }
                // The owner gets the time of one request to write the row. Then the row is taken, because it may have crashed.
                Claimed::Held { epoch, .. } => {
                    replaces = Some(epoch);
                    sleep(asked_at.elapsed()).await;
                    continue;
                }
            };
            let mut programs = Programs::read(&self.row, record.as_ref());
            *lock(&self.foreign_names) = self.program.foreign_names(&programs);
            let verdict = match self.program.check_follows(&programs) {
                Err(why) => Verdict::Refused(why.into()),
                Ok(()) if !self.program.add_to(&mut programs) => Verdict::Recorded,
                // The row stays claimed until it is written, because a release would remove a new one.
                Ok(()) if purpose == Purpose::Compare => return Ok(Verdict::Open(None)),
                Ok(()) => {
                    let change = Change { id: self.row.clone(), epoch, record: programs.into_record() };
                    match committer.write(vec![(change, Vec::new())], 0).await.as_deref() {
                        Ok([Saved::Written]) => Verdict::Recorded,
                        Ok([Saved::Fenced]) if first_fenced.get_or_insert(asked_at).elapsed() <= committer.timeout => {
                            continue;
                        }
                        Ok(_) => return Err(StoreError::new(format_args!("the row {} was not written", self.row))),
                        Err(_) => return Ok(Verdict::Unrecorded),
                    }
                }
            };
            committer.release_all(vec![(self.row.clone(), epoch)]).await;
            return Ok(verdict);
        }
    }

    fn verdict(&self) -> Verdict {
        lock(&self.verdict).clone()
    }
}
