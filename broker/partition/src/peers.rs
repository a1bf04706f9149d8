//! Messages that the replicas on this broker send: leaders send ISR proposals to the controller,
//! followers send reports to their leaders.

use std::fmt::Debug;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::state::isr::IsrProposal;

/// Sends ISR proposals to the controller. A leader repeats a proposal until an image ends it. A
/// later proposal for the same partition replaces an earlier one.
pub trait IsrRequests: Debug + Send + Sync + 'static {
    /// Proposes another ISR for `partition`. Must not block: appends and fetches call it.
    fn propose(&self, partition: TopicPartition, proposal: IsrProposal);
}

/// Takes events of the followers on this broker that their leaders need before the next fetch.
pub trait FollowerEvents: Debug + Send + Sync + 'static {
    /// The replica of `partition` has synced up to `synced_end` in this leader epoch. Must not
    /// block: the flusher's threads call it. A later call for the same partition replaces an
    /// earlier one.
    fn synced(&self, partition: TopicPartition, epoch: LeaderEpoch, synced_end: Offset);
}

/// Does nothing, for a broker without other brokers.
#[derive(Clone, Copy, Debug)]
pub struct NoPeers;

impl IsrRequests for NoPeers {
    fn propose(&self, _: TopicPartition, _: IsrProposal) {}
}

impl FollowerEvents for NoPeers {
    fn synced(&self, _: TopicPartition, _: LeaderEpoch, _: Offset) {}
}
