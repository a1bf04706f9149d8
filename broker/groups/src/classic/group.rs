//! A group as its classic members and its descriptions see it.
//!
//! Reads the subscriptions and assignments of consumers; the partitions of other members are
//! unknown.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use thalweg_protocol::{MemberEpoch, TopicId, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use super::consumer_protocol::{
    CONSUMER, assigned_partitions, claimed_partitions, existing_partitions, subscribed_topics,
};
use super::rebalance::preferred_protocol;
use super::request::{Joined, JoinedMember, SyncGroup, Synced};
use super::state::{Classic, ClassicMember};
use super::stored::StoredClassicMember;
use crate::client_info::ClientInfo;
use crate::error::GroupError;
use crate::group::Group;
use crate::options::{ClusterTopics, GroupContext};
use crate::partitions::Partitions;
use crate::record::Name;
use crate::request::{ClassicBytes, DescribedMember, Subscription, by_topic};

impl Group {
    /// The classic members, including those that are joining.
    pub(crate) fn describe_classic(&self, context: &GroupContext<'_>) -> Vec<DescribedMember> {
        let protocol = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let described = |(id, stored): (&Name, &StoredClassicMember)| {
            let member = self.classic.members.get(id);
            // A member sends no heartbeat while it waits for the response to its join.
            let beating = member.filter(|member| !self.classic.has_joined(id, member));
            let heartbeat = beating.map_or(context.now, |member| member.last_heartbeat);
            let age = context.now.since(heartbeat).as_millis();
            // Before its first generation, a member has no chosen protocol.
            let chosen = stored.protocol(protocol).or_else(|| stored.protocols.first());
            let subscription = chosen.map_or_default(|chosen| chosen.subscription.clone());
            let assigned = member.and_then(|member| member.assigned(self.epoch()));
            let owned = member.map_or_default(|member| self.owned(member, context.topics));
            let owned = by_topic(&owned, context.topics);
            let topics = self.is_consumer().then(|| subscribed_topics(&subscription)).flatten();
            DescribedMember {
                member: id.to_string(),
                instance: stored.instance.clone(),
                client: stored.client.clone(),
                epoch: member.map_or(MemberEpoch::JOIN, |_| MemberEpoch::new(self.epoch().get())),
                session_timeout_ms: stored.session_timeout_ms,
                heartbeat_age_ms: u64::try_from(age).unwrap_or(u64::MAX),
                subscription: Subscription {
                    names: topics.unwrap_or_default().into_iter().collect(),
                    pattern: None,
                },
                target: owned.clone(),
                owned,
                classic: Some(ClassicBytes {
                    subscription,
                    assignment: assigned.map_or_default(|a| a.assignment.clone()),
                }),
            }
        };
        self.classic.newest().map(described).collect()
    }

    /// The ids of the members of either protocol, including those that are joining.
    pub(crate) fn member_ids(&self) -> Vec<Name> {
        self.members.keys().chain(self.classic.newest().map(|(id, _)| id)).cloned().collect()
    }

    /// The member of either protocol that has this instance id now.
    pub(super) fn holder(&self, instance: &str) -> Option<&Name> {
        self.classic.holder(instance).or_else(|| self.instances.get(instance))
    }

    fn is_consumer(&self) -> bool {
        self.classic.protocol_type() == CONSUMER
    }

    /// The owner of each partition according to the current assignment.
    pub(crate) fn classic_owners(
        &self,
        topics: &dyn ClusterTopics,
    ) -> HashMap<TopicPartition, Name> {
        let owned = |(id, member): (&Name, &ClassicMember)| {
            let id = Arc::clone(id);
            let owned: Vec<_> = self.owned(member, topics).iter().collect();
            owned.into_iter().map(move |topic_partition| (topic_partition, Arc::clone(&id)))
        };
        self.classic.members.iter().flat_map(owned).collect()
    }

