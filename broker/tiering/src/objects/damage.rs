//! The offsets at which reads or verifications have found the store damaged.

use std::collections::BTreeSet;
use std::sync::Mutex;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, TopicPartition};

use super::error::RemoteError;

/// Further damage is not noted. The problem is reported anyway.
const RANGES_MAX: usize = 4_096;

/// Has the last offset of each damaged range, because retention deletes that offset last.
#[derive(Debug, Default)]
pub struct KnownDamage(Mutex<BTreeSet<(TopicPartition, Offset)>>);

impl KnownDamage {
    /// Ignores an error that costs no records of an object.
    pub fn note(&self, partition: TopicPartition, error: &RemoteError) {
        let RemoteError::Damaged { offsets, .. } = error else { return };
        let mut known = self.0.locked();
        if !offsets.is_empty() && known.len() < RANGES_MAX {
            known.insert((partition, offsets.end.plus(-1)));
        }
    }

    pub fn forget(&self, partition: TopicPartition, offset: Offset) {
        self.0.locked().remove(&(partition, offset));
    }

    pub fn all(&self) -> BTreeSet<(TopicPartition, Offset)> {
        self.0.locked().clone()
    }

    pub fn partitions(&self) -> Vec<TopicPartition> {
        let mut partitions: Vec<_> = self.0.locked().iter().map(|(at, _)| *at).collect();
        partitions.dedup();
        partitions
    }
}
