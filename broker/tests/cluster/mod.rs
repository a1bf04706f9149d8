//! Several brokers in one process form a cluster, replicate, and continue without one of them.
//!
//! They use real loopback sockets on free ports, and temporary folders. The tests wait for reported
//! states, never for fixed times.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod addresses;
mod balancing;
mod compacted;
#[path = "../one_broker/mirrors/copier.rs"]
#[allow(dead_code, reason = "other tests use the rest")]
mod copier;
mod damage;
mod defaults;
mod deletion;
mod disks;
mod failover;
mod find;
mod groups;
mod growth;
mod joining;
mod membership;
mod mirrors;
mod moves;
mod queues;
mod quorum;
mod recovery;
mod removal;
mod slow;
mod transactions;
mod upgrade;
mod voters;

use thalweg_test::internal::cluster as support;
