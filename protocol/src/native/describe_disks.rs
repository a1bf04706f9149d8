//! The topics on the disks of one broker.

use super::wire::message;
use super::{Api, Request};
use crate::{DirectoryId, PartitionIndex};

message! {
    /// Requests the size and the growth of the topics in each log directory of the responding
    /// broker. Needs the right `describe` on the cluster. The broker answers from memory, so a disk
    /// that hangs does not delay it.
    pub struct DescribeDisksRequest {}

    /// The content of a broker's log directories.
    pub struct DescribeDisksResponse {
        /// The log directories. `DescribeCluster` has their paths, states and free space.
        pub disks: Vec<DescribedDisk>,
    }

    /// The content of one log directory.
    pub struct DescribedDisk {
        /// Its id.
        pub directory: DirectoryId,
        /// With less free space it accepts no records.
        pub free_bytes_min: u64,
        /// The time until the growth of its topics fills it, if that is expected within four hours.
        pub full_in_ms: Option<u64>,
        /// The size of its journal, in bytes.
        pub journal_bytes: u64,
        /// The bytes that hold no file, but that the file system does not make available.
        pub reserved_bytes: u64,
        /// Whether its replicas leave it, or have left it, for the removal of its disk.
        pub is_draining: bool,
        /// The topics with an open log in it, in no order. The topics that the caller may not
        /// describe share one entry.
        pub topics: Vec<DescribedTopicSpace>,
        /// The first directory on the same file system, if that is another directory. Both have the
        /// same free space.
        pub shares_with: Option<DirectoryId> where version >= 1,
    }

    /// The replicas of one topic in one log directory.
    pub struct DescribedTopicSpace {
        /// The topic's name, or its former name if it is in the trash. Absent in the entry of the
        /// topics that the caller may not describe.
        pub name: Option<String>,
        /// Whether the topic belongs to the brokers.
        pub is_internal: bool,
        /// Whether the topic is in the trash.
        pub is_trashed: bool,
        /// The number of replicas.
        pub replicas: u32,
        /// The size of their records, in bytes.
        pub log_bytes: u64,
        /// That size with their preallocated blocks, and an estimate for their folders and small
        /// files.
        pub disk_bytes: u64,
        /// The net change of `log_bytes` in about the last two minutes. Copies between replicas do
        /// not count.
        pub growth_2min_bytes: i64,
        /// The same for about the last 30 minutes.
        pub growth_30min_bytes: i64,
        /// The replicas, in no order. Empty in the entry without a name.
        pub partitions: Vec<DescribedReplicaSpace>,
    }

    /// One replica in a log directory.
    pub struct DescribedReplicaSpace {
        /// Its partition.
        pub partition: PartitionIndex,
        /// The size of its records, in bytes.
        pub log_bytes: u64,
    }
}

impl Request for DescribeDisksRequest {
    const API: Api = Api::DescribeDisks;
    type Response = DescribeDisksResponse;
}
