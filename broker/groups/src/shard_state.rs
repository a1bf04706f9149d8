//! The whole state of a shard: its groups and its transactional ids. They share one log, and their
//! requests are processed together, in batches called *rounds*.

use std::sync::Arc;

use thalweg_base::Monotonic;
use thalweg_foundation::invariants::Violation;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::murmur2::partition_for_key;

use crate::describe::{self, GroupFigures};
use crate::error::GroupError;
use crate::kind::Role;
use crate::membership::{self, Entered};
use crate::options::{GroupContext, GroupOptions, TopicChanges};
use crate::record::{Name, Record};
use crate::request::{Answer, Heartbeat, PendingId, Request};
use crate::round::{self, Round, Step};
use crate::shares::{ShareKind, UserCounts};
use crate::state::Groups;
use crate::transaction::{TransactionError, TransactionFigures, TransactionOptions, Transactions};
use crate::{classic, copied_offsets, offsets, pending_offsets, queue};

/// The state of a shard. Its driver writes the records of each [`Round`], and sends the responses
/// and markers once those records and all earlier records are committed.
#[derive(Debug)]
pub struct ShardState {
    groups: Groups,
    transactions: Transactions,
}

impl ShardState {
    pub fn new(groups: Arc<GroupOptions>, transactions: TransactionOptions) -> Self {
        Self { groups: Groups::new(groups), transactions: Transactions::new(transactions) }
    }

    /// Applies a record while the shard is being loaded.
    pub fn load(&mut self, record: Record) {
        match record {
            Record::Transaction(id, value) => self.transactions.replay(id, value),
            Record::TransactionCreator(id, user) => self.transactions.replay_creator(id, user),
            record => self.groups.load(record),
        }
    }

    /// Completes the load: starts sessions and timeouts, and repeats the unconfirmed markers. The
    /// records that were read must be committed.
    pub fn loaded(&mut self, context: &GroupContext<'_>) -> Round {
        let records = round::loaded(&mut self.groups, context);
        self.transactions.loaded(context);
        self.finish(Round { records, ..Round::default() }, context)
    }

    /// Processes requests in order.
    pub fn round(&mut self, requests: Vec<Request>, context: &GroupContext<'_>) -> Round {
        let begun = requests.into_iter().map(|request| self.begin(request, context)).collect();
        let round = round::answer(&mut self.groups, begun, context);
        self.finish(round, context)
    }

    #[expect(clippy::too_many_lines, reason = "a flat table")]
    fn begin(&mut self, request: Request, context: &GroupContext<'_>) -> Step {
        if !context.is_upgraded && request.needs_transactions() {
            return Step::Answered(Err(TransactionError::NeedsUpgrade.into()));
        }
        let Self { groups, transactions } = self;
        Step::Answered(match request {
            Request::Heartbeat(beat) => return enter(groups, beat, Role::Consumer, context),
            Request::QueueHeartbeat(beat, role) => return enter(groups, beat, role, context),
            Request::StartQueue(commit, start) => {
                queue::start_queue(groups, &commit, start, context).map(Answer::Done)
            }
            Request::Queue(call) => queue::answer_leader(groups, call, context).map(Answer::Queue),
            Request::Topics(name) => Ok(Answer::Topics(queue::topics_of(groups, &name))),
            Request::ExportQueue(name) => {
                queue::export_queue(groups, &name, context).map(Answer::Exported)
            }
            Request::OfUser(user, request) => return self.begin_for(user, *request, context),
            Request::Describe(name) => return Step::Describe(name),
            Request::List(states) => return Step::List(states),
            Request::Join(join) if classic::takes_guests(groups, &join.group) => {
                classic::join_as_guest(groups, &join, context)
            }
            Request::Sync(sync) if classic::takes_guests(groups, &sync.group) => {
                classic::sync_guest(groups, &sync, context)
            }
            Request::ClassicHeartbeat(beat) if classic::takes_guests(groups, &beat.group) => {
                classic::guest_heartbeat(groups, &beat, context).map(|()| Answer::Renewed)
            }
            Request::Join(join) => classic::join_group(groups, &join, context),
            Request::Sync(sync) => classic::sync_group(groups, &sync, context),
            Request::ClassicHeartbeat(beat) => {
                classic::classic_heartbeat(groups, &beat, context).map(|()| Answer::Renewed)
            }
            Request::Leave(leave) => {
                classic::leave_group(groups, &leave, context).map(Answer::Left)
            }
            Request::Commit(commit) => offsets::commit(groups, &commit, context).map(Answer::Done),
            Request::CopyOffsets(copy) => {
                copied_offsets::copy_offsets(groups, &copy, context).map(Answer::Done)
            }
            Request::FetchOffsets(fetch) => {
                offsets::fetch_offsets(groups, &fetch).map(Answer::Offsets)
            }
            Request::Delete(name) => {
                offsets::delete(groups, &name, context.now).map(|()| Answer::Deleted)
            }
            Request::DeleteOffsets(delete) => {
                offsets::delete_offsets(groups, &delete, context).map(Answer::Done)
            }
            Request::CommitInTransaction(commit) => {
                pending_offsets::commit_in_transaction(groups, &commit, context).map(Answer::Done)
            }
            Request::WriteMarker(outcome) => {
                Ok(Answer::Marked(pending_offsets::write_marker(groups, outcome, context)))
            }
            Request::SuspectOrphans(time) => {
                Ok(Answer::Suspects(pending_offsets::suspect_orphans(groups, time, context.wall)))
            }
            Request::AbortOrphan(producer, number) => {
                Ok(Answer::OrphanAborted(pending_offsets::abort_orphan(groups, producer, number)))
            }
            Request::Transaction(id, request) => transactions.request(&id, request, context),
            Request::ListTransactions(filter) => {
                let listed = transactions.list(&filter, context.wall);
                listed.map(Answer::Transactions).map_err(GroupError::from)
            }
            Request::CheckOrphans(suspects) => Ok(Answer::Known(transactions.lists(&suspects))),
            Request::Confirm(confirmations) => {
                for confirmation in &confirmations {
                    transactions.confirm(confirmation, context);
                }
                Ok(Answer::Noted)
            }
        })
    }

