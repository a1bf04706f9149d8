//! Proves that a cluster never loses, duplicates or reorders an acknowledged record, whatever
//! fails.
//!
//! Three to five brokers with their real logs, replicas, controller and metadata copies run in one
//! thread, on simulated disks, clocks and a simulated network. Most histories have the journal, and
//! a model of the quorum. A seed determines the whole history, byte for byte. `invariants` lists
//! what is checked after every step. At the end all faults are repaired; within a minute every
//! record must be present on all replicas, once and in order.
//!
//! The tests are in `random`, `rare` and `defects`. Some histories also move replicas (`moves`),
//! run coordinators (`transactions`), run a queue (`queues`), have tiered topics (`tiering`), copy
//! another cluster (`mirrors`), or combine some of these. `mixed` histories have all of them, and a
//! schema registry (`schemas`). In any history, an operator may delete and restore topics
//! (`trash`), correct settings that remove records (`corrections`), and erase records (`erasure`).
//! Other histories have a topic that demands registered schemas (`validation`).
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod admin_requests;
mod broker;
mod client;
mod clocks;
mod consumer;
mod corrections;
mod crashes;
mod defects;
mod disks;
mod erasure;
mod expected_log;
mod faults;
mod history;
mod injection;
mod invariants;
mod lagging;
mod lost_files;
mod machine;
mod messages;
mod mirrors;
mod mixed;
mod moves;
mod network;
mod observed_log;
mod operator;
mod pace;
mod producer;
mod queues;
mod quorum;
mod random;
mod rare;
mod records;
mod recovery;
mod repairs;
mod scenario;
mod schemas;
mod script;
mod segments;
mod setup;
mod themes;
mod tiering;
mod topic;
mod totals;
mod transactions;
mod trash;
mod validation;
mod voting;
mod world;
