//! The locks of the undecided jobs: when each is renewed, and when it counts as lost.
//!
//! ```text
//! Held -> Renewing: a third of the lock's time has passed, and the job is younger than `renew_for`
//! Renewing -> Held: the renewal is granted, or has failed without the loss of the lock
//! Held, Renewing -> Lost: the time has run out, or the leader reports the lock as lost
//! ```
//!
//! A lost job stays until its decision, because the application may still work on it.

use std::collections::HashMap;
use std::time::Duration;

use thalweg_protocol::ErrorCode;
use tokio_util::sync::CancellationToken;

use crate::clock::Instant;
use crate::error::AdminError;
use crate::queue::delivery::{Acknowledgement, LockReceipt, Verdict};

/// The shortest time between two checks, each of which visits all locks.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct LockId(u64);

/// The times of a request that has granted or renewed locks.
#[derive(Clone, Copy, Debug)]
pub(super) struct RoundTrip {
    pub(super) sent: Instant,
    pub(super) answered: Instant,
}

#[derive(Debug)]
pub(super) struct Locks {
    renew_for: Duration,
    next_id: u64,
    by_id: HashMap<LockId, Lock>,
    /// No lock needs attention before this time.
    next_check: Option<Instant>,
}

#[derive(Debug)]
struct Lock {
    receipt: LockReceipt,
    lost: CancellationToken,
    expires: Instant,
    /// `None` while a renewal is in flight, and if no further renewal follows.
    renew_at: Option<Instant>,
    renewals_end: Instant,
}

impl RoundTrip {
    /// The times to renew and to give up a lock that had `left` when the leader responded.
    fn term(self, left: Duration) -> (Instant, Instant) {
        // The response was on its way for a part of the round trip. Most of a long round trip is
        // the wait for the save.
        let transit = (self.answered - self.sent).min(left / 4);
        (self.answered + left / 3, self.answered + left.saturating_sub(transit))
    }
}

impl Locks {
    pub(super) fn new(renew_for: Duration) -> Self {
        Self { renew_for, next_id: 0, by_id: HashMap::new(), next_check: None }
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(super) fn are_all_lost(&self) -> bool {
        self.by_id.values().all(|lock| lock.lost.is_cancelled())
    }

    pub(super) const fn next_check(&self) -> Option<Instant> {
        self.next_check
    }

    /// Returns the lock's id, and the token that is cancelled when the lock is lost.
    pub(super) fn add(
        &mut self,
        receipt: LockReceipt,
        left: Duration,
        trip: RoundTrip,
    ) -> (LockId, CancellationToken) {
        let id = LockId(self.next_id);
        let lost = CancellationToken::new();
        let (renew_at, expires) = trip.term(left);
        let renewals_end = trip.answered + self.renew_for;
        let lock =
            Lock { receipt, lost: lost.clone(), expires, renew_at: Some(renew_at), renewals_end };
        self.next_id += 1;
        self.by_id.insert(id, lock);
        self.check_by(renew_at);
        (id, lost)
    }

    /// Returns whether the lock was lost.
    pub(super) fn remove(&mut self, id: LockId) -> bool {
        self.by_id.remove(&id).is_some_and(|lock| lock.lost.is_cancelled())
    }

    /// Marks the locks that have run out as lost, and returns the renewals that are due.
    pub(super) fn check(&mut self, now: Instant) -> Vec<(LockId, Acknowledgement)> {
        if self.next_check.is_none_or(|time| now < time) {
            return Vec::new();
        }
        let mut renewals = Vec::new();
        let mut next = None::<Instant>;
        for (id, lock) in &mut self.by_id {
            if lock.expires <= now {
                lock.lost.cancel();
            }
            if lock.lost.is_cancelled() {
                continue;
            }
            if lock.renew_at.take_if(|time| *time <= now).is_some() && now < lock.renewals_end {
                renewals.push((*id, Acknowledgement::new(&lock.receipt, Verdict::Renew)));
            }
            let due = lock.renew_at.map_or(lock.expires, |time| time.min(lock.expires));
            next = Some(next.map_or(due, |next| next.min(due)));
        }
        self.next_check = next.map(|time| time.max(now + CHECK_INTERVAL_MIN));
        renewals
    }

    pub(super) fn on_renewal(
        &mut self,
        id: LockId,
        result: &Result<Duration, AdminError>,
        trip: RoundTrip,
    ) {
        let Some(lock) = self.by_id.get_mut(&id) else { return };
        let renew_at = match result {
            Ok(left) => {
                let (renew_at, expires) = trip.term(*left);
                lock.expires = lock.expires.max(expires);
                renew_at
            }
            Err(error) if error.code() == Some(ErrorCode::LockLost) => return lock.lost.cancel(),
            // The queue forbids renewals, or the user has lost its right. The lock lasts until it
            // runs out.
            Err(AdminError::Refused { .. }) => return,
            Err(_) => trip.answered,
        };
        lock.renew_at = Some(renew_at);
        self.check_by(renew_at);
    }

    fn check_by(&mut self, time: Instant) {
        self.next_check = Some(self.next_check.map_or(time, |known| known.min(time)));
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TopicId;

    use super::*;
    use crate::clock::now;
    use crate::error::CallError;

    const SECOND: Duration = Duration::from_secs(1);
    const LOCK: Duration = Duration::from_secs(30);

    fn at(time: Instant) -> RoundTrip {
        RoundTrip { sent: time, answered: time }
    }

    fn one_lock(renew_for: Duration) -> (Locks, LockId, CancellationToken, Instant) {
        let receipt = format!("jobs~0~0~1~0~{}", TopicId::from_bytes([1; 16])).parse().unwrap();
        let mut locks = Locks::new(renew_for);
        let start = now();
        let (id, lost) = locks.add(receipt, LOCK, at(start));
        (locks, id, lost, start)
    }

    #[test]
    fn lock_is_renewed_until_the_limit_and_then_runs_out() {
        let (mut locks, id, lost, start) = one_lock(25 * SECOND);
        let mut renewed = Vec::new();
        while let Some(time) = locks.next_check() {
            assert!(!lost.is_cancelled());
            if !locks.check(time).is_empty() {
                locks.on_renewal(id, &Ok(LOCK), at(time));
                renewed.push((time - start).as_secs());
            }
            assert_eq!(lost.is_cancelled(), time == start + 50 * SECOND);
        }
        assert_eq!(renewed, [10, 20]);
        assert!(locks.are_all_lost() && locks.len() == 1);
    }

    #[test]
    fn only_a_lost_lock_ends_a_job_early() {
        let refused = |code| AdminError::Refused {
            operation: String::new(),
            code,
            message: String::new(),
            detail: None,
        };
        for (error, is_lost, is_repeated) in [
            (refused(ErrorCode::LockLost), true, false),
            (refused(ErrorCode::InvalidRequest), false, false),
            (AdminError::after("", 1, SECOND, CallError::NoLeader), false, true),
        ] {
            let (mut locks, id, lost, start) = one_lock(100 * SECOND);
            assert_eq!(locks.check(start + 10 * SECOND).len(), 1);
            locks.on_renewal(id, &Err(error), at(start + 11 * SECOND));
            assert_eq!(lost.is_cancelled(), is_lost);
            assert_eq!(locks.check(start + 12 * SECOND).len(), usize::from(is_repeated));
            assert!(locks.check(start + LOCK).is_empty() && lost.is_cancelled());
        }
    }
}
