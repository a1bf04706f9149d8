//! Proves that a search finds exactly the records of a plain scan, whatever state the key index is
//! in.
//!
//! `model.rs` compares the two in random histories. `cases.rs` shows that the index saves reads,
//! heals, and keeps out of the log's way. `races.rs` runs the indexer on a thread of its own.
//! `golden.rs` pins the file.

mod cases;
mod golden;
mod model;
mod races;
mod support;
