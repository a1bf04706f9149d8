//! Decides why a group is behind, for the command line, the HTTP API and the console. The first row that applies names
//! the status:
//!
//! | condition | status |
//! |---|---|
//! | the group has no offsets and owns no partition | `NoOffsets` |
//! | a committed offset is below the log start | `RecordsDeleted` |
//! | a committed offset is beyond the high watermark | `BeyondEnd` |
//! | the end of a partition is not known | `NoLeader` |
//! | no record is unread, and no member reads arriving records | `CaughtUp` |
//! | the group has no members | `NoMembers` |
//! | records are unread, and partitions are changing their owners | `Rebalancing` |
//! | a partition waits for a transaction that is not from the last seconds | `OpenTransaction` |
//! | a partition has an owner and readable records, but its offset stands still | `StuckPartition` |
//! | all unread records are from the last seconds | `KeepingUp` |
//! | the lag shrinks | `CatchingUp` |
//! | one partition has most of the lag, and far more writes than the others | `HotPartition` |
//! | the trend of the lag is not known | `Behind` |
//! | otherwise | `SlowConsumers` |
//!
//! Reads no clock and sends no request.

use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

use serde::Serialize;
use thalweg_client::{DescribedGroup, GroupState};

use super::group::{Followed, Group};
use super::history::History;
use super::rate::Rate;
use super::status::{Severity, Status};
use crate::transactions::Holds;
use crate::values;

/// Clients commit every 5 s by default, so a group that keeps up seems to be that far behind.
const RECENT_MS_MAX: i64 = 10_000;

/// A hot partition gets at least this multiple of the mean write rate of the other partitions.
const HOT_FACTOR_MIN: i64 = 2;

/// The figures of a group with their diagnosis.
#[derive(Debug, Serialize)]
pub struct Diagnosed {
    #[serde(flatten)]
    figures: Group,
    pub status: Status,
    /// The status as a sentence, with its partition, number or transaction.
    pub diagnosis: String,
    /// The index of the partition that causes the status.
    #[serde(skip)]
    culprit: Option<usize>,
}

impl Deref for Diagnosed {
    type Target = Group;

    fn deref(&self) -> &Group {
        &self.figures
    }
}

impl Diagnosed {
    pub(super) fn of(figures: Group) -> Self {
        let (status, culprit) = decide(&figures);
        let diagnosis = sentence(&figures, status, culprit);
        let is_culprit = |it: &Followed| culprit.is_some_and(|culprit| std::ptr::eq(it, culprit));
        let culprit = figures.partitions.iter().position(is_culprit);
        Self { figures, status, diagnosis, culprit }
    }

    /// Diagnoses a single description, which has no rates and shows no stall.
    pub(crate) fn once(group: &DescribedGroup, holds: &Holds) -> Self {
        Self::of(Group::of(group, holds, &History::new(Duration::ZERO)))
    }

    /// The partition that causes the status, or the worst of several.
    pub fn culprit(&self) -> Option<&Followed> {
        self.partitions.get(self.culprit?)
    }

    /// The key that sorts the gravest trouble first, and then by the records that the group lacks. Groups without trouble
    /// are equal, so that they keep their places while their lags change.
    pub fn trouble(&self) -> Reverse<(Severity, i64)> {
        let severity = self.status.severity();
        let records = self.lag_records.unwrap_or(0) + self.deleted_records();
        Reverse((severity, if severity == Severity::Fine { 0 } else { records }))
    }

    /// The time until the lag is gone, if it shrinks.
    pub fn remaining_ms(&self) -> Option<i64> {
        let shrinking = -self.steady_trend?.tenths();
        let lag = self.lag_records?.saturating_mul(10_000);
        (shrinking > 0).then(|| lag / shrinking)
    }

    /// The explanation of a finding and its remedy. Commands stand between backticks.
    pub const fn advice(&self) -> Option<&'static str> {
        match self.status {
            Status::RecordsDeleted => Some(
                "Retention or a request has deleted them. The number counts offsets, so it includes the markers of \
                 transactions and records that compaction had removed. Publish the records again if their source still has \
                 them, and raise the retention if the group needs more time.",
            ),
            Status::BeyondEnd => Some(
                "The log has lost its end, or the offset was committed for another log. Once the log has grown to that \
                 offset, the group skips the records before it without an error. Reset the group's offsets.",
            ),
            Status::OpenTransaction => Some(
                "Members that read only committed records wait until the producer ends the transaction, its timeout \
                 expires, or `thalweg transaction abort` aborts it.",
            ),
            _ => None,
        }
    }
}

