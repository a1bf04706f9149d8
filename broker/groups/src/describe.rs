//! Descriptions and figures of groups.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use thalweg_progress::SavedProgress;
use thalweg_protocol::{GroupEpoch, LeaderEpoch, Offset, TimestampMs, TopicPartition};

use crate::error::GroupError;
use crate::former_topics::former_topics;
use crate::group::Group;
use crate::member::Member;
use crate::offsets::own_epoch;
use crate::options::{ClusterTopics, GroupContext};
use crate::partitions::Partitions;
use crate::record::Name;
use crate::request::{
    CommittedOffset, DescribedGroup, DescribedMember, DescribedOffset, GroupFilter, GroupState,
    ListedGroup, Subscription, by_topic,
};
use crate::starts::next_starts;
use crate::state::Groups;
use crate::table::GroupTable;
use crate::watch::GroupReaders;

/// How much a group is used. The liveliest groups sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    HasMembers,
    /// A queue without members, which may have workers that use HTTP.
    Queue,
    /// The whole minutes since the last member or commit.
    Unused {
        minutes: u64,
    },
}

impl Activity {
    /// The activity of a group that has had no member and no commit since this time.
    pub fn unused(since: TimestampMs, wall: TimestampMs) -> Self {
        Self::Unused { minutes: wall.since(since).max(0).unsigned_abs() / 60_000 }
    }

    fn of(group: &Group, readers: &GroupReaders, wall: TimestampMs) -> Self {
        match readers.unused_since {
            None => Self::HasMembers,
            Some(_) if group.is_queue() => Self::Queue,
            Some(since) => Self::unused(since, wall),
        }
    }
}

/// Changes with each use of a group, and is known without a look at its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsageStamp {
    epoch: GroupEpoch,
    commits: u64,
    offsets: usize,
}

impl UsageStamp {
    /// `None` for a group with members, and for a queue, whose jobs become due without any use.
    fn of(group: &Group) -> Option<Self> {
        let commits = group.figures.commits;
        let stamp = Self { epoch: group.epoch(), commits, offsets: group.offsets.len() };
        (group.is_empty() && !group.is_queue()).then_some(stamp)
    }
}

/// The groups whose figures are not needed unless their stamps have changed.
pub type RestingGroups = HashMap<Name, UsageStamp>;

/// All groups of one or more shards.
#[derive(Debug, Default)]
pub struct GroupCensus {
    pub figures: Vec<GroupFigures>,
    /// The [`RestingGroups`] that are unchanged.
    pub resting: Vec<Name>,
}

/// The figures of one group, for the metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupFigures {
    pub group: Name,
    pub state: GroupState,
    pub members: usize,
    pub activity: Activity,
    /// `None` if the group must not rest.
    pub stamp: Option<UsageStamp>,
    /// The number of times that its partitions were reassigned.
    pub rebalances: u64,
    /// The total time for which partitions had no owner.
    pub stall: Duration,
    pub commits: u64,
    pub readers: GroupReaders,
    /// The time at which a queue last finished a job.
    pub finish_time: Option<TimestampMs>,
    /// The committed offset and its time in each partition that it reads; -1 if there is none.
    /// Leaves out former topics, and the copied offsets in mirrors: the group runs at the source,
    /// so its lag here is no reason for an alert.
    pub offsets: Vec<(TopicPartition, Offset, TimestampMs)>,
    /// For a queue, its progress in each of those partitions.
    pub queue: Option<Vec<SavedProgress>>,
    /// The partitions whose logs may have been replaced since that progress was stored.
    pub outdated: BTreeSet<TopicPartition>,
}

impl GroupTable {
    /// Lists the selected groups, by name.
    pub(crate) fn list(
        &self,
        filter: &GroupFilter,
        topics: &dyn ClusterTopics,
    ) -> Vec<ListedGroup> {
        let GroupFilter { states, topic } = filter;
        let wanted = self.iter().filter(|(_, group)| {
            (states.is_empty() || states.contains(&group.state()))
                && topic.as_ref().is_none_or(|topic| group.has_offset_in(topic, topics))
        });
        let listed = wanted.map(|(name, group)| ListedGroup {
            group: name.to_string(),
            kind: group.kind(),
            state: group.state(),
            epoch: group.epoch(),
            protocol_type: group.classic.protocol_type().to_owned(),
            members: group.count(),
        });
        let mut listed: Vec<_> = listed.collect();
        listed.sort_by(|a, b| a.group.cmp(&b.group));
        listed
    }

