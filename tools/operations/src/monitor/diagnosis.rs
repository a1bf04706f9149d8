//! Decides why a group is behind, for the command line, the HTTP API and the console. The first row
//! that applies names the status:
//!
//! | condition | status |
//! |---|---|
//! | the user may describe none of a queue's topics | `HiddenTopics` |
//! | the group has no offsets and owns no partition | `NoOffsets` |
//! | the group has no members, and a copier has committed all its offsets | `AtSource` |
//! | it is the group in which copiers report, and it has had no commit for a minute | `Unattended` |
//! | it is that group | `KeepingUp` |
//! | a committed offset is below the log start | `RecordsDeleted` |
//! | a committed offset is beyond the high watermark | `BeyondEnd` |
//! | the end of a partition is not known | `NoLeader` |
//! | no record is unread, and no member reads arriving records | `CaughtUp` |
//! | the coordinator of a queue has a full disk | `FullDisk` |
//! | a queue is paused, or a limit, a store or damage holds up its records | `Paused`, `AtLimit` or `Unreadable` |
//! | the group has no members; a queue has ready records, and no worker | `NoMembers` |
//! | at least a tenth of a queue's recent deliveries have ended with an expired lock | `LocksExpire` |
//! | records are unread, and partitions are changing their owners | `Rebalancing` |
//! | a partition waits for a transaction that is not from the last seconds | `OpenTransaction` |
//! | a partition has an owner and readable records, but its offset stands still; the members of a queue finish none of its ready records | `StuckPartition` |
//! | no worker may get most of a queue's unfinished records | `UnwrittenLetters`, `HeldByKey` or `Retrying` |
//! | all unread records are from the last seconds, or a queue finishes jobs and no job has been due for longer | `KeepingUp` |
//! | workers have all unfinished jobs of a queue, and have lost no lock | `Working` |
//! | a queue has locks, but no members, and has finished nothing for a minute | `IdleLocks` |
//! | the lag shrinks | `CatchingUp` |
//! | one partition has most of the lag, and far more writes than the others | `HotPartition` |
//! | the trend of the lag is not known, or only locks show that a queue has workers | `Behind` |
//! | otherwise | `SlowConsumers` |
//!
//! The start offset of a queue says little, because a single slow record keeps it. Reads no clock
//! and sends no request.
//!
//! Deleted records are counted by their offsets, which include markers and compacted records. The
//! isolation of members is not known: a group right before an open transaction counts as waiting.
//!
//! A copier copies the offsets of another cluster's groups, and reports its progress as commits of
//! a group of its own. A job is *locked* while a worker has it. `Followed` is one partition as the
//! group reads it.

use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{DescribedGroup, GroupState, LostLocks, QueueLimit};

use super::group::{Followed, Group};
use super::history::History;
use super::queue::{QueueRecords, Queues};
use super::queue_findings::{QueueFindings, words};
use super::rate::Rate;
use super::sentence::{limit_sentence, lost_locks_sentence, sentence};
use super::status::{Severity, Status};
use crate::migration::PROGRESS_GROUP;
use crate::transactions::Holds;
use crate::values;

/// Clients commit every 5 s by default, so a group that keeps up seems to be that far behind.
const RECENT_MS_MAX: i64 = 10_000;

/// A hot partition gets at least this multiple of the mean write rate of the other partitions.
const HOT_FACTOR_MIN: i64 = 2;

/// Expired locks decide the status unless this many jobs were finished for each of them. So the
/// crash of one worker does not mark a busy queue.
const FINISHED_PER_EXPIRED_MAX: u64 = 9;

const LOST_LOCKS_REMEDY: &str = "These jobs run again or die, even if they have succeeded. Unless a worker has \
     crashed, lengthen the lock with `thalweg queue alter --lock`, or let the workers renew their locks or take fewer \
     jobs at a time (`max.poll.records`).";

