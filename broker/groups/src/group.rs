//! One group of any kind: its members, the owners of its partitions, its offsets and its saves.
//!
//! ```text
//! no group    -> Empty:       a commit without a member
//! no group    -> Assigning:   a member joins
//! Empty       -> Assigning:   a member joins
//! Assigning   -> Reconciling: the target is computed, at the end of the round
//! Reconciling -> Stable:      every member owns exactly its target
//! Stable      -> Assigning:   a member joins, leaves or changes its subscription, or its topics
//!                             change
//! any         -> Empty:       the last member leaves; its offsets remain
//! Empty       -> no group:    the last offset is deleted, or there was none
//! ```

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use thalweg_progress::{QueueProgress, SavedProgress};
use thalweg_protocol::{
    GroupEpoch, LeaderEpoch, MemberEpoch, Offset, TimestampMs, TopicId, TopicPartition,
};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use crate::assignor::default_assignor;
use crate::classic::Classic;
use crate::figures::GroupCounters;
use crate::kind::GroupKind;
use crate::member::Member;
use crate::options::ClusterTopics;
use crate::partitions::Partitions;
use crate::queue::{Save, SaveChain, Spread};
use crate::record::Name;
use crate::request::{CommittedOffset, GroupState};
use crate::starts::{Assignment, MemberConnection, Start, TopicSubscription};
use crate::stored::StoredGroup;
use crate::subscribed::Subscribed;

/// The maximum number of members that an error names.
const NAMED_MAX: usize = 10;

#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    /// `None` only while its records are being read.
    pub(crate) stored: Option<StoredGroup>,
    pub(crate) members: BTreeMap<Name, Member>,
    pub(crate) offsets: HashMap<TopicPartition, CommittedOffset>,
    /// The wall-clock time at which the group left each of its former topics.
    pub(crate) departures: BTreeMap<TopicId, TimestampMs>,
    /// The topics that the group reads or waits for, by name.
    pub(crate) subscriptions: BTreeMap<Name, TopicSubscription>,
    pub(crate) starts: BTreeMap<TopicPartition, Start>,
    /// The assignment that each start serves until the group commits. Not stored.
    pub(crate) start_users: BTreeMap<TopicPartition, Assignment>,
    /// The offset up to which lost records of each partition were reported. Not stored.
    pub(crate) reported_losses: BTreeMap<TopicPartition, Offset>,
    /// The time since which the leader of each partition has not named its log start. Not stored.
    pub(crate) silent_leaders: BTreeMap<TopicPartition, Monotonic>,
    /// By member. Not stored.
    pub(crate) connections: BTreeMap<Name, MemberConnection>,
    /// The time of its first commit, as long as the group has run only once.
    pub(crate) first_commit_time: Option<TimestampMs>,
    /// Whether it had no members at the end of the last round that changed it.
    pub(crate) was_empty: bool,
    /// The owner of each partition, including revoked ones that were not released yet.
    pub(crate) owners: HashMap<TopicPartition, PartitionOwner>,
    /// The number of entries in `owners` for each topic that has any.
    owned_counts: BTreeMap<TopicId, usize>,
    /// The member of each instance id.
    pub(crate) instances: HashMap<String, Name>,
    pub(crate) subscribed: Subscribed,
    /// Whether members or subscriptions have changed since the target was computed.
    pub(crate) changed: bool,
    /// The members of a classic group.
    pub(crate) classic: Classic,
    /// The saves of a queue.
    pub(crate) saves: BTreeMap<TopicPartition, SaveChain>,
    /// The topics of a queue by name, including deleted topics.
    pub(crate) topic_names: BTreeMap<Name, TopicId>,
    pub(crate) spread: Spread,
    pub(crate) figures: GroupCounters,
}

/// The member that owns a partition.
#[derive(Clone, Debug)]
pub(crate) struct PartitionOwner {
    pub(crate) member: Name,
    /// The member's epoch when it got the partition, or a later one if the group was loaded since.
    pub(crate) since: MemberEpoch,
}

impl Group {
    pub(crate) fn epoch(&self) -> GroupEpoch {
        self.stored.as_ref().map_or(GroupEpoch::new(0), |stored| stored.epoch)
    }

