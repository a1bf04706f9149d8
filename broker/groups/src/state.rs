//! The state of a shard's groups, and the records of the current round.
//!
//! Every stored change passes [`Groups::write`], which checks a record, applies it, and keeps it
//! for the log. The modules that `lib.rs` lists decide on those changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, MemberEpoch, TimestampMs, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariants::Violation;

use crate::classic::ReservedIds;
use crate::ended::EndedGroups;
use crate::error::GroupError;
use crate::group::{Group, new_consumer_group};
use crate::invariants::{check_invariants, compare_totals};
use crate::member::Member;
use crate::notices::Notices;
use crate::options::{GroupContext, GroupOptions};
use crate::pattern::Patterns;
use crate::pending::PendingRequests;
use crate::pending_offsets::{PendingOffset, PendingOffsets};
use crate::queue::Save;
use crate::record::{Name, ShardRecord};
use crate::request::CommittedOffset;
use crate::shares::{Creators, ShareKind};
use crate::starts::{Start, TopicSubscription};
use crate::table::GroupTable;

/// A group that still commits after this time is no throwaway group, even in its first run.
const FIRST_RUN_MS_MAX: i64 = 60 * 60 * 1_000;

#[derive(Debug)]
pub struct Groups {
    pub(crate) options: Arc<GroupOptions>,
    pub(crate) table: GroupTable,
    pub(crate) creators: Creators,
    /// Requests that get their response in a later round.
    pub(crate) pending: PendingRequests,
    pub(crate) reserved: ReservedIds,
    pub(crate) ended: EndedGroups,
    /// All requests received up to this time were processed, so deadlines before it have passed.
    pub(crate) processed_until: Monotonic,
    /// Groups whose target must be recomputed by the end of the round.
    pub(crate) dirty: BTreeSet<Name>,
    /// The records of the round so far.
    written: Vec<ShardRecord>,
    pub(crate) notices: Notices,
    pub(crate) patterns: Patterns,
    pub(crate) pending_offsets: PendingOffsets,
    /// Whether the round has a response that a deposed coordinator must not send.
    pub(crate) needs_barrier: bool,
    /// Whether a group has gone without starts, because the metadata version was too low.
    pub(crate) awaits_upgrade: bool,
    /// The wall-clock time at which the shard was loaded.
    pub(crate) load_time: TimestampMs,
    violation: Option<Violation>,
}

impl Groups {
    pub fn new(options: Arc<GroupOptions>) -> Self {
        Self {
            options,
            table: GroupTable::default(),
            creators: Creators::new(ShareKind::Groups),
            pending: PendingRequests::default(),
            reserved: ReservedIds::default(),
            ended: EndedGroups::default(),
            processed_until: Monotonic::ZERO,
            dirty: BTreeSet::new(),
            written: Vec::new(),
            notices: Notices::default(),
            patterns: Patterns::default(),
            pending_offsets: PendingOffsets::default(),
            needs_barrier: false,
            awaits_upgrade: false,
            load_time: TimestampMs::NONE,
            violation: None,
        }
    }

    pub fn count(&self) -> usize {
        self.table.count()
    }

    /// Whether time changes anything here: otherwise no ticks are needed.
    pub(crate) fn has_deadlines(&self) -> bool {
        self.count() > 0 || self.reserved.len() > 0 || !self.pending_offsets.is_empty()
    }

    /// The number of members of all groups.
    pub const fn members(&self) -> usize {
        self.table.members()
    }

    /// The number of members, of clients that are joining, and of ids that are reserved for them.
    pub fn members_and_joining(&self) -> usize {
        self.members() + self.pending.new_members() + self.reserved.len()
    }

    /// The number of compiled patterns, which is the main cost of a flood of them.
    pub const fn compilations(&self) -> u64 {
        self.patterns.compilations()
    }

    /// The first violated invariant. If there is one, no record of the last round may be written,
    /// none of its responses may be sent, and these groups must be dropped.
    pub const fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// The size of all subscriptions and assignments of classic members, including joining ones.
    pub const fn classic_bytes(&self) -> usize {
        self.table.classic_bytes() + self.pending.bytes()
    }

    /// The size of the saves of all queues.
    pub const fn save_bytes(&self) -> usize {
        self.table.save_bytes()
    }

