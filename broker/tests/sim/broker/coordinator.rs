//! The transactions of one broker: loads the shards that it leads, and carries permits, markers and
//! questions about orphans.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{Image, OFFSETS_TOPIC};
use thalweg_groups::{
    Commit, CommitItem, EndMode, Enlistment, GroupContext, MarkerConfirmation, Markers, Request,
    ShardResponse, TransactionOutcome, TransactionRequest, TransactionalCommit, shard_of,
};
use thalweg_partition::{AppendAttempt, OpenTransaction, PartitionTable, ReadFrom, ReadRequest};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, MemberEpoch, Offset, ProducerId, TimestampMs,
    TopicPartition, TransactionNumber,
};
use thalweg_runtime::Monotonic;
use thalweg_storage::CheckedBatch;
use tokio::sync::oneshot::error::TryRecvError;

use super::outbound::{Awaited, Outbound, Suspect};
use super::process::ProcessContext;
use super::remote_reads::complete;
use super::shard::{ImageTopics, Requester, Shard};
use crate::messages::{ClientResponse, Message, Outgoing};
use crate::transactions::{
    CallBody, CallReply, Copied, LeaderCall, TransactionTotals, Write, WriteContent,
};

/// Far shorter than in the product, so that the questions meet transactions that are ending.
const ORPHAN_CHECK: Duration = Duration::from_millis(700);

/// The pause before a shard that has failed is loaded again.
const RELOAD_PAUSE: Duration = Duration::from_millis(100);

/// Small, so that responses begin and end within transactions.
const READ_BYTES_MAX: usize = 700;

/// The state of the broker during one event.
pub struct Surroundings {
    pub table: Arc<PartitionTable>,
    pub topics: ImageTopics,
    pub now: Monotonic,
    /// The time of appends and commits.
    pub wall: TimestampMs,
    /// The uncorrected clock, by which queues deliver.
    pub machine_wall: TimestampMs,
    pub expiry_time: Option<TimestampMs>,
    pub has_current_metadata: bool,
    /// The latest time at which the image is known to have been complete.
    pub metadata_confirmed: Option<Monotonic>,
}

impl Surroundings {
    pub fn image(&self) -> &Image {
        &self.topics.0
    }

    fn group_context(&self) -> GroupContext<'_> {
        GroupContext {
            now: self.now,
            wall: self.wall,
            uncertainty_ms: self.expiry_time.map(|time| self.wall.since(time)),
            topics: &self.topics,
            groups_elsewhere: 0,
            members_elsewhere: 0,
            classic_bytes_elsewhere: 0,
            transactional_ids_elsewhere: 0,
            other_shards: None,
            user: None,
            has_safe_defaults: true,
            connection: None,
            save_bytes_elsewhere: 0,
            has_current_lease: self.has_current_metadata,
        }
    }

    pub fn shards(&self) -> Vec<TopicPartition> {
        let Some(topic) = self.image().topic_named(OFFSETS_TOPIC) else { return Vec::new() };
        topic.partitions.iter().map(|entry| TopicPartition::new(topic.id, entry.index)).collect()
    }
}

/// A call fails at once, or it is answered when its records are committed.
type Begun = Result<(), ErrorCode>;

#[derive(Debug)]
pub struct SimulatedCoordinator {
    shards: BTreeMap<TopicPartition, Shard>,
    load_at: Monotonic,
    outbound: Outbound,
    uncommitted: Vec<(Requester, Option<thalweg_partition::Commit>, CallReply)>,
    /// The transactions that were open at the last check for orphans.
    open: Vec<(TopicPartition, OpenTransaction)>,
    next_orphan_check: Monotonic,
    last_producer: i64,
}

impl SimulatedCoordinator {
    /// Each incarnation has its own range of producer ids.
    pub fn new(incarnation: u64) -> Self {
        Self {
            shards: BTreeMap::new(),
            load_at: Monotonic::ZERO,
            outbound: Outbound::default(),
            uncommitted: Vec::new(),
            open: Vec::new(),
            next_orphan_check: Monotonic::ZERO,
            last_producer: i64::try_from(incarnation).unwrap() * 10_000,
        }
    }

    /// Whether the shard is loaded here, and has no transaction that is open or ending.
    pub fn is_idle(&self, shard: TopicPartition, broker: &Surroundings) -> bool {
        self.shards.get(&shard).is_some_and(|shard| shard.is_idle(&broker.group_context()))
    }

    /// Adds the events that the shards have counted since the last call.
    pub fn add_totals(&mut self, totals: &mut TransactionTotals) {
        for shard in self.shards.values_mut() {
            totals.add(&std::mem::take(&mut shard.totals));
        }
    }

