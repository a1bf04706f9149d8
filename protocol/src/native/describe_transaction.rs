//! The state and the partitions of a transactional id.

use super::wire::message;
use super::{Api, Request};
use crate::declare::enumeration;
use crate::{PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};

enumeration! {
    /// The state of the latest transaction of a transactional id.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum TransactionState as u8 {
        /// The producer has begun no transaction yet.
        0 => Empty,
        /// The transaction is open.
        1 => Open,
        /// The transaction is committed, and its markers are being written.
        2 => Committing,
        /// The transaction is aborted, and its markers are being written.
        3 => Aborting,
        /// The transaction is committed in all its partitions.
        4 => Committed,
        /// The transaction is aborted in all its partitions.
        5 => Aborted,
    }
}

impl TransactionState {
    /// Every state, in the order of its number.
    pub const ALL: [Self; 6] =
        [Self::Empty, Self::Open, Self::Committing, Self::Aborting, Self::Committed, Self::Aborted];

    /// The state's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Open => "open",
            Self::Committing => "committing",
            Self::Aborting => "aborting",
            Self::Committed => "committed",
            Self::Aborted => "aborted",
        }
    }
}

message! {
    /// Asks the coordinator about a transactional id. An unknown id is `UnknownTransactionalId`.
    pub struct DescribeTransactionRequest {
        /// The transactional id.
        pub transactional_id: String,
    }

    /// The state of the transactional id. While the markers of a transaction are being written, the
    /// state is `Committing` or `Aborting`, even if the next transaction has begun.
    pub struct DescribeTransactionResponse {
        /// The id and its latest transaction.
        pub transaction: DescribedTransaction,
    }

    /// A transactional id and its latest transaction.
    pub struct DescribedTransaction {
        /// The transactional id.
        pub transactional_id: String,
        /// The state of the latest transaction.
        pub state: TransactionState,
        /// The current producer id.
        pub producer: ProducerId,
        /// The current epoch.
        pub epoch: ProducerEpoch,
        /// The coordinator aborts a transaction that is open for longer, in milliseconds.
        pub timeout_ms: u32,
        /// The start of the transaction by the broker's clock, until it has ended everywhere.
        pub start_time: Option<TimestampMs>,
        /// The partitions in which the transaction has not ended. Offsets of a group appear as the
        /// group's partition of `__consumer_offsets`.
        pub topics: Vec<TransactionTopic>,
    }

    /// The partitions of one topic in a transaction.
    pub struct TransactionTopic {
        /// The topic's name.
        pub name: String,
        /// The partitions.
        pub partitions: Vec<PartitionIndex>,
    }
}

impl Request for DescribeTransactionRequest {
    const API: Api = Api::DescribeTransaction;
    type Response = DescribeTransactionResponse;
}
