//! Real brokers in this process, mostly one, and Kafka clients: real bytes on real sockets.
//!
//! The tests are named after what a client does. `client.rs` sends single requests in any version;
//! kcat is the unmodified program.

mod admin;
mod bad_input;
mod cases;
mod client;
mod compression;
mod connection;
mod consumer_groups;
mod damage;
pub mod data;
mod defects;
mod fetch;
mod group_errors;
mod groups;
mod kcat;
mod listeners;
mod malformed;
mod many_topics;
#[path = "../../../protocol/tests/kafka/messages.rs"]
#[allow(dead_code, reason = "other tests use the rest")]
mod messages;
mod metadata;
mod namesakes;
mod old_clients;
mod operations;
mod pipelining;
mod positions;
mod produce;
mod racks;
mod rejected_batches;
mod replay;
mod sequences;
mod sessions;
mod several_brokers;
mod share;
mod starts;
mod timestamps;
mod topic_ids;
mod transactions;
mod unusual_groups;
mod usage;
mod validation;
