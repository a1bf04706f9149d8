//! Attaches the store after a loss of metadata.

use super::describe_remote::DescribedCatalog;
use super::wire::message;
use super::{Api, Request};
use crate::{Offset, PartitionIndex};

message! {
    /// Attaches the store to a cluster that has lost metadata, or is new.
    ///
    /// Only for `admin` and super users. Any broker responds; but if the cluster has a schema
    /// registry, a broker that does not lead `_schemas` answers `NotLeader`.
    pub struct AttachRemoteRequest {
        /// Whether the cluster writes to the store from now on.
        pub take_over: bool,
        /// Whether the cluster keeps its own lists of objects.
        pub ignore_catalog: bool,
        /// Whether records of this cluster may be lost.
        pub discard_local: bool,
        /// Check only; change nothing.
        pub validate_only: bool,
        /// The name of the catalog to continue from; none: the newest.
        pub catalog: Option<String>,
        /// Whether the disks may lose records whose objects were not read in time.
        pub accept_unread: bool,
        /// The codes of the findings that do not refuse the request, such as `abandoned`. Unknown
        /// codes accept nothing.
        pub accepted: Vec<String> where version >= 3,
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
        /// Other records that readers will not get.
        pub hidden: Vec<HiddenRecords>,
        /// The number of versions of schemas that return from the store.
        pub restored_schemas: u32,
        /// How long nothing is deleted in the store.
        pub hold_ms: u64,
        /// Sentences for people.
        pub warnings: Vec<String>,
    }

    /// Offsets that readers will not get after the attachment.
    pub struct HiddenRecords {
        /// The name of the topic.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// The first offset.
        pub start: Offset,
        /// The offset after the last.
        pub end: Offset,
        /// `deleted`, `expired`, `missing`, `dropped` or `abandoned`.
        pub cause: String,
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
        /// Whether a comparison of records has proven `start`; an estimate may be too low.
        pub is_proven: bool,
    }
}

impl Request for AttachRemoteRequest {
    const API: Api = Api::AttachRemote;
    type Response = AttachRemoteResponse;
}
