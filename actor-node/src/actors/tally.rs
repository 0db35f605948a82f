//! The number of references that a lender has sent to a borrower, as either of them counts it.
//!
//! A lender forgets the loans of a peer that stays away, and the peer does not learn that. Its release of the forgotten
//! references must not end a later loan of the same actor. So both nodes count the references of their latest link apart.

/// Counts references by the number of the link on which they have travelled.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tally {
    link: u64,
    on_link: u64,
    on_earlier_links: u64,
}

/// Stands for a link that is gone. It is below the number of each link.
pub(crate) const EARLIER_LINK: u64 = 0;

impl Tally {
    /// Returns the tally of a single reference.
    pub(super) fn of_one(link: u64) -> Self {
        Self { link, on_link: 1, on_earlier_links: 0 }
    }

    pub(crate) fn total(&self) -> u64 {
        self.on_link + self.on_earlier_links
    }

    /// Returns how many references have travelled on this link.
    pub(crate) fn on(&self, link: u64) -> u64 {
        if link == self.link { self.on_link } else { 0 }
    }

    /// Counts a reference. One of a lost link may be counted late, because a message is decoded when it is read.
    pub(super) fn add(&mut self, link: u64) {
        self.move_to(link);
        if link == self.link {
            self.on_link += 1;
        } else {
            self.on_earlier_links += 1;
        }
    }

    /// Subtracts references of the latest link, and any further ones from those of earlier links.
    pub(crate) fn subtract(&mut self, count: u64) {
        let of_link = count.min(self.on_link);
        self.on_link -= of_link;
        self.on_earlier_links = self.on_earlier_links.saturating_sub(count - of_link);
    }

    /// Subtracts references of the links before `link`, as far as they are still counted.
    pub(crate) fn subtract_before(&mut self, link: u64, count: u64) {
        self.move_to(link);
        self.on_earlier_links = self.on_earlier_links.saturating_sub(count);
    }

    /// Makes `link` the latest link, unless there is a later one.
    fn move_to(&mut self, link: u64) {
        if link > self.link {
            *self = Self { link, on_link: 0, on_earlier_links: self.total() };
        }
    }
}
