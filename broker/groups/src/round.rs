//! One round of a shard: processes all requests since the last round in order, and returns the
//! records to write before the responses may be sent. A load, a tick, a change of topics and a
//! cleaning are rounds without requests.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_protocol::{GroupEpoch, MemberEpoch, TimestampMs};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use crate::error::GroupError;
use crate::group::new_consumer_group;
use crate::member::Member;
use crate::membership::{self, EpochClaim, Fenced};
use crate::notices::Notices;
use crate::options::{GroupContext, TopicChanges};
use crate::pattern::Matched;
use crate::record::{Name, ShardRecord};
use crate::request::{GroupFilter, Heartbeat, PendingId, ShardResponse};
use crate::state::Groups;
use crate::stored::StoredGroup;
use crate::transaction::{Markers, TransactionDecision};
use crate::{
    classic, former_topics, offsets, queue, rebalance, replaced_topics, starts, subscription,
};

/// The result of a round. It must be discarded if the groups have a [violation](Groups::violation).
#[derive(Debug, Default)]
pub struct Round {
    /// The records to write, in order. They are already applied to the groups.
    pub records: Vec<ShardRecord>,
    /// The responses, in the order of the requests. None may be sent before all records up to this
    /// round are committed.
    pub answers: Vec<Result<ShardResponse, GroupError>>,
    /// The responses to earlier requests, or to pending ones of this round. The same condition
    /// applies to them.
    pub completed: Vec<(PendingId, Result<ShardResponse, GroupError>)>,
    /// The fenced members.
    pub fenced: Vec<Fenced>,
    /// The groups in which offsets have expired by age.
    pub expired: BTreeSet<Name>,
    pub notices: Notices,
    /// The markers to send, under the same condition as the responses: then even a deposed
    /// coordinator sends true markers.
    pub markers: Vec<Markers>,
    /// The transactions that were decided.
    pub decisions: Vec<TransactionDecision>,
    /// The number of transactional ids that have expired early.
    pub displaced_ids: u64,
}

/// The state of a request within a round.
pub(crate) enum RoundStep {
    Answered(Result<ShardResponse, GroupError>),
    /// A heartbeat that gets its assignment once the targets are computed.
    Advance(Box<Heartbeat>, EpochClaim),
    Describe(String),
    List(GroupFilter),
}

impl Groups {
    /// Completes a round whose requests have all begun, so that members have joined and left. Each
    /// target is computed once for all changes, then the members get their assignments.
    pub(crate) fn answer_round(
        &mut self,
        begun: Vec<RoundStep>,
        context: &GroupContext<'_>,
    ) -> Round {
        rebalance::settle(self, context);
        let answers = begun.into_iter().map(|step| match step {
            RoundStep::Answered(answer) => answer,
            RoundStep::Advance(beat, claim) => {
                rebalance::advance(self, context, &beat, claim).map(ShardResponse::Heartbeat)
            }
            RoundStep::Describe(name) => {
                self.describe(&name, context).map(|group| ShardResponse::Described(Box::new(group)))
            }
            RoundStep::List(filter) => {
                Ok(ShardResponse::Listed(self.table.list(&filter, context.topics)))
            }
        });
        let answers = answers.collect();
        Round { answers, ..self.take_round() }
    }

    /// Completes the changes of a round.
    pub(crate) fn finish_round(&mut self, context: &GroupContext<'_>) -> Round {
        rebalance::settle(self, context);
        self.take_round()
    }

    fn take_round(&mut self) -> Round {
        let records = self.take_written();
        let notices = std::mem::take(&mut self.notices);
        Round { records, notices, completed: self.pending.take_completed(), ..Round::default() }
    }

    /// Expires sessions, and follows an upgrade. All requests received up to `processed_until` were
    /// processed, so sessions expire against that time.
    pub(crate) fn tick(&mut self, context: &GroupContext<'_>, processed_until: Monotonic) -> Round {
        self.processed_until = processed_until;
        if self.awaits_upgrade && context.has_safe_defaults && context.has_current_lease {
            self.awaits_upgrade = false;
            starts::follow_all_subscriptions(self, context);
        }
        if planted(Defect::NeverFence) {
            return self.finish_round(context);
        }
        let mut fenced = membership::expire_members(self, processed_until);
        fenced.extend(classic::expire_members(self, context));
        Round { fenced, ..self.finish_round(context) }
    }

