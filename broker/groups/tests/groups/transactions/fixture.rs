//! The cluster of these tests: one topic, one group and one transactional id.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use thalweg_groups::{
    Commit, CommitItem, GroupContext, GroupOptions, ShardRecord, ShardState, TransactionOptions,
};
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Monotonic;

use crate::groups::world::{TopicWorld, topic_partition};

pub const ID: &str = "billing";
pub const GROUP: &str = "g";

/// Times in milliseconds.
pub const HOUR: i64 = 3_600_000;
pub const DAY: i64 = 24 * HOUR;
pub const YEAR: i64 = 365 * DAY;

pub static WORLD: LazyLock<TopicWorld> = LazyLock::new(|| {
    let mut world = TopicWorld::default();
    world.create("t", 4);
    world.create("__consumer_offsets", 1);
    world.produce(|| 1_000);
    world
});

static GROUP_OPTIONS: LazyLock<Arc<GroupOptions>> = LazyLock::new(|| Arc::new(group_options()));

/// Options with which unused offsets expire, so that tests see what keeps them.
pub fn group_options() -> GroupOptions {
    GroupOptions {
        offsets_retention: Some(Duration::from_hours(7 * 24)),
        ..GroupOptions::default()
    }
}
static TRANSACTION_OPTIONS: LazyLock<TransactionOptions> = LazyLock::new(Default::default);

pub fn partition(index: usize) -> TopicPartition {
    topic_partition(WORLD.topics["t"].id, index)
}

/// The group's shard as a participant.
pub fn shard() -> TopicPartition {
    topic_partition(WORLD.topics["__consumer_offsets"].id, 0)
}

pub fn context(now: u64) -> GroupContext<'static> {
    GroupContext {
        now: Monotonic::from_ms(now),
        wall: TimestampMs::new(1_700_000_000_000 + i64::try_from(now).unwrap()),
        topics: &*WORLD,
        groups_elsewhere: 0,
        members_elsewhere: 0,
        classic_bytes_elsewhere: 0,
        transactional_ids_elsewhere: 0,
        other_shards: None,
        user: None,
        has_current_lease: true,
        has_safe_defaults: true,
        connection: None,
        uncertainty_ms: Some(0),
        save_bytes_elsewhere: 0,
    }
}

/// A commit of the group for partition 0, without a member.
pub fn commit(offset: i64) -> Commit {
    let item = CommitItem {
        partition: partition(0),
        offset: Offset::new(offset),
        leader_epoch: LeaderEpoch::new(3),
        metadata: String::new(),
    };
    Commit {
        group: GROUP.to_owned(),
        member: String::new(),
        instance: None,
        epoch: MemberEpoch::NONE,
        is_strict: false,
        items: vec![item],
    }
}

/// Loads a shard from the bytes of its records.
pub fn replayed<'a>(records: impl IntoIterator<Item = &'a ShardRecord>) -> ShardState {
    let mut state = ShardState::new(Arc::clone(&GROUP_OPTIONS), *TRANSACTION_OPTIONS);
    for record in records {
        state.load(ShardRecord::decode(record.key(), record.value()).unwrap().unwrap());
    }
    state
}
