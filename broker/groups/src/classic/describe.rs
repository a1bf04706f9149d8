//! Descriptions of classic groups. Reads the bytes of consumers; the partitions of other members
//! are unknown.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use thalweg_protocol::{MemberEpoch, TopicId, TopicPartition};

use super::consumer_protocol::{CONSUMER, assigned_partitions, subscribed_topics};
use super::state::ClassicMember;
use crate::options::{GroupContext, Topics};
use crate::partitions::Partitions;
use crate::rebalance::by_topic;
use crate::record::Name;
use crate::request::{ClassicBytes, DescribedMember, Subscription};
use crate::state::Group;

impl Group {
    /// The classic members, including those that are joining.
    pub(crate) fn describe_classic(&self, context: &GroupContext<'_>) -> Vec<DescribedMember> {
        let protocol = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let described = |(id, stored): (&Name, &super::StoredClassicMember)| {
            let member = self.classic.members.get(id);
            let heartbeat = member.map_or(context.now, |member| member.last_heartbeat);
            let age = context.now.since(heartbeat).as_millis();
            // Before its first generation, a member has no chosen protocol.
            let chosen = stored.protocol(protocol).or_else(|| stored.protocols.first());
            let subscription = chosen.map(|chosen| chosen.subscription.clone()).unwrap_or_default();
            let assigned = member.and_then(|member| member.assigned(self.epoch()));
            let owned = member.map(|member| self.owned(member, context.topics)).unwrap_or_default();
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
                    assignment: assigned.map(|a| a.assignment.clone()).unwrap_or_default(),
                }),
            }
        };
        self.classic.newest().map(described).collect()
    }

    fn is_consumer(&self) -> bool {
        self.classic.protocol_type() == CONSUMER
    }

    /// The owner of each partition according to the current assignment.
    pub(crate) fn classic_owners(&self, topics: &dyn Topics) -> HashMap<TopicPartition, Name> {
        let owned = |(id, member): (&Name, &ClassicMember)| {
            let id = Arc::clone(id);
            let owned: Vec<_> = self.owned(member, topics).iter().collect();
            owned.into_iter().map(move |at| (at, Arc::clone(&id)))
        };
        self.classic.members.iter().flat_map(owned).collect()
    }

    /// The existing partitions in a member's assignment.
    fn owned(&self, member: &ClassicMember, topics: &dyn Topics) -> Partitions {
        let assigned = member.assigned(self.epoch()).filter(|_| self.is_consumer());
        let assigned = assigned.and_then(|assigned| assigned_partitions(&assigned.assignment));
        let of_topic = |(name, partitions): (String, Vec<_>)| {
            let facts = topics.named(&name);
            let exists = move |facts: crate::options::TopicFacts, partition: i32| {
                usize::try_from(partition).is_ok_and(|number| number < facts.partitions)
            };
            partitions.into_iter().filter_map(move |partition: thalweg_protocol::PartitionIndex| {
                let facts = facts.filter(|facts| exists(*facts, partition.get()))?;
                Some(TopicPartition::new(facts.id, partition))
            })
        };
        assigned.into_iter().flatten().flat_map(of_topic).collect()
    }

    /// Whether a classic member may read the topic. Subscriptions that cannot be read may contain
    /// any topic.
    pub(crate) fn may_read(&self, topic: TopicId, topics: &dyn Topics) -> bool {
        let Some(name) = topics.name_of(topic) else { return false };
        let reads = |stored: &super::StoredClassicMember| {
            let subscriptions = stored.protocols.iter().map(|protocol| &protocol.subscription);
            let read: Option<Vec<BTreeSet<String>>> =
                subscriptions.map(subscribed_topics).collect();
            let read = read.filter(|_| self.is_consumer());
            read.is_none_or(|read| read.iter().any(|topics| topics.contains(name)))
        };
        self.classic.newest().any(|(_, stored)| reads(stored))
    }
}
