//! In a *paced round*, the small requests of many producers share one sync and one replication.
//! That pays on busy cores. The records of a round are committed together, so consumers get one
//! response for all of them. ADR 26 has the reasons.

mod pace;
mod pacer;

pub use pacer::Pacer;
