//! Committed offsets: committing, fetching, deleting and expiring them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TimestampMs, TopicId, TopicPartition};

use crate::error::GroupError;
use crate::limits::{
    check_count, check_group, check_named_group, check_offset_limit, check_written, needs_upgrade,
    shortened,
};
use crate::options::GroupContext;
use crate::partitions::Partitions;
use crate::record::{Name, Record};
use crate::request::{Commit, CommitItem, CommittedOffset, DeleteOffsets, Each, FetchOffsets};
use crate::state::{Group, Groups};
use crate::transaction::TransactionError;

/// The stored leader epoch of a commit whose offset and epoch are both -1. It tells the commit from
/// the empty entry of a topic that has replaced another one.
const COMMITTED_NONE: LeaderEpoch = LeaderEpoch::new(-2);

/// The time after which a missing topic counts as deleted. It must exceed the delay of any broker's
/// metadata.
pub(crate) const ABSENT_MAX: Duration = Duration::from_mins(1);

impl Groups {
    /// Commits offsets. Each partition succeeds or fails separately.
    pub(crate) fn commit(
        &mut self,
        commit: &Commit,
        context: &GroupContext<'_>,
    ) -> Result<Each<()>, GroupError> {
        let each = self.check_commit(commit, false, context)?;
        let mut name = None;
        for (item, _) in commit.items.iter().zip(&each).filter(|(_, (_, checked))| checked.is_ok())
        {
            let name =
                name.get_or_insert_with(|| self.group_for_offsets(&commit.group, context.wall));
            self.write_offset(name, item.partition, stored_offset(item, context.wall), context);
            // Older commits must not overwrite this offset when their transactions end.
            self.write_pending(name, item.partition, Vec::new());
        }
        Ok(each)
    }

    /// Checks the client and each offset of a commit.
    pub(crate) fn check_commit(
        &mut self,
        commit: &Commit,
        is_transactional: bool,
        context: &GroupContext<'_>,
    ) -> Result<Each<()>, GroupError> {
        let check_name = if commit.is_strict { check_named_group } else { check_group };
        check_name(&commit.group)?;
        check_written(&commit.group, commit.items.len())?;
        self.refuse_queue(&commit.group)?;
        self.check_classic_writer(commit, is_transactional, context)?;
        let known = self.groups.get(commit.group.as_str());
        let mut stale = None;
        match known {
            // Before KIP-447, a transactional producer knows neither the member for which it
            // commits, nor its epoch. With only an epoch, the commit is from a consumer that has
            // lost its membership.
            Some(_)
                if is_transactional
                    && commit.member.is_empty()
                    && commit.epoch < MemberEpoch::JOIN => {}
            Some(group) => match check_writer(group, &commit.group, &commit.member, commit.epoch) {
                // Kafka's clients repeat only automatic commits, and a transaction would be
                // aborted. So check each partition.
                Err(error @ GroupError::StaleMemberEpoch { .. })
                    if !commit.is_strict || is_transactional =>
                {
                    stale = Some(error);
                }
                checked => checked?,
            },
            None if commit.member.is_empty() => self.check_group_limit(&commit.group, context)?,
            None => return Err(unknown_member(&commit.group, &commit.member)),
        }
        if let Some(group) = known {
            check_offset_limit(group, self.pending_offsets.count(&commit.group), commit)?;
        }
        let mut each = Vec::with_capacity(commit.items.len());
        for item in &commit.items {
            let keeps =
                |group: &Group| group.has_owned(&commit.member, item.partition, commit.epoch);
            let outdated = stale.as_ref().filter(|_| !known.is_some_and(keeps));
            let checked = match outdated {
                Some(error) => Err(error.clone()),
                None => self.check_item(known, commit, item, context),
            };
            each.push((item.partition, checked));
        }
        Ok(each)
    }

    /// Keeps consumers out of a queue. Their commits would finish records that no worker has seen.
    pub(crate) fn refuse_queue(&self, name: &str) -> Result<(), GroupError> {
        if self.groups.get(name).is_some_and(Group::is_queue) {
            return Err(GroupError::IsQueue { group: name.to_owned() });
        }
        Ok(())
    }

    /// The shared name of a group that gets an offset. Creates the group if it does not exist.
    pub(crate) fn group_for_offsets(&mut self, name: &str, wall: TimestampMs) -> Name {
        if let Some((name, _)) = self.groups.get_key_value(name) {
            return Arc::clone(name);
        }
        let name = Name::from(name);
        self.write(Record::Group(Arc::clone(&name), Some(Self::fresh(Some(wall)))));
        name
    }

