//! Ends transactions in partitions. Of clients, only `kafka-transactions abort` sends it.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{PartitionIndex, ProducerEpoch, ProducerId};

message! {
    /// Lists the markers to write.
    pub struct WriteTxnMarkersRequest {
        pub markers: Vec<TxnMarker>,
    }

    /// The end of one producer's transaction.
    pub struct TxnMarker {
        pub producer_id: ProducerId,
        pub producer_epoch: ProducerEpoch,
        /// False for an abort.
        pub transaction_result: bool,
        pub topics: Vec<TxnMarkerTopic>,
        pub coordinator_epoch: i32,
    }

    /// The partitions of one topic.
    pub struct TxnMarkerTopic {
        pub name: String,
        pub partition_indexes: Vec<PartitionIndex>,
    }

    /// The results of each marker.
    pub struct WriteTxnMarkersResponse {
        pub markers: Vec<WrittenMarker>,
    }

    /// The results of one marker.
    pub struct WrittenMarker {
        pub producer_id: ProducerId,
        pub topics: Vec<MarkedTopic>,
    }

    /// The results of one topic.
    pub struct MarkedTopic {
        pub name: String,
        pub partitions: Vec<MarkedPartition>,
    }

    /// The result of one partition.
    pub struct MarkedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
    }
}

impl Request for WriteTxnMarkersRequest {
    const API: ApiKey = ApiKey::WriteTxnMarkers;
    type Response = WriteTxnMarkersResponse;
}
