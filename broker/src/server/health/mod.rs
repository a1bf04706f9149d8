//! Notices that this broker is sick, reports it, and sends clients to other brokers.
//!
//! `diagnosis` is the pure decision and `monitor` its driver. `usage` reports to the controller,
//! which compares the brokers. All tasks run on the runtime for control, and never touch a disk.

mod diagnosis;
mod monitor;
mod pulse;
mod usage;

pub(super) use monitor::{Monitor, Vitals};
pub(super) use usage::UsageReporter;
