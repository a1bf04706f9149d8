//! The figures of one consumer group or queue: its members, and its position in each partition.
//!
//! Combines the coordinator's description with the group's progress and the states of a queue's
//! jobs (`Queues`), the open transactions (`Holds`), and the rates from earlier samples
//! (`SampleHistory`).

use std::collections::HashMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{
    DescribedGroup, DescribedMember, DescribedOffset, DescribedTopicOffsets, GroupKind,
    GroupProgress, GroupState, LostLocks, PartitionProgress, QueueLimit, QueuePartition,
};
use thalweg_client::{AssignedTopic, BrokerId, LeaderEpoch, Offset};
use thalweg_progress::{GroupPosition, LONG_UNUSED};

use super::history::SampleHistory;
use super::queue::{MonitoredQueue, QueueRecords, Queues};
use super::queue_findings::QueueFindings;
use crate::rate::{Rate, sum};
use crate::transactions::Holds;
use crate::values;

#[derive(Debug, Default, Serialize, JsonSchema)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct MonitoredGroup {
    pub group: String,
    pub state: &'static str,
    pub lag_records: Option<i64>,
    /// The age of the next uncommitted record in the partition with the largest lag.
    pub lag_ms: Option<i64>,
    /// Growth of the lag in records per second.
    pub lag_trend: Option<Rate>,
    #[serde(skip)]
    pub progress: GroupProgress,
    /// Whether none of the topics to which its members subscribe exists.
    #[serde(skip)]
    pub lacks_topics: bool,
    /// Whether a member waits for the partitions of other members.
    #[serde(skip)]
    pub has_waiting_member: bool,
    #[serde(skip)]
    pub written_per_second: Option<Rate>,
    #[serde(skip)]
    pub read_per_second: Option<Rate>,
    pub commits_per_minute: u64,
    pub rebalances: u64,
    /// For a queue, its unfinished records.
    pub queue: Option<QueueRecords>,
    pub queue_findings: Option<QueueFindings>,
    /// The number of its topics that the user may not describe. All figures leave them out.
    pub hidden_topics: u32,
    /// The topics that it has left, and whose offsets have not expired. All figures leave them out.
    pub former_topics: Vec<String>,
    /// For a queue with a lag, its coordinator if that has a full disk.
    #[serde(skip)]
    pub full_broker: Option<i32>,
    #[serde(skip)]
    pub lost_locks: LostLocks,
    /// Whether a copier has committed all its offsets, so that its consumers run in another
    /// cluster.
    #[serde(skip)]
    pub is_copied: bool,
    /// Whether it has had neither a member nor a commit for a week, and has no known schedule.
    /// Default lists leave it out.
    pub is_long_unused: bool,
    /// The time without a member and without a commit.
    #[serde(skip)]
    pub unused_for: Option<Duration>,
    /// The age of these figures, if they are those of an earlier round.
    #[serde(skip)]
    pub outdated_for: Option<Duration>,
    pub members: Vec<MonitoredMember>,
    /// In the order of the group's description.
    pub partitions: Vec<Followed>,
}

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct MonitoredMember {
    /// The instance name of the member, or else its id.
    pub member: String,
    pub client: String,
    pub host: String,
    pub epoch: i32,
    pub heartbeat_age_ms: u64,
    #[serde(skip)]
    pub session_timeout_ms: u32,
    pub partitions_owned: usize,
    /// Partitions that it will own once other members have released them.
    pub partitions_target: usize,
}

/// A partition as one group reads it.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Followed {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<i64>,
    pub high_watermark: Option<i64>,
    pub lag_records: Option<i64>,
    pub lag_ms: Option<i64>,
    pub lag_trend: Option<Rate>,
    /// For a queue, its unfinished records if they are known.
    pub queue: Option<QueueRecords>,
    pub queue_findings: Option<QueueFindings>,
    /// Those of the waiting records that neither an open transaction nor a limit explains.
    #[serde(skip)]
    pub behind_keys: u64,
    #[serde(flatten)]
    pub findings: PartitionProblems,
    #[serde(skip)]
    pub written_per_second: Option<Rate>,
    #[serde(skip)]
    pub read_per_second: Option<Rate>,
    /// The time without progress, if it is too long for this group.
    #[serde(skip)]
    pub stuck_for: Option<Duration>,
    /// The time from the arrival of records to their commit.
    #[serde(skip)]
    pub delay: Option<Duration>,
    /// The writes that the coordinator has seen.
    #[serde(skip)]
    pub written_per_hour: u64,
    /// The instance name of the member, or else its id.
    pub owner: Option<String>,
}

