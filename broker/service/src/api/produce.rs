//! Appends record batches, and waits until they are as durable as the producer demands.
//!
//! Most batches are checked and appended at once. Three kinds take a detour:
//!
//! - A *queued* batch is small and pipelined. It waits in the connection's `AppendQueue`, to share
//!   a write with the batches of the next requests.
//! - A *slow* batch is first checked on another thread, or waits for the schema registry
//!   (`validation/`).
//! - An *unpermitted* batch begins a transaction in its partition, and first needs a permit from
//!   the transaction's coordinator.
//!
//! On a busy broker, small requests are also *paced*: their sync and replication wait in a
//! `Gathering` for a common round (see `api/pacing/`).

mod audit;
mod commits;
mod permits;
mod queued;
mod refusals;
mod slots;

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_auth::Rights;
use thalweg_partition::{
    Accepted, AppendAttempt, Gathering, Partition, PartitionError, ReplicaDurability,
    append_together,
};
use thalweg_protocol::batch::{BriefCheck, Scratch};
use thalweg_protocol::mirror::MIGRATION_TOPIC;
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, ProducerId, TimestampMs, TopicPartition};
use thalweg_storage::{CheckedBatch, Repetition};

use self::audit::audit_migration;
use self::commits::{Uncommitted, wait};
use self::permits::{Attempted, PermittedRound, Unpermitted, append_permitted};
use self::queued::{Queued, may_queue};
use self::refusals::{check_still_leads, foreign, forgotten, not_checked, not_given};
use self::slots::{BatchSlot, Slots};
use super::clients::RefusalKind;
use super::superseded::{may_write_alone, refuse_uncertain_leadership};
use super::validation::{Admission, BatchWithSchemas, RequestValidation, batch_schemas_for};
use super::{
    AppendQueue, Authorized, Call, Checked, ClientMeter, Failure, Guard, Operation, Permit,
    Resource, Services, Started,
};

/// A larger request is worth a round of its own, and its producer may have a backlog.
const PACED_BYTES_MAX: usize = 8 * 1024;

/// When a producer gets its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// Never.
    None,
    /// When the leader has written the records.
    Leader,
    /// As with `All` in a `synced` topic, and as with `Leader` in a `replicated` topic. This is
    /// Kafka's `acks=1`, which some clients send by default, so that nobody has chosen its risk.
    ByDurability,
    /// When the records are committed.
    All,
}

/// The rules for idempotent producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idempotence {
    /// They need `acks=all`. After the broker has discarded their state, they request a new id.
    Strict,
    /// Any `acks` means `all`. After the broker has discarded their state, they continue their
    /// sequences.
    Lenient,
}

/// The transaction to which the transactional batches of a request belong.
#[derive(Debug)]
pub struct ProduceTransaction {
    /// The transactional id.
    pub id: String,
    /// Whether the request itself adds its partitions to the transaction. Otherwise the producer
    /// has done so before.
    pub enlists: bool,
}

/// Batches to append, one for each partition.
#[derive(Debug)]
pub struct Request {
    pub acks: Acks,
    pub idempotence: Idempotence,
    pub transaction: Option<ProduceTransaction>,
    pub items: Vec<ProduceItem>,
}

#[derive(Debug)]
pub struct ProduceItem {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    pub records: Bytes,
}

/// The result of each batch, in the order of the request.
#[derive(Debug)]
pub struct Response {
    pub items: Vec<(TopicPartition, Result<AppendedBatch, Failure>)>,
}

/// A batch that is in the log.
#[derive(Debug)]
pub struct AppendedBatch {
    pub base_offset: Offset,
    /// The broker's time if the topic uses `LogAppendTime`, else -1.
    pub log_append_time: TimestampMs,
    pub log_start: Offset,
}

/// Whether the connection stays open after this refusal of a write without a response. Closing it
/// sends the client to another leader, which does not help during a stop or the last step of a
/// merge. It would also drop the client's requests for other topics.
pub const fn keeps_connection(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::StorageFull | ErrorCode::NotEnoughReplicas)
}

impl Response {
    fn note_refusals(&self, services: &Services, meter: &ClientMeter) {
        for (partition, result) in &self.items {
            if let Err(Failure { code, message, .. }) = result
                && let Some(kind) = RefusalKind::of_batch(*code)
                && let Some(topic) = services.metadata.image().live_topic(partition.topic)
            {
                meter.refused(
                    kind,
                    Resource::Topic(topic.name.as_str()),
                    Some(*partition),
                    message,
                );
            }
        }
    }