    /// Begins the request of a user. Groups and ids that have no creator, because they are new or
    /// older than metadata version 5, count for that user from now on.
    fn begin_for(&mut self, user: Name, request: Request, context: &GroupContext<'_>) -> Step {
        let name = request.shard_key().to_owned();
        let is_about_id = matches!(request, Request::Transaction(..));
        let step = self.begin(request, &GroupContext { user: Some(&user), ..*context });
        if is_about_id {
            self.transactions.attribute(&name, user);
        } else {
            self.groups.attribute(&name, user);
        }
        step
    }

    /// Ends sessions, waits and transactions, and repeats markers. All requests received up to
    /// `processed_until` were processed, so deadlines pass against that time.
    pub fn tick(&mut self, context: &GroupContext<'_>, processed_until: Monotonic) -> Round {
        if context.is_upgraded {
            self.transactions.tick(context, processed_until);
        }
        let round = round::tick(&mut self.groups, context, processed_until);
        self.finish(round, context)
    }

    /// Forgets pending requests whose clients are gone.
    pub fn abandon(&mut self, requests: &[PendingId], context: &GroupContext<'_>) -> Round {
        self.transactions.abandon(requests);
        classic::abandon(&mut self.groups, requests, context);
        round::finish_round(&mut self.groups, context)
    }

    /// Adapts the groups after the cluster's topics have changed. Groups remember the topics of
    /// their subscriptions, so the driver must report every change.
    pub fn topics_changed(&mut self, changes: &TopicChanges, context: &GroupContext<'_>) -> Round {
        round::topics_changed(&mut self.groups, changes, context)
    }

    /// Deletes expired offsets, transactional ids and last markers. Checks the whole shard, so call
    /// it rarely.
    pub fn clean(&mut self, context: &GroupContext<'_>) -> Round {
        if context.is_upgraded
            && let Some(time) = context.expiry_time()
        {
            self.transactions.expire_ids(time);
            pending_offsets::expire_markers(&mut self.groups, time);
        }
        let round = round::clean(&mut self.groups, context);
        self.finish(round, context)
    }

    /// Completes a round of the groups with the results of the transactions. A response that needs
    /// a *barrier* must wait for a write, which a deposed coordinator cannot commit. Any record
    /// serves for that.
    fn finish(&mut self, mut round: Round, context: &GroupContext<'_>) -> Round {
        self.transactions.add_to(&mut round);
        let needs_barrier = std::mem::take(&mut self.groups.needs_barrier)
            | std::mem::take(&mut self.transactions.needs_barrier);
        if needs_barrier && round.records.is_empty() && context.is_upgraded {
            round.records.push(Record::Barrier);
        }
        round
    }

    /// Whether time changes anything here: otherwise no ticks are needed.
    pub fn has_deadlines(&self) -> bool {
        self.groups.has_deadlines() || self.transactions.count() > 0
    }

    /// The shortest list of records that gives this state, in order. A replay of the written
    /// records gives the same list.
    pub fn stored(&self) -> Vec<Record> {
        let mut records = self.groups.stored();
        records.extend(self.transactions.stored());
        records
    }

    /// The first violated invariant; each record is checked before it is applied. If there is one,
    /// nothing of the last round may be written or sent, and this state must be dropped.
    pub fn violation(&self) -> Option<&Violation> {
        self.groups.violation().or(self.transactions.violation.as_ref())
    }

    pub const fn groups(&self) -> &Groups {
        &self.groups
    }

    pub fn group_figures(&self, context: &GroupContext<'_>) -> Vec<GroupFigures> {
        describe::figures(&self.groups, context)
    }

    pub const fn user_counts(&self, kind: ShareKind) -> &UserCounts {
        match kind {
            ShareKind::Groups => self.groups.creators.counts(),
            ShareKind::TransactionalIds => self.transactions.creators.counts(),
        }
    }

    /// The number of transactional ids.
    pub fn transactional_ids(&self) -> usize {
        self.transactions.count()
    }

    pub fn transaction_figures(&self, context: &GroupContext<'_>) -> TransactionFigures {
        self.transactions.figures(context.wall)
    }
}

fn enter(groups: &mut Groups, beat: Heartbeat, role: Role, context: &GroupContext<'_>) -> Step {
    match membership::enter(groups, &beat, role, context) {
        Ok(Entered::Member(claim)) => Step::Advance(Box::new(beat), claim),
        Ok(Entered::Left(answer)) => Step::Answered(Ok(Answer::Heartbeat(answer))),
        Err(error) => Step::Answered(Err(error)),
    }
}

/// The shard of a group in `__consumer_offsets`: the hash of its name modulo the number of shards,
/// which never changes.
pub fn shard_of(group: &str, shards: usize) -> PartitionIndex {
    let count = i32::try_from(shards).unwrap_or(i32::MAX).max(1);
    partition_for_key(group.as_bytes(), count)
}