    /// The existing partitions in a member's assignment.
    pub(super) fn owned(&self, member: &ClassicMember, topics: &dyn ClusterTopics) -> Partitions {
        let assigned = member.assigned(self.epoch()).filter(|_| self.is_consumer());
        let assigned = assigned.and_then(|assigned| assigned_partitions(&assigned.assignment));
        existing_partitions(assigned.unwrap_or_default(), topics)
    }

    /// The existing topics to which members of either protocol are subscribed. `None` if a
    /// subscription cannot be decoded, and so may contain any topic.
    pub(crate) fn subscribed_topics(
        &self,
        topics: &dyn ClusterTopics,
    ) -> Option<BTreeSet<TopicId>> {
        let mut names = BTreeSet::new();
        for protocol in self.classic.newest().flat_map(|(_, stored)| &stored.protocols) {
            names.extend(subscribed_topics(&protocol.subscription).filter(|_| self.is_consumer())?);
        }
        let classic = names.iter().filter_map(|name| topics.named(name)).map(|facts| facts.id);
        Some(classic.chain(self.subscribed.topics().keys().copied()).collect())
    }

    /// The names to which each classic consumer subscribes, including those that are joining.
    pub(crate) fn classic_subscriptions(&self) -> impl Iterator<Item = (&Name, BTreeSet<String>)> {
        let consumers = self.classic.newest().filter(|_| self.is_consumer());
        consumers.filter_map(|(id, stored)| {
            Some((id, subscribed_topics(&stored.protocols.first()?.subscription)?))
        })
    }

    /// The names to which members of either protocol subscribe, even if no topic has them, and the
    /// topics that their patterns match.
    pub(crate) fn subscribed_names(&self, topics: &dyn ClusterTopics) -> BTreeSet<String> {
        let matched = self.subscribed.topics().keys().filter_map(|id| topics.name_of(*id));
        let classic = self.classic_subscriptions().flat_map(|(_, names)| names);
        self.subscribed.names().chain(matched).map(str::to_owned).chain(classic).collect()
    }

    pub(crate) fn has_one_joiner_alone(&self) -> bool {
        self.classic.count_max() == 1
    }

    /// Forgets the connections of clients that are no longer members. Call it between rebalances.
    pub(crate) fn forget_former_connections(&mut self) {
        let Self { connections, members, classic, .. } = self;
        connections.retain(|id, _| members.contains_key(id) || classic.members.contains_key(id));
    }

    /// The members of either protocol, with their clients.
    pub(crate) fn clients(&self) -> impl Iterator<Item = (&Name, &ClientInfo)> {
        let members = self.members.iter();
        let members =
            members.filter_map(|(id, member)| Some((id, &member.stored.as_ref()?.client)));
        members.chain(self.classic.newest().map(|(id, stored)| (id, &stored.client)))
    }

    /// The partitions that a classic member went on reading when it joined.
    pub(crate) fn claimed(&self, id: &Name, topics: &dyn ClusterTopics) -> Partitions {
        let stored = self.classic.members.get(id).and_then(|member| member.stored.as_ref());
        let protocol = stored.and_then(|stored| stored.protocols.first());
        let claimed = protocol.map(|protocol| claimed_partitions(&protocol.subscription));
        existing_partitions(claimed.unwrap_or_default(), topics)
    }

    /// The partitions that a member of either protocol was assigned last, each with the generation
    /// or epoch of that assignment. A cooperative member reads them also during a rebalance.
    pub(crate) fn assigned_since(
        &self,
        id: &Name,
        topics: &dyn ClusterTopics,
    ) -> Vec<(TopicPartition, i32)> {
        if let Some(member) = self.members.get(id) {
            // An eager guest begins again in each generation, although it remains the owner.
            let since = |topic_partition| match self.owners.get(&topic_partition) {
                Some(owner) if !member.is_guest() => (topic_partition, owner.since.get()),
                _ => (topic_partition, member.current.epoch.get()),
            };
            return member.owned().iter().map(since).collect();
        }
        let member = self.classic.members.get(id).filter(|_| self.is_consumer());
        let Some(stored) = member.and_then(|it| it.assignment.as_ref()) else { return Vec::new() };
        let assigned = assigned_partitions(&stored.assignment).unwrap_or_default();
        let assigned = existing_partitions(assigned, topics);
        assigned.iter().map(|topic_partition| (topic_partition, stored.generation.get())).collect()
    }

