//! Static members that return: a new process with the instance id of a member.

use std::sync::Arc;

use super::consumer_protocol::subscribed_topics;
use super::request::{JoinGroup, Joined};
use super::stored::{StoredClassicMember, StoredGeneration};
use crate::error::GroupError;
use crate::options::GroupContext;
use crate::record::{Name, Record};
use crate::state::{Group, Groups};

impl Groups {
    /// Lets a returning static member continue with its assignment, without a rebalance. Returns
    /// `None` if the group must rebalance.
    pub(super) fn take_over_classic(
        &mut self,
        join: &JoinGroup,
        before: &Name,
        id: &Name,
        stored: &StoredClassicMember,
        context: &GroupContext<'_>,
    ) -> Option<Joined> {
        let (group, known) = self.groups.get_key_value(join.group.as_str())?;
        let name = Arc::clone(group);
        let member = known.classic.members.get(before)?;
        let assignment = member.assigned(known.epoch())?.clone();
        if known.classic.is_rebalancing() || !known.can_replace(before, stored) {
            return None;
        }
        let leads = known.classic.leader() == &**before;
        let generation = known.classic.generation.clone()?;
        // The old member goes last: after a crash between two batches, nobody's partitions are
        // without an owner.
        let ids = || (Arc::clone(&name), Arc::clone(id));
        let (group, member) = ids();
        self.write(Record::ClassicMember(group, member, Some(stored.clone())));
        let (group, member) = ids();
        self.write(Record::Assignment(group, member, Some(assignment)));
        if leads {
            let generation = StoredGeneration { leader: id.to_string(), ..generation };
            self.write(Record::Generation(Arc::clone(&name), Some(generation)));
        }
        self.forget_classic(&name, before);
        let known = self.groups.get_mut(&name)?;
        known.classic.members.get_mut(id)?.touch(context.now);
        let mut joined = known.joined(id);
        if leads && join.can_skip_assignment {
            joined.skips_assignment = true;
        } else if leads {
            // Older clients would assign again if they knew that they lead.
            joined.leader = before.to_string();
            joined.members.clear();
        }
        Some(joined)
    }

    /// Refuses the pending requests of a static member's old process.
    pub(super) fn fence_requests_of(&mut self, group: &Name, before: &Name, join: &JoinGroup) {
        let Some(classic) = self.groups.get_mut(group).map(|group| &mut group.classic) else {
            return;
        };
        for pending in classic.take_pending(before) {
            let fenced = GroupError::FencedInstance {
                group: join.group.clone(),
                instance: join.instance.clone().unwrap_or_default(),
                member: join.new_member.clone(),
            };
            self.pending.complete(pending, Err(fenced));
        }
    }
}

impl Group {
    /// Whether a member can be replaced without changing the assignment.
    fn can_replace(&self, before: &Name, stored: &StoredClassicMember) -> bool {
        let chosen = self.stored.as_ref().map_or("", |stored| &stored.assignor);
        let others = self.classic.newest().filter(|(id, _)| *id != before).map(|(_, other)| other);
        let all: Vec<&StoredClassicMember> = others.chain([stored]).collect();
        if super::rebalance::preferred_protocol(&all).as_deref() != Some(chosen) {
            return false;
        }
        let old = self.classic.members.get(before).and_then(|member| member.stored.as_ref());
        let subscription = |member: &StoredClassicMember| {
            member.protocol(chosen).map(|protocol| protocol.subscription.clone())
        };
        let old = old.and_then(subscription);
        let new = subscription(stored);
        // The bytes also contain what the old process owned, so they differ even if the topics are
        // the same.
        let topics = |bytes: Option<_>| bytes.and_then(|bytes| subscribed_topics(&bytes));
        old == new
            || (self.classic.protocol_type() == super::consumer_protocol::CONSUMER
                && topics(old) == topics(new))
    }
}
