//! The groups of a shard by name, and the totals that its limits need.
//!
//! Only [`GroupTable::replay`] adds or removes a group, and changes a total.

use std::collections::{BTreeMap, HashMap, hash_map};
use std::sync::Arc;

use thalweg_protocol::{MemberEpoch, TopicPartition};

use crate::classic::ClassicMember;
use crate::group::Group;
use crate::member::Member;
use crate::offset_topics::OffsetTopics;
use crate::partitions::Partitions;
use crate::queue::{Save, SaveChain};
use crate::record::{Name, ShardRecord};
use crate::request::CommittedOffset;
use crate::stored::StoredMember;

#[derive(Debug, Default)]
pub(crate) struct GroupTable {
    groups: HashMap<Name, Group>,
    /// The number of members of all groups.
    members: usize,
    /// The size of the stored subscriptions and assignments of classic members.
    classic_bytes: usize,
    /// The size of the saves of all queues.
    save_bytes: usize,
    pub(crate) offset_topics: OffsetTopics,
}

impl GroupTable {
    pub(crate) fn get(&self, name: &str) -> Option<&Group> {
        self.groups.get(name)
    }

    pub(crate) fn get_mut(&mut self, name: &str) -> Option<&mut Group> {
        self.groups.get_mut(name)
    }

    pub(crate) fn get_key_value(&self, name: &str) -> Option<(&Name, &Group)> {
        self.groups.get_key_value(name)
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.groups.contains_key(name)
    }

