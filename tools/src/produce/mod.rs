//! `thalweg produce`: publishes each line or row of its input as a record, exactly once and in
//! order, despite failures.
//!
//! Lines are read on a separate thread and passed to the producer as they arrive. Receipts are
//! checked in the order of the lines, so that an error names its line. The producer's memory limits
//! the number of records in flight.

mod lines;
mod options;
mod piece;
mod progress;
mod rows;
mod run;
mod sink;
mod source;
mod summary;
mod timeout;

pub(crate) use options::ProduceArgs;
