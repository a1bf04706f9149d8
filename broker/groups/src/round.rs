//! One round of a shard: processes all requests since the last round in order, and returns the
//! records to write before the responses may be sent.

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};

use crate::error::GroupError;
use crate::membership::EpochClaim;
use crate::options::{GroupContext, TopicChanges};
use crate::record::Record;
use crate::request::{Answer, GroupState, Heartbeat, PendingId};
use crate::sessions::Fenced;
use crate::state::Groups;
use crate::transaction::{Decision, Markers};

/// The result of a round. It must be discarded if the groups have a [violation](Groups::violation).
#[derive(Debug, Default)]
pub struct Round {
    /// The records to write, in order. They are already applied to the groups.
    pub records: Vec<Record>,
    /// The responses, in the order of the requests. None may be sent before all records up to this
    /// round are committed.
    pub answers: Vec<Result<Answer, GroupError>>,
    /// The responses to earlier requests, or to pending ones of this round. The same condition
    /// applies to them.
    pub completed: Vec<(PendingId, Result<Answer, GroupError>)>,
    /// The fenced members.
    pub fenced: Vec<Fenced>,
    /// The markers to send, under the same condition as the responses: then even a deposed
    /// coordinator sends true markers.
    pub markers: Vec<Markers>,
    /// The transactions that were decided.
    pub decisions: Vec<Decision>,
    /// The number of transactional ids that have expired early.
    pub displaced_ids: u64,
}

/// The state of a request within a round.
pub(crate) enum Step {
    Answered(Result<Answer, GroupError>),
    Advance(Box<Heartbeat>, EpochClaim),
    Describe(String),
    List(Vec<GroupState>),
}

impl Groups {
    /// Completes a round whose requests have all begun, so that members have joined and left. Each
    /// target is computed once for all changes, then the members get their assignments.
    pub(crate) fn answer(&mut self, begun: Vec<Step>, context: &GroupContext<'_>) -> Round {
        self.settle(context);
        let answers = begun.into_iter().map(|step| match step {
            Step::Answered(answer) => answer,
            Step::Advance(beat, claim) => {
                self.advance(&beat, claim, context).map(Answer::Heartbeat)
            }
            Step::Describe(name) => {
                self.describe(&name, context).map(|group| Answer::Described(Box::new(group)))
            }
            Step::List(states) => Ok(Answer::Listed(self.list(&states))),
        });
        let answers = answers.collect();
        Round { answers, ..self.take_round() }
    }

    /// Completes the changes of a round.
    pub(crate) fn finish_round(&mut self, context: &GroupContext<'_>) -> Round {
        self.settle(context);
        self.take_round()
    }

    fn take_round(&mut self) -> Round {
        let records = std::mem::take(&mut self.written);
        Round { records, completed: self.pending.take_completed(), ..Round::default() }
    }

    /// Expires sessions. All requests received up to `processed_until` were processed, so sessions
    /// expire against that time.
    pub(crate) fn tick(&mut self, context: &GroupContext<'_>, processed_until: Monotonic) -> Round {
        self.processed_until = processed_until;
        if planted(Defect::NeverFence) {
            return self.finish_round(context);
        }
        let mut fenced = self.expire_members(processed_until);
        fenced.extend(self.expire_classic(context));
        Round { fenced, ..self.finish_round(context) }
    }

    /// Adapts the groups after the cluster's topics have changed.
    pub(crate) fn topics_changed(
        &mut self,
        changes: &TopicChanges,
        context: &GroupContext<'_>,
    ) -> Round {
        self.follow_replaced_topics(changes, context);
        self.resolve_topics(changes, context);
        self.finish_round(context)
    }

    /// Deletes expired offsets. Checks all groups, so call it rarely.
    pub(crate) fn clean(&mut self, context: &GroupContext<'_>) -> Round {
        if context.may_expire {
            self.expire_offsets(context.wall);
        }
        self.expire_topics(context);
        self.follow_all_topic_names(context);
        self.check_totals();
        self.finish_round(context)
    }
}