    /// Adapts the groups after the cluster's topics have changed.
    pub(crate) fn topics_changed(
        &mut self,
        changes: &TopicChanges,
        context: &GroupContext<'_>,
    ) -> Round {
        replaced_topics::follow(self, context, changes);
        rebalance::resolve_topics(self, context, changes);
        self.finish_round(context)
    }

    /// Deletes expired offsets. Checks all groups, so call it rarely.
    pub(crate) fn clean(&mut self, context: &GroupContext<'_>) -> Round {
        former_topics::note_all_departures(self, context);
        let mut expired = BTreeSet::new();
        // Outdated metadata may lack a topic, or not show that a topic is in the trash.
        if context.has_current_lease {
            expired = offsets::expire_offsets(self, context);
            offsets::expire_topics(self, context);
            starts::follow_all_subscriptions(self, context);
        }
        queue::follow_all_topic_names(self, context);
        self.check_totals();
        Round { expired, ..self.finish_round(context) }
    }

    /// Completes the load: starts a new session for every member, and recomputes unfinished
    /// targets. Returns the records to write.
    pub(crate) fn loaded(&mut self, context: &GroupContext<'_>) -> Vec<ShardRecord> {
        self.load_time = context.wall;
        let missed_changes = self.table.offset_topics.remember_names(context.topics);
        // Skipped damage may have left a creator without its group.
        let left = self.creators.iter().filter(|(name, _)| !self.table.contains(name));
        for (name, _) in left.collect::<Vec<_>>() {
            self.write(ShardRecord::GroupCreator(name, None));
        }
        let names: Vec<Name> = self.table.iter().map(|(name, _)| Arc::clone(name)).collect();
        let mut matched = Matched::new();
        for name in names {
            if let Some(group) = self.table.get_mut(&name) {
                for member in group.members.values_mut() {
                    member.touch(context.now);
                    if !member.current.revoking.is_empty() {
                        member.drain = Some(context.now.plus(member.drain_timeout()));
                    }
                }
                group.figures.begin(context.now);
            }
            self.repair_torn_group(&name, context.wall);
            classic::forget_other_form(self, &name);
            classic::load(self, context, &name);
            subscription::resolve(self, context, &name, &mut matched);
            self.dirty.insert(name);
        }
        queue::follow_all_topic_names(self, context);
        replaced_topics::follow(self, context, &missed_changes);
        rebalance::settle(self, context);
        self.check_totals();
        self.take_written()
    }

    /// Repairs groups and members of which a crash between two batches of one round left only some
    /// records.
    fn repair_torn_group(&mut self, name: &Name, wall: TimestampMs) {
        let Some(group) = self.table.get(name) else { return };
        // A complete round leaves no member in the epoch in which it joins. The join of this one
        // was never answered.
        let is_torn = |m: &Member| m.stored.is_none() || m.current.epoch == MemberEpoch::JOIN;
        let torn_id = |(id, member): (&Name, &Member)| is_torn(member).then(|| Arc::clone(id));
        let torn_members: Vec<Name> = group.members.iter().filter_map(torn_id).collect();
        let lacks_group_record = group.stored.is_none();
        let is_queue = !group.saves.is_empty() || !group.topic_names.is_empty();
        let classic = group.classic.members.iter().filter(|(_, member)| member.stored.is_none());
        let classic: Vec<Name> = classic.map(|(id, _)| Arc::clone(id)).collect();
        for member in classic {
            self.forget_classic(name, &member);
        }
        for member in torn_members {
            self.forget_member(name, &member);
            self.change(name);
        }
        if lacks_group_record {
            let queue = || StoredGroup::queue(GroupEpoch::new(1), wall);
            let stored = if is_queue { queue() } else { new_consumer_group(Some(wall)) };
            self.write(ShardRecord::Group(Arc::clone(name), Some(stored)));
        }
    }
}
