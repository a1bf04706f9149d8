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

use crate::state::leader::Leader;
use crate::state::replica::{Input, Replica};

/// Two whole ticks free the recent batches of a log, and one more may overlap with the append.
const TICKS_UNTIL_IDLE: u8 = 3;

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
