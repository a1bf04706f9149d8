//! The queue on one broker: passes events to the product's `Queue`, and executes its reads, its
//! calls and its dead letters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_cluster::MetadataIndex;
use thalweg_config::GroupSettings;
use thalweg_groups::{QueueCall, QueueReply, QueueStep, ShardResponse, StepOutcome, shard_of};
use thalweg_partition::{AwaitedCommit, Commit, PartitionError};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{
    BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicPartition,
};
use thalweg_queues::{
    Chunk, Letters, Queue, QueueContext, QueueEffect, QueueMemberId, QueuePartitionId, Read,
    Request, RequestId,
};
use thalweg_service::queues::{LedLogs, QueueRead, read_for_queue};
use thalweg_storage::CheckedBatch;
use tokio::sync::oneshot::error::TryRecvError;

use super::coordinator::Surroundings;
use super::process::ProcessContext;
use super::remote_reads::complete;
use super::shard::Requester;
use crate::machine::{EPOCH_MS, node_of};
use crate::messages::{Address, ClientRequest, ClientResponse, Message, Outgoing};
use crate::queues::GROUP;
use crate::scenario::TOPIC;
use crate::totals::{Occurrence, SimulationTotals};
use crate::transactions::{CallBody, CallReply, LeaderCall};
use crate::trash::original;

/// The time for one attempt of a call. Shorter than in the product, so that more calls arrive after
/// their repetition.
const CALL_MAX: Duration = Duration::from_secs(2);
/// Above the numbers of the coordinator's calls.
const FIRST_NUMBER: u64 = 1 << 32;
const WAKE_INTERVAL: Duration = Duration::from_secs(5);
const BYTES_MAX: usize = 1 << 20;

/// An event for the next step.
#[derive(Debug)]
enum Input {
    Request(RequestId, Request),
    LoseSession(QueueMemberId),
    Read(QueuePartitionId, Result<Chunk, ApiError>),
    Answer(Purpose, ClientResponse),
}

#[derive(Debug)]
enum Purpose {
    Steps(QueueCall),
    Letters(QueuePartitionId),
}

/// A call to the leader of a partition.
#[derive(Debug)]
struct Awaited {
    topic_partition: TopicPartition,
    leader: BrokerId,
    until: Duration,
    purpose: Purpose,
}

#[derive(Debug, Default)]
pub struct QueueDriver {
    /// `None` until the first request.
    running: Option<Queue>,
    /// The settings of the group, and the index of their image.
    settings: Option<(MetadataIndex, GroupSettings)>,
    inputs: Vec<Input>,
    requesters: BTreeMap<RequestId, Requester>,
    /// All requests so far. The network may deliver a request twice, which no real connection does.
    seen: BTreeSet<Requester>,
    sessions: BTreeMap<Address, QueueMemberId>,
    /// The requests that have arrived during the current pause of the queue.
    paused: BTreeSet<RequestId>,
    next_wake: Duration,
    calls: u64,
    awaited: BTreeMap<u64, Awaited>,
    /// The dead letters that were appended here.
    uncommitted: Vec<(Requester, Option<Commit>)>,
    /// The leader epoch and the start offset of the last confirmed save of each partition.
    pub starts: BTreeMap<TopicPartition, (LeaderEpoch, Offset)>,
}

impl QueueDriver {
    pub fn receive(&mut self, from: Requester, request: Request) {
        if self.seen.insert(from) {
            let id = RequestId(self.seen.len() as u64);
            self.sessions.extend(request.member.clone().map(|member| (from.0, member)));
            self.requesters.insert(id, from);
            self.inputs.push(Input::Request(id, request));
        }
    }

    /// The letters get the true time, which the checker compares with the deliveries.
    pub fn append_letters(
        &mut self,
        from: Requester,
        (topic_partition, letters): (TopicPartition, &Letters),
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        let time = TimestampMs::new(EPOCH_MS + i64::try_from(context.now.as_millis()).unwrap());
        let epoch = broker
            .image()
            .partition(topic_partition)
            .map_or(LeaderEpoch::FIRST, |it| it.leader_epoch);
        let appended =
            letters.batches(time, BYTES_MAX, BYTES_MAX).try_fold(None, |commit, bytes| {
                let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
                let accepted =
                    broker.table.get(topic_partition)?.append(&batch, epoch, true, broker.wall)?;
                Ok::<_, PartitionError>(accepted.commit.or(commit))
            });
        match appended {
            Ok(commit) => self.uncommitted.push((from, commit)),
            Err(error) => respond(from, ClientResponse::Failed(error.code()), context),
        }
    }

    pub fn awaits(&self, number: u64) -> bool {
        self.awaited.contains_key(&number)
    }

    pub fn answered(&mut self, number: u64, response: ClientResponse) {
        self.inputs
            .extend(self.awaited.remove(&number).map(|it| Input::Answer(it.purpose, response)));
    }

