//! One delivery of a record, as its worker has seen it.

use std::time::Duration;

use thalweg_client::Verdict;

use super::record::RecordAt;
use crate::history::operation::{Outcome, RecordId};

/// A record that a worker has got. All times count from the start of the history.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attempt {
    /// The position of the record.
    pub at: RecordAt,
    /// The content of the record.
    pub id: RecordId,
    /// The number of the delivery, from 1.
    pub number: u16,
    /// The time of the request that has returned the record.
    pub requested: Duration,
    /// The time of its response.
    pub received: Duration,
    /// The time until which the worker certainly had the lock.
    pub held_until: Duration,
    /// The verdict that ends the attempt; `None` if the worker has sent none.
    pub verdict: Option<SentVerdict>,
}

/// An acknowledgement other than a renewal, with all its repetitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SentVerdict {
    /// The verdict.
    pub verdict: Verdict,
    /// The delay that a release names.
    pub delay: Duration,
    /// The time of the first call.
    pub sent: Duration,
    /// The result; a success has the time of its response. A lost lock is a failure only if no
    /// earlier call may have arrived.
    pub outcome: Outcome<Duration>,
}

impl Attempt {
    /// A delivery without a lock that the worker can rely on; see [`Self::lock`].
    pub const fn new(
        at: RecordAt,
        id: RecordId,
        number: u16,
        requested: Duration,
        received: Duration,
    ) -> Self {
        Self { at, id, number, requested, received, held_until: received, verdict: None }
    }

    /// Notes a new or a renewed lock: the time of the request, and the remaining time in its
    /// response.
    pub fn lock(&mut self, requested: Duration, remaining: Duration) {
        self.held_until = self.held_until.max(requested.saturating_add(remaining));
    }

    /// Notes that the worker no longer relies on its lock.
    pub fn abandon(&mut self, now: Duration) {
        self.held_until = self.held_until.min(now);
    }

    /// Call this before a verdict is first sent. Its result is unknown until [`Self::end`].
    pub fn send(&mut self, verdict: Verdict, delay: Duration, now: Duration) {
        self.abandon(now);
        self.verdict = Some(SentVerdict { verdict, delay, sent: now, outcome: Outcome::Unknown });
    }

    /// Notes the result of the verdict. Panics without [`Self::send`].
    pub fn end(&mut self, outcome: Outcome<Duration>) {
        self.verdict.as_mut().expect("call `send` before the verdict is sent").outcome = outcome;
    }
}
