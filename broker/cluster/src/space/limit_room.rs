//! Tells how many bytes of a topic a move may bring to a disk.
//!
//! A limit applies to each disk, so a move could stop topics that have not grown at all. Only a
//! repair or the end of an outage is worth that. Other moves stay below the share of a limit from
//! which the check warns.

use std::collections::BTreeMap;

use thalweg_config::{RuleDemand, TopicPattern};
use thalweg_protocol::TopicId;

use super::disk_sharing::NEAR_PERCENT;
use crate::metadata::image::{Image, Topic};

/// The bytes that each limit leaves for moves to one disk.
#[derive(Debug)]
pub struct LimitRoom {
    limits: Vec<(TopicPattern, u64)>,
}

impl LimitRoom {
    /// The room for automatic moves to a disk with this capacity and these logs, which are not read
    /// without a limit.
    pub fn new(image: &Image, capacity: u64, logs: impl Iterator<Item = (TopicId, u64)>) -> Self {
        Self::below(NEAR_PERCENT, image, capacity, logs)
    }

    /// The room up to this share of each limit.
    pub(super) fn below(
        percent: u128,
        image: &Image,
        capacity: u64,
        logs: impl Iterator<Item = (TopicId, u64)>,
    ) -> Self {
        let limits = image.settings().topic_rules().values().filter_map(|rule| {
            let RuleDemand::Space(limit) = rule.demand else { return None };
            let bytes = u128::from(limit.bytes_of(capacity)) * percent / 100;
            Some((rule.pattern.clone(), u64::try_from(bytes).unwrap_or(u64::MAX)))
        });
        let mut room = Self { limits: limits.collect() };
        if room.limits.is_empty() {
            return room;
        }
        let mut sizes: BTreeMap<TopicId, u64> = BTreeMap::new();
        for (topic, bytes) in logs {
            *sizes.entry(topic).or_default() += bytes;
        }
        for (topic, bytes) in sizes.into_iter().filter_map(|(id, it)| Some((image.topic(id)?, it)))
        {
            room.take(topic, bytes);
        }
        room
    }

    /// A replica of the topic must be smaller than this; `None` if no limit applies.
    pub fn of(&self, topic: &Topic) -> Option<u64> {
        let covering = self.limits.iter().filter(|(pattern, _)| covers(pattern, topic));
        covering.map(|(_, room)| *room).min()
    }

    /// Counts further bytes of the topic.
    pub(crate) fn take(&mut self, topic: &Topic, bytes: u64) {
        for (_, room) in self.limits.iter_mut().filter(|(pattern, _)| covers(pattern, topic)) {
            *room = room.saturating_sub(bytes);
        }
    }
}

fn covers(pattern: &TopicPattern, topic: &Topic) -> bool {
    pattern.matches(topic.name.as_str()) && topic.is_user_topic()
}