    pub(crate) fn iter(&self) -> hash_map::Iter<'_, Name, Group> {
        self.groups.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> hash_map::IterMut<'_, Name, Group> {
        self.groups.iter_mut()
    }

    pub(crate) fn count(&self) -> usize {
        self.groups.len()
    }

    pub(crate) const fn members(&self) -> usize {
        self.members
    }

    pub(crate) const fn classic_bytes(&self) -> usize {
        self.classic_bytes
    }

    pub(crate) const fn save_bytes(&self) -> usize {
        self.save_bytes
    }

    /// Applies a record, if it belongs to a group.
    #[expect(clippy::too_many_lines, reason = "a flat table")]
    pub(crate) fn replay(&mut self, record: ShardRecord) {
        match record {
            ShardRecord::Offset(group, topic_partition, value) => {
                self.replay_offset(group, topic_partition, value);
            }
            ShardRecord::Group(name, Some(value)) => self.group(name).stored = Some(value),
            ShardRecord::Group(name, None) => {
                // Its other records were deleted before.
                if let Some(group) = self.groups.remove(&name) {
                    self.members -= group.members.len() + group.classic.members.len();
                    let classic = group.classic.members.values();
                    self.classic_bytes -= classic.map(ClassicMember::bytes).sum::<usize>();
                    self.save_bytes -= group.saves.values().map(SaveChain::bytes).sum::<usize>();
                    group.offsets.keys().for_each(|topic_partition| {
                        self.offset_topics.remove_offset(topic_partition.topic);
                    });
                }
            }
            ShardRecord::Member(name, id, Some(value)) => self.replay_member(name, id, value),
            ShardRecord::Member(group, id, None) => {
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
            ShardRecord::Target(group, id, Some(target)) => {
                self.member_of(group, id).target = target;
            }
            ShardRecord::Target(group, id, None) => {
                let Some(group) = self.groups.get_mut(&group) else { return };
                if let Some(member) = group.members.get_mut(&id) {
                    member.target = Partitions::NONE;
                }
            }
            ShardRecord::Current(name, id, Some(current)) => {
                let group = self.group(Arc::clone(&name));
                group.set_owned(&id, &current.owned(), current.epoch);
                self.member_of(name, id).current = current;
            }
            ShardRecord::Current(group, id, None) => {
                let Some(group) = self.groups.get_mut(&group) else { return };
                group.set_owned(&id, &Partitions::NONE, MemberEpoch::NONE);
                if let Some(member) = group.members.get_mut(&id) {
                    member.current = Member::default().current;
                }
            }
            ShardRecord::ClassicMember(..)
            | ShardRecord::Assignment(..)
            | ShardRecord::Generation(..) => {
                self.replay_classic(record);
            }
            ShardRecord::Save(group, topic_partition, slot, save) => {
                self.replay_save(group, topic_partition, slot, save);
            }
            ShardRecord::QueueTopic(group, topic, id) => {
                self.replay_entry(group, topic, id, |group| &mut group.topic_names);
            }
            ShardRecord::Departure(group, topic, time) => {
                self.replay_entry(group, topic, time, |group| &mut group.departures);
            }
            ShardRecord::Subscription(group, topic, value) => {
                self.replay_entry(group, topic, value, |group| &mut group.subscriptions);
            }
            ShardRecord::Start(group, topic_partition, value) => {
                self.replay_entry(group, topic_partition, value, |group| &mut group.starts);
            }
            ShardRecord::FirstRun(name, Some(time)) => {
                self.group(name).first_commit_time = Some(time);
            }
            ShardRecord::FirstRun(name, None) => {
                if let Some(group) = self.groups.get_mut(&name) {
                    group.first_commit_time = None;
                }
            }
            ShardRecord::PendingOffsets(..)
            | ShardRecord::LastMarker(..)
            | ShardRecord::GroupCreator(..)
            | ShardRecord::Transaction(..)
            | ShardRecord::TransactionCreator(..)
            | ShardRecord::Barrier => {}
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

    /// Applies a record of a classic group.
    fn replay_classic(&mut self, record: ShardRecord) {
        match record {
            ShardRecord::ClassicMember(group, id, Some(stored)) => {
                self.group(Arc::clone(&group)).classic.index_member(&id, &stored);
                self.change_classic(group, id, |member| member.stored = Some(stored));
            }
            ShardRecord::Assignment(group, id, Some(assignment)) => {
                self.change_classic(group, id, |member| member.assignment = Some(assignment));
            }
            ShardRecord::ClassicMember(group, id, None) => {
                let Some(group) = self.groups.get_mut(&group) else { return };
                let Some(gone) = group.classic.remove_member(&id) else { return };
                self.members -= 1;
                self.classic_bytes -= gone.bytes();
            }
            ShardRecord::Assignment(group, id, None) => {
                let known = self.groups.get(&group).map(|group| &group.classic.members);
                if known.is_some_and(|members| members.contains_key(&id)) {
                    self.change_classic(group, id, |member| member.assignment = None);
                }
            }
            ShardRecord::Generation(group, Some(generation)) => {
                self.group(group).classic.generation = Some(generation);
            }
            ShardRecord::Generation(group, None) => {
                if let Some(group) = self.groups.get_mut(&group) {
                    group.classic.generation = None;
                }
            }
            _ => {}
        }
    }

    /// Changes the stored state of a member, which is created if it does not exist.
    fn change_classic(&mut self, group: Name, id: Name, change: impl FnOnce(&mut ClassicMember)) {
        let members = &mut self.groups.entry(group).or_default().classic.members;
        let member = members.entry(id).or_insert_with(|| {
            self.members += 1;
            ClassicMember::default()
        });
        self.classic_bytes -= member.bytes();
        change(member);
        self.classic_bytes += member.bytes();
    }

    fn replay_offset(
        &mut self,
        name: Name,
        topic_partition: TopicPartition,
        value: Option<CommittedOffset>,
    ) {
        if let Some(value) = value {
            if self.group(name).offsets.insert(topic_partition, value).is_none() {
                self.offset_topics.add_offset(topic_partition.topic);
            }
        } else if let Some(group) = self.groups.get_mut(&name)
            && group.offsets.remove(&topic_partition).is_some()
        {
            self.offset_topics.remove_offset(topic_partition.topic);
        }
    }

    fn replay_save(
        &mut self,
        name: Name,
        topic_partition: TopicPartition,
        slot: u8,
        save: Option<Save>,
    ) {
        if save.is_none() && !self.groups.contains_key(&name) {
            return;
        }
        let saves = &mut self.groups.entry(name).or_default().saves;
        let chain = saves.entry(topic_partition).or_default();
        self.save_bytes -= chain.bytes();
        chain.replay(slot, save);
        self.save_bytes += chain.bytes();
        if chain.slots().is_empty() {
            saves.remove(&topic_partition);
        }
    }

    /// Sets or removes an entry in one of a group's maps.
    fn replay_entry<K: Ord, V>(
        &mut self,
        name: Name,
        key: K,
        value: Option<V>,
        map: fn(&mut Group) -> &mut BTreeMap<K, V>,
    ) {
        if let Some(value) = value {
            map(self.group(name)).insert(key, value);
        } else if let Some(group) = self.groups.get_mut(&name) {
            map(group).remove(&key);
        }
    }

    fn group(&mut self, name: Name) -> &mut Group {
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

    /// The shortest list of records that gives these groups, in order.
    pub(crate) fn stored(&self) -> Vec<ShardRecord> {
        let mut records = Vec::new();
        for (name, group) in self.groups.iter().collect::<BTreeMap<_, _>>() {
            let name = || Arc::clone(name);
            records.push(ShardRecord::Group(name(), group.stored.clone()));
            for (id, member) in &group.members {
                let id = || Arc::clone(id);
                records.push(ShardRecord::Member(name(), id(), member.stored.clone()));
                records.push(ShardRecord::Target(name(), id(), Some(member.target.clone())));
                records.push(ShardRecord::Current(name(), id(), Some(member.current.clone())));
            }
            records.extend(group.classic.stored(&name()));
            for (topic_partition, offset) in group.offsets.iter().collect::<BTreeMap<_, _>>() {
                records.push(ShardRecord::Offset(name(), *topic_partition, Some(offset.clone())));
            }
            for (topic, time) in &group.departures {
                records.push(ShardRecord::Departure(name(), *topic, Some(*time)));
            }
            for (topic, subscription) in &group.subscriptions {
                records.push(ShardRecord::Subscription(
                    name(),
                    Arc::clone(topic),
                    Some(*subscription),
                ));
            }
            for (topic_partition, start) in &group.starts {
                records.push(ShardRecord::Start(name(), *topic_partition, Some(*start)));
            }
            if group.first_commit_time.is_some() {
                records.push(ShardRecord::FirstRun(name(), group.first_commit_time));
            }
            for (topic, id) in &group.topic_names {
                records.push(ShardRecord::QueueTopic(name(), Arc::clone(topic), Some(*id)));
            }
            for (topic_partition, chain) in &group.saves {
                let record = |save: &Save| {
                    ShardRecord::Save(name(), *topic_partition, save.slot, Some(save.clone()))
                };
                records.extend(chain.saves().iter().map(record));
            }
        }
        records
    }
}
