//! The state of a shard's groups. Only [`Groups::replay`] changes it.
//!
//! ```text
//! no group  -> Empty:        a commit without a member
//! no group  -> Assigning:    a member joins
//! Empty     -> Assigning:    a member joins
//! Assigning -> Reconciling:  the target is computed, at the end of the round
//! Reconciling -> Stable:     every member owns exactly its target
//! Stable    -> Assigning:    a member joins, leaves or changes its subscription, or its topics change
//! any       -> Empty:        the last member leaves; its offsets remain for their retention time
//! Empty     -> no group:     the last offset is deleted, or there was none
//! ```

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_foundation::invariants::Violation;
use thalweg_protocol::{GroupEpoch, MemberEpoch, TimestampMs, TopicId, TopicPartition};

use crate::classic::{Classic, ClassicMember, ReservedIds};
use crate::ended::EndedGroups;
use crate::figures::Figures;
use crate::kind::GroupKind;
use crate::member::Member;
use crate::options::{GroupContext, GroupOptions};
use crate::partitions::Partitions;
use crate::pattern::{Matched, Patterns};
use crate::pending::PendingRequests;
use crate::pending_offsets::PendingOffsets;
use crate::record::{Name, Record};
use crate::request::{CommittedOffset, GroupState};
use crate::queue::{Save, SaveChain, Spread};
use crate::shares::{Creators, ShareKind};
use crate::stored::{StoredGroup, StoredMember};
use crate::subscribed::Subscribed;

#[derive(Debug)]
#[expect(clippy::struct_field_names, reason = "there is no better name for the groups of `Groups`")]
pub struct Groups {
    pub(crate) options: Arc<GroupOptions>,
    pub(crate) groups: HashMap<Name, Group>,
    pub(crate) creators: Creators,
    /// The number of members of all groups.
    pub(crate) members: usize,
    /// The size of the stored subscriptions and assignments of classic members.
    pub(crate) classic_bytes: usize,
    /// The size of the saves of all queues.
    pub(crate) save_bytes: usize,
    /// Requests that get their response in a later round.
    pub(crate) pending: PendingRequests,
    pub(crate) reserved: ReservedIds,
    pub(crate) ended: EndedGroups,
    /// All requests received up to this time were processed, so deadlines before it have passed.
    pub(crate) processed_until: Monotonic,
    /// Groups whose target must be recomputed by the end of the round.
    pub(crate) dirty: BTreeSet<Name>,
    /// The records of the round so far.
    pub(crate) written: Vec<Record>,
    pub(crate) patterns: Patterns,
    /// The topics with offsets.
    pub(crate) offset_topics: HashMap<TopicId, OffsetTopic>,
    /// The times since which topics with offsets are missing.
    pub(crate) absent: HashMap<TopicId, Monotonic>,
    pub(crate) pending_offsets: PendingOffsets,
    /// Whether the round has a response that a deposed coordinator must not send.
    pub(crate) needs_barrier: bool,
    pub(crate) violation: Option<Violation>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    /// `None` only while its records are being read.
    pub(crate) stored: Option<StoredGroup>,
    pub(crate) members: BTreeMap<Name, Member>,
    pub(crate) offsets: HashMap<TopicPartition, CommittedOffset>,
    /// The owner of each partition, including revoked ones that were not released yet.
    pub(crate) owners: HashMap<TopicPartition, Owner>,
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
    pub(crate) figures: Figures,
}

/// A topic with committed offsets.
#[derive(Debug, Default)]
pub(crate) struct OffsetTopic {
    /// The number of its offsets in all groups.
    pub(crate) offsets: usize,
    /// Its name, unless it was missing already when its offsets were loaded.
    pub(crate) name: Option<Name>,
}

/// The member that owns a partition.
#[derive(Clone, Debug)]
pub(crate) struct Owner {
    pub(crate) member: Name,
    /// The member's epoch when it got the partition, or a later one if the group was loaded since.
    pub(crate) since: MemberEpoch,
}

