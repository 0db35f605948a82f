//! The calls of others that run here.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard},
};

use distributed_actor::CancelToken;

/// A node that has asked, and its number for the question.
pub(crate) type Asker = (String, u64);

/// What cancels each call that was not answered yet.
#[derive(Default)]
pub(crate) struct Running {
    calls: Mutex<HashMap<Asker, Option<CancelToken>>>,
}

impl Running {
    /// Lists a call before it begins, because another thread may answer it before its token is known.
    pub(crate) fn begin(&self, asker: &Asker) {
        self.lock().insert(asker.clone(), None);
    }

    /// Stores the token that cancels a call, unless the call was answered already.
    pub(crate) fn begun(&self, asker: &Asker, token: Option<CancelToken>) {
        if let Some(running) = self.lock().get_mut(asker) {
            *running = token;
        }
    }

    /// Cancels a call whose caller has given up.
    pub(crate) fn cancel(&self, asker: &Asker) {
        let token = self.lock().get(asker).cloned().flatten();
        if let Some(token) = token {
            token.cancel();
        }
    }

    /// Forgets a call that was answered.
    pub(crate) fn end(&self, asker: &Asker) {
        self.lock().remove(asker);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Asker, Option<CancelToken>>> {
        self.calls.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}
