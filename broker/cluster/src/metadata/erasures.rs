//! The erasures of partitions.
//!
//! An *order* names records that every copy of a partition must remove. A copy *confirms* once it
//! has none of them and cannot get any back. The order ends when all copies have confirmed, and
//! only its number and its deleted offsets remain. `controller/erasure.rs` has the rules.
//!
//! A confirmation counts only in the partition epoch in which the copy was checked. That suffices,
//! because a replica copies committed records only outside the ISR, and each change of the ISR
//! raises that epoch.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::erasure::{ErasedOffsets, ErasedRange};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicId, TopicPartition};

use super::field::{MetadataField, fields, variants};

thalweg_protocol::encode_struct! {
    MetadataField:
    ErasedRange {
        start: Offset, end: Offset, leader_epoch: LeaderEpoch, includes_earlier_epochs: bool
    }
}

variants! {
    /// A copy of a partition.
    #[derive(Copy, PartialOrd, Ord)]
    pub enum ErasedCopy {
        Replica {
            broker: BrokerId,
        } = 1,
        /// The objects of a tiered partition.
        Store = 2,
    }
}

fields! {
    /// The numbers of a partition's last orders that have ended; 0 if there is none.
    #[derive(Copy, Default)]
    pub struct EndedErasures {
        pub last: u64,
        /// The last order that has named records besides the deleted ones.
        pub last_with_records: u64,
        /// The [deleted offsets](ErasureOrder::deleted) of the last order.
        pub deleted: Option<ErasedRange>,
        /// Whether the store has confirmed the last order.
        pub with_store: bool,
    }
}

/// The open order of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasureOrder {
    /// Rises with each request.
    pub number: u64,
    /// The time of the first request.
    pub ordered: TimestampMs,
    pub offsets: Arc<ErasedOffsets>,
    /// False if it names only the offsets below the log start.
    pub names_records: bool,
    /// The copies that have confirmed this number, each with the partition epoch of its check.
    pub(super) confirmed: BTreeMap<ErasedCopy, i32>,
}

impl ErasureOrder {
    /// The offsets below the log start that its latest request has named, if there are any.
    pub fn deleted(&self) -> Option<ErasedRange> {
        let ranges = self.offsets.ranges();
        let deleted = ranges.filter(|it| it.start == Offset::ZERO && it.includes_earlier_epochs);
        deleted.max_by_key(|range| range.leader_epoch)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Erasures {
    orders: Arc<BTreeMap<TopicPartition, Arc<ErasureOrder>>>,
    ended: Arc<BTreeMap<TopicPartition, EndedErasures>>,
}

impl Erasures {
    pub fn orders(&self) -> impl ExactSizeIterator<Item = (TopicPartition, &Arc<ErasureOrder>)> {
        self.orders.iter().map(|(topic_partition, order)| (*topic_partition, order))
    }

    pub fn order(&self, topic_partition: TopicPartition) -> Option<&Arc<ErasureOrder>> {
        self.orders.get(&topic_partition)
    }

    /// The orders of a topic's partitions.
    pub fn orders_of(&self, topic: TopicId) -> impl Iterator<Item = &Arc<ErasureOrder>> {
        let own = self.orders().filter(move |(topic_partition, _)| topic_partition.topic == topic);
        own.map(|(_, order)| order)
    }

    pub fn ended(&self, topic_partition: TopicPartition) -> EndedErasures {
        self.ended.get(&topic_partition).copied().unwrap_or_default()
    }

    /// The partitions whose batches may lack records, or have none.
    pub fn partitions_with_gaps(&self) -> impl Iterator<Item = TopicPartition> {
        let open = self.orders.iter().filter(|(_, order)| order.names_records);
        let ended = self.ended.iter().filter(|(_, ended)| ended.last_with_records > 0);
        open.map(|(key, _)| *key).chain(ended.map(|(key, _)| *key))
    }

    pub(super) fn all_ended(&self) -> impl Iterator<Item = (TopicPartition, EndedErasures)> {
        self.ended.iter().map(|(topic_partition, ended)| (*topic_partition, *ended))
    }

    /// Adds a request to the partition's order. No confirmation counts for the result.
    pub(super) fn add(&mut self, topic_partition: TopicPartition, mut added: ErasureOrder) {
        if let Some(earlier) = self.order(topic_partition) {
            Arc::make_mut(&mut added.offsets).extend(earlier.offsets.ranges());
            added.ordered = earlier.ordered;
            added.names_records |= earlier.names_records;
        }
        Arc::make_mut(&mut self.orders).insert(topic_partition, Arc::new(added));
    }

    pub(super) fn order_mut(
        &mut self,
        topic_partition: TopicPartition,
    ) -> Option<&mut ErasureOrder> {
        Arc::make_mut(&mut self.orders).get_mut(&topic_partition).map(Arc::make_mut)
    }

    pub(super) fn end(&mut self, topic_partition: TopicPartition, ended: EndedErasures) {
        Arc::make_mut(&mut self.orders).remove(&topic_partition);
        Arc::make_mut(&mut self.ended).insert(topic_partition, ended);
    }

    /// Drops the orders and numbers of a topic that is gone.
    pub(super) fn forget(&mut self, partitions: impl Iterator<Item = TopicPartition>) {
        for topic_partition in partitions {
            if self.orders.contains_key(&topic_partition) {
                Arc::make_mut(&mut self.orders).remove(&topic_partition);
            }
            if self.ended.contains_key(&topic_partition) {
                Arc::make_mut(&mut self.ended).remove(&topic_partition);
            }
        }
    }
}
