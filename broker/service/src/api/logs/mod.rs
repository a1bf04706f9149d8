//! Requests that search, describe or shorten the log of a partition.

pub mod compact_topics;
pub mod delete_records;
pub mod describe_producers;
pub mod find_records;
pub mod leader_epoch;
pub mod list_offsets;
