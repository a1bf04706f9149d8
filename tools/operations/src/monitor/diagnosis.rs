//! Decides why a group is behind, for the command line, the HTTP API and the console. The first row
//! that applies names the status:
//!
//! | condition | status |
//! |---|---|
//! | the figures are those of an earlier round, because no coordinator answers | `Unknown` |
//! | the user may describe none of a queue's topics | `HiddenTopics` |
//! | the members are no consumers | `Coordinating` |
//! | no topic to which the members subscribe exists | `UnknownTopic` |
//! | the group has no offsets and owns no partition | `NoOffsets` |
//! | the group has members, but no offsets | `Restarting`, `SilentMember` or `NoCommits` |
//! | the group has no members, and a copier has committed all its offsets | `AtSource` |
//! | it is the group in which copiers report | `Unattended` or `KeepingUp` |
//! | a committed offset is below the log start | `RecordsDeleted` |
//! | a committed offset is beyond the high watermark | `BeyondEnd` |
//! | the end of a partition is not known | `NoLeader` |
//! | no record is unread, and nobody reads arriving records | `CaughtUp` |
//! | the coordinator of a queue has a full disk | `FullDisk` |
//! | a queue is paused, or a limit, a store or damage holds up its records | `Paused`, `AtLimit` or `Unreadable` |
//! | records are ready, and nothing shows a reader | `BetweenRuns` or `NoMembers` |
//! | at least a tenth of a queue's recent deliveries have ended with an expired lock | `LocksExpire` |
//! | the members keep restarting without progress | `StuckPartition` or `Restarting` |
//! | the owner of a partition misses its heartbeats | `SilentMember` |
//! | records are unread, and partitions are changing their owners | `Rebalancing` |
//! | a partition waits for a transaction that is not from the last seconds | `OpenTransaction` |
//! | readable records have waited for about two commit intervals without progress | `StuckPartition` |
//! | no worker may get most of a queue's unfinished records | `UnwrittenLetters`, `HeldByKey` or `Delayed` |
//! | all unread records are from the last two commit intervals, or a queue finishes jobs and no job has been due for long | `KeepingUp` |
//! | workers have all unfinished jobs of a queue, and have lost no lock | `Working` |
//! | only locks show that a queue has workers, and it has finished nothing for a minute | `IdleLocks` |
//! | the lag shrinks steadily | `CatchingUp` |
//! | the lag does not grow steadily, or only locks show that a queue has workers | `Behind` |
//! | one partition has most of the lag, and far more writes than the others | `HotPartition` |
//! | otherwise | `SlowConsumers` |
//!
//! All facts that need time come from the coordinator (`GroupProgress`), which also gives them to
//! the metrics. The start offset of a queue says little, because a single slow record keeps it.
//! Reads no clock and sends no request.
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
use thalweg_client::admin::{DescribedGroup, GroupState, LostLocks};

use super::advice::{advice, remarks};
use super::group::{Followed, MonitoredGroup, MonitoredMember};
use super::history::SampleHistory;
use super::queue::{QueueRecords, Queues};
use super::queue_findings::{QueueFindings, words};
use super::sentence::sentence;
use super::status::{Severity, Status};
use crate::migration::PROGRESS_GROUP;
use crate::rate::Rate;
use crate::transactions::Holds;
use crate::values;

/// The normal wait for a transaction or a worker. Neither depends on a commit interval.
const RECENT_MAX: Duration = Duration::from_secs(10);

/// Two missed heartbeats of Kafka's clients.
const MISSED_MS_MIN: u64 = 7_000;

/// A heartbeat is overdue after half of the session, or after this time.
const OVERDUE_MS_MAX: u64 = 30_000;

/// A hot partition gets at least this multiple of the mean write rate of the other partitions.
const HOT_FACTOR_MIN: u64 = 2;

/// Expired locks decide the status unless this many jobs were finished for each of them. So the
/// crash of one worker does not mark a busy queue.
const FINISHED_PER_EXPIRED_MAX: u64 = 9;

/// A status, and the partition that causes it.
type StatusCause<'a> = (Status, Option<&'a Followed>);