    /// Whether the member exists and this is its current or previous epoch.
    pub fn accepts(&self, group: &str, member: &str, epoch: MemberEpoch) -> bool {
        let member = self.table.get(group).and_then(|group| group.members.get(member));
        member.is_some_and(|m| m.current.epoch == epoch || m.current.previous == epoch)
    }

    /// Applies a record while the shard is being loaded.
    pub fn load(&mut self, record: ShardRecord) {
        if planted(Defect::ReplaySkipsTombstones) {
            if !record.is_tombstone() {
                self.replay(record);
            }
            return;
        }
        self.replay(record);
    }

    /// Lets a group count for the user, if the group exists and has no creator.
    pub(crate) fn attribute(&mut self, name: &str, user: Name) {
        if let Some((name, _)) = self.table.get_key_value(name)
            && self.creators.of(name).is_none()
        {
            self.write(ShardRecord::GroupCreator(Arc::clone(name), Some(user)));
        }
    }

    /// Applies a record and adds it to the records to write. A group ends together with its
    /// creator.
    pub(crate) fn write(&mut self, record: ShardRecord) {
        if let ShardRecord::Group(name, None) = &record
            && self.creators.of(name).is_some()
        {
            self.write(ShardRecord::GroupCreator(Arc::clone(name), None));
        }
        if self.violation.is_none() {
            self.violation = check_invariants(&self.table, &self.pending_offsets, &record).err();
        }
        self.replay(record.clone());
        self.written.push(record);
    }

    /// Applies a record, both live and when loading.
    fn replay(&mut self, record: ShardRecord) {
        match record {
            ShardRecord::PendingOffsets(group, topic_partition, list) => {
                self.pending_offsets.replay_list(&group, topic_partition, list.unwrap_or_default());
            }
            ShardRecord::LastMarker(id, marker) => self.pending_offsets.replay_marker(id, marker),
            ShardRecord::GroupCreator(name, user) => self.creators.replay(name, user),
            record => self.table.replay(record),
        }
    }

    pub(crate) fn member(&mut self, group: &Name, member: &Name) -> Option<&mut Member> {
        self.table.get_mut(group)?.members.get_mut(member)
    }

    /// The shortest list of records that gives this state, in order. Equal for two shards with
    /// equal groups.
    pub fn stored(&self) -> Vec<ShardRecord> {
        let mut records = self.table.stored();
        records.extend(self.pending_offsets.stored());
        records.extend(
            self.creators.iter().map(|(name, user)| ShardRecord::GroupCreator(name, Some(user))),
        );
        records
    }

    /// Takes the records of the round.
    pub(crate) fn take_written(&mut self) -> Vec<ShardRecord> {
        std::mem::take(&mut self.written)
    }

    /// In a debug build, compares the totals and owners with the members. Takes as long as a look
    /// at all groups.
    pub(crate) fn check_totals(&mut self) {
        if cfg!(debug_assertions) && self.violation.is_none() {
            self.violation = compare_totals(&self.table).err();
        }
    }
}

/// The steps that the rules of several modules share.
impl Groups {
    /// Keeps consumers out of a queue. Their commits would finish records that no worker has seen.
    pub(crate) fn refuse_queue(&self, name: &str) -> Result<(), GroupError> {
        if self.table.get(name).is_some_and(Group::is_queue) {
            return Err(GroupError::IsQueue { group: name.to_owned() });
        }
        Ok(())
    }

    /// Marks a group whose members or subscriptions have changed.
    pub(crate) fn change(&mut self, name: &Name) {
        if let Some(group) = self.table.get_mut(name) {
            group.changed = true;
            self.dirty.insert(Arc::clone(name));
        }
    }

    /// The shared name of a group that gets an offset. Creates the group if it does not exist.
    pub(crate) fn group_for_offsets(&mut self, name: &str, wall: TimestampMs) -> Name {
        if let Some((name, _)) = self.table.get_key_value(name) {
            return Arc::clone(name);
        }
        let name = Name::from(name);
        self.write(ShardRecord::Group(Arc::clone(&name), Some(new_consumer_group(Some(wall)))));
        name
    }

    /// The time for a commit that has to be told from the commit before it.
    pub(crate) fn later_commit_time(
        &self,
        name: &str,
        topic_partition: TopicPartition,
        wall: TimestampMs,
    ) -> TimestampMs {
        let old = self.table.get(name).and_then(|group| group.offsets.get(&topic_partition));
        old.map_or(wall, |old| old.commit_time.plus(1).max(wall))
    }

