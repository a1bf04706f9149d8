//! The connections of clients and members. Nothing here is stored, because connections end with
//! their broker.

use std::sync::Arc;
use std::time::Duration;

use thalweg_runtime::Monotonic;

use crate::client_info::ClientInfo;
use crate::transaction::ConnectionNumber;

/// The time after an assignment in which a member may ask for its offsets over another connection.
const FETCH_DELAY_MAX: Duration = Duration::from_secs(30);

/// The connection over which a request has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientConnection {
    pub number: ConnectionNumber,
    pub client: Arc<ClientInfo>,
    /// The time since which the client has been connected, if it uses the connection only for its
    /// group. Its consumer has existed since then.
    pub consumer_since: Option<Monotonic>,
    /// Whether programs with this library commit their position if they find no offset.
    pub commits_first_position: bool,
}

/// The connection that a member has used last.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemberConnection {
    pub(super) number: ConnectionNumber,
    pub(super) consumer_since: Option<Monotonic>,
    /// The time of the member's first request to this coordinator.
    pub(super) member_since: Monotonic,
    /// The time of an assignment for which it has not asked for offsets over this connection yet.
    pub(super) assigned: Option<Monotonic>,
}

impl MemberConnection {
    /// Whether the member may be asking over another connection: its own may have broken, and
    /// franz-go always has two. Taking a member for a tool would skip records.
    pub(super) fn may_use_another(&self, now: Monotonic) -> bool {
        self.assigned.is_some_and(|assigned| now.since(assigned) <= FETCH_DELAY_MAX)
    }
}

/// One assignment of a partition to a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub(super) member: Arc<str>,
    /// The generation or member epoch in which the member has got the partition.
    pub(super) epoch: i32,
}
