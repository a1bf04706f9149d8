//! The two kinds of connections that another broker opens.

use super::{CallerSession, FollowerSession};

/// Handles the requests on one connection of another broker.
pub(crate) enum Session {
    /// For calls of `cluster`.
    Calls(CallerSession),
    /// For a broker that follows partitions of this one, or that coordinates a group which reads them.
    Replicas(FollowerSession),
}
