//! A model of three brokers with one partition, for the rules on ISR, epochs, elections and moves.
//! `tests/components/isr_model.rs` describes the results.
//!
//! A [`State`](state::State) contains everything that the controller, the brokers and their pending
//! requests know. A [`Model`](steps::Model) returns its possible successors, and
//! [`search`](search::search) visits them all. Uses neither code of the broker nor other crates.

pub mod brokers;
mod controller;
mod follower;
mod leader;
pub mod log;
mod reassignment;
pub mod rules;
pub mod scenario;
pub mod search;
pub mod state;
pub mod steps;
