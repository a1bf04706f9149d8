//! Rebalances: computes targets, revokes partitions, and assigns those that are free.
//!
//! A member's *report* is the list of owned partitions in its heartbeat. Each heartbeat moves the
//! member one step towards its [target](Member::target):
//!
//! ```text
//! revoked:   the member's epoch increases, and `revoking` contains the partitions to release;
//!            nothing is assigned
//! released:  the member reported it in that epoch, has left, or was fenced; or it knows that
//!            epoch, and the topic was deleted
//! assigned:  the partitions of its target that have no owner
//! ```
//! A member's epoch increases with each revocation, and its reports count only in its current
//! epoch. So a report from before the revocation cannot be mistaken for the release. Members whose
//! partitions remain are not notified.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{GroupEpoch, MemberEpoch, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use crate::assignor::{Assignor, Candidate, assignor, default_assignor};
use crate::error::GroupError;
use crate::group::Group;
use crate::member::Member;
use crate::membership::EpochClaim;
use crate::options::{ClusterTopics, GroupContext, TopicChanges};
use crate::partitions::Partitions;
use crate::pattern::Matched;
use crate::record::{Name, ShardRecord};
use crate::request::{Heartbeat, HeartbeatAnswer, by_topic};
use crate::state::Groups;
use crate::stored::{Current, StoredGroup};
use crate::subscribed::Subscribed;
use crate::{classic, former_topics, starts, subscription};

/// Computes the targets of all changed groups, once for all changes of a round. Removes groups
/// without members and offsets.
pub(crate) fn settle(groups: &mut Groups, context: &GroupContext<'_>) {
    let mut matched = Matched::new();
    for name in std::mem::take(&mut groups.dirty) {
        classic::try_complete_rebalance(groups, context, &name);
        let Some(group) = groups.table.get(&name) else { continue };
        if group.is_empty() {
            settle_empty(groups, context, &name);
        } else if !group.members.is_empty() {
            subscription::resolve(groups, context, &name, &mut matched);
            make_target(groups, &name);
        }
        if let Some(group) = groups.table.get_mut(&name) {
            group.changed = false;
            let has_returned = group.was_empty && !group.is_empty();
            group.was_empty = group.is_empty();
            // Otherwise each join of a rebalance would decode the subscriptions of all members.
            let is_settled = group.classic.is_empty() || !group.classic.is_rebalancing();
            if is_settled {
                group.forget_former_connections();
            }
            if has_returned {
                groups.end_first_run(&name);
            }
            // The first member may wait some seconds for others, and records arrive meanwhile.
            if is_settled || groups.table.get(&name).is_some_and(Group::has_one_joiner_alone) {
                starts::follow_subscriptions(groups, context, &name);
            }
            if is_settled {
                former_topics::note_departures(groups, context, &name);
            }
        }
        count_unowned(groups, context, &name);
    }
}

fn settle_empty(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    let Some(group) = groups.table.get_mut(name) else { return };
    group.subscribed = Subscribed::default();
    group.classic.reset();
    let keeps_nothing = group.offsets.is_empty() && !group.is_queue();
    if keeps_nothing && groups.pending_offsets.count(name) == 0 {
        groups.ended.insert(Arc::clone(name), context.now);
        return groups.forget_group(name);
    }
    let Some(stored) = group.stored.clone() else { return };
    if stored.empty_since.is_none() {
        let epoch = after(stored.epoch);
        let stored = StoredGroup { epoch, empty_since: Some(context.wall), ..stored };
        groups.write(ShardRecord::Group(Arc::clone(name), Some(stored)));
    }
}

fn make_target(groups: &mut Groups, name: &Name) {
    let Some(group) = groups.table.get_mut(name) else { return };
    let Some(stored) = group.stored.clone() else { return };
    // The members of a queue own nothing.
    let (targets, assignor) = if group.is_queue() {
        (Vec::new(), "")
    } else {
        let assignor = group.preferred_assignor();
        (group.assign(assignor), assignor.name())
    };
    let moved = !targets.is_empty();
    if moved || group.changed || stored.empty_since.is_some() {
        group.figures.rebalances += u64::from(moved);
        let epoch = after(stored.epoch);
        let assignor = assignor.to_owned();
        let stored = StoredGroup { epoch, assignor, empty_since: None, ..stored };
        groups.write(ShardRecord::Group(Arc::clone(name), Some(stored)));
    }
    for (id, target) in targets {
        groups.write(ShardRecord::Target(Arc::clone(name), Arc::clone(&id), Some(target)));
        release_of_absent(groups, name, &id);
    }
}