/// The figures of a group with their diagnosis.
#[derive(Debug, Serialize, JsonSchema)]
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
        let is_culprit =
            |partition: &Followed| culprit.is_some_and(|culprit| std::ptr::eq(partition, culprit));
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

    /// The key that sorts the gravest trouble first, and then by the records that the group lacks.
    /// Groups without trouble are equal, so that they keep their places while their lags change;
    /// queues with dead or lost jobs come before them.
    pub fn trouble(&self) -> Reverse<(Severity, i64)> {
        let severity = self.status.severity();
        let records = self.lag_records.unwrap_or(0) + self.deleted_records();
        let has_failures = self.queue_findings.is_some_and(QueueFindings::has_failures);
        Reverse((severity, if severity == Severity::Fine { has_failures.into() } else { records }))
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
            Status::NoOffsets => Some(
                "Offsets in deleted topics are hidden. Keep the group if `thalweg trash list` shows a topic that it has read.",
            ),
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
            Status::Paused | Status::AtLimit | Status::Unreadable => {
                self.limit().map(|limit| words(limit).remedy)
            }
            Status::CaughtUp if self.limit() == Some(QueueLimit::Paused) => {
                Some(words(QueueLimit::Paused).remedy)
            }
            Status::Working => Some(
                "That is normal for long jobs. `thalweg queue jobs` shows their attempts, and when their locks expire.",
            ),
            Status::LocksExpire => Some(LOST_LOCKS_REMEDY),
            Status::IdleLocks | Status::Behind if has_only_locks(self) => Some(
                "The workers that hold the locks are no members: they are gone, or receive over HTTP. `thalweg queue jobs` \
                 shows when each lock expires. Start workers for the ready records, for example with `thalweg work`.",
            ),
            Status::HiddenTopics if self.figures.queue.is_none() => {
                Some("Its figures need the right `describe` on its topics.")
            }
            Status::HiddenTopics => Some(
                "A worker with these rights gets no job. It needs the right `read` on the queue's topics.",
            ),
            Status::UnwrittenLetters => Some(
                "The dead-letter topic must exist, take writes, and not be compacted. Until then these records hold up \
                 their keys. The log of the partition's leader names the reason.",
            ),
            Status::HeldByKey => Some(
                "The records of a key are delivered one at a time, so more workers do not help. Other keys are not held \
                 up. `thalweg queue jobs` lists the jobs that block their keys; `thalweg queue retry` runs a delayed job now, \
                 and `thalweg queue skip` gives a job up.",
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
                 them when they are due. `thalweg queue jobs` lists them, and `thalweg queue retry` runs a job now.",
            ),
            _ => None,
        }
    }

    /// The findings that the advice does not cover, each with its remedy.
    pub fn remarks(&self) -> Vec<String> {
        let is_explained = |limit: QueueLimit| self.advice() == Some(words(limit).remedy);
        let limits = QueueLimit::ALL.iter().copied().filter(|limit| !is_explained(*limit));
        let mut remarks: Vec<String> = limits
            .filter_map(|limit| {
                Some(format!("{}. {}", limit_sentence(self, limit)?, words(limit).remedy))
            })
            .collect();
        if self.lost_locks.expired > 0 && self.status != Status::LocksExpire {
            remarks.push(format!("{}. {LOST_LOCKS_REMEDY}", lost_locks_sentence(self)));
        }
        remarks.extend(self.queue_findings.unwrap_or_default().remarks());
        if !self.former_topics.is_empty() {
            remarks.push(format!(
                "The lag leaves out {}, which the group no longer reads. These offsets expire, or \
                 `thalweg group delete-offsets` deletes them now.",
                values::names(self.former_topics.iter().cloned())
            ));
        }
        if self.hidden_topics > 0 && self.status != Status::HiddenTopics {
            let topics = values::count(self.hidden_topics, "topic");
            remarks.push(if self.figures.queue.is_some() {
                format!(
                    "The figures leave out {topics} of the queue that you may not describe. A worker with these rights gets \
                     no job from there."
                )
            } else {
                format!("The figures leave out {topics} of the group that you may not describe.")
            });
        }
        remarks
    }
}

/// The status, and the partition that causes it. The first condition that holds decides, so a
/// specific cause of lag comes before the statuses that only describe the lag.
fn decide(group: &Group) -> (Status, Option<&Followed>) {
    // The offsets of a deleted topic are kept for a while, without its name.
    let partitions: Vec<_> = group.partitions.iter().filter(|it| !it.topic.is_empty()).collect();
    let all = || partitions.iter().copied();
    let lag: i64 = all().map(lag_of).sum();
    let deleted = all().filter(|partition| partition.findings.deleted_records > 0);
    let held = all().filter(|partition| partition.findings.is_held && !is_recent(partition));
    let stuck = all().filter(|partition| partition.is_stalled() && !partition.findings.is_held);
    let is_busy = group.has_readers() && all().any(|it| writes(it) > 0);
    let is_queue = group.queue.is_some();
    let is_drained = group.queue.is_some_and(|it| it.ready == 0);
    if partitions.is_empty() && group.hidden_topics > 0 {
        (Status::HiddenTopics, None)
    } else if partitions.is_empty() {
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
    } else if let Some(limit) = group.limit() {
        (words(limit).status, group.limited_by(limit).max_by_key(|it| it.limited_records()))
    } else if !group.has_readers() && !is_drained {
        (Status::NoMembers, None)
    } else if loses_many_locks(group) {
        (Status::LocksExpire, None)
    } else if lag > 0 && !is_queue && group.state != GroupState::Stable.name() {
        (Status::Rebalancing, None)
    } else if let Some(oldest) = held.max_by_key(|it| it.findings.transaction_age_ms) {
        (Status::OpenTransaction, Some(oldest))
    } else if let Some(stalest) = stuck.max_by_key(|it| it.stalled_ms) {
        (Status::StuckPartition, Some(stalest))
    } else if let Some((cause, worst)) = blockage(group, &partitions) {
        (cause, Some(worst))
    } else if keeps_up(group, &partitions) {
        (Status::KeepingUp, None)
    } else if has_only_running_jobs(group) {
        (Status::Working, None)
    } else if has_only_locks(group) && group.commits_per_minute == 0 {
        (Status::IdleLocks, None)
    } else if group.steady_trend.is_some_and(|trend| trend.tenths() < 0) {
        (Status::CatchingUp, None)
    } else if let Some(hot) = hot(&partitions, lag).filter(|_| !is_queue) {
        (Status::HotPartition, Some(hot))
    } else if group.steady_trend.is_none() || has_only_locks(group) {
        (Status::Behind, None)
    } else {
        (Status::SlowConsumers, None)
    }
}

