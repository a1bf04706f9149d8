//! Proves that the log keeps and returns exactly what it acknowledged, on every disk and after
//! every crash. Each module says what it proves, and how.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    reason = "tests fail by panicking"
)]

mod compaction;
mod crash;
mod golden;
mod journal;
mod kafka_segments;
mod key_index;
mod lives;
mod model;
mod runs;
mod shortages;
mod transactions;
mod zone_map;
