//! The readers that wait for a load, and the errors that readers have yet to get. Reads no clock.

use std::collections::BTreeMap;
use std::ops::Range;
use std::task::Waker;
use std::time::Duration;

use thalweg_base::Monotonic;

use super::ledger::Position;
use crate::objects::RemoteError;

/// Further readers get a retriable error.
pub(super) const POSITIONS_MAX: usize = 1 << 16;

/// Beyond this number, the oldest waker of a position is woken early. Its request has probably
/// ended.
const WAKERS_MAX: usize = 1024;

/// The time for which an error waits for its reader.
const ERROR_KEPT: Duration = Duration::from_secs(10);

/// The time for which an error is repeated, so that a retrying reader cannot flood the store.
const ERROR_REPEATED: Duration = Duration::from_secs(1);

/// If the load after an error takes longer, its readers get that error again. Otherwise they would
/// get empty responses for most of an outage, and never report it.
const RETRY_AWAITED: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Wait {
    wakers: Vec<Waker>,
    /// The time of the last request.
    asked: Monotonic,
    /// The error of the load before, with the time from which it counts again.
    earlier: Option<(RemoteError, Monotonic)>,
}

#[derive(Debug, Default)]
pub(super) struct Misses {
    waiting: BTreeMap<Position, Wait>,
    /// Each error with the time from which a reader starts a new load. It is forgotten
    /// [`ERROR_KEPT`] after that time.
    failed: BTreeMap<Position, (RemoteError, Monotonic)>,
}

impl Misses {
    pub(super) fn is_waiting(&self, position: Position) -> bool {
        self.waiting.contains_key(&position)
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= POSITIONS_MAX
    }

    /// Returns a waker that has lost its place.
    pub(super) fn wait(
        &mut self,
        position: Position,
        waker: &Waker,
        now: Monotonic,
    ) -> Option<Waker> {
        let Wait { wakers, asked, .. } = self.waiting.entry(position).or_insert_with(|| {
            let recent =
                self.failed.remove(&position).filter(|(_, until)| now < until.plus(ERROR_KEPT));
            Wait {
                wakers: Vec::new(),
                asked: now,
                earlier: recent.map(|(error, _)| (error, now.plus(RETRY_AWAITED))),
            }
        });
        *asked = now;
        if !wakers.iter().any(|known| known.will_wake(waker)) {
            wakers.push(waker.clone());
        }
        (wakers.len() > WAKERS_MAX).then(|| wakers.remove(0))
    }

    pub(super) fn error(&mut self, position: Position, now: Monotonic) -> Option<RemoteError> {
        if let Some(Wait { earlier: Some((error, from)), .. }) = self.waiting.get(&position) {
            return (now >= *from).then(|| error.clone());
        }
        let (error, until) = self.failed.get_mut(&position).filter(|(_, until)| now < *until)?;
        *until = now.plus(ERROR_REPEATED).min(*until);
        Some(error.clone())
    }

    /// The time of the last request for these positions, if a reader waits for any of them.
    pub(super) fn last_asked(&self, positions: Range<Position>) -> Option<Monotonic> {
        self.waiting.range(positions).map(|(_, wait)| wait.asked).max()
    }

    /// Ends the waits for these positions, and returns their wakers.
    pub(super) fn resolve(
        &mut self,
        positions: Range<Position>,
        error: Option<&RemoteError>,
        now: Monotonic,
    ) -> Vec<Waker> {
        self.failed.retain(|_, (_, until)| now < until.plus(ERROR_KEPT));
        let mut wakers = Vec::new();
        for (position, waiting) in self.waiting.extract_if(positions, |_, _| true) {
            wakers.extend(waiting.wakers);
            self.failed
                .extend(error.map(|error| (position, (error.clone(), now.plus(ERROR_KEPT)))));
        }
        while self.failed.len() > POSITIONS_MAX {
            self.failed.pop_first();
        }
        wakers
    }
}
