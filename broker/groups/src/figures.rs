//! Counters of one group since its shard was loaded.

use std::cmp::Ordering;
use std::time::Duration;

use thalweg_protocol::TimestampMs;
use thalweg_runtime::Monotonic;

/// The number of intervals in a minute.
const INTERVALS: usize = 6;
const INTERVAL_MS: u128 = 10_000;

/// Native commits without a member are taken for resets until more than this number of them have
/// moved forward in a row. Only a reader keeps doing so.
const FORWARD_RESETS_MAX: u8 = 2;

/// Counters of one group. They restart when its shard is loaded.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupCounters {
    /// The number of times that its partitions were reassigned.
    pub(crate) rebalances: u64,
    /// The total number of committed offsets.
    pub(crate) commits: u64,
    /// The time for which partitions had no owner while the group had members, summed over all
    /// partitions.
    stall: Duration,
    /// The number of partitions without an owner, and the time up to which `stall` includes them.
    unowned: u32,
    since: Monotonic,
    /// The commits in the last intervals, the newest first.
    recent: [u64; INTERVALS],
    /// The number of the newest interval.
    interval: u128,
    /// The number of possible resets that have moved forward in a row; `None` if the last commit
    /// was certainly a reader's.
    forward_resets: Option<u8>,
    /// Whether the group is older than these counters.
    pub(crate) was_loaded: bool,
    /// The time at which a queue last finished a job.
    pub(crate) finish_time: Option<TimestampMs>,
    /// The time at which a queue last delivered or finished a job.
    pub(crate) work_time: Option<TimestampMs>,
}

impl GroupCounters {
    /// Starts counting at `now`, for a group that was loaded with its shard.
    pub(crate) const fn begin(&mut self, now: Monotonic) {
        self.since = now;
        self.was_loaded = true;
    }

    /// Sets the number of partitions without an owner.
    pub(crate) fn unowned(&mut self, count: usize, now: Monotonic) {
        self.stall = self.stall(now);
        self.since = now;
        self.unowned = u32::try_from(count).unwrap_or(u32::MAX);
    }

    /// The time for which partitions had no owner, up to `now`.
    pub(crate) fn stall(&self, now: Monotonic) -> Duration {
        self.stall.saturating_add(now.since(self.since).saturating_mul(self.unowned))
    }

    pub(crate) fn committed(&mut self, count: u64, now: Monotonic) {
        self.commits += count;
        self.progressed(count, now);
    }

    /// Notes a request that has committed offsets, and that only a reader sends.
    pub(crate) const fn note_reader(&mut self) {
        self.forward_resets = None;
    }

    /// Notes a native commit without a member. `direction` compares its offsets with the former.
    pub(crate) fn note_possible_reset(&mut self, direction: Ordering) {
        let earlier = self.forward_resets.unwrap_or(0);
        self.forward_resets = Some(match direction {
            Ordering::Less => 0,
            Ordering::Equal => earlier,
            Ordering::Greater => earlier.saturating_add(1),
        });
    }

    /// Whether the last commit is more likely an operator's than a reader's.
    pub(crate) fn was_reset(&self) -> bool {
        self.forward_resets.is_some_and(|count| count <= FORWARD_RESETS_MAX)
    }

    /// Counts commits only for [`Self::commits_per_minute`].
    pub(crate) fn progressed(&mut self, count: u64, now: Monotonic) {
        self.advance(now);
        if let Some(newest) = self.recent.first_mut() {
            *newest += count;
        }
    }

    /// The number of offsets committed in the last minute, including the current interval.
    pub(crate) fn commits_per_minute(&mut self, now: Monotonic) -> u64 {
        self.advance(now);
        self.recent.iter().sum()
    }

    fn advance(&mut self, now: Monotonic) {
        let interval = now.get().as_millis() / INTERVAL_MS;
        let passed = interval.saturating_sub(self.interval);
        let passed = usize::try_from(passed).unwrap_or(INTERVALS).min(INTERVALS);
        self.recent.rotate_right(passed);
        self.recent.iter_mut().take(passed).for_each(|count| *count = 0);
        self.interval = interval;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_are_forgotten_after_a_minute() {
        let mut figures = GroupCounters::default();
        let at = |seconds: u64| Monotonic::from_ms(seconds * 1_000);
        figures.committed(3, at(5));
        figures.committed(4, at(25));
        assert_eq!(figures.commits_per_minute(at(50)), 7);
        assert_eq!(figures.commits_per_minute(at(61)), 4);
        assert_eq!(figures.commits_per_minute(at(500)), 0);
        assert_eq!(figures.commits, 7);
    }

    #[test]
    fn stall_counts_each_partition_without_an_owner() {
        let mut figures = GroupCounters::default();
        figures.begin(Monotonic::from_ms(100));
        figures.unowned(2, Monotonic::from_ms(100));
        figures.unowned(1, Monotonic::from_ms(150));
        figures.unowned(0, Monotonic::from_ms(160));
        assert_eq!(figures.stall(Monotonic::from_ms(900)), Duration::from_millis(110));
    }
}
