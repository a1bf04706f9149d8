//! Runs pure decisions such as `liveness`, `admission`, `registering` and `lease` with real clocks
//! and connections.
//!
//! The controller answers the calls of other brokers and monitors their sessions. Every other
//! broker copies the metadata and sends heartbeats. All tasks run on the control runtime and never
//! touch a partition's log.

mod balancer_mailbox;
mod balancing;
mod checking;
mod copying;
mod downtime;
mod heartbeats;
mod inquiry;
mod joining;
mod presence;
mod service;
#[cfg(test)]
mod tests;
mod voting;
mod watching;

pub use balancing::balance_cluster;
pub use checking::ClusterChecker;
pub use copying::copy_metadata;
pub use downtime::Downtimes;
pub use heartbeats::{Heartbeats, HeartbeatsOptions};
pub use inquiry::{OtherController, find_other_controller, find_unreachable, read_clocks};
pub use joining::{JoinError, JoinOptions, find_controller, join_cluster, register_voter};
pub use presence::{Presence, Reports};
pub use service::{ControllerRoute, ControllerService, ControllerServiceOptions};
pub use voting::{choose_voters, hand_over_control, take_part_in_elections};
pub use watching::watch_brokers;