    /// The first failure, for a request without a response. Failures that
    /// [keep the connection](keeps_connection) come last.
    fn failure(self) -> Result<(), Failure> {
        let failures = self.items.into_iter().filter_map(|(_, outcome)| outcome.err());
        failures.min_by_key(|failure| keeps_connection(failure.code)).map_or(Ok(()), Err)
    }
}

thread_local! {
    /// A buffer for decompressing batches, one for each worker thread.
    static SCRATCH: RefCell<Scratch> = RefCell::new(Scratch::default());
}

impl Call for Request {
    type Response = Response;

    fn is_awaited_write(&self) -> bool {
        self.acks != Acks::None
    }

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        if let Some(ProduceTransaction { id, .. }) = &self.transaction
            && let Err(denied) = guard.require(Operation::Write, Resource::TransactionalId(id))
        {
            let refused = |item: &ProduceItem, failure| (item.partition, Err(failure));
            let check = |_: &ProduceItem| Err(denied.clone());
            return Ok(Permit::each(&mut self.items, check, refused, |response: &mut Response| {
                &mut response.items
            }));
        }
        Ok(guard.partitions(
            Operation::Write,
            &mut self.items,
            |item| item.partition,
            |it| &mut it.items,
        ))
    }

    /// Appends all batches, then waits for their commit if the producer demands that.
    fn begin(mut self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        if self.acts_as_acks_all(&services) {
            self.acks = Acks::All;
        }
        let queue = &context.append_queue;
        let is_queued = may_queue(&self) && (context.is_pipelined || queue.has_batches());
        // This request must not overtake the queued batches of earlier requests.
        if !is_queued && queue.has_batches() {
            queue.append_batches(&context.meter);
        }
        let gather = || services.pacer.gathering(context.silence, &*services.clock);
        let gathering = self.may_be_paced().then(gather).flatten();
        let mut appending =
            Appending::new(self, context.rights, context.meter, context.timeout, gathering);
        match append_together(|| appending.append_until_slow(&services, is_queued.then_some(queue)))
        {
            None if appending.unpermitted.is_empty() => appending.finish(services),
            slow => {
                // Take it before the connection flushes its queue.
                let earlier = queue.take_permitted();
                let permitted = PermittedRound { earlier, queue: context.append_queue };
                Started::Blocking(Box::pin(appending.append_slowly(services, slow, permitted)))
            }
        }
    }
}

impl Request {
    /// Whether the durability of their topics makes all batches wait for their commit. They may
    /// then be queued and paced, too.
    fn acts_as_acks_all(&self, services: &Services) -> bool {
        let waits = |item: &ProduceItem| {
            services.table.get(item.partition).is_ok_and(|partition| is_synced(&partition))
        };
        self.acks == Acks::ByDurability
            && self.transaction.is_none()
            && self.items.iter().all(waits)
    }

    /// Whether its sync and replication may wait for a round. With a weaker `acks`, acknowledged
    /// records would have a single copy for longer. A transaction would wait in each of its steps.
    fn may_be_paced(&self) -> bool {
        self.acks == Acks::All
            && self.transaction.is_none()
            && self.items.iter().map(|item| item.records.len()).sum::<usize>() <= PACED_BYTES_MAX
    }
}

/// The state of a request while its batches are appended.
struct Appending {
    acks: Acks,
    idempotence: Idempotence,
    transaction: Option<ProduceTransaction>,
    rights: Arc<Rights>,
    meter: ClientMeter,
    timeout: Duration,
    validation: RequestValidation,
    /// The paced round in which its batches are synced and copied.
    gathering: Option<Arc<Gathering>>,
    /// The batches that are not appended yet.
    left: std::vec::IntoIter<ProduceItem>,
    slots: Slots,
    /// The batches that begin a transaction in their partition. They are appended last, after one
    /// call to the coordinator.
    unpermitted: Vec<Unpermitted>,
    queued: Vec<Queued>,
    waiting: Vec<Uncommitted>,
}

/// A batch that takes too long to check on a worker thread.
struct Slow {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    check: SlowCheck,
}

enum SlowCheck {
    /// The batch is large when it is decompressed, or has to be compressed again.
    Validate(Bytes),
    /// It names a schema that this broker does not know.
    Schemas(Box<BatchWithSchemas>),
    /// It may be a duplicate of a stored one.
    Compare(Box<Repetition>),
}