impl Group {
    pub(crate) fn epoch(&self) -> GroupEpoch {
        self.stored.as_ref().map_or(GroupEpoch::new(0), |stored| stored.epoch)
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
    fn set_owned(&mut self, id: &Name, owned: &Partitions, epoch: MemberEpoch) {
        let before = self.members.get(id).map(Member::owned).unwrap_or_default();
        for at in before.minus(owned).iter() {
            if self.is_owner(id, at) {
                self.owners.remove(&at);
                if let Some(count) = self.owned_counts.get_mut(&at.topic).filter(|it| **it > 1) {
                    *count -= 1;
                } else {
                    self.owned_counts.remove(&at.topic);
                }
            }
        }
        for at in owned.iter().filter(|at| !self.is_owner(id, *at)).collect::<Vec<_>>() {
            if self.owners.insert(at, Owner { member: Arc::clone(id), since: epoch }).is_none() {
                *self.owned_counts.entry(at.topic).or_default() += 1;
            }
        }
    }

    /// Whether a member owns a partition.
    pub(crate) fn is_owner(&self, member: &str, at: TopicPartition) -> bool {
        self.owners.get(&at).is_some_and(|owner| *owner.member == *member)
    }
}

impl Groups {
    pub fn new(options: Arc<GroupOptions>) -> Self {
        Self {
            options,
            groups: HashMap::new(),
            creators: Creators::new(ShareKind::Groups),
            members: 0,
            classic_bytes: 0,
            save_bytes: 0,
            pending: PendingRequests::default(),
            reserved: ReservedIds::default(),
            ended: EndedGroups::default(),
            processed_until: Monotonic::ZERO,
            dirty: BTreeSet::new(),
            written: Vec::new(),
            patterns: Patterns::default(),
            offset_topics: HashMap::new(),
            absent: HashMap::new(),
            pending_offsets: PendingOffsets::default(),
            needs_barrier: false,
            violation: None,
        }
    }

    pub fn count(&self) -> usize {
        self.groups.len()
    }

    /// Whether time changes anything here: otherwise no ticks are needed.
    pub(crate) fn has_deadlines(&self) -> bool {
        !self.groups.is_empty() || self.reserved.len() > 0 || !self.pending_offsets.is_empty()
    }

    /// The number of members of all groups.
    pub const fn members(&self) -> usize {
        self.members
    }

    /// The size of all subscriptions and assignments of classic members, including joining ones.
    pub const fn classic_bytes(&self) -> usize {
        self.classic_bytes + self.pending.bytes()
    }

    /// The size of the saves of all queues.
    pub const fn save_bytes(&self) -> usize {
        self.save_bytes
    }

    /// Whether the member exists and this is its current or previous epoch.
    pub fn accepts(&self, group: &str, member: &str, epoch: MemberEpoch) -> bool {
        let member = self.groups.get(group).and_then(|group| group.members.get(member));
        member.is_some_and(|m| m.current.epoch == epoch || m.current.previous == epoch)
    }

    /// Applies a record while the shard is being loaded.
    pub fn load(&mut self, record: Record) {
        if planted(Defect::ReplaySkipsTombstones) {
            if !record.is_tombstone() {
                self.replay(record);
            }
            return;
        }
        self.replay(record);
    }

    /// Completes the load: starts a new session for every member, and recomputes unfinished
    /// targets. Returns the records to write.
    pub(crate) fn loaded(&mut self, context: &GroupContext<'_>) -> Vec<Record> {
        self.remember_names(context.topics);
        // Skipped damage may have left a creator without its group.
        let left = self.creators.iter().filter(|(name, _)| !self.groups.contains_key(name));
        for (name, _) in left.collect::<Vec<_>>() {
            self.write(Record::GroupCreator(name, None));
        }
        let names: Vec<Name> = self.groups.keys().cloned().collect();
        let mut matched = Matched::new();
        for name in names {
            self.groups.entry(Arc::clone(&name)).and_modify(|group| {
                for member in group.members.values_mut() {
                    member.touch(context.now);
                    if !member.current.revoking.is_empty() {
                        member.drain = Some(context.now.plus(member.drain_timeout()));
                    }
                }
                group.figures.begin(context.now);
            });
            self.complete(&name, context.wall);
            self.load_classic(&name, context);
            self.resolve(&name, context.topics, &mut matched);
            self.dirty.insert(name);
        }
        self.follow_all_topic_names(context);
        self.settle(context);
        self.check_totals();
        std::mem::take(&mut self.written)
    }

