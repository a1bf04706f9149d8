//! `thalweg bench queue`: the latency of single jobs, and the rate of many jobs in key order.
//!
//! Each measurement has a new topic and a new queue (`site`), and fails if a key is delivered out
//! of order.

mod backlog;
mod command;
mod options;
mod single;
mod site;
mod workers;

pub(super) use options::QueueArgs;
