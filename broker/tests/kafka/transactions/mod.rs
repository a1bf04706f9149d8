//! Transactions, as producers with the older protocol and with that of KIP-890 run them, and as
//! consumers and tools see them.

mod bad_input;
mod brokers;
mod mirrors;
mod offsets;
mod permits;
mod producer;
mod reader;
pub mod records;
mod short_lived;
mod tools;