/// The figures of a group with their diagnosis.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Diagnosed {
    #[serde(flatten)]
    figures: MonitoredGroup,
    pub status: Status,
    /// The status as a sentence, with its partition, number or transaction.
    pub diagnosis: String,
    /// The index of the partition that causes the status.
    #[serde(skip)]
    culprit: Option<usize>,
}

impl Deref for Diagnosed {
    type Target = MonitoredGroup;

    fn deref(&self) -> &MonitoredGroup {
        &self.figures
    }
}

impl Diagnosed {
    pub(super) fn of(figures: MonitoredGroup) -> Self {
        let (status, culprit) = decide(&figures);
        let diagnosis = sentence(&figures, status, culprit);
        let is_culprit =
            |partition: &Followed| culprit.is_some_and(|culprit| std::ptr::eq(partition, culprit));
        let culprit = figures.partitions.iter().position(is_culprit);
        Self { figures, status, diagnosis, culprit }
    }

    /// Diagnoses a single description, which has no rates.
    pub fn once(group: &DescribedGroup, queues: &Queues, holds: &Holds) -> Self {
        Self::of(MonitoredGroup::of(group, queues, holds, &SampleHistory::new(Duration::ZERO)))
    }

    /// The partition that causes the status, or the worst of several.
    pub fn culprit(&self) -> Option<&Followed> {
        self.partitions.get(self.culprit?)
    }

    /// The key that sorts the gravest status first, and then by the records that the group lacks.
    /// Healthy groups are equal, so that they keep their places while their lags change;
    /// queues with dead or lost jobs come before them.
    pub fn sort_key(&self) -> Reverse<(Severity, i64)> {
        let severity = self.status.severity();
        let records = self.lag_records.unwrap_or(0) + self.deleted_records();
        let has_failures = self.queue_findings.is_some_and(QueueFindings::has_failures);
        Reverse((severity, if severity == Severity::Fine { has_failures.into() } else { records }))
    }

    /// The explanation of the status, with its figures and its remedy. Commands stand between
    /// backticks.
    pub fn advice(&self) -> Option<String> {
        advice(self, self.status, self.culprit())
    }

    /// The findings that the advice does not cover, each with its remedy.
    pub fn remarks(&self) -> Vec<String> {
        if self.status == Status::Unknown { Vec::new() } else { remarks(self, self.status) }
    }
}

/// The first condition that holds decides, so a specific cause of lag comes before the statuses
/// that only describe the lag.
fn decide(group: &MonitoredGroup) -> StatusCause<'_> {
    // The offsets of a deleted topic are kept for a while, without its name.
    let partitions: Vec<_> = group.partitions.iter().filter(|it| !it.topic.is_empty()).collect();
    without_lag(group, &partitions)
        .or_else(|| cause(group, &partitions))
        .unwrap_or_else(|| pace(group, &partitions))
}

/// The status of a group whose lag means nothing.
fn without_lag<'a>(group: &MonitoredGroup, partitions: &[&'a Followed]) -> Option<StatusCause<'a>> {
    let is_new = group.queue.is_none() && partitions.iter().all(|it| it.committed.is_none());
    let status = if group.outdated_for.is_some() {
        Status::Unknown
    } else if partitions.is_empty() && group.hidden_topics > 0 {
        Status::HiddenTopics
    } else if partitions.is_empty() && !["", "consumer"].contains(&&*group.progress.protocol_type) {
        Status::Coordinating
    } else if group.lacks_topics {
        Status::UnknownTopic
    } else if is_new && group.progress.restarts > 0 {
        Status::Restarting
    } else if partitions.is_empty() {
        Status::NoOffsets
    } else if is_new && !group.members.is_empty() {
        return Some(silent_owner(group, partitions).unwrap_or((Status::NoCommits, None)));
    } else if group.is_copied && group.members.is_empty() {
        Status::AtSource
    } else if group.group != PROGRESS_GROUP {
        return None;
    } else if group.commits_per_minute == 0 {
        Status::Unattended
    } else {
        Status::KeepingUp
    };
    Some((status, None))
}

