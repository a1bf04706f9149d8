//! Requests that search, describe or shorten the log of a partition, or erase its records.

pub mod compact_topics;
pub mod delete_records;
pub(super) mod describe_erasures;
pub mod describe_producers;
mod erase_records;
pub mod find_records;
pub mod leader_epoch;
pub(super) mod leftovers;
pub mod list_offsets;