impl Appending {
    fn new(
        request: Request,
        rights: Arc<Rights>,
        meter: ClientMeter,
        timeout: Duration,
        gathering: Option<Arc<Gathering>>,
    ) -> Self {
        let Request { acks, idempotence, transaction, items } = request;
        Self {
            acks,
            idempotence,
            transaction,
            rights,
            meter,
            timeout,
            validation: RequestValidation::new(timeout),
            gathering,
            slots: Slots::new(items.len()),
            left: items.into_iter(),
            unpermitted: Vec::new(),
            queued: Vec::new(),
            waiting: Vec::new(),
        }
    }

    /// Appends or queues batches up to the next slow one, which it returns, or to the last.
    fn append_until_slow(
        &mut self,
        services: &Services,
        queue: Option<&AppendQueue>,
    ) -> Option<Slow> {
        while let Some(item) = self.left.next() {
            let partition = match writable_partition(services, item.partition) {
                Ok(partition) => partition,
                Err(failure) => {
                    self.refuse(item.partition, failure);
                    continue;
                }
            };
            let mut schemas = batch_schemas_for(&partition);
            let now = services.clock.wall();
            let checked = SCRATCH.with_borrow_mut(|scratch| {
                partition.check_briefly(&item.records, now, scratch, schemas.as_mut())
            });
            let check = match checked {
                Ok(check) => check,
                Err(error) => {
                    self.refuse(item.partition, error.into());
                    continue;
                }
            };
            let ProduceItem { leader_epoch, records, .. } = item;
            if partition.is_of(MIGRATION_TOPIC) {
                audit_migration(&self.rights, &records, matches!(check, BriefCheck::Valid(_)));
            }
            let BriefCheck::Valid(valid) = check else {
                return Some(Slow { partition, leader_epoch, check: SlowCheck::Validate(records) });
            };
            let unvalidated = BatchWithSchemas::new(CheckedBatch::of(valid, records), schemas);
            let validator = &services.validator;
            let batch =
                match self.validation.admit(validator, &self.rights, &partition, unvalidated) {
                    Ok(Admission::Passed(batch)) => batch,
                    Ok(Admission::Undecided(unvalidated)) => {
                        let check = SlowCheck::Schemas(unvalidated);
                        return Some(Slow { partition, leader_epoch, check });
                    }
                    Err(failure) => {
                        self.refuse(partition.topic_partition(), failure);
                        continue;
                    }
                };
            if let Some(queue) = queue {
                self.enqueue(services, queue, partition, leader_epoch, batch);
                continue;
            }
            let now = services.clock.stamp();
            let slow = self.append(services, partition, leader_epoch, batch, now);
            if slow.is_some() {
                return slow;
            }
        }
        None
    }

    fn enqueue(
        &mut self,
        services: &Services,
        queue: &AppendQueue,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
    ) {
        let batch = match self.admit(services, &partition, batch) {
            Ok(batch) => batch,
            Err(failure) => return self.refuse(partition.topic_partition(), failure),
        };
        let now = services.clock.stamp();
        let result = queue.push(&partition, leader_epoch, batch, now, self.gathering.clone());
        let place = self.slots.next_place();
        self.slots.push(partition.topic_partition(), BatchSlot::Queued);
        self.queued.push(Queued { place, partition, leader_epoch, result });
    }

    /// Has each slow batch checked, and continues with the rest. Then appends the
    /// batches that need a permit.
    async fn append_slowly(
        mut self,
        services: Arc<Services>,
        mut next: Option<Slow>,
        round: PermittedRound,
    ) -> Started<Response> {
        while let Some(Slow { partition, leader_epoch, check }) = next {
            let validation = &mut self.validation;
            let rights = &self.rights;
            let checked = async {
                let unvalidated = check_slowly(&services, &partition, check).await?;
                validation.admit_slowly(&services.validator, rights, &partition, unvalidated).await
            };
            let refused = match tokio::time::timeout(self.timeout, checked).await {
                Ok(Ok(batch)) => {
                    let now = services.clock.stamp();
                    next = self.append(&services, partition, leader_epoch, batch, now);
                    next = next.or_else(|| self.append_until_slow(&services, None));
                    continue;
                }
                Ok(Err(failure)) => failure,
                Err(_elapsed) => not_checked(&partition, self.timeout),
            };
            self.refuse(partition.topic_partition(), refused);
            next = self.append_until_slow(&services, None);
        }
        if let Some(transaction) = self.transaction.take() {
            let asked = services.clock.now();
            let batches = std::mem::take(&mut self.unpermitted);
            let results =
                append_permitted(&services, &transaction, batches, round, self.timeout).await;
            self.timeout = self.timeout.saturating_sub(services.clock.now().since(asked));
            for Attempted { place, partition, result } in results {
                if let Ok(accepted) = &result {
                    self.meter.wrote(partition.topic_partition().topic, accepted.written_bytes);
                }
                let result = result.and_then(|accepted| self.accept(place, partition, accepted));
                self.slots.settle(place, result);
            }
        }
        self.finish(services)
    }

