//! Threads that work on all partitions in turn: checkpoints, retention, compaction and the scrub.

pub(crate) mod checkpoint;
pub(crate) mod compactor;
pub(crate) mod maintenance;
pub(crate) mod scrub;
mod stoppable;