/// The problems of a group in one partition that its lag does not show.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct PartitionProblems {
    /// The offsets that were deleted before the group committed them. They are not part of the lag.
    pub deleted_records: i64,
    /// Whether the committed offset is beyond the high watermark.
    pub is_beyond_end: bool,
    /// Whether an open transaction keeps readers of committed records from the next record.
    pub is_held: bool,
    /// The id of that transaction, if the user may describe it.
    pub transactional_id: Option<String>,
    /// The time for which that transaction has been open.
    pub transaction_age_ms: Option<u64>,
}

/// The normal age of uncommitted records, if the coordinator is too old to know the group's habits.
const ASSUMED_DELAY_LIMIT: Duration = Duration::from_mins(2);

impl MonitoredGroup {
    pub(super) fn of(
        it: &DescribedGroup,
        queues: &Queues,
        holds: &Holds,
        history: &SampleHistory,
    ) -> Self {
        let queue = queues.get(&it.group);
        let progress = queues.progress(&it.group).cloned().unwrap_or_else(|| assumed_progress(it));
        let watched: HashMap<_, _> =
            progress.partitions.iter().map(|it| ((it.topic, it.partition), it)).collect();
        let partitions: Vec<Followed> = it
            .offsets
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |offset| (topic, offset)))
            .map(|(topic, offset)| {
                let figures =
                    queue.and_then(|queue| queue.partition(topic.topic, offset.partition));
                let watched = watched.get(&(topic.topic, offset.partition)).copied();
                Followed::of(it, topic, offset, figures, watched, holds, history)
            })
            .collect();
        let offsets = || {
            let partitions = it.offsets.iter().flat_map(|topic| &topic.partitions);
            partitions.filter(|it| it.committed != Offset::NONE)
        };
        let unused_for = queues.unused_for(&it.group);
        // The jobs of a queue wait for a worker, however long that takes.
        let is_long_unused =
            queue.is_none() && progress.usual_pause.is_none() && unused_for >= Some(LONG_UNUSED);
        Self {
            group: it.group.clone(),
            state: it.state.name(),
            lag_records: partitions.iter().filter_map(|it| it.lag_records).reduce(|a, b| a + b),
            lag_ms: partitions.iter().filter_map(|it| it.lag_ms).max(),
            lag_trend: sum(partitions.iter().map(|it| it.lag_trend)),
            lacks_topics: lacks_topics(it, &progress.missing_topics),
            has_waiting_member: has_waiting_member(it),
            progress,
            written_per_second: sum(partitions.iter().map(|it| it.written_per_second)),
            read_per_second: sum(partitions.iter().map(|it| it.read_per_second)),
            commits_per_minute: it.commits_per_minute,
            rebalances: it.rebalances,
            queue: queue.map(MonitoredQueue::records),
            queue_findings: queue.map(MonitoredQueue::findings),
            hidden_topics: queues.hidden_topics(&it.group),
            former_topics: queues.former_topics(&it.group),
            full_broker: queue.and_then(|it| it.full_broker).map(BrokerId::get),
            lost_locks: queue.map_or_default(|it| it.lost_locks),
            is_copied: offsets().next().is_some()
                && offsets().all(|offset| offset.leader_epoch == LeaderEpoch::COPIED),
            is_long_unused,
            unused_for,
            outdated_for: None,
            members: it.members.iter().map(MonitoredMember::of).collect(),
            partitions,
        }
    }

    /// The greatest known age of an unread record; `None` if the group has a lag whose age is not
    /// known anywhere.
    pub fn age_ms(&self) -> Option<i64> {
        let lacks_age = |it: &Followed| it.lag_ms.is_none() && !it.lacks_position();
        self.lag_ms.filter(|ms| *ms > 0 || !self.partitions.iter().any(lacks_age))
    }

    /// Whether anybody reads, with or without being a member.
    pub(super) fn has_readers(&self) -> bool {
        self.has_active_readers() || self.queue.is_some_and(|it| it.locked > 0)
    }

    /// Like [`Self::has_readers`], but a lock alone does not count, because its worker may be gone.
    pub(super) const fn has_active_readers(&self) -> bool {
        self.progress.absent_for.is_none()
    }

    /// Whether nothing but its locks shows that a queue has workers.
    pub(super) fn has_only_locks(&self) -> bool {
        self.has_readers() && !self.has_active_readers()
    }

    /// `queue` or `group`, for sentences.
    pub(super) const fn noun(&self) -> &'static str {
        if self.queue.is_some() { "queue" } else { "group" }
    }

    /// The partitions with records, but without a known position of the group.
    pub(super) fn without_position(&self) -> usize {
        self.partitions
            .iter()
            .filter(|it| it.lacks_position() && it.high_watermark > Some(0))
            .count()
    }

    pub(super) fn owner(&self, partition: &Followed) -> Option<&MonitoredMember> {
        let owner = partition.owner.as_ref()?;
        self.members.iter().find(|member| member.member == *owner)
    }

    /// The gravest limit that holds up a queue.
    pub(super) fn limit(&self) -> Option<QueueLimit> {
        self.queue_findings?.limit
    }

    pub(super) fn limited_by(&self, limit: QueueLimit) -> impl Iterator<Item = &Followed> {
        let has_limit = move |findings: QueueFindings| findings.limit == Some(limit);
        self.partitions
            .iter()
            .filter(move |partition| partition.queue_findings.is_some_and(has_limit))
    }

    /// The findings in a few words, for a table; empty if there are none.
    pub fn note(&self) -> String {
        let mut notes = self.queue_findings.unwrap_or_default().notes();
        if self.lost_locks.expired > 0 {
            notes.push(values::count(self.lost_locks.expired, "expired lock"));
        }
        if self.hidden_topics > 0 {
            notes.push(values::count(self.hidden_topics, "hidden topic"));
        }
        notes.join("; ")
    }

    /// The offsets that were deleted before the group committed them, in all partitions.
    pub fn deleted_records(&self) -> i64 {
        self.partitions.iter().map(|it| it.findings.deleted_records).sum()
    }
}