    /// Appends a batch and notes the result. Returns a batch that has to be compared first, and
    /// keeps a batch that needs a permit.
    fn append(
        &mut self,
        services: &Services,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
        now: TimestampMs,
    ) -> Option<Slow> {
        let topic_partition = partition.topic_partition();
        let place = self.slots.next_place();
        let slot = match self.try_append(services, &partition, leader_epoch, batch, now) {
            Ok(AppendAttempt::Accepted(accepted)) => {
                BatchSlot::Settled(self.accept(place, partition, accepted))
            }
            Ok(AppendAttempt::NeedsComparison(repetition)) => {
                let check = SlowCheck::Compare(repetition);
                return Some(Slow { partition, leader_epoch, check });
            }
            Ok(AppendAttempt::NeedsPermit(batch)) => {
                assert!(self.transaction.is_some(), "only a transaction needs a permit");
                self.unpermitted.push(Unpermitted { place, partition, leader_epoch, batch });
                BatchSlot::Unpermitted
            }
            Err(failure) => BatchSlot::Settled(Err(failure)),
        };
        self.slots.push(topic_partition, slot);
        None
    }

    fn try_append(
        &self,
        services: &Services,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
        now: TimestampMs,
    ) -> Result<AppendAttempt, Failure> {
        let waits = self.waits_for_commit(services, partition, &batch);
        let batch = self.admit(services, partition, batch)?;
        let header = batch.header();
        if header.attributes.is_transactional() && self.is_foreign(services, header.producer) {
            // Users may share a transactional id, and its producer id with it. Only the coordinator
            // knows whether this is that id, so the batch needs a permit even in an open
            // transaction.
            partition.note_failed(batch.bytes());
            return Ok(AppendAttempt::NeedsPermit(Box::new(batch)));
        }
        if !waits {
            check_still_leads(services, partition)?;
        }
        let attempt =
            partition.try_append_in(self.gathering.as_deref(), &batch, leader_epoch, waits, now);
        self.meter.attempted(partition.topic_partition().topic, &attempt);
        let attempt = attempt?;
        if !waits && !may_write_alone(services, partition.topic_partition()) {
            // The disk may have blocked the write for long.
            return Err(PartitionError::MaybeLost { name: partition.to_string() }.into());
        }
        Ok(attempt)
    }

    /// Whether the response waits for the commit of this batch.
    fn waits_for_commit(
        &self,
        services: &Services,
        partition: &Partition,
        batch: &CheckedBatch,
    ) -> bool {
        match self.acks {
            Acks::All => true,
            Acks::None => false,
            Acks::ByDurability if is_synced(partition) => true,
            // Tests expect an acknowledged record in the end offset, as a single Kafka has it.
            // Without syncs, the wait is short.
            _ if services.config.is_temporary && partition.commits_alone() => true,
            // See `Idempotence::Lenient`.
            Acks::Leader | Acks::ByDurability => batch.header().is_idempotent(),
        }
    }

    /// Checks the batch's producer against the request.
    fn admit(
        &self,
        services: &Services,
        partition: &Partition,
        batch: CheckedBatch,
    ) -> Result<CheckedBatch, Failure> {
        let header = batch.header();
        let is_strict = self.idempotence == Idempotence::Strict;
        let mut continues_sequence = !is_strict;
        if header.attributes.is_transactional() {
            // A producer that enlists gets a new epoch for each transaction, so its sequences
            // always begin at 0.
            continues_sequence &= !self.check_transactional(partition, header.producer)?.enlists;
        }
        if is_strict && self.acks != Acks::All && header.is_idempotent() {
            let message = format!(
                "{partition}: an idempotent batch (producer {}) needs acks=all; \
                 use acks=all, or produce without a producer id",
                header.producer
            );
            return Err(Failure::new(ErrorCode::InvalidRequest, message));
        }
        if header.is_idempotent() && services.metadata.is_free(header.producer) {
            return Err(not_given(services, partition, header.producer));
        }
        let is_plain = header.is_idempotent() && !header.attributes.is_transactional();
        if is_plain && self.is_foreign(services, header.producer) {
            return Err(foreign(partition, header.producer));
        }
        Ok(if continues_sequence { batch.continuing() } else { batch })
    }

