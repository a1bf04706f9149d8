//! Transactions, as producers with the older protocol and with that of KIP-890 run them, and as
//! consumers and tools see them.

mod bad_input;
mod brokers;
#[path = "../../one_broker/mirrors/copier.rs"]
mod copier;
mod mirrors;
mod offsets;
mod permits;
mod producer;
mod reader;
pub mod records;
mod short_lived;
mod tools;
