//! Compares the log of a partition in the source with its log here.

mod committed;
mod digest;
mod logs;

pub(crate) use committed::{CommittedBatches, Markers, hash};
pub(crate) use digest::{KEYS_MAX, digest, digests, key_hash};
pub(crate) use logs::{Cursor, Logs, Place, unreadable};
