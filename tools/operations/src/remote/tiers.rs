//! The parts of a topic's partitions that are on the disks and in the store.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::future::BoxFuture;
use thalweg_client::admin::PartitionTiers;
use thalweg_client::{Admin, DescribedTopic, Offset, PartitionIndex};
use thalweg_config::REMOTE_STORAGE_ENABLE;

use crate::values;

/// The reports of the leaders of one topic, by partition. Empty unless the topic is tiered.
#[derive(Clone, Debug, Default)]
pub struct Tiers(Vec<PartitionTiers>);

impl Tiers {
    /// Never fails, because the rest of a topic's description must not depend on it.
    pub fn find<'a>(admin: &'a Admin, topic: &'a DescribedTopic) -> BoxFuture<'a, Self> {
        Box::pin(async move {
            if !is_tiered(topic) {
                return Self::default();
            }
            Self(admin.describe_tiers(&topic.name).await.unwrap_or_default())
        })
    }

    fn of(&self, partition: PartitionIndex) -> Option<&PartitionTiers> {
        self.0.get(self.0.binary_search_by_key(&partition, |it| it.partition).ok()?)
    }

    pub fn local_start(&self, partition: PartitionIndex) -> Option<i64> {
        Some(self.of(partition)?.local_start.get())
    }

    pub fn remote_end(&self, partition: PartitionIndex) -> Option<i64> {
        self.of(partition)?.remote_end.map(Offset::get)
    }

    pub fn saved_end(&self, partition: PartitionIndex) -> Option<i64> {
        self.of(partition)?.saved_end.map(Offset::get)
    }

    pub fn remote_bytes(&self, partition: PartitionIndex) -> Option<u64> {
        self.of(partition)?.remote_bytes
    }
}

/// The size in the store of each tiered topic whose leaders all tell it.
pub async fn remote_sizes(admin: &Admin, topics: &[DescribedTopic]) -> BTreeMap<String, u64> {
    let tiered: Vec<_> = topics.iter().filter(|topic| is_tiered(topic)).collect();
    if tiered.is_empty() {
        return BTreeMap::new();
    }
    let all = admin.describe_all_tiers().await.unwrap_or_default();
    let size = |topic: &DescribedTopic| {
        let first = all.partition_point(|it| it.topic < topic.name);
        let led = all.get(first..first + topic.partitions.len())?;
        let bytes =
            led.iter().map(|tiers| tiers.remote_bytes.filter(|_| tiers.topic == topic.name));
        Some((topic.name.clone(), bytes.sum::<Option<u64>>()?))
    };
    tiered.into_iter().filter_map(size).collect()
}

pub fn is_tiered(topic: &DescribedTopic) -> bool {
    is_on(topic, REMOTE_STORAGE_ENABLE)
}

pub(super) fn is_on(topic: &DescribedTopic, key: &str) -> bool {
    topic.configs.iter().any(|config| config.key == key && config.value == "true")
}

/// The sentence for tiered topics that the user may not see.
pub(super) fn hidden_note(hidden_topics: u32) -> Option<String> {
    (hidden_topics > 0).then(|| {
        let topics = values::count(hidden_topics, "tiered topic");
        format!("this leaves out {topics} on which you lack the right describe or describe-configs")
    })
}

/// Names a range as `offsets 10 to 19 of events:0`.
pub(super) fn offsets_of(topic: &str, partition: i32, offsets: Range<i64>) -> String {
    let partition = values::partitions([(topic, partition)]);
    match (offsets.start, offsets.end - 1) {
        (first, last) if first == last => format!("offset {first} of {partition}"),
        (first, last) => format!("offsets {first} to {last} of {partition}"),
    }
}