    pub fn serve(
        &mut self,
        from: Requester,
        LeaderCall { topic_partition, sent, body }: LeaderCall,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        // The documented limit: a shard that was loaded after a request was sent cannot know that
        // its connection is old.
        let is_before_load =
            self.shards.get(&topic_partition).is_some_and(|shard| sent < shard.loaded);
        let begun = match body {
            _ if is_before_load && relies_on_connection(&body) => Err(ErrorCode::NotCoordinator),
            CallBody::Shard(Request::FetchOffsets(_)) if !broker.has_current_metadata => {
                Err(ErrorCode::NotCoordinator)
            }
            CallBody::Shard(request) => self.ask(topic_partition, request, Some(from), broker),
            CallBody::Write(write) => {
                self.write((from, topic_partition), write, None, broker, context)
            }
            CallBody::Marker { outcome, shard, epoch } => {
                if broker.image().partition(shard).is_some_and(|it| it.leader_epoch > epoch) {
                    Err(ErrorCode::NotCoordinator)
                } else {
                    self.mark((from, topic_partition), outcome, broker)
                }
            }
            CallBody::Read(offset) => read(topic_partition, offset, broker, context)
                .map(|reply| respond(from, Ok(reply), context)),
        };
        if let Err(code) = begun {
            respond(from, Err(code), context);
        }
    }

    fn ask(
        &mut self,
        topic_partition: TopicPartition,
        mut request: Request,
        from: Option<Requester>,
        broker: &Surroundings,
    ) -> Begun {
        let shard = self.shards.get_mut(&topic_partition).ok_or(ErrorCode::NotCoordinator)?;
        if let Request::Transaction(_, TransactionRequest::Init { fresh_id, .. }) = &mut request {
            self.last_producer += 1;
            *fresh_id = Some(ProducerId::new(self.last_producer));
        }
        shard.ask(request, from, &broker.group_context());
        Ok(())
    }

    /// Executes the write, or first asks for a permit.
    fn write(
        &mut self,
        (from, topic_partition): (Requester, TopicPartition),
        write: Write,
        permit: Option<TransactionNumber>,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) -> Begun {
        let Write { id, pair, enlists, .. } = write;
        match (&write.content, permit) {
            (WriteContent::Batch(sequence, records), _) => {
                let bytes = Copied::batch(records, pair, *sequence);
                let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
                let batch = permit.into_iter().fold(batch, CheckedBatch::permitted);
                let attempt = broker.table.get(topic_partition).and_then(|partition| {
                    partition.try_append(&batch, LeaderEpoch::UNCHECKED, true, broker.wall)
                });
                if let AppendAttempt::Accepted(accepted) = attempt.map_err(|it| it.code())? {
                    self.uncommitted.push((from, accepted.commit, CallReply::Written));
                    return Ok(());
                }
                assert!(permit.is_none(), "{write:?} was neither appended nor refused");
            }
            (&WriteContent::Offset { group, input, offset, connection }, Some(permit)) => {
                let commit = commit_of(group, input, offset);
                let commit = Box::new(TransactionalCommit { commit, pair, permit, connection });
                return self.ask(
                    topic_partition,
                    Request::CommitInTransaction(commit),
                    Some(from),
                    broker,
                );
            }
            (WriteContent::Offset { .. }, None) => {}
        }
        let shards = broker.shards();
        let index = shard_of(id, shards.len());
        let shard = shards.into_iter().find(|shard| shard.partition == index).unwrap();
        let mode = if enlists { Enlistment::Implicit } else { Enlistment::Verify };
        let enlist = TransactionRequest::Enlist { pair, participants: vec![topic_partition], mode };
        let call = (shard, CallBody::Shard(Request::Transaction(id.to_owned(), enlist)));
        self.outbound.call(
            call,
            Awaited::Permit(from, topic_partition, write),
            broker.image(),
            context,
        );
        Ok(())
    }

    fn mark(
        &mut self,
        (from, topic_partition): (Requester, TopicPartition),
        outcome: TransactionOutcome,
        broker: &Surroundings,
    ) -> Begun {
        if broker.shards().contains(&topic_partition) {
            return self.ask(topic_partition, Request::WriteMarker(outcome), Some(from), broker);
        }
        let TransactionOutcome { pair, number, marker } = outcome;
        let accepted = broker
            .table
            .get(topic_partition)
            .and_then(|partition| partition.append_marker(pair, number, marker, broker.wall));
        let accepted = accepted.map_err(|error| error.code())?;
        let reply = CallReply::Marked(accepted.number, accepted.epoch);
        self.uncommitted.push((from, accepted.commit, reply));
        Ok(())
    }

