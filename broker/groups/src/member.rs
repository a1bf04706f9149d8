//! One member: its stored state, and the state that is kept only in memory.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{MemberEpoch, TopicId};
use thalweg_runtime::Monotonic;

use crate::options::ClusterTopics;
use crate::partitions::Partitions;
use crate::queue::Loan;
use crate::request::Subscription;
use crate::stored::{Current, StoredMember};
use crate::viewer::Viewer;

/// A member. The first three fields come from its records; the others are reset when a shard is
/// loaded.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    /// `None` only while its records are being read.
    pub(crate) stored: Option<StoredMember>,
    /// The partitions that the assignor has chosen for the member.
    pub(crate) target: Partitions,
    pub(crate) current: Current,
    /// The time at which its session expires.
    pub(crate) deadline: Monotonic,
    /// The time of its last heartbeat.
    pub(crate) last_heartbeat: Monotonic,
    /// The deadline for releasing revoked partitions, and for the next join of a guest.
    pub(crate) drain: Option<Monotonic>,
    /// The partitions that it last reported as owned.
    pub(crate) reported: Option<Partitions>,
    /// Whether its assignment was repeated because its report lacked a part of it.
    pub(crate) is_repeated: bool,
    /// The sender of its last heartbeat; `None` after a load.
    pub(crate) viewer: Option<Viewer>,
    /// The existing topics to which it is subscribed, in ascending order. Members with equal
    /// topics share this list.
    pub(crate) topics: Arc<[TopicId]>,
    /// Whether its last heartbeat came from a share consumer of Kafka's clients.
    pub(crate) is_share_consumer: bool,
    pub(crate) loan: Loan,
}

impl Default for Member {
    fn default() -> Self {
        Self {
            stored: None,
            target: Partitions::NONE,
            current: Current {
                epoch: MemberEpoch::JOIN,
                previous: MemberEpoch::JOIN,
                assigned: Partitions::NONE,
                revoking: Partitions::NONE,
            },
            deadline: Monotonic::ZERO,
            last_heartbeat: Monotonic::ZERO,
            drain: None,
            reported: None,
            is_repeated: false,
            viewer: None,
            topics: Arc::default(),
            is_share_consumer: false,
            loan: Loan::default(),
        }
    }
}

impl Member {
    /// All partitions that no other member may read.
    pub(crate) fn owned(&self) -> Partitions {
        self.current.owned()
    }

    /// Whether it owns exactly its target.
    pub(crate) fn is_settled(&self) -> bool {
        self.current.revoking.is_empty() && self.current.assigned == self.target
    }

    /// Whether a report lacks assigned partitions, because the response with them was lost.
    pub(crate) fn has_missed(&self, reported: &Partitions) -> bool {
        let Current { assigned, revoking, .. } = &self.current;
        revoking.is_empty() && !self.is_repeated && !assigned.minus(reported).is_empty()
    }

    pub(crate) fn subscription(&self) -> Option<&Subscription> {
        self.stored.as_ref().map(|stored| &stored.subscription)
    }

    /// Whether its rights let its pattern match the topic. After a load they are unknown until its
    /// next heartbeat, so with ACLs only the topics of its target match.
    pub(crate) fn may_match(&self, topic: TopicId, topics: &dyn ClusterTopics) -> bool {
        match &self.viewer {
            Some(viewer) => viewer.may_describe(topic, topics),
            None => !topics.has_acls() || self.target.has_topic(topic),
        }
    }

    /// Whether it is a static member that has left temporarily.
    pub(crate) fn is_away(&self) -> bool {
        self.current.epoch == MemberEpoch::LEAVE_FOR_A_WHILE
    }

    /// The assignor that a guest was told to use; `None` for other members.
    pub(crate) fn classic_protocol(&self) -> Option<&str> {
        self.stored.as_ref()?.classic_protocols.first().map(String::as_str)
    }

    /// Whether it uses the classic protocol: see `classic/guests.rs`.
    pub(crate) fn is_guest(&self) -> bool {
        self.classic_protocol().is_some()
    }

    /// Starts the drain timeout, unless it runs already.
    pub(crate) fn begin_drain(&mut self, now: Monotonic) {
        self.drain = self.drain.or(Some(now.plus(self.drain_timeout())));
    }

    /// The instance id of a static member.
    pub(crate) fn instance(&self) -> Option<&str> {
        self.stored.as_ref()?.instance.as_deref()
    }

    pub(crate) fn session_timeout(&self) -> Duration {
        Duration::from_millis(self.stored.as_ref().map_or(0, |s| s.session_timeout_ms).into())
    }

    pub(crate) fn drain_timeout(&self) -> Duration {
        Duration::from_millis(self.stored.as_ref().map_or(0, |s| s.drain_timeout_ms).into())
    }

    /// Extends its session after a heartbeat.
    pub(crate) fn touch(&mut self, now: Monotonic) {
        self.last_heartbeat = now;
        self.deadline = now.plus(self.session_timeout());
    }
}
