//! Decides why a group is behind. The first row that applies names the cause:
//!
//! | condition | cause |
//! |---|---|
//! | the group has no offsets and owns no partition | `NoOffsets` |
//! | the end of a partition is not known | `NoLeader` |
//! | no record is unread | `CaughtUp` |
//! | the group has no members | `NoMembers` |
//! | partitions are changing their owners | `Rebalancing` |
//! | a partition has an owner and unread records, but its offset stands still | `StuckPartition` |
//! | all unread records are from the last seconds | `KeepingUp` |
//! | the lag shrinks | `CatchingUp` |
//! | one partition has most of the lag, and far more writes than the others | `HotPartition` |
//! | the trend of the lag is not known yet | `Measuring` |
//! | otherwise | `SlowConsumers` |
//!
//! Reads no clock and sends no request.

use thalweg_client::GroupState;
use thalweg_operations::monitor::{Followed, Group, Rate};

/// Clients commit every 5 s by default, so a group that keeps up seems to be that far behind.
const RECENT_MS_MAX: i64 = 10_000;

/// Longer than the 30 s between the commits of Kafka Streams.
const STALLED_MS_MIN: i64 = 40_000;

/// A hot partition gets at least this multiple of the mean write rate of the other partitions.
const HOT_FACTOR_MIN: i64 = 2;

/// The length of each of the two periods that a trend compares. It spans at least two commits.
const TREND_PERIOD_MS: i64 = 12_000;

/// The reason for the lag of a group.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause<'a> {
    NoOffsets,
    NoLeader(&'a Followed),
    CaughtUp,
    NoMembers,
    Rebalancing,
    StuckPartition(&'a Followed),
    KeepingUp,
    CatchingUp { remaining_ms: i64 },
    HotPartition(&'a Followed),
    Measuring,
    SlowConsumers,
}

impl<'a> Cause<'a> {
    /// `trend` is the result of [`trend`] for the group's lag.
    pub(super) fn of(group: &'a Group, trend: Option<i64>) -> Self {
        // The offsets of a deleted topic are kept for a while, without its name.
        let partitions: Vec<_> =
            group.partitions.iter().filter(|it| !it.topic.is_empty()).collect();
        let lag: i64 = partitions.iter().map(|it| lag_of(it)).sum();
        let stalest = partitions.iter().copied().max_by_key(|it| it.stalled_ms);
        if partitions.is_empty() {
            Self::NoOffsets
        } else if let Some(unknown) = partitions.iter().find(|it| it.lag_records.is_none()) {
            Self::NoLeader(unknown)
        } else if lag == 0 {
            Self::CaughtUp
        } else if group.members.is_empty() {
            Self::NoMembers
        } else if group.state != GroupState::Stable.name() {
            Self::Rebalancing
        } else if let Some(stuck) = stalest.filter(|it| it.stalled_ms >= Some(STALLED_MS_MIN)) {
            Self::StuckPartition(stuck)
        } else if partitions.iter().all(|it| is_recent(it)) {
            Self::KeepingUp
        } else if let Some(growth @ ..0) = trend {
            Self::CatchingUp { remaining_ms: lag.saturating_mul(TREND_PERIOD_MS) / -growth }
        } else if let Some(hot) = hot(&partitions, lag) {
            Self::HotPartition(hot)
        } else if trend.is_none() {
            Self::Measuring
        } else {
            Self::SlowConsumers
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::NoOffsets => "no-offsets",
            Self::NoLeader(_) => "no-leader",
            Self::CaughtUp => "caught-up",
            Self::NoMembers => "no-members",
            Self::Rebalancing => "rebalancing",
            Self::StuckPartition(_) => "stuck-partition",
            Self::KeepingUp => "keeping-up",
            Self::CatchingUp { .. } => "catching-up",
            Self::HotPartition(_) => "hot-partition",
            Self::Measuring => "measuring",
            Self::SlowConsumers => "slow-consumers",
        }
    }
}

/// The growth of a lag from one period to the next, in records; `None` if the samples cover too little time.
///
/// The lag rises until each commit and falls with it, so the lowest samples of the periods are compared.
pub(super) fn trend(lags: &[(i64, Option<i64>)]) -> Option<i64> {
    let (now, _) = *lags.last()?;
    let known = || lags.iter().filter_map(|(time, lag)| Some((now - time, (*lag)?)));
    let lowest = |period: i64| {
        known().filter(|(age, _)| age / TREND_PERIOD_MS == period).map(|(_, lag)| lag).min()
    };
    let is_covered = known().any(|(age, _)| age >= TREND_PERIOD_MS * 3 / 2);
    Some(lowest(0)? - lowest(1)?).filter(|_| is_covered)
}

fn lag_of(partition: &Followed) -> i64 {
    partition.lag_records.unwrap_or(0)
}

/// Records per ten seconds.
fn writes(partition: &Followed) -> i64 {
    partition.written_per_second.map_or(0, Rate::tenths)
}

/// Producers choose the timestamps, which may be years old. So the write rate can also show that records are recent.
fn is_recent(partition: &Followed) -> bool {
    partition.lag_ms.is_some_and(|ms| ms <= RECENT_MS_MAX)
        || lag_of(partition) <= writes(partition).saturating_mul(RECENT_MS_MAX) / 10_000
}

fn hot<'a>(partitions: &[&'a Followed], lag: i64) -> Option<&'a Followed> {
    let worst = *partitions.iter().max_by_key(|it| lag_of(it))?;
    let siblings = partitions.iter().filter(|it| it.topic == worst.topic);
    let others = siblings.filter(|it| it.partition != worst.partition);
    let (count, sum) = others.fold((0, 0), |(count, sum), it| (count + 1, sum + writes(it)));
    let has_most_lag = lag_of(worst) > lag - lag_of(worst);
    (has_most_lag && writes(worst) * count > HOT_FACTOR_MIN * sum).then_some(worst)
}

#[cfg(test)]
mod tests;