/// Releases partitions outside the target of an absent static member immediately, because it
/// reads nothing.
fn release_of_absent(groups: &mut Groups, group: &Name, id: &Name) {
    let Some(member) = groups.member(group, id).filter(|member| member.is_away()) else {
        return;
    };
    let assigned = member.current.assigned.shared_with(&member.target);
    if assigned != member.current.assigned {
        let current = Current { assigned, ..member.current.clone() };
        groups.write(ShardRecord::Current(Arc::clone(group), Arc::clone(id), Some(current)));
    }
}

/// Brings a member one step closer to its target, and returns its assignment.
pub(crate) fn advance(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
    claim: EpochClaim,
) -> Result<HeartbeatAnswer, GroupError> {
    let unknown =
        || GroupError::UnknownMember { group: beat.group.clone(), member: beat.member.clone() };
    let topics = context.topics;
    let group = groups.table.get_mut(beat.group.as_str()).ok_or_else(unknown)?;
    let epoch = group.epoch();
    let (id, member) = group.members.get_key_value(beat.member.as_str()).ok_or_else(unknown)?;
    let id = Arc::clone(id);
    let mut trusts_report = claim == EpochClaim::Current;
    if planted(Defect::TrustStaleReport) {
        trusts_report = true;
    }
    let reported = beat.owned.as_ref().filter(|_| trusts_report);
    let reported: Option<Partitions> = reported.map(|owned| owned.iter().copied().collect());
    let has_released = |owned: &Partitions| !owned.touches(&member.current.revoking);
    let released = match &reported {
        Some(owned) => has_released(owned),
        // librdkafka ignores a partition whose topic was deleted before it learned the name,
        // and never reports its release.
        None => trusts_report && member.current.revoking.were_deleted(topics),
    };
    // A join of a known member may be an old message: only return its current state, and
    // continue with its next heartbeat.
    let is_new_member = member.current.epoch == MemberEpoch::JOIN;
    // Kafka's clients report only changes. One that never received a partition would not report
    // its release, so repeat the assignment first; but only once, because the client may be
    // unable to use the partition.
    let mut repeats_assignment = reported.as_ref().is_some_and(|owned| member.has_missed(owned));
    if planted(Defect::RevokeLostAssignment) {
        repeats_assignment = false;
    }
    let advances = (trusts_report && !repeats_assignment) || is_new_member;
    let next = if advances { group.next(&id, member, epoch, released, topics) } else { None };
    if let Some(member) = group.members.get_mut(&id) {
        if let Some(reported) = reported {
            // Do not store a report with more partitions than the member owns: it could use
            // unlimited memory.
            let owned_count = member.current.assigned.len() + member.current.revoking.len();
            member.reported = Some(reported).filter(|reported| reported.len() <= owned_count);
        }
        member.is_repeated = repeats_assignment || (member.is_repeated && next.is_none());
        if let Some(next) = &next {
            let revokes = !next.revoking.is_empty() && next.revoking != member.current.revoking;
            if revokes {
                member.drain = Some(context.now.plus(member.drain_timeout()));
            } else if next.revoking.is_empty() {
                member.drain = None;
            }
        }
    }
    if let Some(next) = next {
        let name: Name = beat.group.as_str().into();
        let gains = |member: &mut Member| !next.assigned.minus(&member.owned()).is_empty();
        let is_gain = groups.member(&name, &id).is_some_and(gains) || is_new_member;
        groups.write(ShardRecord::Current(Arc::clone(&name), Arc::clone(&id), Some(next)));
        if is_gain {
            starts::note_assignment(groups, context, &name, &id);
        }
        count_unowned(groups, context, &name);
    }
    assignment(groups, context, beat).ok_or_else(unknown)
}

/// The current state of a member. Contains its partitions until it reports that it owns them.
fn assignment(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
) -> Option<HeartbeatAnswer> {
    let group = groups.table.get_mut(beat.group.as_str())?;
    let shared =
        if group.is_queue() { group.queue_assignment(&beat.member, context) } else { None };
    let member = group.members.get(beat.member.as_str())?;
    let assigned = shared.as_ref().map_or(&member.current.assigned, |it| &it.partitions);
    let interval_max = shared.as_ref().and_then(|it| it.heartbeat_interval_max);
    let interval_ms = interval_max.and_then(|time| u32::try_from(time.as_millis()).ok());
    let is_known = member.reported.as_ref() == Some(assigned);
    Some(HeartbeatAnswer {
        epoch: member.current.epoch,
        heartbeat_interval_ms: interval_ms.unwrap_or(groups.options.heartbeat_interval_ms),
        is_settled: if shared.is_some() { interval_max.is_none() } else { member.is_settled() },
        target: (!is_known).then(|| by_topic(assigned, context.topics)),
    })
}

