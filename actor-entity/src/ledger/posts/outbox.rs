//! The open posts of a sender, in one lane for each receiver.

use std::collections::{BTreeMap, VecDeque};

use actor_core::{PostAddress, PostNumber, StoredValues, SystemError};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeMap};

use super::{
    delivery::{Delivery, Receipt, Refusal, SentPost},
    signatures::{Signatures, Values},
};

/// Maximum number of open posts, and of the bytes of their arguments.
const COUNT_MAX: usize = 1000;
const BYTES_MAX: usize = 1 << 20;
/// A method that a post has called may exceed the limits by this factor. Otherwise, two entities at their limits could
/// wait for each other forever.
const HEADROOM: usize = 4;
/// A delivery ends with the post that exceeds so many bytes.
const DELIVERY_BYTES: usize = 256 * 1024;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outbox {
    /// Boxed, so that a new lane does not move the others.
    #[serde(serialize_with = "without_empty_lanes")]
    lanes: BTreeMap<PostAddress, Box<Lane>>,
    /// The posts that wait for their time, in milliseconds since 1970. They have no number yet.
    delayed: Vec<(u64, PostAddress, Unsent)>,
    #[serde(skip)]
    last: PostNumber,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Lane {
    posts: VecDeque<(PostNumber, Unsent)>,
    /// The posts that have run, with the arguments of their reply methods and their results.
    replies: VecDeque<(PostNumber, Values, Values)>,
    stamp: PostNumber,
    /// The last post that was removed, until the receiver has taken the confirmation.
    done: Option<PostNumber>,
    /// The revision of the ledger that has to be saved before this lane is sent.
    #[serde(skip)]
    pub(crate) revision: u64,
    #[serde(skip)]
    sending: Sending,
    #[serde(skip)]
    pub(crate) is_replying: bool,
}

/// Whether a task sends the lane.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Sending {
    #[default]
    No,
    Yes,
    /// Its posts have run by this revision. Its confirmation waits for a new post to go with.
    Rests(u64),
}

/// What the task that sends a lane does next.
pub(crate) enum Step {
    Send {
        has_posts: bool,
        owes_confirmation: bool,
    },
    /// It ends, and the lane rests at this revision.
    Rest(u64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Unsent {
    pub(crate) call: Values,
    pub(crate) reply: Option<Values>,
}

/// What a new post is numbered and stamped with.
pub(crate) struct Numbering<'a> {
    pub(crate) epoch: u64,
    pub(crate) revision: u64,
    /// Returns the latest stamp that this node has from a receiver.
    pub(crate) stamp_of: &'a dyn Fn(&PostAddress) -> PostNumber,
}

impl Outbox {
    pub(crate) fn is_empty(&self) -> bool {
        self.delayed.is_empty() && !self.has_work()
    }

    /// Returns `true` if something has to be sent or run now.
    pub(crate) fn has_work(&self) -> bool {
        self.lanes.values().any(|lane| !lane.is_empty())
    }

