//! Attaches the store after a loss of metadata.

use super::describe_remote::DescribedCatalog;
use super::wire::message;
use super::{Api, Request};
use crate::{Offset, PartitionIndex};

message! {
    /// Attaches the store to a cluster that has lost metadata, or is new.
    pub struct AttachRemoteRequest {
        /// Whether the cluster writes to the store from now on.
        pub take_over: bool,
        /// Whether the cluster keeps its own lists of objects.
        pub ignore_catalog: bool,
        /// Whether records of this cluster may be lost.
        pub discard_local: bool,
        /// Check only; change nothing.
        pub validate_only: bool,
    }

    /// The effect of the request. Partitions get their leaders after the response.
    pub struct AttachRemoteResponse {
        /// The newest catalog in the store, if it can be read.
        pub catalog: Option<DescribedCatalog>,
        /// False if the cluster owns the store already.
        pub is_changed: bool,
        /// Whether the catalog replaces the cluster's lists of objects.
        pub is_adopted: bool,
        /// The number of tiered partitions afterwards.
        pub partitions: u32,
        /// Topics that are created from the catalog.
        pub created_topics: Vec<String>,
        /// Topics of the catalog that this cluster has deleted.
        pub skipped_topics: Vec<String>,
        /// Records of this cluster that may be lost.
        pub replaced: Vec<ReplacedRecords>,
    }

    /// Offsets at which the history in the store replaces that of the cluster.
    pub struct ReplacedRecords {
        /// The name of the topic.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// The first offset.
        pub start: Offset,
        /// The offset after the last.
        pub end: Offset,
    }
}

impl Request for AttachRemoteRequest {
    const API: Api = Api::AttachRemote;
    type Response = AttachRemoteResponse;
}
