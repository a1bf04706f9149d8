//! One round of a shard: processes all requests since the last round in order, and returns the records to write before
//! the responses may be sent.

use thalweg_base::Monotonic;
use thalweg_storage::defects::{Defect, planted};

use crate::error::GroupError;
use crate::membership::{Entered, EpochClaim};
use crate::options::GroupContext;
use crate::record::Record;
use crate::request::{Answer, GroupState, Heartbeat, PendingId, Request};
use crate::sessions::Fenced;
use crate::state::Groups;
use crate::transaction::{Decision, Markers};

/// The result of a round. It must be discarded if the groups have a [violation](Groups::violation).
#[derive(Debug, Default)]
pub struct Round {
    /// The records to write, in order. They are already applied to the groups.
    pub records: Vec<Record>,
    /// The responses, in the order of the requests. None may be sent before all records up to this round are committed.
    pub answers: Vec<Result<Answer, GroupError>>,
    /// The responses to earlier requests, or to pending ones of this round. The same condition applies to them.
    pub completed: Vec<(PendingId, Result<Answer, GroupError>)>,
    /// The fenced members.
    pub fenced: Vec<Fenced>,
    /// The markers to send, under the same condition as the responses: then even a deposed coordinator sends true markers.
    pub markers: Vec<Markers>,
    /// The transactions that were decided.
    pub decisions: Vec<Decision>,
}

/// The state of a request within a round.
pub(crate) enum Step {
    Answered(Result<Answer, GroupError>),
    Advance(Box<Heartbeat>, EpochClaim),
    Describe(String),
    List(Vec<GroupState>),
}

impl Groups {
    /// Processes requests. First members join and leave, then each target is computed once for all changes, then the
    /// members get their assignments.
    pub fn round(&mut self, requests: Vec<Request>, context: &GroupContext<'_>) -> Round {
        let begun = requests.into_iter().map(|request| self.begin(request, context)).collect();
        self.answer(begun, context)
    }

    /// Completes a round whose requests have all begun.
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

    pub(crate) fn begin(&mut self, request: Request, context: &GroupContext<'_>) -> Step {
        match request {
            Request::Heartbeat(beat) => match self.enter(&beat, context) {
                Ok(Entered::Left(answer)) => Step::Answered(Ok(Answer::Heartbeat(answer))),
                Ok(Entered::Member(claim)) => Step::Advance(Box::new(beat), claim),
                Err(error) => Step::Answered(Err(error)),
            },
            Request::Join(join) => Step::Answered(self.join_group(&join, context)),
            Request::Sync(sync) => Step::Answered(self.sync_group(&sync, context)),
            Request::ClassicHeartbeat(beat) => {
                Step::Answered(self.classic_heartbeat(&beat, context).map(|()| Answer::Renewed))
            }
            Request::Leave(leave) => {
                Step::Answered(self.leave_group(&leave, context).map(Answer::Left))
            }
            Request::Commit(commit) => {
                Step::Answered(self.commit(&commit, context).map(Answer::Done))
            }
            Request::FetchOffsets(fetch) => {
                Step::Answered(self.fetch_offsets(&fetch).map(Answer::Offsets))
            }
            Request::Delete(name) => {
                Step::Answered(self.delete(&name, context.now).map(|()| Answer::Deleted))
            }
            Request::DeleteOffsets(delete) => {
                Step::Answered(self.delete_offsets(&delete, context).map(Answer::Done))
            }
            Request::Describe(name) => Step::Describe(name),
            Request::List(states) => Step::List(states),
            Request::CommitInTransaction(commit) => {
                Step::Answered(self.commit_in_transaction(&commit, context).map(Answer::Done))
            }
            Request::WriteMarker(outcome) => {
                Step::Answered(Ok(Answer::Marked(self.write_marker(outcome, context))))
            }
            Request::SuspectOrphans(time) => {
                Step::Answered(Ok(Answer::Suspects(self.suspect_orphans(time, context.wall))))
            }
            Request::AbortOrphan(producer, number) => {
                Step::Answered(Ok(Answer::OrphanAborted(self.abort_orphan(producer, number))))
            }
            Request::Transaction(..)
            | Request::ListTransactions(_)
            | Request::CheckOrphans(_)
            | Request::Confirm(_) => {
                unreachable!("`ShardState` keeps these requests from its groups")
            }
        }
    }

    /// Expires sessions. All requests received up to `processed_until` were processed, so sessions expire against that time.
    pub fn tick(&mut self, context: &GroupContext<'_>, processed_until: Monotonic) -> Round {
        self.processed_until = processed_until;
        if planted(Defect::NeverFence) {
            return self.finish_round(context);
        }
        let mut fenced = self.expire_members(processed_until);
        fenced.extend(self.expire_classic(context));
        Round { fenced, ..self.finish_round(context) }
    }

    /// Adapts the groups after the cluster's topics have changed.
    pub fn topics_changed(&mut self, context: &GroupContext<'_>) -> Round {
        self.follow_replaced_topics(context);
        self.resolve_topics(context);
        self.finish_round(context)
    }

    /// Deletes expired offsets. Checks all groups, so call it rarely.
    pub fn clean(&mut self, context: &GroupContext<'_>) -> Round {
        self.expire_offsets(context.wall);
        self.expire_topics(context);
        self.check_totals();
        self.finish_round(context)
    }
}