/// The status of a group that has nothing to read, or that something keeps from reading.
fn cause<'a>(group: &'a MonitoredGroup, partitions: &[&'a Followed]) -> Option<StatusCause<'a>> {
    let all = || partitions.iter().copied();
    let has_lag = all().any(|partition| lag_of(partition) > 0);
    let deleted = all().filter(|partition| partition.findings.deleted_records > 0);
    let held = all().filter(|it| it.findings.is_held && !is_recent(it, RECENT_MAX));
    let stuck = all().filter(|it| it.stuck_for.is_some() && !it.findings.is_held);
    let stuck = stuck.max_by_key(|it| it.stuck_for).map(|it| (Status::StuckPartition, Some(it)));
    // A busy group keeps its status, also right after a commit.
    let is_busy =
        group.has_readers() && all().any(|it| it.written_per_second > Some(Rate::default()));
    let is_drained = group.queue.is_some_and(|it| it.ready == 0);
    let has_owners = group.queue.is_none() && !group.members.is_empty();
    let silent = silent_owner(group, partitions).filter(|_| has_lag || group.has_waiting_member);
    Some(if let Some(worst) = deleted.max_by_key(|it| it.findings.deleted_records) {
        (Status::RecordsDeleted, Some(worst))
    } else if let Some(beyond) = all().find(|it| it.findings.is_beyond_end) {
        (Status::BeyondEnd, Some(beyond))
    } else if let Some(unknown) = all().find(|it| it.lag_records.is_none() && !it.lacks_position())
    {
        (Status::NoLeader, Some(unknown))
    } else if !has_lag && !is_busy && silent.is_none() {
        (Status::CaughtUp, None)
    } else if group.full_broker.is_some() {
        (Status::FullDisk, None)
    } else if let Some(limit) = group.limit() {
        (words(limit).status, group.limited_by(limit).max_by_key(|it| it.limited_records()))
    } else if !group.has_readers() && !is_drained {
        let has_schedule = group.progress.usual_pause.is_some();
        (if has_schedule { Status::BetweenRuns } else { Status::NoMembers }, None)
    } else if loses_many_locks(group) {
        (Status::LocksExpire, None)
    } else if has_lag && group.progress.restarts > 0 {
        stuck.unwrap_or((Status::Restarting, None))
    } else if let Some(silent) = silent {
        silent
    } else if has_lag && has_owners && group.state != GroupState::Stable.name() {
        (Status::Rebalancing, None)
    } else if let Some(oldest) = held.max_by_key(|it| it.findings.transaction_age_ms) {
        (Status::OpenTransaction, Some(oldest))
    } else {
        return stuck.or_else(|| blockage(group, partitions));
    })
}

/// The status of a group that can read.
fn pace<'a>(group: &MonitoredGroup, partitions: &[&'a Followed]) -> StatusCause<'a> {
    let growth = group.progress.growth_per_hour.unwrap_or(0);
    if keeps_up(group, partitions) {
        (Status::KeepingUp, None)
    } else if has_only_running_jobs(group) {
        (Status::Working, None)
    } else if group.has_only_locks() && group.commits_per_minute == 0 {
        (Status::IdleLocks, None)
    } else if growth < 0 {
        (Status::CatchingUp, None)
    } else if growth == 0 || group.has_only_locks() {
        (Status::Behind, None)
    } else if let Some(hot) = hot(partitions).filter(|_| group.queue.is_none()) {
        (Status::HotPartition, Some(hot))
    } else {
        (Status::SlowConsumers, None)
    }
}

/// A partition whose owner has missed heartbeats, so that records or other members wait for it.
fn silent_owner<'a>(
    group: &MonitoredGroup,
    partitions: &[&'a Followed],
) -> Option<StatusCause<'a>> {
    let is_silent = |member: &&MonitoredMember| {
        let overdue_ms = u64::from(member.session_timeout_ms / 2).min(OVERDUE_MS_MAX);
        member.heartbeat_age_ms > if group.has_waiting_member { MISSED_MS_MIN } else { overdue_ms }
    };
    let silent: Vec<&str> = group.members.iter().filter(is_silent).map(|it| &*it.member).collect();
    let is_blocked = |it: &&Followed| it.owner.as_deref().is_some_and(|it| silent.contains(&it));
    let worst = partitions.iter().copied().filter(is_blocked).max_by_key(|it| lag_of(it))?;
    Some((Status::SilentMember, Some(worst)))
}