    /// Handles the answer to a call of this broker.
    pub fn answered(
        &mut self,
        number: u64,
        response: ClientResponse,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        let Some(awaited) = self.outbound.take(number) else { return };
        match (awaited, response.into_reply()) {
            (Awaited::Permit(from, ..), Err(code)) => respond(from, Err(code), context),
            (_, Err(_)) => {}
            (
                Awaited::Permit(from, topic_partition, write),
                Ok(CallReply::Shard(ShardResponse::Permit(permit))),
            ) => {
                if let Err(code) =
                    self.write((from, topic_partition), write, Some(permit), broker, context)
                {
                    respond(from, Err(code), context);
                }
            }
            (Awaited::Confirmation { shard, id, outcome, participant }, Ok(reply)) => {
                let (last_number, last_epoch) = match reply {
                    CallReply::Marked(number, epoch) => (number, epoch),
                    CallReply::Shard(ShardResponse::Marked(number)) => (number, outcome.pair.epoch),
                    other => panic!("a marker was answered with {other:?}"),
                };
                let confirmed =
                    MarkerConfirmation { id, outcome, participant, last_number, last_epoch };
                // If the shard has moved, its next leader repeats the marker.
                _ = self.ask(shard, Request::Confirm(vec![confirmed]), None, broker);
            }
            (
                Awaited::Suspects(topic_partition),
                Ok(CallReply::Shard(ShardResponse::Suspects(suspects))),
            ) => {
                for (producer, number) in suspects {
                    let suspect = Suspect::Offsets(producer, number);
                    self.inquire((topic_partition, suspect), broker.shards(), broker, context);
                }
            }
            (
                Awaited::Verdict { participant, suspect, remaining },
                Ok(CallReply::Shard(ShardResponse::Known(known))),
            ) => {
                if known == [false] {
                    self.inquire((participant, suspect), remaining, broker, context);
                }
            }
            (awaited, Ok(reply)) => panic!("{awaited:?} was answered with {reply:?}"),
        }
    }

    /// Asks the next shard about the suspect, or aborts the suspect if no shard is left.
    fn inquire(
        &mut self,
        (participant, suspect): (TopicPartition, Suspect),
        mut remaining: Vec<TopicPartition>,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        let producer = match suspect {
            Suspect::Batches(open) => open.pair.id,
            Suspect::Offsets(producer, _) => producer,
        };
        if let Some(shard) = remaining.pop() {
            let call =
                (shard, CallBody::Shard(Request::CheckOrphans(vec![(producer, participant)])));
            let awaited = Awaited::Verdict { participant, suspect, remaining };
            return self.outbound.call(call, awaited, broker.image(), context);
        }
        context.log(|| format!("{participant}: aborts {suspect:?} if it is still open"));
        // After a failure the next check finds the suspect again.
        match suspect {
            Suspect::Batches(open) => {
                let partition = broker.table.get(participant);
                drop(partition.and_then(|partition| partition.abort_orphan(open, broker.wall)));
            }
            Suspect::Offsets(_, number) => {
                _ = self.ask(participant, Request::AbortOrphan(producer, number), None, broker);
            }
        }
    }

    /// Does all work that is due.
    pub fn run(&mut self, broker: &Surroundings, context: &mut ProcessContext<'_>) {
        for (topic_partition, shard) in &mut self.shards {
            shard.follow_topics(&broker.topics.0, &broker.group_context());
            let released = shard.run(&broker.group_context(), context.driver_defect);
            for (to, answer) in released.answers {
                respond(to, answer.map(CallReply::Shard), context);
            }
            for Markers { id, outcome, participants } in released.markers {
                for participant in participants {
                    let body =
                        CallBody::Marker { outcome, shard: *topic_partition, epoch: shard.epoch };
                    let id = Arc::clone(&id);
                    let awaited =
                        Awaited::Confirmation { shard: *topic_partition, id, outcome, participant };
                    self.outbound.call((participant, body), awaited, broker.image(), context);
                }
            }
        }
        self.follow_image(broker, context);
        for (to, mut commit, reply) in std::mem::take(&mut self.uncommitted) {
            let committed = Ok(thalweg_partition::AwaitedCommit::Committed);
            match commit.as_mut().map_or(committed, thalweg_partition::Commit::try_recv) {
                Ok(thalweg_partition::AwaitedCommit::Committed) => respond(to, Ok(reply), context),
                Err(TryRecvError::Empty) => self.uncommitted.push((to, commit, reply)),
                _ => respond(to, Err(ErrorCode::NotEnoughReplicas), context),
            }
        }
        if context.has_transactions && self.next_orphan_check <= broker.now {
            self.next_orphan_check = broker.now.plus(ORPHAN_CHECK);
            self.check_orphans(broker, context);
        }
    }

