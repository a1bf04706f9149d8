//! The whole state of a shard: its groups and its transactional ids. They share one log, and their
//! requests are processed together, in batches called *rounds*.

use std::sync::Arc;

use thalweg_protocol::murmur2::partition_for_key;
use thalweg_protocol::{MemberEpoch, PartitionIndex};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::invariants::Violation;

use crate::classic::guests;
use crate::describe::{GroupCensus, RestingGroups};
use crate::error::GroupError;
use crate::kind::MemberRole;
use crate::membership::{self, Entered};
use crate::options::{GroupContext, GroupOptions, TopicChanges};
use crate::record::{Name, ShardRecord};
use crate::request::{Heartbeat, PendingId, Request, ShardResponse};
use crate::round::{Round, RoundStep};
use crate::shares::{ShareKind, UserCounts};
use crate::starts::{self, LogRanges};
use crate::state::Groups;
use crate::transaction::{TransactionFigures, TransactionOptions, Transactions};
use crate::{classic, copied_offsets, eviction, merged_topics, offsets, pending_offsets, queue};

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
    pub fn load(&mut self, record: ShardRecord) {
        match record {
            ShardRecord::Transaction(id, value) => self.transactions.replay(id, value),
            ShardRecord::TransactionCreator(id, user) => self.transactions.replay_creator(id, user),
            record => self.groups.load(record),
        }
    }

    /// Completes the load: starts sessions and timeouts, and repeats the unconfirmed markers. The
    /// records that were read must be committed.
    pub fn loaded(&mut self, context: &GroupContext<'_>) -> Round {
        let records = self.groups.loaded(context);
        self.transactions.loaded(context);
        self.finish(Round { records, ..Round::default() })
    }

    /// Processes requests in order.
    pub fn round(&mut self, requests: Vec<Request>, context: &GroupContext<'_>) -> Round {
        let begun = requests.into_iter().map(|request| self.begin(request, context)).collect();
        let round = self.groups.answer_round(begun, context);
        self.finish(round)
    }

    #[expect(clippy::too_many_lines, reason = "a flat table")]
    fn begin(&mut self, request: Request, context: &GroupContext<'_>) -> RoundStep {
        let Self { groups, transactions } = self;
        RoundStep::Answered(match request {
            Request::Heartbeat(beat) => return enter(groups, beat, MemberRole::Consumer, context),
            Request::QueueHeartbeat(beat, role) => return enter(groups, beat, role, context),
            Request::StartQueue(commit, start) => {
                queue::start(groups, context, &commit, start).map(ShardResponse::Done)
            }
            Request::Queue(call) => {
                queue::answer_leader(groups, context, call).map(ShardResponse::Queue)
            }
            Request::Topics(name) => Ok(ShardResponse::Topics(groups.table.topics_of(&name))),
            Request::ExportQueue(name) => {
                queue::export(groups, context, &name).map(ShardResponse::Exported)
            }
            Request::ListQueueStarts => {
                Ok(ShardResponse::QueueStarts(queue::list_starts(groups, context)))
            }
            Request::FindReadOffsets(except, partitions) => Ok(ShardResponse::ReadOffsets(
                queue::find_read_offsets(groups, context, &except, &partitions),
            )),
            Request::OfUser(user, request) => return self.begin_for(user, *request, context),
            Request::OverConnection(connection, request) => {
                let connection = Some(&connection);
                return self.begin(*request, &GroupContext { connection, ..*context });
            }
            Request::FindEvictable(user) => {
                Ok(ShardResponse::Evictable(eviction::find(groups, context, user.as_ref())))
            }
            Request::Evict(user, found) => eviction::evict(groups, context, user.as_ref(), found)
                .map(|()| ShardResponse::Deleted),
            Request::Describe(name) => return RoundStep::Describe(name),
            Request::List(filter) => return RoundStep::List(filter),
            Request::Join(join) if groups.table.takes_guests(&join.group) => {
                guests::join(groups, context, &join)
            }
            Request::Sync(sync) if groups.table.takes_guests(&sync.group) => {
                guests::sync(groups, context, &sync)
            }
            Request::ClassicHeartbeat(beat) if groups.table.takes_guests(&beat.group) => {
                guests::heartbeat(groups, context, &beat).map(|()| ShardResponse::Renewed)
            }
            Request::Join(join) => classic::join(groups, context, &join),
            Request::Sync(sync) => classic::sync(groups, context, &sync),
            Request::ClassicHeartbeat(beat) => {
                classic::heartbeat(groups, context, &beat).map(|()| ShardResponse::Renewed)
            }
            Request::Leave(leave) => {
                classic::leave(groups, context, &leave).map(ShardResponse::Left)
            }
            Request::Commit(commit) => {
                offsets::commit(groups, context, &commit).map(ShardResponse::Done)
            }
            Request::CopyOffsets(copy) => {
                copied_offsets::copy(groups, context, &copy).map(ShardResponse::Done)
            }
            Request::MergeGroup(merge) => {
                merged_topics::merge(groups, context, &merge).map(ShardResponse::InMerge)
            }
            Request::FetchOffsets(fetch) => offsets::fetch(groups, context, &fetch),
            Request::Delete(name) => {
                offsets::delete_group(groups, context, &name).map(|()| ShardResponse::Deleted)
            }
            Request::DeleteOffsets(delete) => {
                offsets::delete_offsets(groups, context, &delete).map(ShardResponse::Done)
            }
            Request::CommitInTransaction(commit) => {
                pending_offsets::commit(groups, context, &commit).map(ShardResponse::Done)
            }
            Request::WriteMarker(outcome) => {
                Ok(ShardResponse::Marked(pending_offsets::write_marker(groups, context, outcome)))
            }
            Request::SuspectOrphans(time) => {
                Ok(ShardResponse::Suspects(pending_offsets::suspect_orphans(groups, context, time)))
            }
            Request::AbortOrphan(producer, number) => Ok(ShardResponse::OrphanAborted(
                pending_offsets::abort_orphan(groups, producer, number),
            )),
            Request::Transaction(id, request) => transactions.request(&id, request, context),
            Request::ListTransactions(filter) => {
                let listed = transactions.list(&filter, context.wall);
                listed.map(ShardResponse::Transactions).map_err(GroupError::from)
            }
            Request::CheckOrphans(suspects) => {
                Ok(ShardResponse::Known(transactions.lists(&suspects)))
            }
            Request::Confirm(confirmations) => {
                for confirmation in &confirmations {
                    transactions.confirm(confirmation, context);
                }
                Ok(ShardResponse::Noted)
            }
        })
    }

    /// Begins the request of a user. Groups and ids that have no creator, because they are new or
    /// older than metadata version 5, count for that user from now on.
    fn begin_for(&mut self, user: Name, request: Request, context: &GroupContext<'_>) -> RoundStep {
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
        self.transactions.tick(context, processed_until);
        let round = self.groups.tick(context, processed_until);
        self.finish(round)
    }

    /// Forgets pending requests whose clients are gone.
    pub fn abandon(&mut self, requests: &[PendingId], context: &GroupContext<'_>) -> Round {
        self.transactions.abandon(requests);
        classic::abandon(&mut self.groups, context, requests);
        self.groups.finish_round(context)
    }

    /// Adapts the groups after the cluster's topics have changed. Groups remember the topics of
    /// their subscriptions, so the driver must report every change.
    pub fn topics_changed(&mut self, changes: &TopicChanges, context: &GroupContext<'_>) -> Round {
        self.groups.topics_changed(changes, context)
    }

    /// Takes the log ranges that a round has [wanted](crate::Notices::wanted_ranges) for a group.
    pub fn note_log_ranges(
        &mut self,
        group: &Name,
        ranges: &LogRanges,
        context: &GroupContext<'_>,
    ) -> Round {
        starts::note_log_ranges(&mut self.groups, group, ranges);
        self.groups.finish_round(context)
    }

    /// Deletes expired offsets, transactional ids and last markers. Checks the whole shard, so call
    /// it rarely.
    pub fn clean(&mut self, context: &GroupContext<'_>) -> Round {
        if let Some(time) = context.expiry_time() {
            self.transactions.expire_ids(time);
            pending_offsets::expire_markers(&mut self.groups, time);
        }
        let round = self.groups.clean(context);
        self.finish(round)
    }

    /// Completes a round of the groups with the results of the transactions. A response that needs
    /// a *barrier* must wait for a write, which a deposed coordinator cannot commit. Any record
    /// serves for that.
    fn finish(&mut self, mut round: Round) -> Round {
        self.transactions.add_to(&mut round);
        let needs_barrier = std::mem::take(&mut self.groups.needs_barrier)
            | std::mem::take(&mut self.transactions.needs_barrier);
        if needs_barrier && round.records.is_empty() {
            round.records.push(ShardRecord::Barrier);
        }
        round
    }

    /// Whether time changes anything here: otherwise no ticks are needed.
    pub fn has_deadlines(&self) -> bool {
        self.groups.has_deadlines() || self.transactions.count() > 0
    }

    /// The shortest list of records that gives this state, in order. A replay of the written
    /// records gives the same list.
    pub fn stored(&self) -> Vec<ShardRecord> {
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

    pub fn group_census(&self, resting: &RestingGroups, context: &GroupContext<'_>) -> GroupCensus {
        self.groups.table.census(resting, context)
    }

    /// Whether the request may add something to which a limit of the whole broker applies. The
    /// driver must not process two such requests in parallel, or both could take the last place.
    pub fn may_grow_by(&self, request: &Request) -> bool {
        match request {
            Request::OfUser(_, request) | Request::OverConnection(_, request) => {
                self.may_grow_by(request)
            }
            Request::Heartbeat(beat) | Request::QueueHeartbeat(beat, _) => {
                beat.epoch == MemberEpoch::JOIN
            }
            Request::Commit(_) | Request::CommitInTransaction(_) => {
                !self.groups.table.contains(request.shard_key())
            }
            Request::Transaction(id, _) => !self.transactions.contains(id),
            Request::Join(_)
            | Request::Sync(_)
            | Request::StartQueue(..)
            | Request::Queue(_)
            | Request::CopyOffsets(_)
            | Request::MergeGroup(_) => true,
            Request::Topics(_)
            | Request::ExportQueue(_)
            | Request::ListQueueStarts
            | Request::FindReadOffsets(..)
            | Request::ClassicHeartbeat(_)
            | Request::Leave(_)
            | Request::FetchOffsets(_)
            | Request::Describe(_)
            | Request::Delete(_)
            | Request::DeleteOffsets(_)
            | Request::List(_)
            | Request::FindEvictable(_)
            | Request::Evict(..)
            | Request::ListTransactions(_)
            | Request::CheckOrphans(_)
            | Request::Confirm(_)
            | Request::WriteMarker(_)
            | Request::SuspectOrphans(_)
            | Request::AbortOrphan(..) => false,
        }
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

fn enter(
    groups: &mut Groups,
    beat: Heartbeat,
    role: MemberRole,
    context: &GroupContext<'_>,
) -> RoundStep {
    match membership::enter(groups, context, &beat, role) {
        Ok(Entered::Member(claim)) => RoundStep::Advance(Box::new(beat), claim),
        Ok(Entered::Left(answer)) => RoundStep::Answered(Ok(ShardResponse::Heartbeat(answer))),
        Err(error) => RoundStep::Answered(Err(error)),
    }
}

/// The shard of a group in `__consumer_offsets`: the hash of its name modulo the number of shards,
/// which never changes.
pub fn shard_of(group: &str, shards: usize) -> PartitionIndex {
    let count = i32::try_from(shards).unwrap_or(i32::MAX).max(1);
    partition_for_key(group.as_bytes(), count)
}
