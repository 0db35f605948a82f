//! The users of one query. They are present while its method accepts them.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use actor_wire::lock;

use super::feed::Feed;

/// The users who subscribe to one query. It reports them to the feed, but only while they count as present.
pub(super) struct Audience {
    feed: Arc<Feed>,
    seats: Mutex<Seats>,
}

struct Seats {
    /// The number of subscriptions of each user, and of those that name none.
    users: HashMap<Option<Arc<str>>, usize>,
    are_present: bool,
}

/// One subscription of a user, until this is dropped.
pub(super) struct Seat {
    audience: Arc<Audience>,
    user: Option<Arc<str>>,
}

impl Audience {
    pub(super) fn new(feed: Arc<Feed>, are_present: bool) -> Arc<Self> {
        Arc::new(Self { feed, seats: Mutex::new(Seats { users: HashMap::new(), are_present }) })
    }

    /// Adds a subscription of a user. Only the user's first one is reported to the feed.
    pub(super) fn join(self: &Arc<Self>, user: Option<Arc<str>>) -> Seat {
        let mut seats = lock(&self.seats);
        let count = seats.users.entry(user.clone()).or_default();
        *count += 1;
        if *count == 1 && seats.are_present {
            self.feed.count(user.as_ref(), 1);
        }
        Seat { audience: self.clone(), user }
    }

    /// Sets whether the users are present. Returns `true` if they were.
    pub(super) fn set_present(&self, are_present: bool) -> bool {
        let mut seats = lock(&self.seats);
        if seats.are_present != are_present {
            let change = if are_present { 1 } else { -1 };
            for user in seats.users.keys() {
                self.feed.count(user.as_ref(), change);
            }
        }
        std::mem::replace(&mut seats.are_present, are_present)
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        let mut seats = lock(&self.audience.seats);
        let Some(count) = seats.users.get_mut(&self.user) else { return };
        *count -= 1;
        if *count > 0 {
            return;
        }
        seats.users.remove(&self.user);
        if seats.are_present {
            self.audience.feed.count(self.user.as_ref(), -1);
        }
    }
}