    /// Replaces the committed offset and the saves of a partition. The start of `save` takes the
    /// place of the offset. The commit time must be a [later one](Self::later_commit_time).
    pub(crate) fn replace_position(
        &mut self,
        name: &Name,
        topic_partition: TopicPartition,
        mut committed: CommittedOffset,
        save: Option<&Save>,
        context: &GroupContext<'_>,
    ) {
        if let Some(save) = save {
            committed.offset = save.start;
            // The first save of a leader follows this id, so two positions must differ in it.
            let save = Save { id: committed.commit_time.get().cast_unsigned(), ..save.clone() };
            self.write(ShardRecord::Save(Arc::clone(name), topic_partition, 0, Some(save)));
        } else {
            self.forget_saves(name, topic_partition);
        }
        self.write_offset(name, topic_partition, committed, context);
    }

    pub(crate) fn write_offset(
        &mut self,
        name: &Name,
        topic_partition: TopicPartition,
        offset: CommittedOffset,
        context: &GroupContext<'_>,
    ) {
        // Without members, only commits show what a group reads.
        let returns = |group: &Group| {
            group.is_empty() && group.departures.contains_key(&topic_partition.topic)
        };
        if self.table.get(name).is_some_and(returns) {
            self.write(ShardRecord::Departure(Arc::clone(name), topic_partition.topic, None));
        }
        let is_first =
            self.table.get(name).is_some_and(|it| it.offsets.is_empty() && !it.is_queue());
        if is_first && context.has_safe_defaults && offset.leader_epoch != LeaderEpoch::COPIED {
            self.write(ShardRecord::FirstRun(Arc::clone(name), Some(context.wall)));
        }
        self.write(ShardRecord::Offset(Arc::clone(name), topic_partition, Some(offset)));
        self.complete_commit(name, topic_partition, context);
        self.table.offset_topics.remember_name(topic_partition.topic, context.topics);
        match self.table.get_mut(name) {
            // A queue makes progress by its saves, and not by its creation or a reset.
            Some(group) if group.is_queue() => group.figures.commits += 1,
            Some(group) => group.figures.committed(1, context.now),
            None => {}
        }
    }

    /// Ends the facts that a commit has made outdated.
    fn complete_commit(
        &mut self,
        name: &Name,
        topic_partition: TopicPartition,
        context: &GroupContext<'_>,
    ) {
        let Some(group) = self.table.get_mut(name).filter(|it| !it.is_queue()) else { return };
        group.reported_losses.remove(&topic_partition);
        group.silent_leaders.remove(&topic_partition);
        let has_start = group.starts.contains_key(&topic_partition);
        let is_long = |first: TimestampMs| context.wall.since(first) > FIRST_RUN_MS_MAX;
        let is_long_run = group.first_commit_time.is_some_and(is_long);
        // Without members, only commits show which topics a group reads.
        let is_unknown = |topic: &str| !group.subscriptions.contains_key(topic);
        if context.has_safe_defaults
            && group.is_empty()
            && context.topics.name_of(topic_partition.topic).is_some_and(is_unknown)
        {
            self.dirty.insert(Arc::clone(name));
        }
        if has_start {
            self.write_start(name, topic_partition, None);
        }
        if is_long_run {
            self.end_first_run(name);
        }
    }

    pub(crate) fn end_first_run(&mut self, name: &Name) {
        if self.table.get(name).is_some_and(|group| group.first_commit_time.is_some()) {
            self.write(ShardRecord::FirstRun(Arc::clone(name), None));
        }
    }

    /// Replaces the start in a partition, unless it is equal.
    pub(crate) fn write_start(
        &mut self,
        name: &Name,
        topic_partition: TopicPartition,
        start: Option<Start>,
    ) {
        let Some(group) = self.table.get_mut(name) else { return };
        if start.is_none() {
            group.start_users.remove(&topic_partition);
        }
        if group.starts.get(&topic_partition).copied() != start {
            self.write(ShardRecord::Start(Arc::clone(name), topic_partition, start));
        }
    }