    /// The time for a commit that has to be told from the commit before it.
    pub(crate) fn later_commit_time(
        &self,
        name: &str,
        at: TopicPartition,
        wall: TimestampMs,
    ) -> TimestampMs {
        let old = self.groups.get(name).and_then(|group| group.offsets.get(&at));
        old.map_or(wall, |old| old.commit_time.plus(1).max(wall))
    }

    pub(crate) fn write_offset(
        &mut self,
        name: &Name,
        at: TopicPartition,
        offset: CommittedOffset,
        context: &GroupContext<'_>,
    ) {
        self.write(Record::Offset(Arc::clone(name), at, Some(offset)));
        self.remember_name(at.topic, context.topics);
        if let Some(group) = self.groups.get_mut(name) {
            group.figures.committed(1, context.now);
        }
    }

    pub(crate) fn check_item(
        &self,
        group: Option<&Group>,
        commit: &Commit,
        item: &CommitItem,
        context: &GroupContext<'_>,
    ) -> Result<(), GroupError> {
        let at = item.partition;
        let facts = context.topics.with_id(at.topic).ok_or(GroupError::UnknownTopic { at })?;
        let number = usize::try_from(at.partition.get()).unwrap_or(usize::MAX);
        if number >= facts.partitions {
            return Err(GroupError::UnknownPartition { name: context.name_of_partition(at) });
        }
        // Earlier releases take only -1 for "no offset", and would give other negative offsets to
        // Thalweg's own clients.
        if item.offset < Offset::NONE && !commit.is_strict && !context.is_upgraded {
            return Err(needs_upgrade(&commit.group, "an offset below -1"));
        }
        if item.offset < Offset::ZERO && commit.is_strict {
            return Err(GroupError::InvalidRequest {
                group: shortened(&commit.group),
                what: format!(
                    "{}: offset {} is below 0",
                    context.name_of_partition(at),
                    item.offset
                ),
            });
        }
        let bytes = item.metadata.len();
        let max = self.options.metadata_bytes_max;
        if bytes > max {
            return Err(GroupError::MetadataTooLarge {
                name: context.name_of_partition(at),
                bytes,
                max,
            });
        }
        if !commit.is_strict {
            return Ok(());
        }
        if let Some(log_end) = context.topics.log_end(at)
            && item.offset > log_end
        {
            return Err(GroupError::OffsetBeyondEnd {
                name: context.name_of_partition(at),
                offset: item.offset,
                log_end,
            });
        }
        if planted(Defect::CommitNotOwned) {
            return Ok(());
        }
        if let Some(group) = group
            && !commit.member.is_empty()
            && !group.is_owner(&commit.member, at)
        {
            return Err(GroupError::NotOwned {
                name: context.name_of_partition(at),
                member: commit.member.clone(),
                epoch: commit.epoch,
                group_epoch: group.epoch(),
            });
        }
        Ok(())
    }

    /// Returns committed offsets, including negative ones. An unknown group has none.
    pub(crate) fn fetch_offsets(
        &mut self,
        fetch: &FetchOffsets,
    ) -> Result<Each<CommittedOffset>, GroupError> {
        check_group(&fetch.group)?;
        check_count(&fetch.group, fetch.partitions.as_ref().map_or(0, Vec::len))?;
        // A deposed coordinator would miss the offsets of later transactions, whose input would be
        // processed twice.
        self.needs_barrier |= fetch.requires_stable && !self.pending_offsets.is_empty();
        let group = self.groups.get(fetch.group.as_str());
        match group {
            Some(group) => check_member(group, &fetch.group, &fetch.member, fetch.epoch)?,
            None if fetch.member.is_empty() => {}
            None => return Err(unknown_member(&fetch.group, &fetch.member)),
        }
        let committed = |at: TopicPartition| {
            if fetch.requires_stable && !self.pending_offsets.list(&fetch.group, at).is_empty() {
                return Some(Err(TransactionError::UnstableOffset { at }.into()));
            }
            group?.last_commit(at).map(Ok)
        };
        if let Some(partitions) = &fetch.partitions {
            let offset = |at| (at, committed(at).unwrap_or(Ok(CommittedOffset::NONE)));
            return Ok(partitions.iter().copied().map(offset).collect());
        }
        let known = group.into_iter().flat_map(|group| group.offsets.keys().copied());
        let all: Partitions = known.chain(self.pending_offsets.partitions(&fetch.group)).collect();
        Ok(all.iter().filter_map(|at| Some((at, committed(at)?))).collect())
    }

