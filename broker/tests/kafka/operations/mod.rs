//! The requests of Kafka's tools for operators. `make kafka-tools` runs the tools themselves.

mod brokers;
mod elections;
mod features;
mod moves;
mod pages;
pub mod support;
mod throttles;
