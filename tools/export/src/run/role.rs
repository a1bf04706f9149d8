//! Decides which of several exporters writes to a table. Pure.
//!
//! The roles only save work: the condition of each commit keeps the table right in any case.
//!
//! ```text
//!     Active  -> Standby: another exporter has moved the positions
//!     Standby -> Active:  the table has been behind and unchanged for three intervals
//! ```
//!
//! A merge may take longer than three short intervals. A standby that took over meanwhile would
//! undo it, and the next merge would have even more files. So it waits longer if a merge is due.

use std::time::Duration;

const STALLED_INTERVALS_MAX: u32 = 3;
const MERGE_TIME_MAX: Duration = Duration::from_secs(30);

/// The number of stalled rounds after which a standby takes over.
pub(super) fn stalled_rounds_max(interval: Duration, is_merge_due: bool) -> u32 {
    let during_merge = MERGE_TIME_MAX.as_millis() / interval.as_millis().max(1);
    let during_merge = u32::try_from(during_merge).unwrap_or(u32::MAX);
    STALLED_INTERVALS_MAX.max(if is_merge_due { during_merge } else { 0 })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExporterRole {
    Active,
    Standby {
        /// The number of consecutive rounds that have found the table behind and unchanged.
        stalled_rounds: u32,
    },
}

impl ExporterRole {
    /// The role after another exporter's commit.
    pub(super) const OVERTAKEN: Self = Self::Standby { stalled_rounds: 0 };

    /// The role in a round that finds the table behind its topic, or not.
    pub(super) const fn in_round(self, is_behind: bool, stalled_rounds_max: u32) -> Self {
        match self {
            Self::Standby { .. } if !is_behind => Self::OVERTAKEN,
            Self::Standby { stalled_rounds } if stalled_rounds < stalled_rounds_max => {
                Self::Standby { stalled_rounds: stalled_rounds + 1 }
            }
            _ => Self::Active,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_takes_over_after_three_stalled_intervals() {
        let after = |rounds: &[bool]| {
            let rounds_max = stalled_rounds_max(Duration::from_secs(1), false);
            rounds.iter().fold(ExporterRole::OVERTAKEN, |role, it| role.in_round(*it, rounds_max))
        };
        assert_ne!(after(&[true, true, true, false, true, true, true]), ExporterRole::Active);
        assert_eq!(after(&[true, true, true, true]), ExporterRole::Active);
        assert_eq!(after(&[true, true, true, true, false]), ExporterRole::Active);
    }

    #[test]
    fn standby_leaves_time_for_a_merge_at_any_interval() {
        for interval in [1, 500, 10_000, 60_000].map(Duration::from_millis) {
            let wait = interval * stalled_rounds_max(interval, true);
            assert_eq!(wait, MERGE_TIME_MAX.max(interval * 3), "{interval:?}");
        }
    }
}