/// The progress of a group whose coordinator does not watch it.
fn assumed_progress(group: &DescribedGroup) -> GroupProgress {
    let mut progress = GroupProgress::default();
    progress.delay_limit = ASSUMED_DELAY_LIMIT;
    progress.absent_for =
        (group.members.is_empty() && group.commits_per_minute == 0).then_some(Duration::ZERO);
    progress
}

fn lacks_topics(group: &DescribedGroup, missing: &[String]) -> bool {
    let mut subscriptions = group.members.iter().map(|member| &member.subscription);
    !missing.is_empty()
        && subscriptions
            .all(|it| it.pattern.is_none() && it.names.iter().all(|name| missing.contains(name)))
}

/// A classic group rebalances until all members have joined again. In other groups, a new member
/// owns nothing until partitions are free.
fn has_waiting_member(group: &DescribedGroup) -> bool {
    group.state != GroupState::Stable
        || (group.kind != GroupKind::Classic && group.members.iter().any(|it| it.owned.is_empty()))
}

impl MonitoredMember {
    fn of(it: &DescribedMember) -> Self {
        let count = |topics: &[AssignedTopic]| topics.iter().map(|it| it.partitions.len()).sum();
        Self {
            member: name(it),
            client: it.client_name.clone(),
            host: it.host.clone(),
            epoch: it.epoch.get(),
            heartbeat_age_ms: it.heartbeat_age_ms,
            session_timeout_ms: it.session_timeout_ms,
            partitions_owned: count(&it.owned),
            partitions_target: count(&it.target),
        }
    }
}

/// The instance name of a static member; for others the member id.
fn name(member: &DescribedMember) -> String {
    member.instance.clone().unwrap_or_else(|| member.member.clone())
}

impl Followed {
    fn of(
        group: &DescribedGroup,
        topic: &DescribedTopicOffsets,
        it: &DescribedOffset,
        queue: Option<&QueuePartition>,
        watched: Option<&PartitionProgress>,
        holds: &Holds,
        history: &SampleHistory,
    ) -> Self {
        let known = |number: i64| (number >= 0).then_some(number);
        let owner = group.members.iter().find(|member| member.member == it.owner).map(name);
        let progress = history.progress(group, topic.topic, it.partition);
        let stuck_for = watched.and_then(|it| it.stuck_for);
        Self {
            topic: topic.name.clone(),
            partition: it.partition.get(),
            committed: known(it.committed.get()),
            high_watermark: known(it.high_watermark.get()),
            lag_records: known(it.lag_records),
            lag_ms: known(it.lag_ms),
            lag_trend: progress.map(|it| it.lag),
            queue: queue.map(QueueRecords::of),
            queue_findings: queue.map(QueueFindings::of),
            behind_keys: queue.map_or(0, |queue| {
                queue.waiting.saturating_sub(queue.limited + behind_transaction(queue, it, holds))
            }),
            findings: PartitionProblems::of(topic, it, queue, holds, stuck_for.is_some()),
            written_per_second: progress.map(|it| it.written),
            read_per_second: progress.map(|it| it.read),
            stuck_for,
            delay: watched.and_then(|it| it.delay),
            written_per_hour: watched.map_or(0, |it| it.written_per_hour),
            owner: owner.or_else(|| (!it.owner.is_empty()).then(|| it.owner.clone())),
        }
    }

