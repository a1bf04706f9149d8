//! The driver of a replica: appends to its log and reads it, steps its state machine, and executes the effects.

pub(crate) mod active_producers;
pub(crate) mod append;
pub(crate) mod changes;
pub(crate) mod damage;
pub(crate) mod decompressor;
pub(crate) mod deletion;
pub(crate) mod doubts;
pub(crate) mod follower;
pub(crate) mod follower_reads;
pub(crate) mod gathering;
pub(crate) mod leader;
pub(crate) mod log_lock;
pub(crate) mod mirror;
pub(crate) mod mirror_state;
pub(crate) mod partition;
pub(crate) mod read;
pub(crate) mod recompression;
pub(crate) mod replicas;
pub(crate) mod role;
pub(crate) mod search;
pub(crate) mod table;
pub(crate) mod transactions;
pub(crate) mod truncation;
pub(crate) mod until;
pub(crate) mod waiters;
pub(crate) mod watch;
