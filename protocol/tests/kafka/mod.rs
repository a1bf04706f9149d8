//! Proves that the codecs of Kafka's protocol match Kafka's own schemas and classes, and that
//! malformed input is handled.
//!
//! `fields` compares the declarations with a table of Kafka's schemas; `round_trip` decodes and
//! encodes messages that Kafka's classes wrote, and random ones; `hostile` truncates and changes
//! messages and measures the allocations of decoding; `values` tests headers, records, and single
//! fields. Kafka's half is in `tests/golden/kafka`; with `make kafka-oracle` Java writes and reads
//! more.

mod fields;
mod hostile;
mod messages;
mod random;
mod round_trip;
mod values;
