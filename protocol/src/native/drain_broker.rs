//! Moves all replicas away from a broker that is to be retired.

use super::wire::message;
use super::{Api, Request};
use crate::BrokerId;

message! {
    /// Starts or cancels the drain of a broker. A repetition changes nothing.
    ///
    /// A drain moves all replicas and the vote to other brokers. It is refused if too few brokers
    /// would be left for the replication factor of a topic.
    #[derive(Copy)]
    pub struct DrainBrokerRequest {
        /// The broker.
        pub broker: BrokerId,
        /// End the drain instead, so that the broker may get replicas again.
        pub cancel: bool,
        /// Check only; change nothing.
        pub validate_only: bool,
    }

    /// The change is stored. The replicas move after the response.
    pub struct DrainBrokerResponse {}
}

impl Request for DrainBrokerRequest {
    const API: Api = Api::DrainBroker;
    type Response = DrainBrokerResponse;
}
