//! Committed offsets: committing, fetching, deleting and expiring them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{MemberEpoch, Offset, TimestampMs, TopicId, TopicPartition};
use thalweg_storage::defects::{Defect, planted};

use crate::error::GroupError;
use crate::limits::check_group;
use crate::options::GroupContext;
use crate::record::{Name, Record};
use crate::request::{Commit, CommitItem, CommittedOffset, DeleteOffsets, Each, FetchOffsets};
use crate::state::{Group, Groups};

/// The maximum number of partitions in one request. Duplicates are processed like separate requests, in order.
const ITEMS_MAX: usize = 100_000;

/// The time after which the offsets of a missing topic are deleted. It must exceed the delay of any broker's metadata.
const ABSENT_MAX: Duration = Duration::from_mins(1);

impl Groups {
    /// Commits offsets. Each partition succeeds or fails separately.
    pub(crate) fn commit(
        &mut self,
        commit: &Commit,
        context: &GroupContext<'_>,
    ) -> Result<Each<()>, GroupError> {
        check_group(&commit.group)?;
        check_count(&commit.group, commit.items.len())?;
        self.check_classic_writer(commit, context)?;
        let known = self.groups.get(commit.group.as_str());
        let mut stale = None;
        match known {
            Some(group) => match check_writer(group, &commit.group, &commit.member, commit.epoch) {
                // Kafka's clients repeat only automatic commits. Others fail in the application, so check each partition.
                Err(error @ GroupError::StaleMemberEpoch { .. }) if !commit.is_strict => {
                    stale = Some(error);
                }
                checked => checked?,
            },
            None if commit.member.is_empty() => self.check_group_limit(&commit.group, context)?,
            None => return Err(unknown_member(&commit.group, &commit.member)),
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
        let name = known.is_none().then(|| Name::from(commit.group.as_str()));
        let name =
            name.or_else(|| Some(Arc::clone(self.groups.get_key_value(commit.group.as_str())?.0)));
        let Some(name) = name else { return Ok(each) };
        let mut count = 0;
        for (item, (_, checked)) in commit.items.iter().zip(&each) {
            if checked.is_err() {
                continue;
            }
            if !self.groups.contains_key(&name) {
                let fresh = Self::fresh(Some(context.wall));
                self.write(Record::Group(Arc::clone(&name), Some(fresh)));
            }
            let offset = CommittedOffset {
                offset: item.offset,
                leader_epoch: item.leader_epoch,
                metadata: item.metadata.clone(),
                commit_time: context.wall,
            };
            self.write(Record::Offset(Arc::clone(&name), item.partition, Some(offset)));
            self.remember_name(item.partition.topic, context.topics);
            count += 1;
        }
        if let Some(group) = self.groups.get_mut(&name) {
            group.figures.committed(count, context.now);
        }
        Ok(each)
    }

    fn check_item(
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
        if item.offset < Offset::ZERO {
            return Err(GroupError::InvalidRequest {
                group: commit.group.clone(),
                what: format!(
                    "{}: offset {} is below 0",
                    context.name_of_partition(at),
                    item.offset
                ),
            });
        }
        let (bytes, max) = (item.metadata.len(), self.options.metadata_bytes_max);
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

    /// Returns committed offsets. An unknown group has none.
    pub(crate) fn fetch_offsets(
        &self,
        fetch: &FetchOffsets,
    ) -> Result<Each<CommittedOffset>, GroupError> {
        check_group(&fetch.group)?;
        check_count(&fetch.group, fetch.partitions.as_ref().map_or(0, Vec::len))?;
        let group = self.groups.get(fetch.group.as_str());
        match group {
            Some(group) => check_member(group, &fetch.group, &fetch.member, fetch.epoch)?,
            None if fetch.member.is_empty() => {}
            None => return Err(unknown_member(&fetch.group, &fetch.member)),
        }
        let committed = |at: TopicPartition| {
            let known = group.and_then(|group| group.committed(at));
            (at, Ok(known.cloned().unwrap_or(CommittedOffset::NONE)))
        };
        if let Some(partitions) = &fetch.partitions {
            return Ok(partitions.iter().copied().map(committed).collect());
        }
        let known = group.into_iter().flat_map(|group| {
            group.offsets.keys().copied().filter(|at| group.committed(*at).is_some())
        });
        let all: crate::partitions::Partitions = known.collect();
        Ok(all.iter().map(committed).collect())
    }

    /// Deletes a group that has no members.
    pub(crate) fn delete(&mut self, name: &str) -> Result<(), GroupError> {
        let unknown = || GroupError::UnknownGroup { group: name.to_owned() };
        check_group(name)?;
        let (name, group) = self.groups.get_key_value(name).ok_or_else(unknown)?;
        if !group.is_empty() {
            let (group, members) = (name.to_string(), group.named_members());
            return Err(GroupError::NotEmpty { group, members });
        }
        let name = Arc::clone(name);
        let offsets: crate::partitions::Partitions = group.offsets.keys().copied().collect();
        for at in offsets.iter() {
            self.write(Record::Offset(Arc::clone(&name), at, None));
        }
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
        check_count(&delete.group, delete.partitions.len())?;
        let found = self.groups.get_key_value(delete.group.as_str());
        let (name, group) =
            found.ok_or_else(|| GroupError::UnknownGroup { group: delete.group.clone() })?;
        let name = Arc::clone(name);
        let reads = |topic: TopicId| {
            group.topics.contains_key(&topic) || group.may_read(topic, context.topics)
        };
        // Once for each topic: the subscriptions of all classic members have to be decoded for it.
        let mut topics: HashMap<TopicId, bool> = HashMap::new();
        for at in &delete.partitions {
            topics.entry(at.topic).or_insert_with_key(|topic| reads(*topic));
        }
        let mut each = Vec::with_capacity(delete.partitions.len());
        for at in delete.partitions.iter().copied() {
            if topics.get(&at.topic).is_some_and(|is_read| *is_read) {
                let (group, topic) = (delete.group.clone(), context.name_of_topic(at.topic));
                each.push((at, Err(GroupError::Subscribed { group, topic })));
                continue;
            }
            self.forget_offset(&name, at);
            each.push((at, Ok(())));
        }
        Ok(each)
    }

    pub(crate) fn forget_offset(&mut self, name: &Name, at: TopicPartition) {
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
        for (name, group) in &self.groups {
            let kept = self.options.retention_of(name);
            let kept_ms = i64::try_from(kept.as_millis()).unwrap_or(i64::MAX);
            let Some(empty_since) = group.empty_since(wall) else { continue };
            if wall.since(empty_since) <= kept_ms {
                continue;
            }
            let old = group.offsets.iter().filter(|(_, o)| wall.since(o.commit_time) > kept_ms);
            expired.extend(old.map(|(at, _)| (Arc::clone(name), *at)));
        }
        self.forget_all(expired);
    }

    /// Deletes the offsets of deleted topics.
    pub(crate) fn expire_topics(&mut self, context: &GroupContext<'_>) {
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
    /// The committed offset of a partition. A topic that has replaced another one may have an entry without an offset.
    pub(crate) fn committed(&self, at: TopicPartition) -> Option<&CommittedOffset> {
        self.offsets.get(&at).filter(|committed| committed.offset != Offset::NONE)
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

/// Checks the number of partitions in a request.
pub(crate) fn check_count(group: &str, count: usize) -> Result<(), GroupError> {
    if count <= ITEMS_MAX {
        return Ok(());
    }
    let what = format!("{count} partitions in one request, the maximum is {ITEMS_MAX}");
    Err(GroupError::InvalidRequest { group: group.to_owned(), what })
}

/// Checks that the client may commit: a member in its current epoch, or any client while the group has no members.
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
    let (group, member) = (name.to_owned(), member.to_owned());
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
