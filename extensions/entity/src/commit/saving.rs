//! Writes the changes that a committer has collected, and sends or fails the replies that wait for them.

use std::{mem, sync::Arc};

use actor_core::{ActorSystem, HeldReply, Outcome};

use crate::{
    Change, Claim, Claimed, Saved, StoreError,
    commit::{
        batches::{Batch, Batches},
        committer::{Committer, WENT_BACK, one_each},
        queue::{Postponed, Saving},
    },
    host::activation::Activation,
    ledger::open_ledger::Write,
    store::{lock_wait::waiting_at_most, versions::with_versions},
};

const FENCED: &str = "another node has taken the entity over, or the store has gone back to an earlier state of it";

impl<S: ActorSystem> Committer<S> {
    /// Takes the changes and the waiting replies of these activations, writes the changes, and sends the replies.
    pub(super) async fn save_all(self: &Arc<Self>, changed: Vec<Arc<Activation<S>>>, postponed: &mut Postponed<S>) {
        let mut saving = Vec::with_capacity(changed.len());
        let mut unchanged = Vec::new();
        for activation in changed {
            let (write, replies) = activation.take();
            match write {
                Some(Write { record, edits, removed, revision, next_time }) => {
                    let change = Change { id: activation.id.clone(), epoch: activation.epoch(), record };
                    saving.push(Saving {
                        change,
                        edits,
                        removed,
                        revision,
                        next_time,
                        activation,
                        replies,
                        locked_since: None,
                    });
                }
                None => unchanged.push((activation, replies)),
            }
        }
        // These replies wait for no write: the earlier changes of their entities were part of earlier batches.
        let mut unconfirmed = Vec::new();
        for (activation, replies) in unchanged {
            if let Some(replies) = activation.reply_unwritten(replies) {
                unconfirmed.push((activation, replies));
            }
        }
        if let Some(row) = saving.last() {
            self.lock().saved = Arc::downgrade(&row.activation);
        }
        let admitted = if saving.is_empty() { Ok(()) } else { self.admission.record(self).await };
        match admitted {
            Ok(()) => self.write_all(saving, postponed).await,
            Err(error) => self.lose_all(saving, &error, Outcome::NotExecuted),
        }
        self.confirm_all(unconfirmed).await;
    }

    /// Writes changes in as many requests as they need. Those whose rows are locked go to `postponed`.
    pub(super) async fn write_all(self: &Arc<Self>, saving: Vec<Saving<S>>, postponed: &mut Postponed<S>) {
        let mut fenced = None;
        let mut batches = Batches::new(saving, Saving::length, self.timeout);
        while let Some((Batch { rows, was_sent }, given_up)) = batches.take() {
            if let Some(error) = given_up {
                self.lose_all(rows, &error, if was_sent { Outcome::Unknown } else { Outcome::NotExecuted });
                continue;
            }
            let changes = rows.iter().map(|row| (row.change.clone(), row.edits.clone())).collect();
            let removed = rows.iter().map(|row| row.removed).sum();
            let bases: Vec<_> = rows.iter().map(|row| (row.change.id.clone(), row.activation.version())).collect();
            let request = waiting_at_most(self.lock_wait(), self.write(changes, removed));
            let (results, versions) = with_versions(bases, request).await;
            match one_each(results, rows.len()) {
                Ok(results) => {
                    for (row, version) in rows.iter().zip(versions) {
                        row.activation.set_version(version);
                    }
                    let first_fenced = rows.iter().zip(&results).find(|(_, saved)| **saved == Saved::Fenced);
                    fenced = fenced.or(first_fenced.map(|(row, _)| row.activation.clone()));
                    let mut written = self.reply(rows, results, was_sent);
                    // These rows need a new epoch: `renew` says why.
                    written.retain(|row| was_sent || (!row.edits.is_empty() && row.activation.version().is_none()));
                    self.renew(written).await;
                    batches.succeeded();
                }
                Err(error) => {
                    let Some(locked) = error.locked() else {
                        self.lose_all(batches.failed(rows, &error), &error, Outcome::Unknown);
                        continue;
                    };
                    let locked = batches.met_lock(Batch { rows, was_sent }, locked, |row| &row.change.id);
                    if was_sent {
                        self.lose_all(locked, &error, Outcome::Unknown);
                    } else {
                        self.lose_all(postponed.add(locked, self.timeout), &error, Outcome::NotExecuted);
                    }
                }
            }
        }
        // The replies have failed already. This only reports the cause: a new owner, or a store that has gone back.
        if let Some(activation) = fenced
            && waiting_at_most(self.lock_wait(), self.ask_for_owner(&activation)).await == Ok(true)
        {
            self.meter.not_saved(1, WENT_BACK);
        }
    }

