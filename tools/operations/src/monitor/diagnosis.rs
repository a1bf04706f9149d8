//! Decides why a group is behind, for the command line, the HTTP API and the console. The first row that applies names
//! the status:
//!
//! | condition | status |
//! |---|---|
//! | the group has no offsets and owns no partition | `NoOffsets` |
//! | the group has no members, and a copier has committed all its offsets | `AtSource` |
//! | it is the group in which copiers report, and it has had no commit for a minute | `Unattended` |
//! | it is that group | `KeepingUp` |
//! | a committed offset is below the log start | `RecordsDeleted` |
//! | a committed offset is beyond the high watermark | `BeyondEnd` |
//! | the end of a partition is not known | `NoLeader` |
//! | no record is unread, and no member reads arriving records | `CaughtUp` |
//! | the coordinator of a queue has a full disk | `FullDisk` |
//! | the group has no members; a queue has ready records, and no worker | `NoMembers` |
//! | records are unread, and partitions are changing their owners | `Rebalancing` |
//! | a partition waits for a transaction that is not from the last seconds | `OpenTransaction` |
//! | a partition has an owner and readable records, but its offset stands still; the members of a queue finish none of its ready records | `StuckPartition` |
//! | no worker may get most of a queue's unfinished records | `UnwrittenLetters`, `HeldByKey` or `Retrying` |
//! | all unread records are from the last seconds, or no record of a queue is ready | `KeepingUp` |
//! | the lag shrinks | `CatchingUp` |
//! | one partition has most of the lag, and far more writes than the others | `HotPartition` |
//! | the trend of the lag is not known | `Behind` |
//! | otherwise | `SlowConsumers` |
//!
//! The start offset of a queue says little, because a single slow record keeps it. Reads no clock and sends no request.

use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

use serde::Serialize;
use thalweg_client::{DescribedGroup, GroupState};

use super::group::{Followed, Group};
use super::history::History;
use super::queue::{QueueRecords, Queues};
use super::rate::Rate;
use super::status::{Severity, Status};
use crate::migration::PROGRESS_GROUP;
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
        let diagnosis =
            queue_sentence(&figures, status).unwrap_or_else(|| sentence(&figures, status, culprit));
        let is_culprit = |it: &Followed| culprit.is_some_and(|culprit| std::ptr::eq(it, culprit));
        let culprit = figures.partitions.iter().position(is_culprit);
        Self { figures, status, diagnosis, culprit }
    }

    /// Diagnoses a single description, which has no rates and shows no stall.
    pub(crate) fn once(group: &DescribedGroup, queues: &Queues, holds: &Holds) -> Self {
        Self::of(Group::of(group, queues, holds, &History::new(Duration::ZERO)))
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
    pub fn advice(&self) -> Option<&'static str> {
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
            Status::FullDisk => Some(
                "The queue delivers nothing while it cannot store its locks. Free space on that broker, for example with a \
                 shorter retention or `thalweg topic delete-records`.",
            ),
            Status::NoMembers if self.figures.queue.is_some() => Some(
                "Start workers, for example with `thalweg work`. A worker that receives over HTTP shows only while it holds \
                 a record.",
            ),
            Status::UnwrittenLetters => Some(
                "The dead-letter topic must exist, take writes, and not be compacted. Until then these records hold up \
                 their keys. The log of the partition's leader names the reason.",
            ),
            Status::HeldByKey => Some(
                "The records of a key are delivered one at a time, so more workers do not help. Look for a record that \
                 fails or is delayed, or for a frequent key. Other keys are not held up.",
            ),
            Status::AtSource => Some(
                "Its lag is that of the last copied offsets. To move it, stop its consumers, run `thalweg migrate --once`, and \
                 start them here. If its topics are promoted, it has its last offsets already: start its consumers here.",
            ),
            Status::Unattended => Some(
                "The mirrors get no records. Start `thalweg migrate` again; `thalweg migrate status` shows each mirror.",
            ),
            Status::KeepingUp if self.group == PROGRESS_GROUP => Some(
                "Its lag says nothing about the mirrors. `thalweg migrate status` shows whether they are being copied.",
            ),
            Status::Retrying => Some(
                "Workers have released them or let their locks expire, or producers have delayed them. The queue delivers \
                 them when they are due.",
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
    let is_busy = group.has_readers() && all().any(|it| writes(it) > 0);
    let (is_queue, is_drained) =
        (group.queue.is_some(), group.queue.is_some_and(|it| it.ready == 0));
    if partitions.is_empty() {
        (Status::NoOffsets, None)
    } else if group.is_copied && group.members.is_empty() {
        (Status::AtSource, None)
    } else if group.group == PROGRESS_GROUP {
        (if group.commits_per_minute == 0 { Status::Unattended } else { Status::KeepingUp }, None)
    } else if let Some(worst) = deleted.max_by_key(|it| it.findings.deleted_records) {
        (Status::RecordsDeleted, Some(worst))
    } else if let Some(beyond) = all().find(|it| it.findings.is_beyond_end) {
        (Status::BeyondEnd, Some(beyond))
    } else if let Some(unknown) = all().find(|it| it.lag_records.is_none()) {
        (Status::NoLeader, Some(unknown))
    } else if lag == 0 && !is_busy {
        (Status::CaughtUp, None)
    } else if group.full_broker.is_some() {
        (Status::FullDisk, None)
    } else if !group.has_readers() && !is_drained {
        (Status::NoMembers, None)
    } else if lag > 0 && !is_queue && group.state != GroupState::Stable.name() {
        (Status::Rebalancing, None)
    } else if let Some(oldest) = held.max_by_key(|it| it.findings.transaction_age_ms) {
        (Status::OpenTransaction, Some(oldest))
    } else if let Some(stalest) = stuck.max_by_key(|it| it.stalled_ms) {
        (Status::StuckPartition, Some(stalest))
    } else if let Some((cause, worst)) = blockage(group, &partitions) {
        (cause, Some(worst))
    } else if is_drained || all().all(is_recent) {
        (Status::KeepingUp, None)
    } else if group.steady_trend.is_some_and(|trend| trend.tenths() < 0) {
        (Status::CatchingUp, None)
    } else if let Some(hot) = hot(&partitions, lag).filter(|_| !is_queue) {
        (Status::HotPartition, Some(hot))
    } else if group.steady_trend.is_none() {
        (Status::Behind, None)
    } else {
        (Status::SlowConsumers, None)
    }
}

/// The cause for which no worker may get most records of a queue, and the partition with the most such records.
fn blockage<'a>(group: &Group, partitions: &[&'a Followed]) -> Option<(Status, &'a Followed)> {
    let QueueRecords { ready, locked, delayed, dead, .. } = group.queue?;
    let behind_keys: u64 = partitions.iter().map(|it| it.behind_keys).sum();
    let blocked = |it: &Followed| it.behind_keys + it.queue.map_or(0, |it| it.delayed + it.dead);
    // A working queue always has some records that wait for a moment.
    let is_lasting =
        |it: &Followed| !group.has_readers() || it.lag_ms.is_none_or(|ms| ms > RECENT_MS_MAX);
    let lasting = partitions.iter().copied().filter(|it| blocked(it) > 0 && is_lasting(it));
    let worst = lasting.max_by_key(|it| blocked(it))?;
    let cause = if dead > 0 && dead >= delayed.max(locked) {
        Status::UnwrittenLetters
    } else if behind_keys > delayed {
        Status::HeldByKey
    } else {
        Status::Retrying
    };
    (behind_keys + delayed + dead > ready + locked).then_some((cause, worst))
}