    pub(crate) fn next_time(&self) -> Option<u64> {
        self.delayed.iter().map(|(at, ..)| *at).min()
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Values> {
        let replies = self.lanes.values().flat_map(|lane| &lane.replies).flat_map(|(_, own, result)| [own, result]);
        self.unsent().flat_map(|post| post.reply.iter().chain([&post.call])).chain(replies)
    }

    fn unsent(&self) -> impl Iterator<Item = &Unsent> {
        let in_lanes = self.lanes.values().flat_map(|lane| &lane.posts).map(|(_, post)| post);
        in_lanes.chain(self.delayed.iter().map(|(.., post)| post))
    }

    /// Checks that there is room for `count` more posts with so many bytes.
    pub(crate) fn check_room(&self, count: usize, bytes: usize, is_posted: bool) -> Result<(), SystemError> {
        let replies = self.lanes.values().flat_map(|lane| &lane.replies).map(|(_, own, _)| own.bytes.len());
        let lengths = self.unsent().map(Unsent::length).chain(replies);
        let (all, all_bytes) = lengths.fold((count, bytes), |(all, all_bytes), length| (all + 1, all_bytes + length));
        let factor = if is_posted { HEADROOM } else { 1 };
        let what = if count > COUNT_MAX || all > COUNT_MAX * factor {
            format!("the entity would have {all} open posts, and the limit is {COUNT_MAX}")
        } else if bytes > BYTES_MAX || all_bytes > BYTES_MAX * factor {
            format!("the entity would have {all_bytes} bytes of open posts, and the limit is {BYTES_MAX}")
        } else {
            return Ok(());
        };
        Err(SystemError::Overloaded { what: what.into() })
    }

    pub(crate) fn delay(&mut self, at: u64, to: PostAddress, post: Unsent) {
        self.delayed.push((at, to, post));
    }

    pub(crate) fn add(&mut self, to: PostAddress, post: Unsent, numbering: &Numbering<'_>) {
        let PostNumber(epoch, count) = self.last.max(PostNumber(numbering.epoch, 0));
        self.last = PostNumber(epoch, count + 1);
        // Most lanes get one post.
        let new = |to: &_| {
            Box::new(Lane { stamp: (numbering.stamp_of)(to), posts: VecDeque::with_capacity(1), ..Lane::default() })
        };
        let lane = self.lanes.entry(to).or_insert_with_key(new);
        lane.posts.push_back((self.last, post));
        lane.revision = numbering.revision;
    }

    /// Moves the delayed posts whose time has come into their lanes. Returns `true` if there were some.
    pub(crate) fn release_due(&mut self, now: u64, numbering: &Numbering<'_>) -> bool {
        let mut due: Vec<_> = self.delayed.extract_if(.., |(at, ..)| *at <= now).collect();
        due.sort_by_key(|(at, ..)| *at);
        let has_due = !due.is_empty();
        due.into_iter().for_each(|(_, to, post)| self.add(to, post, numbering));
        has_due
    }

    /// Removes a post whose reply method has run.
    pub(crate) fn replied(&mut self, number: PostNumber) {
        if let Some(lane) = self.lanes.values_mut().find(|lane| lane.is_next_reply(number)) {
            lane.replies.pop_front();
        }
    }

    /// Removes all that would call a deleted entity again. Returns the last of its posts to itself.
    pub(crate) fn forget_self(&mut self, own: &PostAddress, revision: u64) -> Option<PostNumber> {
        self.delayed.retain(|(_, to, _)| to != own);
        self.delayed.iter_mut().for_each(|(.., post)| post.reply = None);
        for lane in self.lanes.values_mut() {
            lane.replies.clear();
            lane.posts.iter_mut().for_each(|(_, post)| post.reply = None);
        }
        let lane = self.lanes.get_mut(own)?;
        let (last, _) = lane.posts.drain(..).next_back()?;
        (lane.done, lane.revision) = (Some(last), revision);
        Some(last)
    }

    pub(crate) fn lane(&mut self, to: &PostAddress) -> Option<&mut Lane> {
        self.lanes.get_mut(to).map(Box::as_mut)
    }

    pub(crate) fn lanes(&mut self) -> impl Iterator<Item = (&PostAddress, &mut Lane)> {
        self.lanes.iter_mut().map(|(to, lane)| (to, &mut **lane))
    }

    /// Returns what the task of a lane does next. A confirmation is sent alone only by a lane that `has_rested`.
    pub(crate) fn next_step(&mut self, to: &PostAddress, has_rested: bool) -> Option<Step> {
        let lane = self.lanes.get_mut(to)?;
        let (has_posts, owes_confirmation, revision) = (lane.has_posts(), lane.owes_confirmation(), lane.revision);
        if has_posts || (owes_confirmation && has_rested) {
            return Some(Step::Send { has_posts, owes_confirmation });
        }
        lane.sending = Sending::Rests(revision);
        if !owes_confirmation {
            self.tidy(to);
        }
        Some(Step::Rest(revision))
    }

    /// Removes a lane that has neither work nor a task.
    pub(crate) fn tidy(&mut self, to: &PostAddress) {
        if self.lanes.get(to).is_some_and(|lane| lane.is_empty() && lane.sending != Sending::Yes && !lane.is_replying) {
            self.lanes.remove(to);
        }
    }
}

impl Lane {
    fn is_empty(&self) -> bool {
        !self.has_posts() && !self.has_replies() && !self.owes_confirmation()
    }

