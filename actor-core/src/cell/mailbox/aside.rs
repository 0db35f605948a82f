//! The jobs that wait for the conditions of their methods.
//!
//! A condition sees only the actor, so it holds for all calls of its method or for none. Each method has a queue, and only its first
//! job is asked.

use std::collections::VecDeque;

use super::MailboxItem;

pub(super) struct Aside<J> {
    /// Ordered by the numbers of their first jobs. None is empty.
    queues: Vec<ConditionQueue<J>>,
    next_number: u64,
}

struct ConditionQueue<J> {
    jobs: VecDeque<(u64, J)>,
    /// The jobs below this number were here when the condition was last found false.
    refused_below: u64,
}

impl<J> Default for Aside<J> {
    fn default() -> Self {
        Self { queues: Vec::new(), next_number: 0 }
    }
}

impl<J> Aside<J> {
    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.queues.iter().map(|queue| queue.jobs.len()).sum()
    }

    /// Returns the jobs, method by method.
    pub(super) fn iter(&self) -> impl Iterator<Item = &J> {
        self.queues.iter().flat_map(|queue| &queue.jobs).map(|(_, job)| job)
    }

    /// Returns the jobs, the oldest first.
    pub(super) fn into_jobs(self) -> impl Iterator<Item = J> {
        let mut jobs: Vec<_> = self.queues.into_iter().flat_map(|queue| queue.jobs).collect();
        jobs.sort_unstable_by_key(|(number, _)| *number);
        jobs.into_iter().map(|(_, job)| job)
    }

    /// Removes a job that is `of_kind`.
    pub(super) fn remove_one(&mut self, of_kind: impl Fn(&J) -> bool) -> Option<J> {
        let (_, job) = self.queues.iter_mut().find_map(|queue| {
            let place = queue.jobs.iter().position(|(_, job)| of_kind(job))?;
            queue.jobs.remove(place)
        })?;
        self.restore_order();
        Some(job)
    }

    fn restore_order(&mut self) {
        self.queues.retain(|queue| !queue.jobs.is_empty());
        self.queues.sort_unstable_by_key(|queue| queue.jobs.front().map(|(number, _)| *number));
    }
}

impl<J: MailboxItem> Aside<J> {
    pub(super) fn push(&mut self, job: J) {
        let is_its_queue = |queue: &&mut ConditionQueue<J>| {
            queue.jobs.front().is_some_and(|(_, first)| first.has_same_condition(&job))
        };
        match self.queues.iter_mut().find(is_its_queue) {
            Some(queue) => queue.jobs.push_back((self.next_number, job)),
            None => self.queues.push(ConditionQueue { jobs: [(self.next_number, job)].into(), refused_below: 0 }),
        }
        self.next_number += 1;
    }

    /// Removes the oldest job that is the first of its method, and `is_ready`.
    pub(super) fn take(&mut self, mut is_ready: impl FnMut(&J) -> bool) -> Option<J> {
        for queue in &mut self.queues {
            if !is_ready(&queue.jobs.front()?.1) {
                queue.refused_below = self.next_number;
                continue;
            }
            let (number, mut job) = queue.jobs.pop_front()?;
            if number < queue.refused_below {
                job.has_waited_for_condition();
            }
            self.restore_order();
            return Some(job);
        }
        None
    }
}
