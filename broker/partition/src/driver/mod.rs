//! The driver of a replica: appends to its log and reads it, steps its state machine, and executes
//! the effects.

pub(crate) mod changes;
pub(crate) mod decompressor;
pub(crate) mod empty_batches;
pub(crate) mod erasure_state;
pub(crate) mod gathering;
pub(crate) mod mirror;
pub(crate) mod naming;
pub(crate) mod partition;
pub(crate) mod published;
pub(crate) mod queries;
pub(crate) mod recompression;
pub(crate) mod repair_state;
pub(crate) mod table;
pub(crate) mod ticks;
pub(crate) mod uncertain_leaderships;
pub(crate) mod waiters;
pub(crate) mod watch;