    /// Deletes a group that has neither members nor pending offsets.
    pub(crate) fn delete(&mut self, name: &str, now: Monotonic) -> Result<(), GroupError> {
        check_group(name)?;
        let has_just_ended = self.ended.take(name, now);
        let Some((name, group)) = self.groups.get_key_value(name) else {
            let unknown = || GroupError::UnknownGroup { group: name.to_owned() };
            return has_just_ended.then_some(()).ok_or_else(unknown);
        };
        if !group.is_empty() {
            let (group, members) = (name.to_string(), group.named_members());
            return Err(GroupError::NotEmpty { group, members });
        }
        if self.pending_offsets.count(name) > 0 {
            return Err(TransactionError::PendingOffsets { group: name.to_string() }.into());
        }
        let name = Arc::clone(name);
        let offsets: Partitions = group.offsets.keys().copied().collect();
        for at in offsets.iter() {
            self.forget_saves(&name, at);
            self.write(Record::Offset(Arc::clone(&name), at, None));
        }
        self.forget_topic_names(&name);
        self.forget_group(&name);
        Ok(())
    }

    /// Deletes offsets of topics to which no live member is subscribed.
    pub(crate) fn delete_offsets(
        &mut self,
        delete: &DeleteOffsets,
        context: &GroupContext<'_>,
    ) -> Result<Each<()>, GroupError> {
        check_group(&delete.group)?;
        check_written(&delete.group, delete.partitions.len())?;
        let found = self.groups.get_key_value(delete.group.as_str());
        let (name, group) =
            found.ok_or_else(|| GroupError::UnknownGroup { group: delete.group.clone() })?;
        let name = Arc::clone(name);
        let reads = |topic: TopicId| {
            group.subscribed.topics().contains_key(&topic) || group.may_read(topic, context.topics)
        };
        // Once for each topic: the subscriptions of all classic members have to be decoded for it.
        let mut topics: HashMap<TopicId, bool> = HashMap::new();
        for at in &delete.partitions {
            topics.entry(at.topic).or_insert_with_key(|topic| reads(*topic));
        }
        let mut each = Vec::with_capacity(delete.partitions.len());
        for at in delete.partitions.iter().copied() {
            if topics.get(&at.topic).is_some_and(|is_read| *is_read) {
                let group = shortened(&delete.group);
                let topic = context.name_of_topic(at.topic);
                each.push((at, Err(GroupError::Subscribed { group, topic })));
                continue;
            }
            self.forget_offset(&name, at);
            each.push((at, Ok(())));
        }
        self.follow_topic_names(&name, context);
        Ok(each)
    }

    pub(crate) fn forget_offset(&mut self, name: &Name, at: TopicPartition) {
        self.write_pending(name, at, Vec::new());
        self.forget_saves(name, at);
        let known = self.groups.get(name).is_some_and(|group| group.offsets.contains_key(&at));
        if known {
            self.write(Record::Offset(Arc::clone(name), at, None));
            // If nothing of the group remains, the end of the round removes it.
            self.dirty.insert(Arc::clone(name));
        }
    }

    /// Deletes the offsets of groups that have had no members for longer than the retention time.
    pub(crate) fn expire_offsets(&mut self, wall: TimestampMs) {
        let mut expired = Vec::new();
        for (name, group) in self.groups.iter().filter(|(_, group)| !group.is_queue()) {
            let kept = self.options.retention_of(name);
            let kept_ms = i64::try_from(kept.as_millis()).unwrap_or(i64::MAX);
            let Some(empty_since) = group.empty_since(wall) else { continue };
            let mut has_pending = self.pending_offsets.count(name) > 0;
            if planted(Defect::ExpireWithPendingOffsets) {
                has_pending = false;
            }
            if has_pending || wall.since(empty_since) <= kept_ms {
                continue;
            }
            let old = group.offsets.iter().filter(|(_, o)| wall.since(o.commit_time) > kept_ms);
            expired.extend(old.map(|(at, _)| (Arc::clone(name), *at)));
        }
        self.forget_all(expired);
    }

    /// Deletes the offsets of deleted topics.
    pub(crate) fn expire_topics(&mut self, context: &GroupContext<'_>) {
        if context.topics.may_be_incomplete() {
            return;
        }
        let there = |topic: &TopicId| context.topics.with_id(*topic).is_some();
        self.absent.retain(|topic, _| self.offset_topics.contains_key(topic) && !there(topic));
        for topic in self.offset_topics.keys().filter(|topic| !there(topic)) {
            self.absent.entry(*topic).or_insert(context.now);
        }
        let long = |since: &_| context.now.since(*since) >= ABSENT_MAX;
        if !self.absent.values().any(long) {
            return;
        }
        let is_gone = |at: &TopicPartition| self.absent.get(&at.topic).is_some_and(long);
        let offsets = self.groups.iter().flat_map(|(name, group)| {
            let gone = group.offsets.keys().copied().filter(is_gone);
            gone.map(|at| (Arc::clone(name), at))
        });
        let gone = offsets.collect();
        self.forget_all(gone);
    }

