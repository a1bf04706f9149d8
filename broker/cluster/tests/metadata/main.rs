//! Tests the metadata log and its quorum, without sockets. Each module says what it proves, and how.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

#[allow(dead_code, reason = "each test program uses its own part")]
#[path = "../../../groups/tests/groups/histories.rs"]
mod histories;
mod metadata;
mod quorum;
