//! Tests that killed brokers, killed consumers and power cuts lose nothing that was acknowledged or
//! committed.
//!
//! Only one test runs at a time, because each keeps the machine busy.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod both_protocols;
mod broker_kill;
mod flights;
mod group_kill;
mod power_cut;
