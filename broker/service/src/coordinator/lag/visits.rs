//! Decides how often the periodic round looks at the offsets of a group, which is a *visit*.
//!
//! Programs that take a new group at each start leave thousands of unused groups. Between its
//! visits such a group rests, and a round costs the same however many offsets the group has. Any
//! use ends the rest at once.
//!
//! | group | is visited |
//! |---|---|
//! | has members, is a queue, or was used in the last minute | in each round |
//! | unused, with series | once a minute |
//! | unused, without series, but its reader may only be slow | once a minute |
//! | without series and without a reader | after as long as it has been unused, at least an hour |
//!
//! Does not read a clock.

use std::time::Duration;

use thalweg_groups::{Activity, GroupFigures, UsageStamp};
use thalweg_metrics::LagShown;
use thalweg_protocol::{PartitionIndex, TimestampMs, TopicName};
use thalweg_runtime::Monotonic;

/// The rest of a group with series, or whose reader may only be slow.
const SHORT_REST: Duration = Duration::from_mins(1);

/// Shortens that rest for an operator who has chosen frequent rounds.
const SHORT_REST_ROUNDS_MAX: u32 = 12;

/// The shortest rest of a group whose visits would change neither a series nor its watch.
const LONG_REST: Duration = Duration::from_hours(1);

/// The lag of a group in one partition, with the labels of its series.
pub(super) type PartitionLag = (TopicName, PartitionIndex, LagShown);

/// The result of a group's last visit.
#[derive(Debug, Default)]
pub(super) struct GroupVisit {
    /// The group's stamp and its last use; `None` if it must not rest.
    unused: Option<(UsageStamp, TimestampMs)>,
    /// The end of its rest.
    pub(super) due: Monotonic,
    pub(super) offsets: usize,
    /// Whether the last round had room for the series of the group.
    pub(super) had_room_for_group: bool,
    /// Whether it had room for the series of any of its partitions.
    pub(super) had_room_for_lags: bool,
    /// The lags that have series.
    pub(super) lags: Vec<PartitionLag>,
    pub(super) lags_left_out: usize,
}

impl GroupVisit {
    /// Notes a visit, in rounds that are `interval` apart. `is_followed`: whether the group has
    /// series, or its watch has not seen the end of its last run yet.
    pub(super) fn renew(
        &mut self,
        group: &GroupFigures,
        is_followed: bool,
        interval: Duration,
        now: Monotonic,
    ) {
        self.unused = group.stamp.zip(group.readers.unused_since);
        self.offsets = group.offsets.len();
        self.due = now.plus(rest(group.activity, is_followed, interval));
    }

    /// The stamp of the group, if it rests.
    pub(super) fn resting(&self, now: Monotonic) -> Option<UsageStamp> {
        self.unused.filter(|_| now < self.due).map(|(stamp, _)| stamp)
    }

    /// The present activity of a resting group.
    pub(super) fn activity(&self, wall: TimestampMs) -> Activity {
        Activity::unused(self.unused.map_or(wall, |(_, since)| since), wall)
    }

    /// Notes that the group has no series for its partitions, and needs none.
    pub(super) fn forget_series(&mut self) {
        self.had_room_for_lags = false;
        self.lags = Vec::new();
    }

    pub(super) const fn end_rest(&mut self) {
        self.due = Monotonic::ZERO;
    }
}

fn rest(activity: Activity, is_followed: bool, interval: Duration) -> Duration {
    let Activity::Unused { minutes: minutes @ 1.. } = activity else { return Duration::ZERO };
    if is_followed {
        return SHORT_REST.min(interval * SHORT_REST_ROUNDS_MAX);
    }
    LONG_REST.max(Duration::from_secs(minutes.saturating_mul(60)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rest_is_long_only_for_a_group_that_is_not_followed() {
        let seconds = |activity, is_followed, interval| {
            rest(activity, is_followed, Duration::from_secs(interval)).as_secs()
        };
        let unused = |minutes| Activity::Unused { minutes };
        for used in [Activity::HasMembers, Activity::Queue, unused(0)] {
            assert_eq!(seconds(used, false, 5), 0);
        }
        assert_eq!([1, 40].map(|minutes| seconds(unused(minutes), true, 5)), [60, 60]);
        assert_eq!([1, 90].map(|minutes| seconds(unused(minutes), false, 5)), [3_600, 5_400]);
        assert_eq!([1, 3_600].map(|interval| seconds(unused(1), true, interval)), [12, 60]);
    }
}
