//! The registry's state machine, with a list in place of its log.
//!
//! `routes` and `bad_input` call the REST API; `records` pins the format of `_schemas`, and replays
//! the records of other registries; `model` runs random histories against the three guarantees;
//! `fuzz` mutates records, paths and bodies; `copies` pins the copy in the store of tiered topics,
//! and restores it. The other modules state their themes.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::needless_pass_by_value,
    unreachable_pub,
    reason = "tests fail by panicking, and pass JSON literals"
)]

mod bad_input;
mod copies;
mod fuzz;
mod log;
mod lookups;
mod model;
mod parameters;
mod records;
mod rights;
mod routes;
mod shares;
mod site;
mod takeovers;
mod validation;