    /// Commits alone do not advance the epoch.
    pub(crate) fn has_had_members(&self) -> bool {
        self.epoch() > GroupEpoch::new(0)
    }

    pub(crate) fn kind(&self) -> GroupKind {
        self.stored.as_ref().map_or(GroupKind::Consumer, |stored| stored.kind)
    }

    /// Whether it has no members of either kind.
    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.classic.is_empty()
    }

    /// The number of its members.
    pub(crate) fn count(&self) -> usize {
        self.members.len() + self.classic.count()
    }

    pub(crate) fn state(&self) -> GroupState {
        if self.members.is_empty() {
            self.classic.state(self.epoch())
        } else if self.changed {
            GroupState::Assigning
        } else if self.members.values().all(Member::is_settled) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    /// The number of subscribed partitions without an owner.
    pub(crate) fn unowned(&self) -> usize {
        if self.kind() == GroupKind::Queue {
            return 0;
        }
        let owned = |topic: &TopicId| self.owned_counts.get(topic).copied().unwrap_or(0);
        let topics = self.subscribed.topics().iter();
        topics.map(|(topic, partitions)| partitions.saturating_sub(owned(topic))).sum()
    }

    /// Replaces the partitions that a member owns.
    pub(crate) fn set_owned(&mut self, id: &Name, owned: &Partitions, epoch: MemberEpoch) {
        let before = self.members.get(id).map_or_default(Member::owned);
        for topic_partition in before.minus(owned).iter() {
            if self.is_owner(id, topic_partition) {
                self.owners.remove(&topic_partition);
                if let Some(count) =
                    self.owned_counts.get_mut(&topic_partition.topic).filter(|it| **it > 1)
                {
                    *count -= 1;
                } else {
                    self.owned_counts.remove(&topic_partition.topic);
                }
            }
        }
        for topic_partition in owned
            .iter()
            .filter(|topic_partition| !self.is_owner(id, *topic_partition))
            .collect::<Vec<_>>()
        {
            if self
                .owners
                .insert(topic_partition, PartitionOwner { member: Arc::clone(id), since: epoch })
                .is_none()
            {
                *self.owned_counts.entry(topic_partition.topic).or_default() += 1;
            }
        }
    }

    /// Whether a member owns a partition.
    pub(crate) fn is_owner(&self, member: &str, topic_partition: TopicPartition) -> bool {
        self.owners.get(&topic_partition).is_some_and(|owner| *owner.member == *member)
    }

    /// Whether the member has owned the partition without interruption since this epoch.
    pub(crate) fn has_owned(
        &self,
        member: &str,
        topic_partition: TopicPartition,
        epoch: MemberEpoch,
    ) -> bool {
        self.owners
            .get(&topic_partition)
            .is_some_and(|owner| *owner.member == *member && owner.since <= epoch)
    }

    /// The offset at which the group continues in a partition. Kafka's clients commit negative
    /// offsets to have none.
    pub(crate) fn committed(&self, topic_partition: TopicPartition) -> Option<&CommittedOffset> {
        self.offsets.get(&topic_partition).filter(|committed| committed.offset >= Offset::ZERO)
    }

    /// The partitions without a commit in which a member begins at the log start.
    pub(crate) fn unread_partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let entries = self.offsets.iter().filter(|(_, stored)| stored.is_empty_entry());
        let applies = |start: &Start| !start.has_older_records && !self.offsets.is_empty();
        let starts = self.starts.iter().filter(move |(_, start)| applies(start));
        entries.map(|(key, _)| *key).chain(starts.map(|(key, _)| *key))
    }

    /// The time since which the group has no members; `None` if it has some.
    pub(crate) fn empty_since(&self, wall: TimestampMs) -> Option<TimestampMs> {
        if planted(Defect::ExpireLiveGroup) {
            return Some(TimestampMs::new(0));
        }
        if !self.is_empty() {
            return None;
        }
        self.stored.as_ref().map(|stored| stored.empty_since.unwrap_or(wall))
    }

    /// The time until `wall` without a member and without a commit; `None` if it has members.
    pub(crate) fn unused_ms(&self, wall: TimestampMs) -> Option<u64> {
        Some(wall.since(self.unused_since(wall)?).max(0).unsigned_abs())
    }

    /// The time of the last member or commit; `None` if it has members.
    pub(crate) fn unused_since(&self, wall: TimestampMs) -> Option<TimestampMs> {
        let commits = self.offsets.values().map(|offset| offset.commit_time);
        Some(commits.fold(self.empty_since(wall)?, Ord::max))
    }

    /// The names of some members with their clients, so that an operator can find them.
    pub(crate) fn named_members(&self) -> Vec<String> {
        let named = |(id, member): (&Name, &Member)| {
            let client = member.stored.as_ref().map(|stored| &stored.client);
            client.map_or_else(|| id.to_string(), |c| format!("{id} ({} at {})", c.name, c.host))
        };
        let all = self.members.iter().map(named).chain(self.classic.named());
        let mut names: Vec<String> = all.take(NAMED_MAX).collect();
        if self.count() > NAMED_MAX {
            names.push(format!("and {} more", self.count() - NAMED_MAX));
        }
        names
    }

    pub(crate) fn is_queue(&self) -> bool {
        self.kind() == GroupKind::Queue
    }

    pub(crate) fn newest_save(&self, topic_partition: TopicPartition) -> Option<&Save> {
        self.saves.get(&topic_partition).and_then(SaveChain::newest)
    }

    /// Whether a leader has saved the partition.
    pub(crate) fn has_own_save(&self, topic_partition: TopicPartition) -> bool {
        self.newest_save(topic_partition).is_some_and(|save| !save.is_copied())
    }

    /// Whether a copier has committed the offset, and may replace it.
    pub(crate) fn is_copied(&self, topic_partition: TopicPartition) -> bool {
        self.committed(topic_partition)
            .is_some_and(|committed| committed.leader_epoch == LeaderEpoch::COPIED)
            && !self.has_own_save(topic_partition)
    }

    /// Whether the offset is a copy in a mirror, so that the group reads in another cluster.
    pub(crate) fn is_at_source(
        &self,
        topic_partition: TopicPartition,
        topics: &dyn ClusterTopics,
    ) -> bool {
        self.is_copied(topic_partition) && topics.is_mirror(topic_partition.topic)
    }

    /// Whether the stored state of a queue is *outdated*: it may count records as finished that
    /// have replaced the scanned records. The next save of the partition's leader corrects it.
    pub(crate) fn is_outdated(
        &self,
        topic_partition: TopicPartition,
        topics: &dyn ClusterTopics,
    ) -> bool {
        let epoch = if self.has_own_save(topic_partition) {
            self.newest_save(topic_partition).map(|save| save.leader_epoch)
        } else if self.is_queue() && !topics.is_mirror(topic_partition.topic) {
            let begun = self
                .committed(topic_partition)
                .filter(|committed| committed.offset >= Offset::ZERO);
            // A restored save has an epoch even if its commit has none.
            let restored = self.newest_save(topic_partition).map(|save| save.end_epoch);
            begun.map(|committed| committed.leader_epoch).max(restored)
        } else {
            None
        };
        // Without an epoch, the leader has nothing to compare.
        let epoch = epoch.filter(|epoch| *epoch >= LeaderEpoch::FIRST);
        epoch.is_some_and(|epoch| topics.may_be_replaced_since(topic_partition, epoch))
    }

    /// The progress of a queue in a partition; `None` for other groups.
    pub(crate) fn progress(&self, topic_partition: TopicPartition) -> Option<SavedProgress> {
        let unsaved = || {
            QueueProgress::at(self.committed(topic_partition).map_or(Offset::NONE, |it| it.offset))
        };
        self.is_queue().then(|| SavedProgress {
            counts: self.newest_save(topic_partition).map_or_else(unsaved, |save| save.progress),
            summary: self.newest_save(topic_partition).and_then(Save::summary),
            is_copied: self.is_copied(topic_partition),
        })
    }
}

/// The stored state of a new consumer group.
pub(crate) fn new_consumer_group(empty_since: Option<TimestampMs>) -> StoredGroup {
    StoredGroup {
        kind: GroupKind::Consumer,
        epoch: GroupEpoch::new(0),
        assignor: default_assignor().name().to_owned(),
        empty_since,
    }
}