    /// Replaces the subscription to a topic, unless it is equal.
    pub(crate) fn write_subscription(
        &mut self,
        name: &Name,
        topic: Name,
        subscription: Option<TopicSubscription>,
    ) {
        let stored = self.table.get(name).and_then(|group| group.subscriptions.get(&topic));
        if stored.copied() != subscription {
            self.write(ShardRecord::Subscription(Arc::clone(name), topic, subscription));
        }
    }

    /// Deletes all starts and subscriptions of a group.
    pub(crate) fn forget_starts(&mut self, name: &Name) {
        let Some(group) = self.table.get(name) else { return };
        let starts: Vec<TopicPartition> = group.starts.keys().copied().collect();
        let topics: Vec<Name> = group.subscriptions.keys().cloned().collect();
        for topic_partition in starts {
            self.write_start(name, topic_partition, None);
        }
        for topic in topics {
            self.write_subscription(name, topic, None);
        }
    }

    /// Replaces the pending offsets of a partition.
    pub(crate) fn write_pending(
        &mut self,
        group: &Name,
        topic_partition: TopicPartition,
        list: Vec<PendingOffset>,
    ) {
        if self.pending_offsets.list(group, topic_partition) == list {
            return;
        }
        let list = Some(list).filter(|list| !list.is_empty());
        if list.is_none() && self.table.get(group).is_some_and(|it| it.offsets.is_empty()) {
            // If nothing of the group remains, the end of the round removes it.
            self.dirty.insert(Arc::clone(group));
        }
        self.write(ShardRecord::PendingOffsets(Arc::clone(group), topic_partition, list));
    }

    pub(crate) fn forget_offset(&mut self, name: &Name, topic_partition: TopicPartition) {
        self.write_pending(name, topic_partition, Vec::new());
        self.forget_saves(name, topic_partition);
        self.write_start(name, topic_partition, None);
        let known =
            self.table.get(name).is_some_and(|group| group.offsets.contains_key(&topic_partition));
        if known {
            self.write(ShardRecord::Offset(Arc::clone(name), topic_partition, None));
            // If nothing of the group remains, the end of the round removes it.
            self.dirty.insert(Arc::clone(name));
        }
    }

    /// Forgets an offset in a topic whose name belongs to another topic now, unless the old topic
    /// can be restored.
    pub(crate) fn forget_replaced_offset(
        &mut self,
        name: &Name,
        topic_partition: TopicPartition,
        context: &GroupContext<'_>,
    ) {
        let mut may_return = context.topics.is_trashed(topic_partition.topic);
        if planted(Defect::ForgetTrashedOffsets) {
            may_return = false;
        }
        if !may_return {
            self.forget_offset(name, topic_partition);
        }
    }

    /// Deletes the saves of a queue partition. The tombstone of the snapshot comes first, and ends
    /// them all.
    pub(crate) fn forget_saves(&mut self, name: &Name, topic_partition: TopicPartition) {
        let chain = self.table.get(name).and_then(|group| group.saves.get(&topic_partition));
        for slot in chain.map_or_default(|chain| chain.slots().clone()) {
            self.write(ShardRecord::Save(Arc::clone(name), topic_partition, slot, None));
        }
    }

    /// Removes a member with one tombstone for each of its records.
    pub(crate) fn forget_member(&mut self, group: &Name, member: &Name) {
        let group = || Arc::clone(group);
        let member = || Arc::clone(member);
        self.write(ShardRecord::Current(group(), member(), None));
        self.write(ShardRecord::Target(group(), member(), None));
        self.write(ShardRecord::Member(group(), member(), None));
    }

    /// Removes a classic member in the same way.
    pub(crate) fn forget_classic(&mut self, group: &Name, member: &Name) {
        self.write(ShardRecord::Assignment(Arc::clone(group), Arc::clone(member), None));
        self.write(ShardRecord::ClassicMember(Arc::clone(group), Arc::clone(member), None));
    }

    /// Removes a group without members and offsets.
    pub(crate) fn forget_group(&mut self, name: &Name) {
        self.forget_starts(name);
        self.end_first_run(name);
        let departures = self.table.get(name).map(|group| group.departures.clone());
        for topic in departures.unwrap_or_default().into_keys() {
            self.write(ShardRecord::Departure(Arc::clone(name), topic, None));
        }
        if self.table.get(name).is_some_and(|group| group.classic.generation.is_some()) {
            self.write(ShardRecord::Generation(Arc::clone(name), None));
        }
        self.write(ShardRecord::Group(Arc::clone(name), None));
    }
}