    pub fn disconnected(&mut self, from: Address) {
        self.inputs.extend(self.sessions.remove(&from).map(Input::LoseSession));
        self.give_up(|call| call.leader != BrokerId::NONE && node_of(call.leader) == from.node);
    }

    fn give_up(&mut self, has_failed: impl Fn(&Awaited) -> bool) {
        for (_, call) in self.awaited.extract_if(.., |_, call| has_failed(call)) {
            let failure = ClientResponse::Failed(ErrorCode::OutcomeUnknown);
            self.inputs.push(Input::Answer(call.purpose, failure));
        }
    }

    /// Does all work that is due.
    pub fn run(&mut self, broker: &Surroundings, context: &mut ProcessContext<'_>) {
        let image = broker.image();
        let now = context.now;
        let Some(limits) = context.queue_limits else { return };
        self.confirm_letters(context);
        self.give_up(|call| {
            call.until <= now
                || image.partition(call.topic_partition).is_none_or(|it| it.leader != call.leader)
        });
        if self.running.is_none() && !self.inputs.is_empty() {
            self.running = Some(Queue::new(GROUP.to_owned(), context.rng.u64(..)));
        }
        let Some(mut queue) = self.running.take() else { return };
        let known = self.settings.take().filter(|(index, _)| *index == image.index());
        let (index, settings) = known
            .unwrap_or_else(|| (image.index(), GroupSettings::of(image.group_configs().of(GROUP))));
        let logs = LedLogs { table: &broker.table, image, isolation: settings.isolation() };
        let state = QueueContext {
            now: broker.now,
            wall: broker.machine_wall,
            settings: &settings,
            settings_confirmed: broker.metadata_confirmed,
            lends_members: image.brokers().len() > 1,
            limits,
            logs: &logs,
        };
        if !settings.is_paused {
            self.paused.clear();
        }
        if self.next_wake <= now {
            self.next_wake = now + WAKE_INTERVAL;
            let topic = original(image, TOPIC).unwrap();
            let partitions =
                topic.partitions.iter().map(|it| TopicPartition::new(topic.id, it.index));
            queue.wake(&partitions.collect::<Vec<_>>(), &state);
        }
        loop {
            for input in std::mem::take(&mut self.inputs) {
                self.apply(input, &mut queue, &state, context.totals);
            }
            for effect in queue.step(&state).unwrap_or_else(|violation| panic!("{violation}")) {
                self.execute(effect, broker, context);
            }
            // Some reads end only after the next event.
            if self.inputs.is_empty() || context.rng.u8(..5) == 0 {
                break;
            }
        }
        let tally = queue.take_tally();
        context.totals.note(Occurrence::ExpiredLock, tally.expired);
        context.totals.note(Occurrence::DeletedJob, tally.lost);
        context.totals.note(Occurrence::PausedScan, tally.paused_scans);
        context.totals.note(Occurrence::Rescan, (tally.rescanned_bytes > 0).into());
        self.running = Some(queue);
        self.settings = Some((index, settings));
    }

    fn confirm_letters(&mut self, context: &mut ProcessContext<'_>) {
        for (to, mut commit) in std::mem::take(&mut self.uncommitted) {
            match commit.as_mut().map_or(Ok(AwaitedCommit::Committed), Commit::try_recv) {
                Ok(AwaitedCommit::Committed) => respond(to, ClientResponse::Produced, context),
                Err(TryRecvError::Empty) => self.uncommitted.push((to, commit)),
                _ => respond(to, ClientResponse::Failed(ErrorCode::OutcomeUnknown), context),
            }
        }
    }

    fn apply(
        &mut self,
        input: Input,
        queue: &mut Queue,
        state: &QueueContext<'_>,
        totals: &mut SimulationTotals,
    ) {
        match input {
            Input::Request(id, request) => {
                if state.settings.is_paused && request.fetch.is_some() {
                    totals.note(Occurrence::PausedQueue, 1);
                    self.paused.insert(id);
                }
                queue.request(id, request, state);
            }
            Input::LoseSession(member) => queue.lose_session(&member, state),
            Input::Read(id, chunk) => queue.on_read(id, chunk, state),
            Input::Answer(Purpose::Letters(id), response) => {
                let is_committed = matches!(response, ClientResponse::Produced);
                totals.note(Occurrence::FailedLetters, (!is_committed).into());
                queue.on_letters(id, is_committed, state);
            }
            Input::Answer(Purpose::Steps(call), response) => match response.into_reply() {
                Ok(CallReply::Shard(ShardResponse::Queue(reply))) => {
                    self.note_saves(&call, &reply, totals);
                    queue.on_reply(Ok(reply), state);
                }
                Ok(other) => panic!("{call:?} was answered with {other:?}"),
                Err(code) => {
                    totals.note(Occurrence::RepeatedShardCall, 1);
                    queue.on_reply(Err(ApiError::new(code, "the call has failed")), state);
                }
            },
        }
    }

