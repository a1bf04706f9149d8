//! Queues, which Kafka calls share groups: their members, their start offsets and their saves.
//!
//! The leader of each partition decides about its records, and stores its state here in saves. The
//! shard decodes only their summaries. The start offset of a queue is its committed offset.
//!
//! Invariants: a save is stored only if it follows the newest save, or without any save the commit;
//! a queue keeps its kind, never expires, and takes no commit but a reset.

mod assignment;
mod chain;
mod lending;
mod readers;
mod rules;
mod save;
mod spread;
mod topic_names;

pub(crate) use chain::SaveChain;
pub(crate) use lending::Loan;
pub(crate) use readers::{find_read_offsets, list_starts};
pub(crate) use rules::{
    answer_leader, begin_topic, check_start, export, has_topic, make_queue, start,
};
pub use save::{
    Basis, ENTRIES_BYTES_MAX, ExportedSaves, Opened, QueueCall, QueueReply, QueueStart,
    QueueStarts, QueueStep, Save, ScannedEpoch, StepOutcome,
};
pub(crate) use spread::Spread;
pub(crate) use topic_names::{
    follow_all_topic_names, follow_changed_topic_names, follow_topic_names, forget_topic_names,
};
