//! The identity of this broker in responses to handshakes.

use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};

/// The identity that the broker sends to every client.
#[derive(Clone, Copy, Debug)]
pub(super) struct BrokerIdentity {
    pub(super) cluster: ClusterId,
    pub(super) broker: BrokerId,
    pub(super) broker_epoch: BrokerEpoch,
}

impl BrokerIdentity {
    /// For a broker that has not read its metadata yet.
    pub(super) const UNKNOWN: Self = Self {
        cluster: ClusterId::NONE,
        broker: BrokerId::NONE,
        broker_epoch: BrokerEpoch::new(-1),
    };
}
