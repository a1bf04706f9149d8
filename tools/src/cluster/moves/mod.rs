//! `thalweg cluster move`, `moves`, `drain` and `retire`: start moves of replicas, show them, and
//! wait for their end. `disks.rs` does the same for the disks of one broker.
//!
//! Owns the options and the output of these commands. Only the controller decides which moves are
//! valid, and carries them out: interrupting a command ends no move.

pub(crate) mod disks;
pub(crate) mod drain;
mod folders;
mod list;
mod plan_file;
pub(crate) mod retire;
pub(crate) mod start;
mod watch;

pub(super) use disks::{DiskMovesArgs, DrainDiskArgs, MoveDiskArgs};
pub(super) use drain::DrainArgs;
pub(super) use list::MovesArgs;
pub(super) use retire::RetireArgs;
pub(super) use start::MoveArgs;