    /// Repairs groups and members of which a crash between two batches of one round left only some
    /// records.
    fn complete(&mut self, name: &Name, wall: TimestampMs) {
        let Some(group) = self.groups.get(name) else { return };
        // A complete round leaves no member in the epoch in which it joins. The join of this one
        // was never answered.
        let is_half = |m: &Member| m.stored.is_none() || m.current.epoch == MemberEpoch::JOIN;
        let half = |(id, member): (&Name, &Member)| is_half(member).then(|| Arc::clone(id));
        let halves: Vec<Name> = group.members.iter().filter_map(half).collect();
        let unnamed = group.stored.is_none();
        let is_queue = !group.saves.is_empty() || !group.topic_names.is_empty();
        let classic = group.classic.members.iter().filter(|(_, member)| member.stored.is_none());
        let classic: Vec<Name> = classic.map(|(id, _)| Arc::clone(id)).collect();
        for member in classic {
            self.forget_classic(name, &member);
        }
        for member in halves {
            self.forget_member(name, &member);
            self.change(name);
        }
        if unnamed {
            let queue = || StoredGroup::queue(GroupEpoch::new(1), wall);
            let stored = if is_queue { queue() } else { Self::fresh(Some(wall)) };
            self.write(Record::Group(Arc::clone(name), Some(stored)));
        }
    }

    pub(crate) fn fresh(empty_since: Option<TimestampMs>) -> StoredGroup {
        StoredGroup {
            kind: GroupKind::Consumer,
            epoch: GroupEpoch::new(0),
            assignor: crate::assignor::default_assignor().name().to_owned(),
            empty_since,
        }
    }

    /// Lets a group count for the user, if the group exists and has no creator.
    pub(crate) fn attribute(&mut self, name: &str, user: Name) {
        if let Some((name, _)) = self.groups.get_key_value(name)
            && self.creators.of(name).is_none()
        {
            self.write(Record::GroupCreator(Arc::clone(name), Some(user)));
        }
    }

    /// Applies a record and adds it to the records to write. A group ends together with its
    /// creator.
    pub(crate) fn write(&mut self, record: Record) {
        if let Record::Group(name, None) = &record
            && self.creators.of(name).is_some()
        {
            self.write(Record::GroupCreator(Arc::clone(name), None));
        }
        if self.violation.is_none() {
            self.violation = self.check_invariants(&record).err();
        }
        self.replay(record.clone());
        self.written.push(record);
    }

    /// Removes a member with one tombstone for each of its records.
    pub(crate) fn forget_member(&mut self, group: &Name, member: &Name) {
        let group = || Arc::clone(group);
        let member = || Arc::clone(member);
        self.write(Record::Current(group(), member(), None));
        self.write(Record::Target(group(), member(), None));
        self.write(Record::Member(group(), member(), None));
    }

    /// Applies a record, both live and when loading.
    fn replay(&mut self, record: Record) {
        match record {
            Record::Offset(group, at, value) => self.replay_offset(group, at, value),
            Record::Group(name, Some(value)) => self.group(name).stored = Some(value),
            Record::Group(name, None) => {
                // Its other records were deleted before.
                if let Some(group) = self.groups.remove(&name) {
                    self.members -= group.members.len() + group.classic.members.len();
                    let classic = group.classic.members.values();
                    self.classic_bytes -= classic.map(ClassicMember::bytes).sum::<usize>();
                    self.save_bytes -= group.saves.values().map(SaveChain::bytes).sum::<usize>();
                    group.offsets.keys().for_each(|at| self.offset_gone(at.topic));
                }
            }
            Record::Member(name, id, Some(value)) => self.replay_member(name, id, value),
            Record::Member(group, id, None) => {
                let Some(group) = self.groups.get_mut(&group) else { return };
                group.set_owned(&id, &Partitions::NONE, MemberEpoch::NONE);
                let Some(gone) = group.members.remove(&id) else { return };
                self.members -= 1;
                group.subscribed.replace(&id, gone.subscription(), None);
                if let Some(instance) = gone.stored.and_then(|stored| stored.instance)
                    && group.instances.get(&instance) == Some(&id)
                {
                    group.instances.remove(&instance);
                }
            }
            Record::Target(group, id, Some(target)) => self.member_of(group, id).target = target,
            Record::Target(group, id, None) => {
                if let Some(member) = self.member(&group, &id) {
                    member.target = Partitions::NONE;
                }
            }
            Record::Current(name, id, Some(current)) => {
                let group = self.group(Arc::clone(&name));
                group.set_owned(&id, &current.owned(), current.epoch);
                self.member_of(name, id).current = current;
            }
            Record::Current(group, id, None) => {
                let Some(group) = self.groups.get_mut(&group) else { return };
                group.set_owned(&id, &Partitions::NONE, MemberEpoch::NONE);
                if let Some(member) = group.members.get_mut(&id) {
                    member.current = Member::default().current;
                }
            }
            Record::ClassicMember(..) | Record::Assignment(..) | Record::Generation(..) => {
                self.replay_classic(record);
            }
            Record::PendingOffsets(group, at, list) => {
                self.pending_offsets.replay_list(&group, at, list.unwrap_or_default());
            }
            Record::Save(group, at, slot, save) => self.replay_save(group, at, slot, save),
            Record::QueueTopic(group, topic, id) => self.replay_topic_name(group, topic, id),
            Record::LastMarker(id, marker) => self.pending_offsets.replay_marker(id, marker),
            Record::GroupCreator(name, user) => self.creators.replay(name, user),
            Record::Transaction(..) | Record::TransactionCreator(..) | Record::Barrier => {}
        }
    }

