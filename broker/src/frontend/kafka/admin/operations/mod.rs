//! Moves, elections, the quorum, features and the removal of brokers, for Kafka's tools for
//! operators.

mod elections;
mod features;
mod moves;
mod quorum;
mod unregister_broker;

pub(in crate::frontend::kafka) use features::with_features;