    /// The figures of all groups that do not rest.
    pub(crate) fn census(
        &self,
        resting: &RestingGroups,
        context: &GroupContext<'_>,
    ) -> GroupCensus {
        let figures = |name: &Name, group: &Group| {
            let readers = group.readers(context.wall, context.topics);
            let read = group.read_partitions(&group.classic_owners(context.topics), context.topics);
            let former = former_topics(group, context.topics);
            let is_read_here = |topic_partition: &TopicPartition| {
                !former.contains(&topic_partition.topic)
                    && !group.is_at_source(*topic_partition, context.topics)
            };
            let read: Partitions = read.iter().filter(is_read_here).collect();
            let committed = |topic_partition| match group.committed(topic_partition) {
                Some(committed) => (topic_partition, committed.offset, committed.commit_time),
                None => (topic_partition, Offset::NONE, TimestampMs::NONE),
            };
            let progress = || {
                read.iter().filter_map(|topic_partition| group.progress(topic_partition)).collect()
            };
            GroupFigures {
                group: Arc::clone(name),
                state: group.state(),
                activity: Activity::of(group, &readers, context.wall),
                stamp: UsageStamp::of(group),
                members: group.count(),
                rebalances: group.figures.rebalances,
                stall: group.figures.stall(context.now),
                commits: group.figures.commits,
                readers,
                finish_time: group.figures.finish_time,
                offsets: read.iter().map(committed).collect(),
                queue: group.is_queue().then(progress),
                outdated: read
                    .iter()
                    .filter(|topic_partition| group.is_outdated(*topic_partition, context.topics))
                    .collect(),
            }
        };
        let mut census = GroupCensus::default();
        for (name, group) in self.iter() {
            if UsageStamp::of(group).is_some_and(|stamp| resting.get(name) == Some(&stamp)) {
                census.resting.push(Arc::clone(name));
            } else {
                census.figures.push(figures(name, group));
            }
        }
        census
    }
}

impl Groups {
    /// Describes one group, without its lag.
    pub(crate) fn describe(
        &mut self,
        name: &str,
        context: &GroupContext<'_>,
    ) -> Result<DescribedGroup, GroupError> {
        crate::limits::check_group(name)?;
        let unknown = || GroupError::UnknownGroup { group: name.to_owned() };
        let group = self.table.get_mut(name).ok_or_else(unknown)?;
        let commits_per_minute = group.figures.commits_per_minute(context.now);
        let stall_ms = group.figures.stall(context.now).as_millis();
        let described = |(id, member): (&Name, &Member)| describe_member(id, member, context);
        let assignor = group.stored.as_ref().map(|stored| stored.assignor.clone());
        let members = group.members.iter().map(described);
        let members: Vec<_> = members.chain(group.describe_classic(context)).collect();
        let subscribed = members.iter().flat_map(|member| &member.subscription.names);
        let subscribed: BTreeSet<&String> = subscribed.collect();
        let missing = subscribed.into_iter().filter(|name| context.topics.named(name).is_none());
        let missing_topics = missing.cloned().collect();
        let mut former = former_topics(group, context.topics);
        former.retain(|topic| context.topics.name_of(*topic).is_some());
        let has_pending = self.pending_offsets.count(name) > 0;
        let unused_ms = |time| group.unused_ms(time).filter(|_| !has_pending).unwrap_or(0);
        Ok(DescribedGroup {
            group: name.to_owned(),
            kind: group.kind(),
            state: group.state(),
            epoch: group.epoch(),
            assignor: assignor.unwrap_or_default(),
            protocol_type: group.classic.protocol_type().to_owned(),
            members,
            offsets: group.describe_offsets(context.topics),
            former_topics: former.into_iter().collect(),
            unused_ms: context.expiry_time().map(unused_ms),
            rebalances: group.figures.rebalances,
            stall_ms: u64::try_from(stall_ms).unwrap_or(u64::MAX),
            commits_per_minute,
            readers: group.readers(context.wall, context.topics),
            finish_time: group.figures.finish_time,
            missing_topics,
            progress: None,
            hidden_topics: 0,
        })
    }
}

impl Group {
    fn readers(&self, wall: TimestampMs, topics: &dyn ClusterTopics) -> GroupReaders {
        let members = self.member_ids();
        let mut owners = BTreeMap::new();
        if members.len() > 1 && !self.is_queue() {
            owners.extend(self.classic_owners(topics));
            owners.extend(self.owners.iter().map(|(id, owner)| (*id, Name::clone(&owner.member))));
        }
        // A stopped group stores its starts in added partitions only when it returns.
        let starts = next_starts(self, topics).into_iter();
        let from_first = starts.filter(|(_, start)| !start.has_older_records).map(|(key, _)| key);
        let unread = self.unread_partitions().filter(|it| !topics.is_mirror(it.topic));
        GroupReaders {
            members,
            owners,
            epoch: self.epoch(),
            direct_time: self.direct_time(wall),
            unused_since: self.unused_since(wall),
            was_loaded: self.figures.was_loaded,
            unread: unread.chain(from_first).collect(),
        }
    }