    /// The name, such as `events:0`.
    pub fn name(&self) -> String {
        format!("{}:{}", self.topic, self.partition)
    }

    /// All findings in a few words, for a table; empty if there are none.
    pub fn note(&self) -> String {
        let mut notes = self.queue_findings.unwrap_or_default().notes();
        notes.extend(Some(self.findings.note()).filter(|note| !note.is_empty()));
        notes.join("; ")
    }

    pub(super) fn limited_records(&self) -> u64 {
        self.queue_findings.map_or(0, |it| it.limited_records)
    }

    /// Whether the lag is unknown only because the group has no offset here.
    pub const fn lacks_position(&self) -> bool {
        self.lag_records.is_none() && self.committed.is_none() && self.high_watermark.is_some()
    }
}

/// The offsets that a queue has not scanned, from the start of an open transaction on.
fn behind_transaction(queue: &QueuePartition, offset: &DescribedOffset, holds: &Holds) -> u64 {
    holds.stable_end(queue.topic, queue.partition).map_or(0, |stable| {
        offset.high_watermark.since(queue.end.max(stable.last_stable)).max(0).unsigned_abs()
    })
}

impl PartitionProblems {
    /// The findings that the offsets alone show. No transaction holds up a topic that nobody reads.
    pub(crate) fn of_former_topic(topic: &DescribedTopicOffsets, offset: &DescribedOffset) -> Self {
        Self::of(topic, offset, None, &Holds::default(), false)
    }

    fn of(
        topic: &DescribedTopicOffsets,
        it: &DescribedOffset,
        queue: Option<&QueuePartition>,
        holds: &Holds,
        is_stalled: bool,
    ) -> Self {
        let stable = holds.stable_end(topic.topic, it.partition);
        let position = GroupPosition {
            committed: it.committed,
            log_start: it.log_start,
            high_watermark: it.high_watermark,
            lag_records: it.lag_records,
            last_stable: stable.map_or(Offset::NONE, |it| it.last_stable),
            stable_records_end: stable.map_or(Offset::NONE, |it| it.records_end),
        };
        let is_held = match queue {
            // Within a transaction, only a stall tells a waiting member from a reader of
            // uncommitted records.
            None => position.is_held() || (position.is_in_transaction() && is_stalled),
            // For a queue that reads uncommitted records, those behind the transaction would be
            // ready.
            Some(queue) => {
                queue.ready == 0
                    && queue.waiting > queue.limited
                    && behind_transaction(queue, it, holds) > 0
            }
        };
        let transaction =
            is_held.then(|| holds.transaction(&topic.name, it.partition.get())).flatten();
        Self {
            deleted_records: position.deleted_records(),
            is_beyond_end: position.is_beyond_end(),
            is_held,
            transactional_id: transaction.map(|it| it.transactional_id.clone()),
            transaction_age_ms: transaction.and_then(|it| it.age_ms),
        }
    }

    /// The findings in a few words, for a table; empty if there are none.
    pub fn note(&self) -> String {
        let deleted = values::count(self.deleted_records, "record");
        let notes = [
            (self.deleted_records > 0).then(|| format!("{deleted} deleted uncommitted")),
            self.is_beyond_end.then(|| "beyond the log end".to_owned()),
            self.is_held.then(|| format!("waits for {}", self.transaction())),
        ];
        notes.into_iter().flatten().collect::<Vec<_>>().join("; ")
    }

    /// Names the transaction that holds the partition, with its age.
    pub(super) fn transaction(&self) -> String {
        let Some(id) = &self.transactional_id else { return "an open transaction".to_owned() };
        let age = Duration::from_millis(self.transaction_age_ms.unwrap_or(0));
        format!("transaction {}, open for {}", values::printable(id), values::age(age))
    }
}
