//! Paced rounds: on busy cores, the small requests of many producers share their syncs and their
//! replication. Their records are then committed together, so consumers get one response for all of
//! them. ADR 26 has the reasons.

mod pace;
mod pacer;

pub use pacer::Pacer;
