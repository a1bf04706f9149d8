//! Deadlines of classic members, and requests whose clients are gone.

use std::sync::Arc;

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};

use super::state::{Classic, ClassicMember, Rebalance};
use super::stored::StoredGeneration;
use crate::options::GroupContext;
use crate::record::{Name, Record};
use crate::request::PendingId;
use crate::round::Round;
use crate::sessions::Fenced;
use crate::state::{Group, Groups};

const REPLACED: &str = "its client has joined as a new member since the coordinator started";

impl Groups {
    /// Removes classic members whose session has expired, that were replaced, or that do not fetch
    /// their assignment in time. Marks groups whose rebalance no longer waits.
    pub(crate) fn expire_classic(&mut self, context: &GroupContext<'_>) -> Vec<Fenced> {
        let now = self.processed_until;
        self.dirty.extend(self.reserved.expire(now));
        let mut fenced = Vec::new();
        for (name, group) in &mut self.groups {
            let classic = &mut group.classic;
            if classic.rebalance.as_ref().is_some_and(|rebalance| rebalance.is_due(classic, now)) {
                self.dirty.insert(Arc::clone(name));
            }
            let must_have_synced = classic.sync_until.is_some_and(|until| until <= now);
            let replaced = classic.replaced(now);
            for (id, member) in &classic.members {
                let overdue = classic.overdue(id, member, must_have_synced, now);
                if let Some(reason) = overdue.or(replaced.contains(id).then_some(REPLACED)) {
                    fenced.push(Fenced { group: Arc::clone(name), member: Arc::clone(id), reason });
                }
            }
            if must_have_synced {
                classic.sync_until = None;
            }
        }
        // Sort them, so that equal histories write equal records.
        fenced.sort_by(|a, b| (&a.group, &a.member).cmp(&(&b.group, &b.member)));
        for Fenced { group, member, .. } in &fenced {
            self.remove_classic(group, member, context);
        }
        fenced
    }

    /// Withdraws pending requests whose clients are gone. Their sessions begin now.
    pub(crate) fn abandon(&mut self, requests: &[PendingId], context: &GroupContext<'_>) -> Round {
        for id in requests {
            let Some(waiter) = self.pending.abandon(*id) else { continue };
            let Some(group) = self.groups.get_mut(&waiter.group) else { continue };
            let classic = &mut group.classic;
            if let Some(member) = classic.members.get_mut(&waiter.member) {
                member.touch(context.now);
                member.syncing.take_if(|syncing| syncing == id);
            }
            let Some(rebalance) = &mut classic.rebalance else { continue };
            if rebalance.joiners.get(&waiter.member).is_none_or(|joiner| joiner.pending != *id) {
                continue;
            }
            let joiner = rebalance.take(&waiter.member);
            if let Some(joiner) = joiner.filter(|joiner| joiner.knows_id)
                && !classic.members.contains_key(&waiter.member)
            {
                let until = context.now.plus(joiner.stored.session_timeout());
                self.reserved.insert(Arc::clone(&waiter.group), waiter.member, until);
            }
            self.dirty.insert(waiter.group);
        }
        self.finish_round(context)
    }

    /// Starts the sessions and the deadlines of a loaded group.
    pub(crate) fn load_classic(&mut self, name: &Name, context: &GroupContext<'_>) {
        if planted(Defect::ForgetRebalance) {
            let generation = self.groups.get(name).and_then(|it| it.classic.generation.clone());
            if let Some(generation) = generation {
                let generation = StoredGeneration { is_rebalancing: false, ..generation };
                self.write(Record::Generation(Arc::clone(name), Some(generation)));
            }
        }
        let Some(group) = self.groups.get_mut(name) else { return };
        let classic = &mut group.classic;
        for member in classic.members.values_mut() {
            member.touch(context.now);
            member.is_absent = true;
        }
        if classic.is_rebalancing() && !classic.members.is_empty() {
            classic.rebalance = Some(Rebalance::new(context.now));
        }
        let assigned = group.assigned_members();
        let classic = &mut group.classic;
        let is_whole = assigned.len() == classic.members.len();
        if planted(Defect::KeepTornAssignment) {
            return;
        }
        if is_whole || classic.is_rebalancing() {
            return;
        }
        classic.sync_until = Some(context.now.plus(classic.rebalance_timeout()));
        for member in classic.members.values_mut() {
            member.must_sync = true;
        }
        // A crash has left some assignments of a round, which nobody knows. The leader may send
        // others now.
        for id in assigned {
            self.write(Record::Assignment(Arc::clone(name), id, None));
        }
    }
}

impl Group {
    /// The members that have an assignment in this generation.
    fn assigned_members(&self) -> Vec<Name> {
        let generation = self.epoch();
        let members = self.classic.members.iter();
        let assigned = members.filter(|(_, member)| member.assigned(generation).is_some());
        assigned.map(|(id, _)| Arc::clone(id)).collect()
    }
}

impl Rebalance {
    /// Whether the time for joins, or the delay of the first rebalance, is over.
    fn is_due(&self, classic: &Classic, now: Monotonic) -> bool {
        self.delayed_until.is_some_and(|delayed| delayed <= now) || classic.has_timed_out(now)
    }
}

impl Classic {
    /// The reason for which a member must be removed.
    fn overdue(
        &self,
        id: &Name,
        member: &ClassicMember,
        must_have_synced: bool,
        now: Monotonic,
    ) -> Option<&'static str> {
        let waits = member.syncing.is_some() || self.has_joined(id, member);
        if must_have_synced && member.must_sync && member.syncing.is_none() {
            Some("its assignment was not fetched within its rebalance timeout")
        } else if member.deadline <= now && !waits {
            Some("no heartbeat within its session timeout")
        } else {
            None
        }
    }
}