/// The sentence for a status that means something else in a queue than in a consumer group.
fn queue_sentence(group: &Group, status: Status) -> Option<String> {
    let ready = group.queue?.ready;
    Some(match status {
        // The offsets after the start offset include finished records.
        Status::RecordsDeleted => format!(
            "The queue has lost up to {} to deletion",
            values::count(group.deleted_records(), "unfinished record")
        ),
        Status::CaughtUp => "The queue has finished every record".to_owned(),
        Status::NoMembers => {
            format!("{} ready, but the queue has no workers", with_verb(ready, "is", "are"))
        }
        Status::StuckPartition => {
            "Records are ready, but the workers have finished none for over a minute".to_owned()
        }
        Status::SlowConsumers => "The workers are too slow".to_owned(),
        _ => return None,
    })
}

fn sentence(group: &Group, status: Status, culprit: Option<&Followed>) -> String {
    let name = culprit.map(Followed::name).unwrap_or_default();
    let records = group.queue.unwrap_or_default();
    let noun = if group.queue.is_some() { "queue" } else { "group" };
    match status {
        Status::FullDisk => format!(
            "The disk of broker {}, which stores the state of the queue, is full",
            group.full_broker.unwrap_or_default()
        ),
        Status::UnwrittenLetters => {
            format!("{} for the dead-letter topic", with_verb(records.dead, "waits", "wait"))
        }
        Status::HeldByKey => {
            let count = group.partitions.iter().map(|it| it.behind_keys).sum();
            format!(
                "{} held back by an earlier record of the same key",
                with_verb(count, "is", "are")
            )
        }
        Status::Retrying => {
            format!(
                "{} for a retry or a time of delivery",
                with_verb(records.delayed, "waits", "wait")
            )
        }
        Status::NoOffsets => format!("The {noun} has not read anything yet"),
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
        Status::BeyondEnd => format!("The {noun}'s offset in {name} is beyond the end of the log"),
        Status::NoLeader => format!("Partition {name} has no leader that answers"),
        Status::CaughtUp => "The group has read every record".to_owned(),
        Status::NoMembers => "The group is behind, because it has no members".to_owned(),
        Status::Rebalancing => "The group is rebalancing".to_owned(),
        Status::OpenTransaction => {
            let transaction = culprit.map(|it| it.findings.transaction()).unwrap_or_default();
            format!("Partition {name} waits for {transaction}")
        }
        Status::StuckPartition => format!("Partition {name} is stuck"),
        Status::AtSource => {
            format!("The {noun} has not run here yet, and has the source's offsets")
        }
        Status::Unattended => "No copier has reported in the last minute".to_owned(),
        Status::KeepingUp if group.group == PROGRESS_GROUP => {
            "The copiers of mirrors report their progress in this group".to_owned()
        }
        Status::KeepingUp => format!("The {noun} keeps up"),
        Status::CatchingUp => format!("The {noun} is catching up"),
        Status::HotPartition => format!("Partition {name} is hot"),
        Status::Behind => format!("The {noun} is behind"),
        Status::SlowConsumers => "The consumers are too slow".to_owned(),
    }
}

/// Such as `1 record waits` or `2 records wait`.
fn with_verb(records: u64, singular: &str, plural: &str) -> String {
    format!("{} {}", values::count(records, "record"), if records == 1 { singular } else { plural })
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
