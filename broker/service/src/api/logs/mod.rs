//! Requests that search, describe or shorten the log of a partition.

pub(crate) mod compact_topics;
pub(crate) mod delete_records;
pub(crate) mod describe_producers;
pub(crate) mod find_records;
pub(crate) mod leader_epoch;
pub(crate) mod list_offsets;
