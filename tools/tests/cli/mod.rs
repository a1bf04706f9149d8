//! Tests the built binary as its users run it: commands, the screen of `thalweg top`, consumer
//! groups, benchmarks, the client's examples, and the tours in the manual. The doc of each module
//! describes what it tests.

mod access;
mod awkward;
pub mod backup;
mod bench;
mod command_line;
mod erase;
mod examples;
mod find;
mod groups;
mod migrate;
mod queues;
mod remote;
mod request_counts;
mod schemas;
mod screen;
mod test_broker;
mod tour;
mod transactions;
mod transcripts;
mod web;