/// Computes new targets for groups whose topics were created, deleted or extended.
pub(crate) fn resolve_topics(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    changes: &TopicChanges,
) {
    if planted(Defect::IgnoreTopicGrowth) {
        return;
    }
    let mut names = Vec::new();
    let mut verdicts = BTreeMap::new();
    for (name, group) in groups.table.iter_mut() {
        if group.subscribed.outdate(changes, &mut verdicts) {
            names.push(Arc::clone(name));
        }
    }
    let mut matched = Matched::new();
    for name in names {
        if subscription::resolve(groups, context, &name, &mut matched) {
            groups.change(&name);
        }
    }
}

pub(crate) fn count_unowned(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    if let Some(group) = groups.table.get_mut(name) {
        let unowned = group.unowned();
        group.figures.unowned(unowned, context.now);
    }
}

impl Group {
    /// The next state of a member; `None` if it does not change.
    fn next(
        &self,
        id: &Name,
        member: &Member,
        epoch: GroupEpoch,
        released: bool,
        topics: &dyn ClusterTopics,
    ) -> Option<Current> {
        let before = &member.current;
        let mut next = before.clone();
        if released {
            next.revoking = Partitions::NONE;
        }
        if next.revoking.is_empty() {
            let mut kept = next.assigned.shared_with(&member.target);
            if planted(Defect::RevokeWhatStays) {
                kept = if kept == member.target { kept } else { Partitions::NONE };
            }
            let revoking = next.assigned.minus(&kept);
            if revoking.is_empty() {
                let is_free =
                    |topic_partition: &TopicPartition| match self.owners.get(topic_partition) {
                        Some(owner) => owner.member == *id,
                        // The previous owner may not have released a partition of a deleted topic.
                        None => !topics.was_deleted(topic_partition.topic),
                    };
                let mut given = member.target.iter().filter(is_free).collect();
                if planted(Defect::AssignBeforeRelease) {
                    let is_given = |topic_partition: &TopicPartition| {
                        is_free(topic_partition) || self.owners.contains_key(topic_partition)
                    };
                    given = member.target.iter().filter(is_given).collect();
                }
                next.assigned = next.assigned.with(&given);
            } else {
                next.assigned = kept;
                next.revoking = revoking;
            }
        }
        if next != *before || before.epoch == MemberEpoch::JOIN {
            let epoch = MemberEpoch::new(epoch.get());
            let mut revokes = !next.revoking.is_empty() && next.revoking != before.revoking;
            if planted(Defect::RevokeWhatStays) {
                revokes = false;
            }
            assert!(!revokes || epoch > before.epoch, "a revocation increases the epoch");
            if epoch > before.epoch {
                next.previous = before.epoch;
                next.epoch = epoch;
            }
        }
        (next != *before).then_some(next)
    }

    /// The assignor that most members request, the first by name if there is a tie. Without
    /// requests, the default one.
    fn preferred_assignor(&self) -> &'static dyn Assignor {
        let asked = self.members.values().filter_map(|m| m.stored.as_ref()?.assignor.as_deref());
        let mut votes = BTreeMap::new();
        for name in asked {
            *votes.entry(name).or_insert(0_usize) += 1;
        }
        let most = votes.into_iter().rev().max_by_key(|(_, votes)| *votes);
        most.and_then(|(name, _)| assignor(name)).unwrap_or_else(default_assignor)
    }

    /// The targets that have changed.
    fn assign(&self, assignor: &dyn Assignor) -> Vec<(Name, Partitions)> {
        let candidate = |(id, member)| candidate(id, member);
        let candidates: Vec<Candidate<'_>> = self.members.iter().map(candidate).collect();
        let shares = assignor.assign(&candidates, self.subscribed.topics());
        let members = candidates.iter().zip(shares);
        let moved = members.filter(|(candidate, share)| candidate.before != share);
        moved.map(|(candidate, share)| (Arc::clone(candidate.member), share)).collect()
    }
}

fn candidate<'a>(id: &'a Name, member: &'a Member) -> Candidate<'a> {
    Candidate {
        member: id,
        instance: member.instance(),
        topics: &member.topics,
        before: &member.target,
    }
}

const fn after(epoch: GroupEpoch) -> GroupEpoch {
    GroupEpoch::new(epoch.get().saturating_add(1))
}
