//! `thalweg bench`: measures a broker, and for comparison this machine without one.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns the workloads, their measurements and the controls. A `plan` goes in and a `report` comes
//! out; only `command` prints. Leaves no process, topic or file behind. Does not rate a result: it
//! prints the result of the control next to it for comparison.
//!
//! Invariants: no figure includes the warm-up. With a rate, latency counts from the scheduled time,
//! so that a pause of the broker delays every record that was due during the pause.

mod arrivals;
mod chain;
mod collect;
mod command;
mod counters;
mod curve;
mod figure;
mod folder;
mod groups;
mod http_port;
#[cfg(feature = "json-schema")]
pub mod json_schema;
mod latency;
mod machine;
mod number;
mod options;
mod outcome;
mod payload;
mod phase;
mod pipeline;
mod plan;
mod progress;
mod queue;
mod read;
mod report;
mod run;
mod schedule;
mod show;
mod source;
mod stamp;
mod system;
mod target;
mod transactions;
mod write;

pub use command::BenchCommand;
