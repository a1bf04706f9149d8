//! Folders of partitions that the metadata does not know.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{PartitionIndex, TopicId};

message! {
    /// Lists the partition folders of a broker that the metadata does not know, and removes the
    /// named folders.
    ///
    /// The list also has each `.cut` file, under its partition, and each `journal.damaged/`, with a
    /// topic of all zeros and the partition -1.
    pub struct StrayReplicasRequest {
        /// The folders to remove; may be empty.
        pub remove: Vec<StrayId>,
    }

    /// The partition of a stray folder.
    #[derive(Copy)]
    pub struct StrayId {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
    }

    /// The stray folders of the responding broker.
    pub struct StrayReplicasResponse {
        /// All stray folders, including those that were just removed.
        pub replicas: Vec<StrayReplica>,
    }

    /// A stray folder.
    pub struct StrayReplica {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The topic's name when the folder was created.
        pub name: String,
        /// The folder.
        pub path: String,
        /// Its size on disk, in bytes.
        pub bytes: u64,
        /// Whether it was just removed.
        pub removed: bool,
        /// Why it was not removed.
        pub error: Option<ApiError>,
    }
}

impl Request for StrayReplicasRequest {
    const API: Api = Api::StrayReplicas;
    type Response = StrayReplicasResponse;
}
