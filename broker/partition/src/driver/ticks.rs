//! Decides when a replica is idle, and gets no more ticks.
//!
//! ```text
//!     ticked -> idle   : a few ticks without another input, and time alone can change nothing
//!     idle   -> ticked : any input; the replica first gets the last tick that it has missed
//! ```
//!
//! A tick of an idle leader would only note that its followers are still caught up. So the last
//! missed tick replaces all others, and no follower seems to have lagged during the pause.

use std::sync::atomic::{AtomicU8, Ordering};

use thalweg_base::Monotonic;

use super::partition::Partition;
use super::table::Table;
use crate::state::leader::Leader;
use crate::state::replica::{Input, Replica};

/// Two whole ticks free the recent batches of a log, and one more may overlap with the append.
const TICKS_UNTIL_IDLE: u8 = 3;

impl Table {
    /// Ticks the replicas that are not idle. Returns when the next tick is due, if that is soon.
    pub fn tick(&self, now: Monotonic) -> Option<Monotonic> {
        let listed = self.directories().iter().flat_map(|directory| directory.ticks.take(now));
        listed.filter_map(|at| self.get(at).ok()?.tick_listed(now)).min()
    }
}

impl Partition {
    /// Applies the passage of time. Returns when the next tick is due, if that is soon.
    pub fn tick(&self, now: Monotonic) -> Option<Monotonic> {
        self.reader.expire_recent_batches();
        let mut hold_ends = None;
        let stepped = self.step(&Input::Tick { now }, |replica| {
            hold_ends = replica.leader().and_then(Leader::hold_ends);
        });
        stepped.ok().and(hold_ends)
    }

    /// Ticks a replica that was taken from the list, and lists it again unless it is idle now.
    fn tick_listed(&self, now: Monotonic) -> Option<Monotonic> {
        let due = self.tick(now);
        let replica = self.replica.lock().ok()?;
        if self.ticks.count_down(&replica) {
            self.directory.ticks.insert(self.at());
        }
        due
    }
}

/// The ticks until a replica is idle, or 0 if it is. Used under the `replica` lock.
#[derive(Debug, Default)]
pub(crate) struct TicksLeft(AtomicU8);

impl TicksLeft {
    pub(crate) fn is_idle(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 0
    }

    /// Call this before each step.
    pub(crate) fn note_input(&self, input: &Input<'_>) {
        if self.is_idle() || !matches!(input, Input::Tick { .. }) {
            self.0.store(TICKS_UNTIL_IDLE, Ordering::Relaxed);
        }
    }

    /// Call this after a tick. Returns whether the replica needs the next tick, too.
    pub(crate) fn count_down(&self, replica: &Replica) -> bool {
        let mut ticks_left = self.0.load(Ordering::Relaxed);
        if replica.leader().is_none_or(Leader::is_settled) {
            ticks_left = ticks_left.saturating_sub(1);
            self.0.store(ticks_left, Ordering::Relaxed);
        }
        ticks_left > 0
    }
}