    /// Returns `true` if the lane needs a task that sends it, and notes that it gets one.
    pub(crate) fn starts(&mut self) -> bool {
        let starts = match self.sending {
            Sending::No => self.has_posts() || self.owes_confirmation(),
            Sending::Yes => false,
            Sending::Rests(_) => self.has_posts(),
        };
        if starts {
            self.sending = Sending::Yes;
        }
        starts
    }

    /// Ends the rest that began at this revision, unless a post has. Returns `true` if the lane needs a task now.
    pub(crate) fn ends_rest(&mut self, revision: u64) -> bool {
        if self.sending != Sending::Rests(revision) {
            return false;
        }
        self.sending = Sending::No;
        self.starts()
    }

    fn has_posts(&self) -> bool {
        !self.posts.is_empty()
    }

    pub(crate) fn has_replies(&self) -> bool {
        !self.replies.is_empty()
    }

    fn owes_confirmation(&self) -> bool {
        self.done.is_some()
    }

    pub(crate) fn is_next_reply(&self, number: PostNumber) -> bool {
        self.replies.front().is_some_and(|(next, ..)| *next == number)
    }

    /// Returns what to send next, with at most `count` posts.
    pub(crate) fn delivery(&self, sender: u128, count: usize, signatures: &Signatures) -> Delivery {
        let mut bytes = 0;
        let posts = self.posts.iter().take(count).map_while(|(number, Unsent { call, reply })| {
            let before = bytes;
            bytes += call.bytes.len();
            let call = signatures.get(call).filter(|_| before < DELIVERY_BYTES)?;
            Some(SentPost { number: *number, call, wants_result: reply.is_some() })
        });
        let mut sent = Vec::with_capacity(count.min(self.posts.len()));
        sent.extend(posts);
        Delivery { sender, stamp: self.stamp, done: self.done, posts: sent }
    }

    /// Returns the call of the first post that has not run.
    pub(crate) fn first_after(&self, ran: Option<PostNumber>) -> Option<&Values> {
        self.posts.iter().find(|(number, _)| Some(*number) > ran).map(|(_, post)| &post.call)
    }

    pub(crate) fn replies(&self, signatures: &Signatures) -> Vec<(PostNumber, StoredValues, StoredValues)> {
        let replies = self.replies.iter();
        replies
            .map_while(|(number, own, result)| Some((*number, signatures.get(own)?, signatures.get(result)?)))
            .collect()
    }

    /// Removes the posts that have run. Returns `true` if the lane has changed.
    ///
    /// A receipt stays true, so it may come late, or twice.
    pub(crate) fn take_receipt(&mut self, receipt: &Receipt, has_marks: bool, signatures: &mut Signatures) -> bool {
        let mut has_changed = matches!(receipt.refusal, Some(Refusal::Stale));
        while let Some((number, post)) = self.posts.front().filter(|(number, _)| Some(*number) <= receipt.ran) {
            if let Some(own) = &post.reply {
                // It is missing only for a former owner of the sender.
                let Some((_, result)) = receipt.results.iter().find(|(of, _)| of == number) else { break };
                self.replies.push_back((*number, own.clone(), signatures.add(result.clone())));
            }
            self.done = has_marks.then_some(*number);
            self.posts.pop_front();
            has_changed = true;
        }
        if has_changed {
            self.stamp = receipt.stamp;
        }
        has_changed
    }

    /// Notes that the receiver has taken a confirmation. Returns `true` if the lane has changed.
    pub(crate) fn confirmed(&mut self, done: PostNumber) -> bool {
        self.done.take_if(|own| *own == done).is_some()
    }
}

impl Unsent {
    fn length(&self) -> usize {
        self.call.bytes.len() + self.reply.as_ref().map_or(0, |reply| reply.bytes.len())
    }
}

fn without_empty_lanes<S: Serializer>(
    lanes: &BTreeMap<PostAddress, Box<Lane>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut used = lanes.iter().filter(|(_, lane)| !lane.is_empty());
    let mut map = serializer.serialize_map(Some(used.clone().count()))?;
    used.try_for_each(|(to, lane)| map.serialize_entry(to, lane))?;
    map.end()
}