    /// Compiles no pattern yet: most members in a log have left by its end.
    fn replay_member(&mut self, name: Name, id: Name, stored: StoredMember) {
        let group = self.group(Arc::clone(&name));
        if let Some(instance) = &stored.instance {
            group.instances.insert(instance.clone(), Arc::clone(&id));
        }
        let before = group.members.get(&id).and_then(Member::subscription);
        group.subscribed.replace(&id, before, Some(&stored.subscription));
        self.member_of(name, id).stored = Some(stored);
    }

    fn replay_offset(&mut self, name: Name, at: TopicPartition, value: Option<CommittedOffset>) {
        if let Some(value) = value {
            if self.group(name).offsets.insert(at, value).is_none() {
                self.offset_topics.entry(at.topic).or_default().offsets += 1;
            }
        } else if let Some(group) = self.groups.get_mut(&name)
            && group.offsets.remove(&at).is_some()
        {
            self.offset_gone(at.topic);
        }
    }

    fn replay_save(&mut self, name: Name, at: TopicPartition, slot: u8, save: Option<Save>) {
        if save.is_none() && !self.groups.contains_key(&name) {
            return;
        }
        let saves = &mut self.groups.entry(name).or_default().saves;
        let chain = saves.entry(at).or_default();
        self.save_bytes -= chain.bytes();
        chain.replay(slot, save);
        self.save_bytes += chain.bytes();
        if chain.slots().is_empty() {
            saves.remove(&at);
        }
    }

    fn replay_topic_name(&mut self, name: Name, topic: Name, id: Option<TopicId>) {
        if let Some(id) = id {
            self.group(name).topic_names.insert(topic, id);
        } else if let Some(group) = self.groups.get_mut(&name) {
            group.topic_names.remove(&topic);
        }
    }

    fn offset_gone(&mut self, topic: TopicId) {
        if let Some(known) = self.offset_topics.get_mut(&topic) {
            known.offsets -= 1;
            if known.offsets == 0 {
                self.offset_topics.remove(&topic);
            }
        }
    }

    pub(crate) fn group(&mut self, name: Name) -> &mut Group {
        self.groups.entry(name).or_default()
    }

    /// The member of a record, created if it does not exist.
    fn member_of(&mut self, group: Name, id: Name) -> &mut Member {
        let members = &mut self.groups.entry(group).or_default().members;
        members.entry(id).or_insert_with(|| {
            self.members += 1;
            Member::default()
        })
    }

    pub(crate) fn member(&mut self, group: &Name, member: &Name) -> Option<&mut Member> {
        self.groups.get_mut(group)?.members.get_mut(member)
    }

    /// The shortest list of records that gives this state, in order. Equal for two shards with
    /// equal groups.
    pub fn stored(&self) -> Vec<Record> {
        let mut records = Vec::new();
        for (name, group) in self.groups.iter().collect::<BTreeMap<_, _>>() {
            let name = || Arc::clone(name);
            records.push(Record::Group(name(), group.stored.clone()));
            for (id, member) in &group.members {
                let id = || Arc::clone(id);
                records.push(Record::Member(name(), id(), member.stored.clone()));
                records.push(Record::Target(name(), id(), Some(member.target.clone())));
                records.push(Record::Current(name(), id(), Some(member.current.clone())));
            }
            records.extend(group.classic.stored(&name()));
            for (at, offset) in group.offsets.iter().collect::<BTreeMap<_, _>>() {
                records.push(Record::Offset(name(), *at, Some(offset.clone())));
            }
            for (topic, id) in &group.topic_names {
                records.push(Record::QueueTopic(name(), Arc::clone(topic), Some(*id)));
            }
            for (at, chain) in &group.saves {
                let record = |save: &Save| Record::Save(name(), *at, save.slot, Some(save.clone()));
                records.extend(chain.saves().iter().map(record));
            }
        }
        records.extend(self.pending_offsets.stored());
        records.extend(
            self.creators.iter().map(|(name, user)| Record::GroupCreator(name, Some(user))),
        );
        records
    }
}
