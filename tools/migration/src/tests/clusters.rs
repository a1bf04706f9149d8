//! Topics and groups, as the clusters describe them. All topics have the same id.

use bytes::Bytes;
use serde_json::json;
use thalweg_client::admin::{
    ConfigSource, DescribedConfig, DescribedGroup, DescribedOffset, DescribedTopicOffsets,
    GroupState,
};
use thalweg_client::{
    BrokerId, DescribedPartition, DescribedTopic, GroupEpoch, LeaderEpoch, Offset, PartitionIndex,
    TimestampMs, TopicId,
};

use crate::audit::Jobs;
use crate::inventory::{Inventory, MirrorOrigin, TargetTopicRole};
use crate::mirrors::partition;
use crate::source::{
    GroupKind, GroupOffset, GroupOffsets, Setting, SourceGroup, SourceLeader, SourceTopic,
};

pub(crate) const FIRST: PartitionIndex = PartitionIndex::new(0);

pub(crate) fn topic_id() -> TopicId {
    TopicId::from_bytes([1; 16])
}

pub(crate) fn source_topic(name: &str, partitions: usize) -> SourceTopic {
    let partitions = vec![SourceLeader { broker: None, epoch: None }; partitions];
    SourceTopic { name: name.to_owned(), id: Some(topic_id()), is_internal: false, partitions }
}

pub(crate) fn own_setting(name: &str, value: &str) -> Setting {
    Setting { name: name.to_owned(), value: value.to_owned(), is_own: true }
}

/// Adds a topic that only the source has.
pub(crate) fn add_source(inventory: &mut Inventory, name: &str, partitions: usize) {
    inventory.sources.insert(name.to_owned(), source_topic(name, partitions));
}

pub(crate) fn add_mirror(inventory: &mut Inventory, name: &str, partitions: usize) {
    add_source(inventory, name, partitions);
    let origin = MirrorOrigin { cluster: String::new(), topic: Some(topic_id()) };
    inventory.targets.insert(name.to_owned(), (topic_id(), TargetTopicRole::Mirror(origin)));
}

/// Adds a topic that was promoted at these ends.
pub(crate) fn add_promoted(inventory: &mut Inventory, name: &str, ends: &[i64]) {
    add_source(inventory, name, ends.len());
    inventory
        .targets
        .insert(name.to_owned(), (topic_id(), TargetTopicRole::Promoted(LeaderEpoch::new(1))));
    let id = topic_id().to_string();
    let entry = json!({
        "topic_id": id,
        "copied": { "source_topic_id": id, "offsets": ends },
        "rescued": { "source_topic_id": null, "offsets": [] },
    });
    inventory.promoted.insert(name.to_owned(), serde_json::from_value(entry).unwrap());
}

/// The topic `orders` of the target.
pub(crate) fn described_topic(partitions: usize, settings: &[(&str, &str)]) -> DescribedTopic {
    let partitions = (0..partitions).map(|index| DescribedPartition {
        partition: partition(index),
        error: None,
        leader: BrokerId::NONE,
        leader_epoch: LeaderEpoch::FIRST,
        replicas: Vec::new(),
        isr: Vec::new(),
        log_start: Offset::ZERO,
        high_watermark: Offset::ZERO,
        log_end: Offset::ZERO,
        log_bytes: 0,
        eligible: Vec::new(),
        moving: None,
        is_pinned: false,
        may_have_markers: false,
    });
    let configs = settings.iter().map(|&(key, value)| DescribedConfig {
        key: key.to_owned(),
        value: value.to_owned(),
        source: ConfigSource::Topic,
        doc: String::new(),
    });
    DescribedTopic {
        error: None,
        name: "orders".to_owned(),
        id: topic_id(),
        internal: false,
        partitions: partitions.collect(),
        configs: configs.collect(),
        factor: None,
    }
}

/// The group `billing` of the source.
pub(crate) fn source_group(kind: GroupKind) -> SourceGroup {
    SourceGroup { name: "billing".to_owned(), kind, coordinator: BrokerId::NONE }
}

/// One offset in the first partition of `orders`.
pub(crate) fn source_offsets(offset: i64) -> GroupOffsets {
    let offset = GroupOffset {
        topic: "orders".to_owned(),
        partition: FIRST,
        offset: Offset::new(offset),
        metadata: String::new(),
        entries: None,
    };
    GroupOffsets { offsets: vec![offset], unstable: Vec::new() }
}

/// The idle group `billing` of the target, with one offset in the first partition of `orders`.
pub(crate) fn described_group(committed: i64, leader_epoch: LeaderEpoch) -> DescribedGroup {
    let offset = DescribedOffset {
        partition: FIRST,
        committed: Offset::new(committed),
        leader_epoch,
        log_start: Offset::ZERO,
        high_watermark: Offset::new(1_000),
        lag_records: 0,
        lag_ms: 0,
        owner: String::new(),
        metadata: String::new(),
        commit_time: TimestampMs::new(0),
    };
    let name = "orders".to_owned();
    DescribedGroup {
        error: None,
        group: "billing".to_owned(),
        kind: thalweg_client::admin::GroupKind::Consumer,
        state: GroupState::Empty,
        epoch: GroupEpoch::new(0),
        assignor: String::new(),
        members: Vec::new(),
        offsets: vec![DescribedTopicOffsets { topic: topic_id(), name, partitions: vec![offset] }],
        rebalances: 0,
        stall_ms: 0,
        commits_per_minute: 0,
    }
}

/// A queue's state in the first partition of `orders`.
pub(crate) fn jobs(start: i64, reach: i64) -> Jobs {
    Jobs {
        topic: topic_id(),
        partition: FIRST,
        start: Offset::new(start),
        entries: Some(Bytes::from_static(b"entries")),
        reach: Some(Offset::new(reach)),
        has_dead_entries: false,
    }
}
