//! Assigns producer ids.

use super::wire::message;
use super::{Api, Request};
use crate::{ProducerEpoch, ProducerId};

message! {
    /// Requests a producer id, or the next epoch of one.
    pub struct InitProducerRequest {
        /// The id of a transactional producer, which sends the request to its coordinator.
        pub transactional_id: Option<String>,
        /// The producer's id; -1: a new one.
        pub producer: ProducerId,
        /// Its current epoch; -1 for a new id.
        pub epoch: ProducerEpoch,
        /// With a transactional id: the coordinator aborts a transaction that is open for longer.
        pub transaction_timeout_ms: u32,
    }

    /// The id and epoch for producing; sequences start at 0.
    ///
    /// Without a transactional id, the client gets a new id with epoch 0. No id is assigned twice,
    /// not even to a producer that sends its id and epoch, because another process may continue
    /// from the same state. The replaced id can still be used.
    ///
    /// An id that this cluster never assigned is `UnknownProducer`, here and in a produced batch.
    pub struct InitProducerResponse {
        /// The id.
        pub producer: ProducerId,
        /// The epoch.
        pub epoch: ProducerEpoch,
    }
}

impl Request for InitProducerRequest {
    const API: Api = Api::InitProducer;
    type Response = InitProducerResponse;
}