    fn note_saves(&mut self, call: &QueueCall, reply: &QueueReply, totals: &mut SimulationTotals) {
        for ((topic_partition, step), outcome) in call.steps.iter().zip(&reply.outcomes) {
            match step {
                QueueStep::Save { save } if *outcome == StepOutcome::Confirmed => {
                    self.starts.insert(*topic_partition, (save.leader_epoch, save.start));
                }
                QueueStep::Save { .. } => totals.note(Occurrence::RefusedSave, 1),
                _ => {}
            }
        }
    }

    fn execute(
        &mut self,
        effect: QueueEffect,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        match effect {
            QueueEffect::Respond(id, response) => {
                let mut partitions = response.iter().flat_map(|it| &it.partitions);
                let has_records = partitions.any(|(_, delivery)| delivery.is_ok());
                assert!(!(self.paused.remove(&id) && has_records), "a paused queue has delivered");
                let response = match response {
                    Ok(response) => ClientResponse::Received(Box::new(response)),
                    Err(error) => ClientResponse::Failed(error.code),
                };
                respond(self.requesters.remove(&id).unwrap(), response, context);
            }
            QueueEffect::Read(id, read) => {
                self.inputs.push(Input::Read(id, read_chunk(id, read, broker, context)));
            }
            QueueEffect::Call(call) => {
                let shards = broker.shards();
                let topic_partition =
                    TopicPartition::new(shards[0].topic, shard_of(GROUP, shards.len()));
                let body = CallBody::Shard(thalweg_groups::Request::Queue(call.clone()));
                let request = ClientRequest::Transaction(Box::new(LeaderCall {
                    topic_partition,
                    sent: context.now,
                    body,
                }));
                self.call((topic_partition, request), Purpose::Steps(call), broker, context);
            }
            QueueEffect::AppendLetters(id, topic, letters) => {
                let Some(target) = broker.image().topic_named(topic.as_str()) else {
                    let failure = ClientResponse::Failed(ErrorCode::InvalidConfig);
                    return self.inputs.push(Input::Answer(Purpose::Letters(id), failure));
                };
                let topic_partition = TopicPartition::new(target.id, PartitionIndex::new(0));
                let group = GROUP.to_owned();
                let topic = TOPIC.to_owned();
                let letters = Box::new(Letters {
                    group,
                    topic,
                    partition: id.topic_partition.partition,
                    letters,
                });
                let request = ClientRequest::AppendLetters { topic_partition, letters };
                self.call((topic_partition, request), Purpose::Letters(id), broker, context);
            }
            QueueEffect::Find(..) => panic!("the queue was created with offsets"),
        }
    }

    /// Calls the leader of `topic_partition`. A call to this broker is a message, too, so that it
    /// can be held.
    fn call(
        &mut self,
        (topic_partition, request): (TopicPartition, ClientRequest),
        purpose: Purpose,
        broker: &Surroundings,
        context: &mut ProcessContext<'_>,
    ) {
        let leader = broker.image().partition(topic_partition).unwrap().leader;
        let number = FIRST_NUMBER + self.calls;
        let until = context.now + CALL_MAX;
        self.calls += 1;
        // Without a leader, the call ends when the partition gets one.
        self.awaited.insert(number, Awaited { topic_partition, leader, until, purpose });
        if leader != BrokerId::NONE {
            context
                .send(Outgoing::Request(node_of(leader), Message::ClientRequest(number, request)));
        }
    }
}

fn read_chunk(
    id: QueuePartitionId,
    read: Read,
    broker: &Surroundings,
    context: &mut ProcessContext<'_>,
) -> Result<Chunk, ApiError> {
    let (batches, aborted) = match read_for_queue(&broker.table, id, read)? {
        QueueRead::Local(batches, aborted) => (batches, aborted),
        QueueRead::Remote(_) if context.rng.u8(..8) == 0 => {
            return Err(ApiError::new(ErrorCode::TimedOut, "the records are being loaded"));
        }
        QueueRead::Remote(fetched) => {
            let fetched = broker.table.ask(id.topic_partition, |it| complete(it, fetched, context));
            let mut fetched = fetched.map_err(|it| ApiError::new(it.code(), it.to_string()))?;
            context.totals.note(Occurrence::RemoteReadOfQueue, 1);
            let aborted = std::mem::take(&mut fetched.aborted);
            (fetched.into_records().to_bytes().unwrap().into(), aborted)
        }
    };
    Ok(Chunk::decode(read.from, batches, &aborted, BYTES_MAX).unwrap())
}

fn respond((to, number): Requester, response: ClientResponse, context: &mut ProcessContext<'_>) {
    context.send(Outgoing::Response(to, Message::ClientResponse(number, response)));
}