const fn loses_many_locks(group: &Group) -> bool {
    let LostLocks { expired, finished, .. } = group.lost_locks;
    expired > 0 && finished <= expired.saturating_mul(FINISHED_PER_EXPIRED_MAX)
}

/// A queue may hand out each job at once, and still finish none: its jobs may fail, or outlast
/// their locks. So short waits count only while jobs get finished.
fn keeps_up(group: &Group, partitions: &[&Followed]) -> bool {
    let is_finishing = group.commits_per_minute > 0;
    partitions.iter().all(|it| is_recent(it) || (is_finishing && is_served(it)))
        || (is_finishing && group.queue.is_some_and(|it| it.ready == 0))
}

/// A long job on a quiet queue is no trouble, as long as its worker keeps the lock.
fn has_only_running_jobs(group: &Group) -> bool {
    let only_locked = |locked| QueueRecords { locked, ..QueueRecords::default() };
    group.lost_locks.expired == 0 && group.queue.is_some_and(|it| it == only_locked(it.locked))
}

/// Whether nothing but its locks shows that a queue has workers.
fn has_only_locks(group: &Group) -> bool {
    group.has_readers() && !group.has_active_readers()
}

/// Whether no job of a queue's partition has waited long for a worker. Its oldest record may be a
/// job with a long delay.
fn is_served(partition: &Followed) -> bool {
    let due_ms = partition.queue_findings.and_then(|it| it.oldest_due_ms);
    partition.queue.is_some_and(|it| it.ready == 0) || due_ms.is_some_and(|ms| ms <= RECENT_MS_MAX)
}

/// The cause for which no worker may get most records of a queue, and the partition with the most
/// such records.
fn blockage<'a>(group: &Group, partitions: &[&'a Followed]) -> Option<(Status, &'a Followed)> {
    let QueueRecords { ready, locked, delayed, dead, .. } = group.queue?;
    let behind_keys: u64 = partitions.iter().map(|it| it.behind_keys).sum();
    let blocked = |partition: &Followed| {
        partition.behind_keys + partition.queue.map_or(0, |jobs| jobs.delayed + jobs.dead)
    };
    // A working queue always has some records that wait for a moment.
    let is_lasting = |partition: &Followed| {
        !group.has_readers() || partition.lag_ms.is_none_or(|ms| ms > RECENT_MS_MAX)
    };
    let lasting = partitions
        .iter()
        .copied()
        .filter(|partition| blocked(partition) > 0 && is_lasting(partition));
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

fn lag_of(partition: &Followed) -> i64 {
    partition.lag_records.unwrap_or(0)
}

/// Records per ten seconds.
fn writes(partition: &Followed) -> i64 {
    partition.written_per_second.map_or(0, Rate::tenths)
}

/// Whether the unread records are from the last seconds. Producers choose the timestamps, which may
/// be years old. So the age of the transaction before them decides, and the write rate can also
/// show that records are recent.
fn is_recent(partition: &Followed) -> bool {
    if let Some(age_ms) = partition.findings.transaction_age_ms {
        return age_ms <= RECENT_MS_MAX.unsigned_abs();
    }
    partition.lag_ms.is_some_and(|ms| ms <= RECENT_MS_MAX)
        || lag_of(partition) <= writes(partition).saturating_mul(RECENT_MS_MAX) / 10_000
}

/// The partition that has more than half of the lag, if it also gets far more records than the
/// other partitions of its topic do on average.
fn hot<'a>(partitions: &[&'a Followed], lag: i64) -> Option<&'a Followed> {
    let worst = *partitions.iter().max_by_key(|it| lag_of(it))?;
    let siblings = partitions.iter().filter(|it| it.topic == worst.topic);
    let others = siblings.filter(|sibling| sibling.partition != worst.partition);
    let (count, sum) = others.fold((0, 0), |(count, sum), it| (count + 1, sum + writes(it)));
    let has_most_lag = lag_of(worst) > lag - lag_of(worst);
    (has_most_lag && writes(worst) * count > HOT_FACTOR_MIN * sum).then_some(worst)
}

#[cfg(test)]
mod tests;
