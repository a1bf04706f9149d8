//! Topics that replace deleted ones of the same name.
//!
//! Committed offsets belong to a topic id. When a topic is created again, a group without members
//! would therefore show no lag in it. So each offset in the old topic is replaced with an empty
//! entry for the same partition of the new one: the group reads that partition, and has committed
//! nothing. Its next member starts as in any new topic. Queues follow the names that they store, in
//! `queue/topic_names.rs`.

use std::collections::HashMap;
use std::sync::Arc;

use thalweg_protocol::{TopicId, TopicPartition};

use crate::options::{GroupContext, TopicChanges, TopicFacts, Topics};
use crate::record::{Name, Record};
use crate::request::CommittedOffset;
use crate::state::{Groups, OffsetTopic};

impl Groups {
    /// Remembers the name of a topic with offsets, because nobody knows it once the topic is
    /// deleted.
    pub(crate) fn remember_name(&mut self, id: TopicId, topics: &dyn Topics) {
        if let Some(topic) = self.offset_topics.get_mut(&id)
            && topic.name.is_none()
        {
            topic.name = topics.name_of(id).map(Name::from);
        }
    }

    /// Remembers the names of all topics with offsets.
    pub(crate) fn remember_names(&mut self, topics: &dyn Topics) {
        for (id, topic) in &mut self.offset_topics {
            topic.name = topics.name_of(*id).map(Name::from);
        }
    }

    /// Makes groups continue with topics that have replaced deleted ones.
    pub(crate) fn follow_replaced_topics(
        &mut self,
        changes: &TopicChanges,
        context: &GroupContext<'_>,
    ) {
        self.follow_changed_topic_names(changes, context);
        let replacement = |(id, topic): (&TopicId, &OffsetTopic)| {
            let name = topic.name.as_deref().filter(|name| changes.names.contains(*name))?;
            let newer = context.topics.named(name)?;
            // With old metadata, the name may still belong to the deleted topic.
            let is_replaced = newer.id != *id && context.topics.was_deleted(*id);
            is_replaced.then_some((*id, newer))
        };
        let replaced: HashMap<TopicId, TopicFacts> =
            self.offset_topics.iter().filter_map(replacement).collect();
        if replaced.is_empty() {
            return;
        }
        let offsets = self.groups.iter().flat_map(|(name, group)| {
            let old = group.offsets.keys().filter(|at| replaced.contains_key(&at.topic));
            old.map(|at| (Arc::clone(name), *at))
        });
        let mut offsets: Vec<_> = offsets.collect();
        // Sort them, so that equal histories write equal records.
        offsets.sort();
        for (name, at) in offsets {
            if let Some(newer) = replaced.get(&at.topic) {
                self.read_replacement(&name, at, *newer, context);
            }
            self.forget_offset(&name, at);
        }
    }

    /// Notes that the group reads the partition of a newer topic that corresponds to `at`, if there
    /// is one.
    fn read_replacement(
        &mut self,
        name: &Name,
        at: TopicPartition,
        newer: TopicFacts,
        context: &GroupContext<'_>,
    ) {
        let replacement = TopicPartition::new(newer.id, at.partition);
        let exists = usize::try_from(at.partition.get()).is_ok_and(|it| it < newer.partitions);
        let group = self.groups.get(name);
        if exists && group.is_some_and(|group| !group.offsets.contains_key(&replacement)) {
            let none = CommittedOffset { commit_time: context.wall, ..CommittedOffset::NONE };
            self.write(Record::Offset(Arc::clone(name), replacement, Some(none)));
            self.remember_name(newer.id, context.topics);
        }
    }
}
