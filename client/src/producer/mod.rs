//! Publishes records: collects them into batches, sends these to the leaders in order, and resolves
//! receipts.
//!
//! Owns batching, the memory limit, sequences and deliveries. Never reads records back, never
//! chooses leaders.
//!
//! Invariants: a partition's batches are stored in the order of their records, each exactly once;
//! every receipt is resolved by the delivery deadline; every failed record is counted and logged.

mod accumulator;
mod batch;
mod batch_limit;
mod buffer;
mod builder;
mod handle;
mod memory;
mod metrics;
mod options;
mod partitioner;
mod receipt;
mod sender;
mod sequence;
mod split;
mod stats;
mod topics;

pub use builder::ProducerBuilder;
pub use handle::Producer;
pub use metrics::ProducerMetrics;
pub(crate) use options::ProducerOptions;
pub(crate) use partitioner::of_key as partition_of_key;
pub use receipt::{Delivered, Receipt, Receipts, SendAllError};
pub use stats::ProducerStats;
