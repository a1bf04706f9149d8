//! The locks that the workers of queues have recently lost.

use super::wire::message;
use super::{Api, Request};

message! {
    /// Asks a broker for the locks that have expired in the last five to ten minutes, in the
    /// partitions that it has led. A tool sums the responses of all brokers.
    ///
    /// Needs the right `describe` on each group.
    pub struct DescribeLostLocksRequest {
        /// The queues.
        pub groups: Vec<String>,
    }

    /// The queues that have lost locks.
    pub struct DescribeLostLocksResponse {
        /// A queue without lost locks has no entry.
        pub queues: Vec<QueueLostLocks>,
    }

    /// The lost locks of one queue.
    pub struct QueueLostLocks {
        /// The queue.
        pub group: String,
        /// The locks that have expired.
        pub expired: u64,
        /// The jobs whose acknowledgement or renewal was refused, because their lock had ended.
        pub late: u64,
        /// The jobs that were accepted or rejected in the same time, from the first loss on.
        pub finished: u64,
    }
}

impl Request for DescribeLostLocksRequest {
    const API: Api = Api::DescribeLostLocks;
    type Response = DescribeLostLocksResponse;
}
