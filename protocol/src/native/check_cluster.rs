//! Whether the cluster is healthy, and whether it can spare a broker.

use super::wire::message;
use super::{Api, Request};
use crate::BrokerId;

message! {
    /// Checks that the cluster is healthy, or can spare a broker. The responding broker first asks
    /// the other brokers, which takes up to 4 s.
    pub struct CheckClusterRequest {
        /// The broker that is about to be stopped; `None` checks that nothing is wrong at all.
        pub stop: Option<BrokerId>,
    }

    /// The result of the check.
    pub struct CheckClusterResponse {
        /// The reasons why the check fails; empty if it passes.
        pub problems: Vec<Finding>,
        /// Consequences of the stop that no waiting would avoid, and problems that do not fail the
        /// check.
        pub warnings: Vec<Finding>,
    }

    /// Something that an operator should know about the cluster or a broker.
    pub struct Finding {
        /// Its kind, for programs, such as `no-majority`. Later releases may add kinds.
        pub code: String,
        /// A message for people.
        pub message: String,
    }
}

impl Request for CheckClusterRequest {
    const API: Api = Api::CheckCluster;
    type Response = CheckClusterResponse;
}
