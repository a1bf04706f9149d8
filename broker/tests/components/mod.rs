//! Tests parts of the broker without its sockets: the coordinator of groups, the interleavings of
//! threads, and the rules on replication. Each module says what it proves, and how.

mod coordinator;
mod interleavings;
mod isr_model;