    /// Whether a member of either protocol is subscribed to this name, even if no topic has it.
    pub(crate) fn is_subscribed_to(&self, name: &str) -> bool {
        self.subscribed.names().any(|subscribed| subscribed == name)
            || self.classic_subscriptions().any(|(_, names)| names.contains(name))
    }

    /// The response to the join of a member of the current generation.
    pub(super) fn joined(&self, id: &Name) -> Joined {
        let Classic { members, .. } = &self.classic;
        let leader = self.classic.leader().to_owned();
        let protocol = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let seen = |(id, member): (&Name, &ClassicMember)| {
            let stored = member.stored.as_ref()?;
            let subscription = stored.protocol(protocol).map(|p| p.subscription.clone());
            Some(JoinedMember {
                member: id.to_string(),
                instance: stored.instance.clone(),
                subscription: subscription.unwrap_or_default(),
            })
        };
        let members =
            if leader == **id { members.iter().filter_map(seen).collect() } else { vec![] };
        Joined {
            generation: self.epoch(),
            protocol_type: self.classic.protocol_type().to_owned(),
            protocol: protocol.to_owned(),
            leader,
            member: id.to_string(),
            members,
            skips_assignment: false,
        }
    }

    /// The assignment of a member in this generation, which the member then knows.
    pub(super) fn synced(&mut self, id: &Name) -> Option<Synced> {
        let generation = self.epoch();
        let protocol_type = self.classic.protocol_type().to_owned();
        let protocol = self.stored.as_ref().map_or("", |stored| &stored.assignor).to_owned();
        let member = self.classic.members.get_mut(id)?;
        let mut assigned = member.assignment.as_ref().filter(|it| it.generation == generation);
        if planted(Defect::ReturnOldAssignment) {
            assigned = member.assignment.as_ref();
        }
        let assignment = assigned?.assignment.clone();
        member.must_sync = false;
        Some(Synced { protocol_type, protocol, assignment })
    }

    /// Checks the protocol that the member knows from its join.
    pub(super) fn check_protocol(&self, sync: &SyncGroup) -> Result<(), GroupError> {
        let protocol = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let known =
            [(&sync.protocol_type, self.classic.protocol_type()), (&sync.protocol, protocol)];
        for (found, current) in known {
            if let Some(found) = found.as_ref().filter(|found| *found != current) {
                let what = format!("it uses protocol {current:?}, not {found:?}");
                return Err(GroupError::Protocols { group: sync.group.clone(), what });
            }
        }
        Ok(())
    }

    /// The members that have an assignment in this generation.
    pub(super) fn assigned_members(&self) -> Vec<Name> {
        let generation = self.epoch();
        let members = self.classic.members.iter();
        let assigned = members.filter(|(_, member)| member.assigned(generation).is_some());
        assigned.map(|(id, _)| Arc::clone(id)).collect()
    }

    /// Whether a member can be replaced without changing the assignment.
    pub(super) fn can_replace(&self, before: &Name, stored: &StoredClassicMember) -> bool {
        let chosen = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let others = self.classic.newest().filter(|(id, _)| *id != before).map(|(_, other)| other);
        let all: Vec<&StoredClassicMember> = others.chain([stored]).collect();
        if preferred_protocol(&all).as_deref() != Some(chosen) {
            return false;
        }
        let old = self.classic.members.get(before).and_then(|member| member.stored.as_ref());
        let subscription = |member: &StoredClassicMember| {
            member.protocol(chosen).map(|protocol| protocol.subscription.clone())
        };
        let old = old.and_then(subscription);
        let new = subscription(stored);
        // The bytes also contain what the old process owned, so they differ even if the topics are
        // the same.
        let topics = |bytes: Option<_>| bytes.and_then(|bytes| subscribed_topics(&bytes));
        old == new || (self.classic.protocol_type() == CONSUMER && topics(old) == topics(new))
    }
}
