//! The description of a group, together with its progress and the figures that only a queue has.

use std::collections::HashMap;
use std::time::Duration;

use thalweg_protocol::native::{
    DescribeGroupsResponse, DescribedGroup, DescribedQueuePartition, GroupKind,
};
use thalweg_protocol::{Offset, PartitionIndex, TopicId};

use super::group_progress::GroupProgress;
use super::job_states::QueueLimit;

/// The description of a group of any kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupDetails {
    /// The group. The members of a queue own nothing; its committed offsets are its start offsets,
    /// and its lag is the number of its unfinished records.
    pub group: DescribedGroup,
    /// For a queue, the figures of the partitions whose lag is known.
    pub queue: Option<Vec<QueuePartition>>,
    /// The number of its topics that are left out, because the user may not describe them.
    pub hidden_topics: u32,
    /// The topics that the group has left. `group` has their offsets until they expire; leave them
    /// out of its lag.
    pub former_topics: Vec<TopicId>,
    /// The time for which the group has had neither a member nor a commit; `None` if its
    /// coordinator does not trust its clock.
    pub unused_for: Option<Duration>,
    /// How the group reads; `None` for a group with an error.
    pub progress: Option<GroupProgress>,
}

/// The unfinished records of a queue in one partition. They add up to its lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueuePartition {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// No record from this offset on has been delivered.
    pub end: Offset,
    /// Records that a worker can get now.
    pub ready: u64,
    /// Records on which workers are working.
    pub locked: u64,
    /// Records that wait for their back-off or their time of delivery.
    pub delayed: u64,
    /// Records behind an earlier record of their key, an open transaction, or a limit. An estimate
    /// while a key has more waiting records than the broker caches.
    pub waiting: u64,
    /// Records whose dead letters are not written yet.
    pub dead: u64,
    /// The cause for which due records are not delivered. A paused queue has it even without
    /// records.
    pub limit: Option<QueueLimit>,
    /// Those of the waiting records that the limit holds up.
    pub limited: u64,
    /// Those of the ready records that lie beyond the leader's look ahead. They may turn out to be
    /// delayed, or to wait behind their keys.
    pub unexamined: u64,
    /// The jobs that were finished as dead and not redriven, since the last reset. They are no part
    /// of the lag.
    pub dead_jobs: u64,
    /// The unfinished jobs that retention has deleted, since the last reset.
    pub lost_jobs: u64,
    /// The time for which the oldest due job has waited for a worker; `None` if no such job is
    /// known.
    pub due_age: Option<Duration>,
}

impl GroupDetails {
    /// A description without further figures.
    pub(super) const fn plain(group: DescribedGroup) -> Self {
        Self {
            group,
            queue: None,
            hidden_topics: 0,
            former_topics: Vec::new(),
            unused_for: None,
            progress: None,
        }
    }

    /// The groups of a response, each with its figures.
    #[doc(hidden)]
    pub fn all_of(response: DescribeGroupsResponse) -> Vec<Self> {
        let DescribeGroupsResponse { groups, queues, filtered, usage } = response;
        let usage: HashMap<_, _> =
            usage.iter().map(|usage| (usage.group.as_str(), usage)).collect();
        let details = |mut group: DescribedGroup| {
            let filtered = filtered.iter().find(|filtered| filtered.group == group.group);
            let queue = queues.iter().find(|queue| queue.group == group.group);
            let usage = usage.get(group.group.as_str());
            if queue.is_some() {
                group.kind = GroupKind::Queue;
            }
            Self {
                queue: queue.map(|queue| queue.partitions.iter().map(QueuePartition::of).collect()),
                hidden_topics: filtered.map_or(0, |filtered| filtered.hidden_topics),
                former_topics: usage.map_or_default(|usage| usage.former_topics.clone()),
                unused_for: usage.and_then(|usage| usage.unused_ms).map(Duration::from_millis),
                progress: usage.and_then(|usage| GroupProgress::of(usage)),
                group,
            }
        };
        groups.into_iter().map(details).collect()
    }
}

impl QueuePartition {
    fn of(it: &DescribedQueuePartition) -> Self {
        Self {
            topic: it.topic,
            partition: it.partition,
            end: it.end,
            ready: it.ready,
            locked: it.locked,
            delayed: it.delayed,
            waiting: it.waiting,
            dead: it.dead,
            limit: it.limit.and_then(QueueLimit::of),
            limited: it.limited,
            unexamined: it.unexamined,
            dead_jobs: it.dead_jobs,
            lost_jobs: it.lost_jobs,
            due_age: it.due_age_ms.map(Duration::from_millis),
        }
    }
}
