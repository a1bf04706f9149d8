//! The names that topics have lost, with the leader epochs that clients may remember for them.
//!
//! Kafka's clients remember leader epochs by the name of a topic, also if its id changes.
//! librdkafka ignores a leader with a lower epoch, and consumers check their positions only in a
//! higher epoch. So the epochs of a name rise whenever that name passes to another topic. And
//! each new epoch lies above those of all namesakes, so that an epoch identifies its topic.

use std::collections::VecDeque;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, TopicId, TopicName};

use super::field::fields;
use crate::access::SharedMap;

/// The number of names that are remembered.
pub(crate) const FORMER_NAMES_MAX: usize = 10_000;

fields! {
    /// One entry of the former names, as a snapshot stores it.
    pub struct LostName {
        pub name: TopicName,
        /// The last topic that has lost the name; none if that has lost another name since.
        pub topic: TopicId,
        /// The highest leader epoch of all topics that have lost the name.
        pub highest_epoch: LeaderEpoch,
    }
}

/// The names of topics that were deleted for good or renamed. A topic in the trash keeps its
/// public name, so it is not listed. Stored entries from before metadata version 8 add none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FormerNames {
    highest_epochs: SharedMap<TopicName, LeaderEpoch>,
    /// The same names, in the order in which they were last lost, each with the topic that lost it.
    order: Arc<VecDeque<(TopicName, TopicId)>>,
}

impl FormerNames {
    pub(super) fn remember(&mut self, lost: &LostName) {
        let LostName { name, topic, highest_epoch } = lost;
        let order = Arc::make_mut(&mut self.order);
        if self.highest_epochs.get(name).is_some() {
            order.retain(|(other, _)| other != name);
        }
        order.push_back((name.clone(), *topic));
        self.highest_epochs.update(name.clone(), |known| known.max(Some(*highest_epoch)));
        for (oldest, _) in order.drain(..order.len().saturating_sub(FORMER_NAMES_MAX)) {
            self.highest_epochs.remove(&oldest);
        }
    }

    /// Keeps the names that this topic has lost so far, but no longer as its names.
    pub(super) fn forget_topic(&mut self, topic: TopicId) {
        for (_, id) in Arc::make_mut(&mut self.order).iter_mut().filter(|(_, id)| *id == topic) {
            *id = TopicId::NONE;
        }
    }

    pub(super) fn highest_epoch(&self, name: &TopicName) -> Option<LeaderEpoch> {
        self.highest_epochs.get(name).copied()
    }

    /// The last name that this topic has lost. Visits all names.
    pub(super) fn lost_by(&self, topic: TopicId) -> Option<&TopicName> {
        let mut names = self.order.iter().rev().filter(|(_, id)| *id != TopicId::NONE);
        names.find(|(_, id)| *id == topic).map(|(name, _)| name)
    }

    /// All names, the oldest first.
    pub(super) fn entries(&self) -> Vec<LostName> {
        let entry = |(name, topic): &(TopicName, TopicId)| {
            let highest_epoch = self.highest_epoch(name)?;
            Some(LostName { name: name.clone(), topic: *topic, highest_epoch })
        };
        self.order.iter().filter_map(entry).collect()
    }
}
