//! Proves that producers, consumers, group members and administrative operations keep their
//! guarantees while brokers and connections fail. Each module says what it proves, and how.
//!
//! All run against a fake broker on loopback (`support`).

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests fail by panicking"
)]

mod admin;
mod ahead;
mod confused;
mod consumer;
mod examples;
mod failover;
mod failover_histories;
mod faults;
mod find;
mod groups;
mod processing;
mod producer;
mod recreated;
mod security;
#[path = "../support/mod.rs"]
mod support;
mod undelivered;
mod unfinished;