const fn loses_many_locks(group: &MonitoredGroup) -> bool {
    let LostLocks { expired, finished, .. } = group.lost_locks;
    expired > 0 && finished <= expired.saturating_mul(FINISHED_PER_EXPIRED_MAX)
}

/// A queue may hand out each job at once, and still finish none: its jobs may fail, or outlast
/// their locks. So short waits count only while jobs get finished.
fn keeps_up(group: &MonitoredGroup, partitions: &[&Followed]) -> bool {
    let is_finishing = group.commits_per_minute > 0;
    let limit = if group.queue.is_some() { RECENT_MAX } else { group.progress.delay_limit };
    partitions.iter().all(|it| is_recent(it, limit) || (is_finishing && is_served(it)))
        || (is_finishing && group.queue.is_some_and(|it| it.ready == 0))
}

/// A long job on a quiet queue is no problem, as long as its worker keeps the lock.
fn has_only_running_jobs(group: &MonitoredGroup) -> bool {
    let only_locked = |locked| QueueRecords { locked, ..QueueRecords::default() };
    group.lost_locks.expired == 0 && group.queue.is_some_and(|it| it == only_locked(it.locked))
}

/// Whether no job of a queue's partition has waited long for a worker. Its oldest record may be a
/// job with a long delay.
fn is_served(partition: &Followed) -> bool {
    let due_ms = partition.queue_findings.and_then(|it| it.oldest_due_ms);
    partition.queue.is_some_and(|it| it.ready == 0)
        || due_ms.is_some_and(|ms| ms <= values::signed_ms(RECENT_MAX))
}

/// The cause for which no worker may get most records of a queue, and the partition with the most
/// such records.
fn blockage<'a>(group: &MonitoredGroup, partitions: &[&'a Followed]) -> Option<StatusCause<'a>> {
    let QueueRecords { ready, locked, delayed, dead, .. } = group.queue?;
    let behind_keys: u64 = partitions.iter().map(|it| it.behind_keys).sum();
    let blocked = |partition: &Followed| {
        partition.behind_keys + partition.queue.map_or(0, |jobs| jobs.delayed + jobs.dead)
    };
    // A working queue always has some records that wait for a moment.
    let is_lasting = |partition: &Followed| {
        !group.has_readers() || partition.lag_ms.is_none_or(|ms| ms > values::signed_ms(RECENT_MAX))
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
        Status::Delayed
    };
    (behind_keys + delayed + dead > ready + locked).then_some((cause, Some(worst)))
}

fn lag_of(partition: &Followed) -> i64 {
    partition.lag_records.unwrap_or(0)
}

/// Whether the unread records have arrived within `limit`. Producers choose the timestamps, which
/// may be years old. So the age of the transaction before them decides, and the coordinator's clock
/// can also show that records are recent.
fn is_recent(partition: &Followed, limit: Duration) -> bool {
    if let Some(age_ms) = partition.findings.transaction_age_ms {
        return age_ms <= values::ms(limit);
    }
    lag_of(partition) == 0
        || partition.lag_ms.is_some_and(|ms| ms <= values::signed_ms(limit))
        || partition.delay.is_some_and(|delay| delay <= limit)
}

/// The partition that has more than half of the lag, if it also gets far more records than the
/// other partitions of its topic do on average.
fn hot<'a>(partitions: &[&'a Followed]) -> Option<&'a Followed> {
    let worst = *partitions.iter().max_by_key(|it| lag_of(it))?;
    let siblings = partitions.iter().filter(|it| it.topic == worst.topic);
    let others = siblings.filter(|sibling| sibling.partition != worst.partition);
    let (count, sum) =
        others.fold((0, 0), |(count, sum), it| (count + 1, sum + it.written_per_hour));
    let has_most_lag = 2 * lag_of(worst) > partitions.iter().map(|it| lag_of(it)).sum();
    (has_most_lag && worst.written_per_hour * count > HOT_FACTOR_MIN * sum).then_some(worst)
}

#[cfg(test)]
mod tests;
