//! Ids of requests to the controller, and the responses that are stored for them.

use bytes::Bytes;
use thalweg_protocol::BrokerId;

use super::field::fields;

fields! {
    /// Identifies a request. If it is repeated because its response was lost, it gets the result of
    /// the first attempt.
    #[derive(Copy, PartialOrd, Ord)]
    pub struct RequestId {
        /// The sending broker.
        pub broker: BrokerId,
        /// The random number of its start.
        pub incarnation: u64,
        /// Numbers its requests from 1. A repeated request keeps its number.
        pub sequence: u64,
    }

    /// A request that has changed the metadata.
    pub struct AnsweredRequest {
        pub id: RequestId,
        /// The controller's encoded response.
        pub response: Bytes,
    }
}
