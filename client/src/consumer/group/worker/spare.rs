//! Finds out whether a member without partitions gets none, or only waits for other members to
//! release them. A heartbeat's response is the same in both cases.

use std::time::Duration;

use thalweg_protocol::MemberEpoch;
use thalweg_protocol::native::{DescribeGroupsRequest, GroupState};

use super::super::member::Member;
use super::{GroupTask, Outcome};
use crate::clock::Instant;
use crate::router::{BrokerRole, CoordinatorKey};

const ASK_INTERVAL: Duration = Duration::from_millis(250);

/// The state of that question.
#[derive(Clone, Copy, Debug)]
pub(super) enum Spare {
    AskAt(Instant),
    Asking,
    /// The group is stable without giving it any partition, as long as it has this epoch.
    Known(MemberEpoch),
}

impl GroupTask {
    pub(super) fn is_spare(&self) -> bool {
        let epoch = self.member.as_ref().filter(|member| member.is_joined()).map(Member::epoch);
        matches!(self.spare, Spare::Known(known) if Some(known) == epoch)
    }

    /// Asks the coordinator, if the end of the stream or a waiting caller depends on the answer.
    pub(super) fn ask_whether_spare(&mut self, now: Instant) {
        let is_wanted = self.options.stop_at_end || self.shared.is_assigned.receiver_count() > 0;
        if !is_wanted || !self.owned.is_empty() || self.closing.is_some() || self.is_spare() {
            return;
        }
        let member = self.member.as_ref().filter(|member| member.is_joined());
        let (Some(address), Some(member)) = (self.coordinator.clone(), member) else { return };
        match self.spare {
            Spare::Asking => return,
            Spare::AskAt(at) if now < at => {
                self.wake_at = self.wake_at.min(at);
                return;
            }
            Spare::AskAt(_) | Spare::Known(_) => self.spare = Spare::Asking,
        }
        let id = member.id().to_owned();
        let epoch = member.epoch();
        let group = self.group.clone();
        let router = self.router.clone();
        self.outcomes.push(Box::pin(async move {
            let request = DescribeGroupsRequest { groups: vec![group.clone()] };
            let role = BrokerRole::Coordinator(CoordinatorKey::Group(&group));
            let timeout = router.options().request_timeout;
            let answer = router.call_as(role, &address, &request, timeout).await;
            let groups = answer.iter().flat_map(|answer| &answer.groups);
            let is_spare = groups
                .filter(|group| group.state == GroupState::Stable)
                .flat_map(|group| &group.members)
                .any(|member| member.member == id && member.target.is_empty());
            let next =
                if is_spare { Spare::Known(epoch) } else { Spare::AskAt(now + ASK_INTERVAL) };
            Outcome::Spare(next)
        }));
    }
}