    /// The last sign of a reader that is no member, if the group has had no member since.
    fn direct_time(&self, wall: TimestampMs) -> Option<TimestampMs> {
        let empty_since = self.empty_since(wall)?;
        if self.is_queue() {
            return self.figures.work_time.filter(|time| *time > empty_since);
        }
        let is_own =
            |it: &&CommittedOffset| it.leader_epoch != LeaderEpoch::COPIED && !it.is_empty_entry();
        let newest = self.offsets.values().filter(is_own).map(|it| it.commit_time).max()?;
        // The first commit of a group without members also creates the group.
        let is_after_members = self.epoch() == GroupEpoch::new(0) || newest > empty_since;
        (is_after_members && !self.figures.was_reset()).then_some(newest)
    }

    /// The partitions that the group reads: those with an offset, an owner or a target member. A
    /// group that has ever had members reads whole topics, so this includes partitions that were
    /// added while it had none. Deleted topics are excluded.
    fn read_partitions(
        &self,
        classic_owners: &HashMap<TopicPartition, Name>,
        topics: &dyn ClusterTopics,
    ) -> Partitions {
        let owned = self.owners.keys().chain(classic_owners.keys());
        let known = self.offsets.keys().chain(owned).copied();
        let awaited = self.members.values().flat_map(|member| member.target.iter());
        let exists =
            |topic_partition: &TopicPartition| topics.with_id(topic_partition.topic).is_some();
        let mut all: Vec<TopicPartition> = known.chain(awaited).filter(exists).collect();
        if self.has_had_members() {
            let ids: BTreeSet<_> =
                all.iter().map(|topic_partition| topic_partition.topic).collect();
            all.extend(Partitions::of_topics(&ids, topics).iter());
        }
        all.into_iter().collect()
    }

    /// Adds the topics in which the group has only starts, so that a reset covers them.
    fn described_partitions(
        &self,
        classic_owners: &HashMap<TopicPartition, Name>,
        topics: &dyn ClusterTopics,
    ) -> Partitions {
        let with_starts: BTreeSet<_> =
            next_starts(self, topics).keys().map(|it| it.topic).collect();
        let read = self.read_partitions(classic_owners, topics);
        read.with(&Partitions::of_topics(&with_starts, topics))
    }

    /// Whether [`Self::describe_offsets`] has a partition of this topic.
    fn has_offset_in(&self, topic: &str, topics: &dyn ClusterTopics) -> bool {
        let read = self.described_partitions(&self.classic_owners(topics), topics);
        read.iter().any(|topic_partition| topics.name_of(topic_partition.topic) == Some(topic))
    }

    fn describe_commit(&self, topic_partition: TopicPartition) -> CommittedOffset {
        let mut committed =
            self.committed(topic_partition).cloned().unwrap_or(CommittedOffset::NONE);
        if !self.is_copied(topic_partition) {
            // Only its own save lets a queue notice every replacement of the log. An attachment of
            // the store moves a queue back if its offset shows no epoch.
            let is_unsaved = self.is_queue() && !self.has_own_save(topic_partition);
            committed.leader_epoch =
                if is_unsaved { LeaderEpoch::UNCHECKED } else { own_epoch(committed.leader_epoch) };
        }
        committed
    }

    fn describe_offsets(&self, topics: &dyn ClusterTopics) -> Vec<DescribedOffset> {
        let classic_owners = self.classic_owners(topics);
        let owner = |topic_partition: &TopicPartition| {
            let own = self.owners.get(topic_partition).map(|owner| &owner.member);
            own.or_else(|| classic_owners.get(topic_partition))
                .map_or_else(String::new, ToString::to_string)
        };
        let described = |topic_partition| DescribedOffset {
            partition: topic_partition,
            topic: topics.name_of(topic_partition.topic).unwrap_or_default().to_owned(),
            committed: self.describe_commit(topic_partition),
            log_start: Offset::NONE,
            high_watermark: Offset::NONE,
            lag_records: -1,
            lag_ms: -1,
            owner: owner(&topic_partition),
            progress: self.progress(topic_partition),
            is_outdated: self.is_outdated(topic_partition, topics),
            figures: None,
        };
        self.described_partitions(&classic_owners, topics).iter().map(described).collect()
    }
}

fn describe_member(id: &Name, member: &Member, context: &GroupContext<'_>) -> DescribedMember {
    let stored = member.stored.as_ref();
    let age = context.now.since(member.last_heartbeat).as_millis();
    let described = DescribedMember {
        member: id.to_string(),
        instance: member.instance().map(str::to_owned),
        client: stored.map_or_default(|stored| stored.client.clone()),
        epoch: member.current.epoch,
        session_timeout_ms: stored.map_or(0, |stored| stored.session_timeout_ms),
        heartbeat_age_ms: u64::try_from(age).unwrap_or(u64::MAX),
        subscription: stored.map_or_else(Subscription::default, |s| s.subscription.clone()),
        owned: by_topic(&member.owned(), context.topics),
        target: by_topic(&member.target, context.topics),
        classic: None,
    };
    DescribedMember { classic: member.is_guest().then(|| described.classic_bytes()), ..described }
}