    /// Sends the replies of methods that have left their states unchanged, once the store confirms that it still has
    /// them.
    async fn confirm_all(self: &Arc<Self>, unchanged: Vec<(Arc<Activation<S>>, Vec<HeldReply>)>) {
        if unchanged.is_empty() {
            return;
        }
        let claims = unchanged.iter().map(|(activation, _)| Claim { id: activation.id.clone(), replaces: None });
        let ids = unchanged.iter().map(|(activation, _)| (activation.id.clone(), None)).collect();
        let (results, versions) = with_versions(ids, self.claim_each(claims.collect())).await;
        for (((activation, replies), claimed), found) in unchanged.into_iter().zip(results).zip(versions) {
            let has_version = || self.has_version(&activation, activation.version(), found);
            match claimed.map(|claimed| self.still_owns(&activation, &claimed) && has_version()) {
                Err(error) if error.locked().is_some() => {
                    // The wait for the lock gets a task of its own, so that it delays no other entity.
                    let me = self.clone();
                    let waiting = async move { finish_unchanged(&activation, replies, me.confirm(&activation).await) };
                    drop(self.system.execute(Box::pin(waiting)));
                }
                confirmed => finish_unchanged(&activation, replies, confirmed),
            }
        }
    }

    /// Sends the replies that have waited for a batch, and fails those of fenced rows. Returns the rows that were
    /// written. `was_sent` means that an earlier, failed request had these rows, and may have written them.
    fn reply(&self, rows: Vec<Saving<S>>, results: Vec<Saved>, was_sent: bool) -> Vec<Saving<S>> {
        let mut written = Vec::with_capacity(rows.len());
        for (row, saved) in rows.into_iter().zip(results) {
            match saved {
                Saved::Written => written.push(row),
                Saved::Fenced => {
                    let outcome = if was_sent { Outcome::Unknown } else { Outcome::NotExecuted };
                    row.activation.lose(row.replies, FENCED, outcome);
                    self.watched.doubt(row.change.id.key());
                }
            }
        }
        self.alarm().set(written.iter().map(|row| (&row.change.id, row.next_time)));
        for row in &mut written {
            row.activation.was_saved(row.revision);
            self.watched.saved(&row.change);
            for reply in mem::take(&mut row.replies) {
                reply.finish_confirmed();
            }
        }
        written
    }

    /// Gives new epochs to entities whose change was sent twice. The failed request may still arrive at the store, and
    /// must not overwrite a later change.
    ///
    /// A store without versions needs this after each change of entries. If it goes back to a time before that change,
    /// it has an earlier epoch, and so fences the next one.
    async fn renew(self: &Arc<Self>, written: Vec<Saving<S>>) {
        if written.is_empty() {
            return;
        }
        let claim = |Saving { change, .. }: &Saving<S>| Claim { id: change.id.clone(), replaces: Some(change.epoch) };
        let results = self.claim_each(written.iter().map(claim).collect()).await;
        for (row, claimed) in written.into_iter().zip(results) {
            match claimed {
                // Another node may have had the entity in between, and then the state may be another.
                Ok(Claimed::Won { epoch, record }) if record.as_ref() == Some(&row.change.record) => {
                    if !row.activation.renew(epoch) {
                        // The entity was unloaded meanwhile. Its release has named the former epoch, and so has no
                        // effect.
                        self.release(row.change.id, epoch);
                    }
                }
                Ok(_) => row.activation.lose(row.replies, FENCED, Outcome::NotExecuted),
                Err(error) => self.lose_all(vec![row], &error, Outcome::NotExecuted),
            }
        }
    }

    /// Ends the activations whose changes could not be saved, and fails their replies with `outcome`.
    fn lose_all(&self, rows: Vec<Saving<S>>, error: &StoreError, outcome: Outcome) {
        if rows.is_empty() {
            return;
        }
        let why = error.to_string();
        self.meter.not_saved(rows.len(), &why);
        for Saving { activation, replies, .. } in rows {
            activation.lose(replies, &why, outcome);
            // The store may have written the change.
            self.watched.doubt(activation.id.key());
        }
    }
}

/// Sends the replies of methods that have written nothing, if the store has confirmed the owner. Otherwise ends the
/// activation.
fn finish_unchanged<S: ActorSystem>(
    activation: &Activation<S>,
    replies: Vec<HeldReply>,
    confirmed: Result<bool, StoreError>,
) {
    match confirmed {
        Ok(true) => {
            for reply in replies {
                reply.finish_confirmed();
            }
        }
        Ok(false) => activation.lose(replies, FENCED, Outcome::NotExecuted),
        Err(error) => activation.lose(replies, &error.to_string(), Outcome::NotExecuted),
    }
}
