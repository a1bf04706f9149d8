//! The values that clients, coordinators and partitions exchange about transactions.

use std::fmt;

use crate::declare::{described, enumeration};
use crate::{Offset, ProducerEpoch, ProducerId, number};

number! {
    /// Counts the transactions of one producer id, from 1. A marker carries the number of its
    /// transaction, which lets a partition recognize late markers and late batches.
    TransactionNumber(i32)
}

/// A producer id with an epoch. Only the current pair of a transactional id may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerPair {
    /// The producer id.
    pub id: ProducerId,
    /// The epoch of that id.
    pub epoch: ProducerEpoch,
}

impl fmt::Display for ProducerPair {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "producer {} with epoch {}", self.id, self.epoch)
    }
}

enumeration! {
    /// Whether a reader sees the records of open and aborted transactions.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
    pub enum Isolation as u8 {
        /// Reads every record below the high watermark.
        0 => ReadUncommitted,
        /// Reads below the last stable offset, and skips the records of aborted transactions.
        #[default]
        1 => ReadCommitted,
    }
}

described! {
    /// An aborted transaction in one partition. A reader skips the producer's transactional batches
    /// from the first offset up to the producer's next marker.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    pub struct AbortedTransaction {
        /// The producer that wrote the transaction.
        pub producer: ProducerId,
        /// The offset of the transaction's first record in the partition.
        pub first_offset: Offset,
    }
}
