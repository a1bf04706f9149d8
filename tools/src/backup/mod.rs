//! `thalweg backup`: copies a running cluster into a folder or a bucket, verifies the copy, and
//! makes a new cluster of it.
//!
//! Owns the format of a backup, which `docs/formats/disk-format.md` describes. Creating a backup is
//! the work of a client, and changes nothing in the cluster. Restoring it needs no cluster.
//!
//! Invariants: a backup is exactly the files that its manifest names, for the current state and for
//! earlier states; these files never change, and are synced before the manifest replaces the former
//! one; each partition is a gapless range of its log below the high watermark, with markers and
//! aborted records. A restore shows each transaction completely or not at all: it aborts those that
//! are open at the end of a copy, and those beyond the backup's `cut`.

mod batches;
mod bounds;
mod bucket;
mod buffers;
mod command;
mod commits;
mod copy;
mod copy_times;
mod create;
mod cut;
mod deleted_topics;
mod disk;
mod earlier;
mod folder;
mod inventory;
mod journal;
pub(crate) mod list;
mod location;
mod losses;
mod manifest;
mod medium;
mod merge;
mod passes;
mod progress;
mod queue_logs;
mod restore;
mod schemas;
mod segment;
pub(crate) mod summary;
mod trim;
mod verdict;
mod verify;
mod watchdog;

pub(crate) use command::BackupCommand;