    fn forget_all(&mut self, mut offsets: Vec<(Name, TopicPartition)>) {
        // Sort them, so that equal histories write equal records.
        offsets.sort();
        for (name, at) in offsets {
            self.forget_offset(&name, at);
        }
    }
}

impl Group {
    /// The offset at which the group continues in a partition. Kafka's clients commit negative
    /// offsets to have none.
    pub(crate) fn committed(&self, at: TopicPartition) -> Option<&CommittedOffset> {
        self.offsets.get(&at).filter(|committed| committed.offset >= Offset::ZERO)
    }

    /// The last commit in a partition, as its client sent it. A topic that has replaced another one
    /// may have an entry without a commit.
    fn last_commit(&self, at: TopicPartition) -> Option<CommittedOffset> {
        let stored =
            self.offsets.get(&at).filter(|stored| !is_empty_entry(stored.offset, stored.leader_epoch))?;
        let leader_epoch = stored.leader_epoch.max(LeaderEpoch::UNCHECKED);
        Some(CommittedOffset { leader_epoch, ..stored.clone() })
    }

    /// Whether the member has owned the partition without interruption since this epoch.
    fn has_owned(&self, member: &str, at: TopicPartition, epoch: MemberEpoch) -> bool {
        self.owners.get(&at).is_some_and(|owner| *owner.member == *member && owner.since <= epoch)
    }

    /// The time since which the group has no members; `None` if it has some.
    fn empty_since(&self, wall: TimestampMs) -> Option<TimestampMs> {
        if planted(Defect::ExpireLiveGroup) {
            return Some(TimestampMs::new(0));
        }
        if !self.is_empty() {
            return None;
        }
        self.stored.as_ref().map(|stored| stored.empty_since.unwrap_or(wall))
    }
}

/// The offset that a commit stores.
pub(crate) fn stored_offset(item: &CommitItem, commit_time: TimestampMs) -> CommittedOffset {
    let offset = item.offset;
    let mut leader_epoch = own_epoch(item.leader_epoch);
    if is_empty_entry(offset, leader_epoch) {
        leader_epoch = COMMITTED_NONE;
    }
    CommittedOffset { offset, leader_epoch, metadata: item.metadata.clone(), commit_time }
}

/// The leader epoch of a commit that does not count as copied.
pub(crate) fn own_epoch(epoch: LeaderEpoch) -> LeaderEpoch {
    if epoch == LeaderEpoch::COPIED { LeaderEpoch::UNCHECKED } else { epoch }
}

fn is_empty_entry(offset: Offset, leader_epoch: LeaderEpoch) -> bool {
    offset == Offset::NONE && leader_epoch == LeaderEpoch::UNCHECKED
}

/// Checks that the client may commit: a member in its current epoch, or any client while the group
/// has no members.
fn check_writer(
    group: &Group,
    name: &str,
    member: &str,
    epoch: MemberEpoch,
) -> Result<(), GroupError> {
    if !group.classic.is_empty() && !member.is_empty() {
        // Checked before, in its generation.
        return Ok(());
    }
    if !member.is_empty() {
        return check_member(group, name, member, epoch);
    }
    if group.is_empty() {
        return Ok(());
    }
    Err(GroupError::NotEmpty { group: name.to_owned(), members: group.named_members() })
}

/// Checks member id and epoch. Requests without a member id are not checked.
fn check_member(
    group: &Group,
    name: &str,
    member: &str,
    found: MemberEpoch,
) -> Result<(), GroupError> {
    if planted(Defect::IgnoreMemberEpoch) {
        return Ok(());
    }
    // Classic members read offsets without saying who they are.
    if member.is_empty() || !group.classic.is_empty() {
        return Ok(());
    }
    let known = group.members.get(member).ok_or_else(|| unknown_member(name, member))?;
    let current = known.current.epoch;
    let group = shortened(name);
    let member = member.to_owned();
    if found == current && !known.is_away() {
        Ok(())
    } else if found < current && found > MemberEpoch::JOIN {
        Err(GroupError::StaleMemberEpoch { group, member, found, current })
    } else {
        Err(GroupError::FencedMemberEpoch { group, member, found, current })
    }
}

fn unknown_member(group: &str, member: &str) -> GroupError {
    GroupError::UnknownMember { group: group.to_owned(), member: member.to_owned() }
}