    /// Whether the id belongs to another user, and ACLs limit the client.
    fn is_foreign(&self, services: &Services, producer: ProducerId) -> bool {
        let user = self.rights.identity().principal.name();
        self.rights.is_restricted() && services.metadata.is_foreign(producer, user)
    }

    /// The transaction of a transactional batch. Without `acks=all`, a change of leader could lose
    /// a batch of a transaction that then commits.
    fn check_transactional(
        &self,
        partition: &Partition,
        producer: ProducerId,
    ) -> Result<&ProduceTransaction, Failure> {
        let needs = match &self.transaction {
            Some(transaction) if self.acks == Acks::All => return Ok(transaction),
            Some(_) => "acks=all",
            None => "the transactional id in its request",
        };
        let message = format!(
            "{partition}: a transactional batch (producer {producer}) needs {needs}; nothing was written"
        );
        Err(Failure::new(ErrorCode::InvalidRequest, message))
    }

    /// The result of a batch that is in the log. Keeps the future of its commit.
    fn accept(
        &mut self,
        place: usize,
        partition: Arc<Partition>,
        accepted: Accepted,
    ) -> Result<AppendedBatch, Failure> {
        let Accepted { base_offset, log_append_time, log_start, commit, .. } = accepted;
        let base_offset = base_offset.ok_or_else(|| forgotten(&partition));
        // A forgotten duplicate waits, too: its error tells the producer that the batch is stored.
        if let Some(commit) = commit {
            assert!(self.acks != Acks::None, "only a request with a response awaits a commit");
            self.waiting.push(Uncommitted { place, partition, commit });
        }
        Ok(AppendedBatch { base_offset: base_offset?, log_append_time, log_start })
    }

    fn refuse(&mut self, topic_partition: TopicPartition, failure: Failure) {
        self.slots.push(topic_partition, BatchSlot::Settled(Err(failure)));
    }

    /// Called when every batch was appended, queued or refused.
    fn finish(mut self, services: Arc<Services>) -> Started<Response> {
        if !self.queued.is_empty() {
            assert_eq!(self.acks, Acks::All, "a queued batch waits for its commit");
            return Started::pending(async move {
                for mut queued in std::mem::take(&mut self.queued) {
                    let accepted = queued.accepted(&services, self.timeout).await;
                    let Queued { place, partition, .. } = queued;
                    let result =
                        accepted.and_then(|accepted| self.accept(place, partition, accepted));
                    self.slots.settle(place, result);
                }
                let response = self.slots.into_response();
                response.note_refusals(&services, &self.meter);
                wait(response, self.waiting, self.timeout).await
            });
        }
        let response = self.slots.into_response();
        response.note_refusals(&services, &self.meter);
        match self.acks {
            Acks::None => Started::NoResponse(response.failure()),
            _ if self.waiting.is_empty() => Started::Ready(Ok(response)),
            _ => Started::pending(wait(response, self.waiting, self.timeout)),
        }
    }
}

fn is_synced(partition: &Partition) -> bool {
    partition.durability() == ReplicaDurability::Synced
}

/// The partition, unless clients must not write to it here.
fn writable_partition(
    services: &Services,
    topic_partition: TopicPartition,
) -> Result<Arc<Partition>, Failure> {
    let partition = services.table.get(topic_partition)?;
    super::refuse_internal(services, &partition, "written to")?;
    refuse_uncertain_leadership(&services.table, topic_partition)?;
    Ok(partition)
}

/// Checks a batch on another thread, unless only its schemas are left to check.
async fn check_slowly(
    services: &Services,
    partition: &Arc<Partition>,
    check: SlowCheck,
) -> Result<BatchWithSchemas, PartitionError> {
    let records = match check {
        SlowCheck::Validate(records) => records,
        SlowCheck::Schemas(unvalidated) => return Ok(*unvalidated),
        SlowCheck::Compare(repetition) => {
            let batch = services.decompressor.compare(partition, *repetition).await?;
            return Ok(BatchWithSchemas::new(batch, None));
        }
    };
    let now = services.clock.wall();
    let schemas = batch_schemas_for(partition);
    if let Some(codec) = partition.codec_for(&records) {
        let (batch, schemas) =
            services.recompression.run(partition, &records, codec, now, schemas).await?;
        return Ok(BatchWithSchemas::new(batch, schemas));
    }
    let (valid, schemas) = services.decompressor.check(partition, &records, now, schemas).await?;
    Ok(BatchWithSchemas::new(CheckedBatch::of(valid, records), schemas))
}
