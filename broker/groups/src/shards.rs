//! Assigns groups to the shards of `__consumer_offsets`.

use thalweg_protocol::PartitionIndex;
use thalweg_protocol::murmur2::partition_for_key;

/// The shard of a group: the hash of its name modulo the number of shards, which never changes.
pub fn shard_of(group: &str, shards: usize) -> PartitionIndex {
    let count = i32::try_from(shards).unwrap_or(i32::MAX).max(1);
    partition_for_key(group.as_bytes(), count)
}