    /// Loads the shards that this broker leads, and unloads the others.
    fn follow_image(&mut self, broker: &Surroundings, context: &mut ProcessContext<'_>) {
        for topic_partition in broker.shards() {
            let entry = broker
                .image()
                .partition(topic_partition)
                .filter(|it| it.leader == broker.table.me());
            let epoch = entry.map(|entry| entry.leader_epoch);
            if self
                .shards
                .get(&topic_partition)
                .is_some_and(|it| it.has_failed || Some(it.epoch) != epoch)
            {
                context.log(|| format!("{topic_partition}: unloads the shard"));
                self.load_at = broker.now.plus(RELOAD_PAUSE);
                for to in self.shards.remove(&topic_partition).unwrap().unload() {
                    respond(to, Err(ErrorCode::NotCoordinator), context);
                }
            }
            if let Some(epoch) = epoch.filter(|_| !self.shards.contains_key(&topic_partition))
                && self.load_at <= broker.now
                && let Ok(partition) = broker.table.get(topic_partition)
                && let Some(shard) = Shard::load(
                    &partition,
                    epoch,
                    context.now,
                    &broker.topics.0,
                    &broker.group_context(),
                )
            {
                context.log(|| format!("{topic_partition}: has loaded the shard in epoch {epoch}"));
                self.shards.insert(topic_partition, shard);
            }
        }
    }

    fn check_orphans(&mut self, broker: &Surroundings, context: &mut ProcessContext<'_>) {
        let before = std::mem::take(&mut self.open);
        for partition in broker.table.online() {
            for open in partition.open_transactions().unwrap_or_default() {
                let topic_partition = partition.topic_partition();
                if before.contains(&(topic_partition, open)) {
                    self.inquire(
                        (topic_partition, Suspect::Batches(open)),
                        broker.shards(),
                        broker,
                        context,
                    );
                }
                self.open.push((topic_partition, open));
            }
        }
        for topic_partition in self.shards.keys() {
            let call = (*topic_partition, CallBody::Shard(Request::SuspectOrphans(ORPHAN_CHECK)));
            self.outbound.call(call, Awaited::Suspects(*topic_partition), broker.image(), context);
        }
    }
}

/// Whether only the order of connections tells a late copy of the request from a current one.
fn relies_on_connection(body: &CallBody) -> bool {
    use TransactionRequest::{End, Enlist};
    matches!(
        body,
        CallBody::Write(Write { content: WriteContent::Offset { .. }, .. })
            | CallBody::Shard(Request::Transaction(
                _,
                End { mode: EndMode::KeepEpoch(_), .. }
                    | Enlist { mode: Enlistment::Explicit(_), .. }
            ))
    )
}

/// The commit of a consumer that is no member of its group.
pub fn commit_of(group: &str, partition: TopicPartition, offset: Offset) -> Commit {
    let leader_epoch = LeaderEpoch::UNCHECKED;
    Commit {
        group: group.to_owned(),
        member: String::new(),
        instance: None,
        epoch: MemberEpoch::NONE,
        is_strict: false,
        items: vec![CommitItem { partition, offset, leader_epoch, metadata: String::new() }],
    }
}

fn read(
    topic_partition: TopicPartition,
    offset: Offset,
    broker: &Surroundings,
    context: &mut ProcessContext<'_>,
) -> Result<CallReply, ErrorCode> {
    let request = ReadRequest {
        from: ReadFrom::Leader,
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset,
        bytes_max: READ_BYTES_MAX,
        at_least_one: true,
        isolation: Isolation::ReadCommitted,
    };
    let fetched =
        broker.table.ask(topic_partition, |it| complete(it, it.fetch(&request)?, context));
    let mut fetched = fetched.map_err(|error| error.code())?;
    let aborted = std::mem::take(&mut fetched.aborted);
    Ok(CallReply::Read(fetched.into_records().to_bytes().unwrap(), aborted))
}

fn respond(
    (to, number): Requester,
    reply: Result<CallReply, ErrorCode>,
    context: &mut ProcessContext<'_>,
) {
    let response =
        reply.map_or_else(ClientResponse::Failed, |it| ClientResponse::Transaction(Box::new(it)));
    context.send(Outgoing::Response(to, Message::ClientResponse(number, response)));
}
