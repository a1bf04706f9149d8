//! The steps of a wall clock that wait to be adopted. Pure.
//!
//! Each step has its own wait. A further step does not restart that wait, or a machine that is
//! stepped daily would never adopt its clock. Nor does the further step profit from that wait, or a
//! wrong clock could be adopted a minute after it was set.
//!
//! ```text
//!     offset    |          +---------  second step: adopted at 34 h
//!               | +--------+           first step: adopted at 24 h
//!     reference +-+--------------------
//!                 0 h      10 h
//! ```

use std::time::Duration;

/// The time for which a step must last to be adopted.
pub(super) const WAIT: Duration = Duration::from_hours(24);

/// Beyond this number, a further step replaces the newest step.
const STEPS_MAX: usize = 32;

/// Two clocks agree up to this difference.
pub(super) const DIFFERENCE_MAX_MS: i64 = 5_000;

pub(super) const fn is_small(difference_ms: i64) -> bool {
    difference_ms.saturating_abs() <= DIFFERENCE_MAX_MS
}

/// For the time `waited`, the wall clock has been at `offset_ms` or further from the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Step {
    offset_ms: i64,
    waited: Duration,
}

/// A step in the form that survives a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredStep {
    /// How far the wall clock was ahead of the reference after this step.
    pub jump_ms: i64,
    /// The part of its 24 hours that had passed.
    pub waited: Duration,
}

/// The oldest step is first, and nearest to the reference. A clock that only lacks a confirmation
/// waits as a step of no size.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Steps(Vec<Step>);

impl Steps {
    pub(super) fn restored<'a>(
        reference_ms: i64,
        stored: impl Iterator<Item = &'a StoredStep>,
    ) -> Self {
        let restore = |step: &StoredStep| Step {
            offset_ms: reference_ms.saturating_add(step.jump_ms),
            waited: step.waited,
        };
        Self(stored.map(restore).collect())
    }

    /// Lets time pass, after which the wall clock has the offset `wall_ms`.
    pub(super) fn observe(&mut self, reference_ms: i64, wall_ms: i64, elapsed: Duration) {
        for step in &mut self.0 {
            // The part of a step that the clock has taken back has not lasted.
            step.offset_ms =
                step.offset_ms.clamp(reference_ms.min(wall_ms), reference_ms.max(wall_ms));
            step.waited = step.waited.saturating_add(elapsed);
        }
        self.0.dedup_by(|newer, older| is_small(newer.offset_ms.saturating_sub(older.offset_ms)));
        if self.0.last().is_none_or(|newest| !is_small(wall_ms.saturating_sub(newest.offset_ms))) {
            self.0.truncate(STEPS_MAX - 1);
            self.0.push(Step { offset_ms: wall_ms, waited: Duration::ZERO });
        }
    }

    /// Removes the steps that have lasted for 24 hours, and returns the offset after them.
    pub(super) fn take_lasting(&mut self) -> Option<i64> {
        let lasting = self.0.partition_point(|step| step.waited >= WAIT);
        self.0.drain(..lasting).next_back().map(|step| step.offset_ms)
    }

    pub(super) fn stored(&self, reference_ms: i64) -> Vec<StoredStep> {
        let store = |step: &Step| StoredStep {
            jump_ms: step.offset_ms.saturating_sub(reference_ms),
            waited: step.waited,
        };
        self.0.iter().map(store).collect()
    }
}