/// The status, and the partition that causes it.
fn decide(group: &Group) -> (Status, Option<&Followed>) {
    // The offsets of a deleted topic are kept for a while, without its name.
    let partitions: Vec<_> = group.partitions.iter().filter(|it| !it.topic.is_empty()).collect();
    let all = || partitions.iter().copied();
    let lag: i64 = all().map(lag_of).sum();
    let deleted = all().filter(|it| it.findings.deleted_records > 0);
    let held = all().filter(|it| it.findings.is_held && !is_recent(it));
    let stuck = all().filter(|it| it.is_stalled() && !it.findings.is_held);
    let is_busy = !group.members.is_empty() && all().any(|it| writes(it) > 0);
    if partitions.is_empty() {
        (Status::NoOffsets, None)
    } else if let Some(worst) = deleted.max_by_key(|it| it.findings.deleted_records) {
        (Status::RecordsDeleted, Some(worst))
    } else if let Some(beyond) = all().find(|it| it.findings.is_beyond_end) {
        (Status::BeyondEnd, Some(beyond))
    } else if let Some(unknown) = all().find(|it| it.lag_records.is_none()) {
        (Status::NoLeader, Some(unknown))
    } else if lag == 0 && !is_busy {
        (Status::CaughtUp, None)
    } else if group.members.is_empty() {
        (Status::NoMembers, None)
    } else if lag > 0 && group.state != GroupState::Stable.name() {
        (Status::Rebalancing, None)
    } else if let Some(oldest) = held.max_by_key(|it| it.findings.transaction_age_ms) {
        (Status::OpenTransaction, Some(oldest))
    } else if let Some(stalest) = stuck.max_by_key(|it| it.stalled_ms) {
        (Status::StuckPartition, Some(stalest))
    } else if all().all(is_recent) {
        (Status::KeepingUp, None)
    } else if group.steady_trend.is_some_and(|trend| trend.tenths() < 0) {
        (Status::CatchingUp, None)
    } else if let Some(hot) = hot(&partitions, lag) {
        (Status::HotPartition, Some(hot))
    } else if group.steady_trend.is_none() {
        (Status::Behind, None)
    } else {
        (Status::SlowConsumers, None)
    }
}

fn sentence(group: &Group, status: Status, culprit: Option<&Followed>) -> String {
    let name = culprit.map(Followed::name).unwrap_or_default();
    match status {
        Status::NoOffsets => "The group has not read anything yet".to_owned(),
        Status::RecordsDeleted => {
            // A group that has read everything stands at the marker of the last transaction in each partition.
            let may_be_markers = culprit.is_some_and(|worst| worst.findings.deleted_records == 1);
            let records = if may_be_markers { "records or transaction markers" } else { "records" };
            match group.deleted_records() {
                1 => {
                    "1 record or transaction marker was deleted before the group read it".to_owned()
                }
                count => format!(
                    "{} {records} were deleted before the group read them",
                    values::grouped(count)
                ),
            }
        }
        Status::BeyondEnd => format!("The group's offset in {name} is beyond the end of the log"),
        Status::NoLeader => format!("Partition {name} has no leader that answers"),
        Status::CaughtUp => "The group has read every record".to_owned(),
        Status::NoMembers => "The group is behind, because it has no members".to_owned(),
        Status::Rebalancing => "The group is rebalancing".to_owned(),
        Status::OpenTransaction => {
            let transaction = culprit.map(|it| it.findings.transaction()).unwrap_or_default();
            format!("Partition {name} waits for {transaction}")
        }
        Status::StuckPartition => format!("Partition {name} is stuck"),
        Status::KeepingUp => "The group keeps up".to_owned(),
        Status::CatchingUp => "The group is catching up".to_owned(),
        Status::HotPartition => format!("Partition {name} is hot"),
        Status::Behind => "The group is behind".to_owned(),
        Status::SlowConsumers => "The consumers are too slow".to_owned(),
    }
}

fn lag_of(partition: &Followed) -> i64 {
    partition.lag_records.unwrap_or(0)
}

/// Records per ten seconds.
fn writes(partition: &Followed) -> i64 {
    partition.written_per_second.map_or(0, Rate::tenths)
}

/// Whether the unread records are from the last seconds. Producers choose the timestamps, which may be years old. So the
/// age of the transaction before them decides, and the write rate can also show that records are recent.
fn is_recent(partition: &Followed) -> bool {
    if let Some(age_ms) = partition.findings.transaction_age_ms {
        return age_ms <= RECENT_MS_MAX.unsigned_abs();
    }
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
