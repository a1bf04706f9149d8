//! Proves that compaction and repair never change what a transaction's outcome means for readers.
//!
//! A leader and a follower run on simulated disks, beside a list of all records with their outcomes
//! (`model.rs`). Each check reads a log twice: with its aborted index, as a consumer does, and by
//! its markers alone, as a new replica does.

mod cases;
mod horizons;
mod model;
mod pair;
mod random;
mod repairs;
mod replica;
