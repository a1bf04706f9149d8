//! The rights of a member, which decide the topics that its pattern may match.
//!
//! Each heartbeat names its viewer, and no record stores it. After a load, the pattern of a member
//! matches only the topics of its target until its next heartbeat. So the load neither moves
//! partitions nor adds a forbidden topic.

use std::net::IpAddr;
use std::sync::Arc;

use thalweg_protocol::TopicId;

use crate::options::ClusterTopics;

/// The sender of a heartbeat, as far as access rules apply to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Viewer {
    /// It may describe every topic.
    Unrestricted,
    /// It may describe the topics that the ACLs allow for this user, the groups of its token, and
    /// this address.
    User { name: Arc<str>, token_groups: Arc<[String]>, address: IpAddr },
}

impl Viewer {
    pub(crate) fn may_describe(&self, topic: TopicId, topics: &dyn ClusterTopics) -> bool {
        match self {
            Self::Unrestricted => true,
            Self::User { name, token_groups, address } => {
                topics.may_describe(name, token_groups, *address, topic)
            }
        }
    }
}
