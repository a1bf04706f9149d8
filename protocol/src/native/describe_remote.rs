//! The state of the store, its catalog and the last sweep.

use super::wire::message;
use super::{Api, Request};
use crate::{BrokerId, TimestampMs};

message! {
    /// Requests the state of the store, its catalog and the last sweep. Needs the right `describe`
    /// on the cluster.
    pub struct DescribeRemoteRequest {}

    /// The store, as the responding broker sees it.
    ///
    /// The states are `ready`; `idle` without tiered topics; `starting` before the first catalog;
    /// `not-configured` without `tiering.url`; `failing`; `no-catalog` if the store lacks the
    /// cluster's catalogs; and `unknown-catalog` if the cluster only reads the store.
    pub struct DescribeRemoteResponse {
        /// The responding broker.
        pub broker: BrokerId,
        /// Its `tiering.url`.
        pub url: Option<String>,
        /// A word for programs, such as `ready`.
        pub state: String,
        /// Why the broker cannot upload, with the remedy.
        pub problem: Option<String>,
        /// The newest catalog that the broker has found in the store.
        pub newest_catalog: Option<String>,
        /// The last catalog that this cluster has written.
        pub own_catalog: Option<DescribedCatalog>,
        /// Topics that get no leaders until the store is attached.
        pub awaiting_topics: u32,
        /// The last sweep of the responding broker.
        pub sweep: Option<DescribedSweep>,
        /// From the controller: until then nothing is deleted after the last take-over.
        pub hold_end: Option<TimestampMs>,
        /// The tiered topics on which the user lacks `describe` or `describe-configs`.
        pub hidden_topics: u32,
    }

    /// A catalog.
    pub struct DescribedCatalog {
        /// Its name in the store.
        pub name: String,
        /// The time of its content.
        pub time: TimestampMs,
    }

    /// The result of a sweep.
    pub struct DescribedSweep {
        /// The time of its end.
        pub time: TimestampMs,
        /// The number of objects that it has deleted.
        pub deleted_objects: u64,
        /// Objects that the catalog lists, and that the store lacks.
        pub missing_objects: u64,
        /// Folders that belong to no known topic.
        pub unknown_folders: u64,
        /// Why it has ended early, or skipped a partition.
        pub problem: Option<String>,
        /// Objects that stay, because their records were deleted before a take-over.
        pub spared_objects: u64,
    }
}

impl Request for DescribeRemoteRequest {
    const API: Api = Api::DescribeRemote;
    type Response = DescribeRemoteResponse;
}
