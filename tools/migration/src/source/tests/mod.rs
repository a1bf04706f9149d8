//! Tests with brokers of Thalweg as the source, also limited to the versions of Kafka 2.0.

mod connections;
mod logins;
mod reading;
mod support;
