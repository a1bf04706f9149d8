//! Appends record batches, and waits until they are as durable as the producer demands.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::batch::Scratch;
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, ProducerId, TimestampMs, TopicPartition};
use thalweg_storage::{CheckedBatch, Repetition};

use super::superseded::{may_have_other_leader, refuse_doubted};
use super::{Call, Checked, Context, Failure, Guard, Operation, Services, Started, Verdict, Wait};
use crate::partition::{Accepted, AppendAttempt, Commit, Outcome, Partition, PartitionError};

/// More producer ids than other brokers reserve within a second.
const IDS_AHEAD_MAX: i64 = 1_000_000;

/// When a producer gets its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Acks {
    /// Never.
    None,
    /// When the leader has written the records.
    Leader,
    /// When the records are committed.
    All,
}

/// The rules for idempotent producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Idempotence {
    /// They need `acks=all`. After the broker has discarded their state, they request a new id.
    Strict,
    /// Any `acks` means `all`. After the broker has discarded their state, they continue their sequences.
    Lenient,
}

/// The transaction to which the transactional batches of a request belong.
#[derive(Debug)]
pub(crate) struct Transaction {
    /// The transactional id.
    pub(crate) id: String,
    /// Whether the request itself adds its partitions to the transaction. Otherwise the producer has done so before.
    pub(crate) enlists: bool,
}

/// Batches to append, one for each partition.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) acks: Acks,
    pub(crate) idempotence: Idempotence,
    pub(crate) transaction: Option<Transaction>,
    pub(crate) items: Vec<Item>,
}

#[derive(Debug)]
pub(crate) struct Item {
    pub(crate) partition: TopicPartition,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) records: Bytes,
}

/// The result of each batch, in the order of the request.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) items: Vec<(TopicPartition, Result<Accepted, Failure>)>,
}

impl Response {
    /// The first failure. Only closing the connection can report it for a request without a response.
    fn failure(self) -> Result<(), Failure> {
        self.items.into_iter().try_for_each(|(_, outcome)| outcome.map(drop))
    }
}

/// A batch that is not committed yet, and its place in the response.
struct Uncommitted {
    place: usize,
    partition: Arc<Partition>,
    commit: Commit,
}

thread_local! {
    /// A buffer for decompressing batches, one for each worker thread.
    static SCRATCH: RefCell<Scratch> = RefCell::new(Scratch::default());
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
        Ok(guard.partitions(
            Operation::Write,
            &mut self.items,
            |item| item.partition,
            |it| &mut it.items,
        ))
    }

    /// Appends all batches, then waits for their commit if the producer demands that.
    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Response> {
        let mut appending = Appending::new(self, context.timeout);
        match appending.go_on(&services) {
            None => appending.finish(),
            Some(slow) => Started::Blocking(Box::pin(appending.append_slow(services, slow))),
        }
    }
}

/// The state of a request while its batches are appended.
struct Appending {
    acks: Acks,
    idempotence: Idempotence,
    timeout: Duration,
    /// The batches that are not appended yet.
    left: std::vec::IntoIter<Item>,
    items: Vec<(TopicPartition, Result<Accepted, Failure>)>,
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
    /// It may be a duplicate of a stored one.
    Compare(Box<Repetition>),
}

/// The reason why a batch was not appended.
enum NotAppended {
    Refused(Failure),
    /// It has to be compared with a stored one first.
    Repeated(Box<Repetition>),
}

impl From<Failure> for NotAppended {
    fn from(failure: Failure) -> Self {
        Self::Refused(failure)
    }
}

impl From<PartitionError> for NotAppended {
    fn from(error: PartitionError) -> Self {
        Self::Refused(error.into())
    }
}

impl Appending {
    fn new(request: Request, timeout: Duration) -> Self {
        let Request { acks, idempotence, items, .. } = request;
        Self {
            acks,
            idempotence,
            timeout,
            items: Vec::with_capacity(items.len()),
            left: items.into_iter(),
            waiting: Vec::new(),
        }
    }

    /// Appends batches up to the next slow one, which it returns, or to the last.
    fn go_on(&mut self, services: &Services) -> Option<Slow> {
        while let Some(item) = self.left.next() {
            let now = services.clock.wall();
            let checked: Result<_, Failure> = SCRATCH.with_borrow_mut(|scratch| {
                let partition = services.table.get(item.partition)?;
                super::refuse_internal(&partition, "written to")?;
                refuse_doubted(&services.table, item.partition)?;
                let header = partition.check_briefly(&item.records, now, scratch)?;
                Ok((partition, header))
            });
            let (partition, header) = match checked {
                Ok(checked) => checked,
                Err(failure) => {
                    self.note(item.partition, Err(failure));
                    continue;
                }
            };
            let Item { leader_epoch, records, .. } = item;
            let Some(header) = header else {
                return Some(Slow { partition, leader_epoch, check: SlowCheck::Validate(records) });
            };
            let batch = CheckedBatch::new(header, records);
            let slow = self.append(services, partition, leader_epoch, batch, now);
            if slow.is_some() {
                return slow;
            }
        }
        None
    }

    /// Has a slow batch checked on another thread, appends it, and continues with the rest.
    async fn append_slow(mut self, services: Arc<Services>, first: Slow) -> Started<Response> {
        let mut next = Some(first);
        while let Some(Slow { partition, leader_epoch, check }) = next {
            let checked = check_slowly(&services, &partition, check);
            let refused = match tokio::time::timeout(self.timeout, checked).await {
                Ok(Ok(batch)) => {
                    let now = services.clock.wall();
                    next = self.append(&services, partition, leader_epoch, batch, now);
                    next = next.or_else(|| self.go_on(&services));
                    continue;
                }
                Ok(Err(error)) => error.into(),
                Err(_elapsed) => not_checked(&partition, self.timeout),
            };
            self.note(partition.at(), Err(refused));
            next = self.go_on(&services);
        }
        self.finish()
    }

    /// Appends a batch and notes the result, unless the batch has to be compared first.
    fn append(
        &mut self,
        services: &Services,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
        now: TimestampMs,
    ) -> Option<Slow> {
        let (at, appended) =
            (partition.at(), self.try_append(services, &partition, leader_epoch, batch, now));
        let outcome = match appended {
            Ok(accepted) => Ok((partition, accepted)),
            Err(NotAppended::Refused(failure)) => Err(failure),
            Err(NotAppended::Repeated(repetition)) => {
                let check = SlowCheck::Compare(repetition);
                return Some(Slow { partition, leader_epoch, check });
            }
        };
        self.note(at, outcome);
        None
    }

    fn try_append(
        &self,
        services: &Services,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
        now: TimestampMs,
    ) -> Result<Accepted, NotAppended> {
        let header = batch.header();
        let waits = match self.acks {
            Acks::All => true,
            Acks::Leader => header.is_idempotent(),
            Acks::None => false,
        };
        let is_strict = self.idempotence == Idempotence::Strict;
        if is_strict && self.acks != Acks::All && header.is_idempotent() {
            let message = format!(
                "{partition}: an idempotent batch (producer {}) needs acks=all; \
                 use acks=all, or produce without a producer id",
                header.producer
            );
            return Err(Failure::new(ErrorCode::InvalidRequest, message).into());
        }
        if header.is_idempotent() && services.metadata.is_free(header.producer) {
            return Err(not_given(services, partition, header.producer).into());
        }
        let batch = if is_strict { batch } else { batch.continuing() };
        if !waits {
            check_still_leads(services, partition)?;
        }
        let accepted = match partition.try_append(&batch, leader_epoch, waits, now)? {
            AppendAttempt::Accepted(accepted) => accepted,
            AppendAttempt::NeedsComparison(repetition) => {
                return Err(NotAppended::Repeated(repetition));
            }
            AppendAttempt::NeedsPermit(_) => {
                let message = format!("{partition}: transactional batches are not supported");
                return Err(Failure::new(ErrorCode::InvalidRequest, message).into());
            }
        };
        if !waits && may_have_other_leader(services, partition.at()) {
            // The disk may have blocked the write for long.
            return Err(PartitionError::MaybeLost { name: partition.to_string() }.into());
        }
        Ok(accepted)
    }

    fn note(&mut self, at: TopicPartition, outcome: Result<(Arc<Partition>, Accepted), Failure>) {
        let outcome = outcome.and_then(|(partition, mut accepted)| {
            let forgotten = (accepted.base_offset == Offset::NONE).then(|| forgotten(&partition));
            if let Some(commit) = accepted.commit.take() {
                self.waiting.push(Uncommitted { place: self.items.len(), partition, commit });
            }
            if let Some(forgotten) = forgotten {
                return Err(forgotten);
            }
            Ok(accepted)
        });
        self.items.push((at, outcome));
    }

    /// Called when every batch was appended or refused.
    fn finish(self) -> Started<Response> {
        let response = Response { items: self.items };
        match self.acks {
            Acks::None => Started::NoResponse(response.failure()),
            _ if self.waiting.is_empty() => Started::Ready(Ok(response)),
            _ => Started::pending(wait(response, self.waiting, self.timeout)),
        }
    }
}

/// Checks a batch on another thread.
async fn check_slowly(
    services: &Services,
    partition: &Arc<Partition>,
    check: SlowCheck,
) -> Result<CheckedBatch, PartitionError> {
    let records = match check {
        SlowCheck::Validate(records) => records,
        SlowCheck::Compare(repetition) => {
            return services.decompressor.compare(partition, *repetition).await;
        }
    };
    let now = services.clock.wall();
    if let Some(codec) = partition.codec_for(&records) {
        return services.recompression.run(partition, &records, codec, now).await;
    }
    let header = services.decompressor.check(partition, &records, now).await?;
    Ok(CheckedBatch::new(header, records))
}

/// Refuses a batch that no other replica has to confirm, if another broker may lead by now.
fn check_still_leads(services: &Services, partition: &Partition) -> Result<(), Failure> {
    if !may_have_other_leader(services, partition.at()) {
        return Ok(());
    }
    let message = format!(
        "{partition}: another broker may lead by now, because this one has no recent metadata: \
         is the controller reachable, and does the disk with the metadata accept writes?"
    );
    Err(Failure::new(ErrorCode::LeaderNotAvailable, message))
}

/// The error for an id that the cluster has not assigned. If a producer could choose its own id, the producer that is
/// assigned the same one later would lose its first batches as duplicates.
fn not_given(services: &Services, partition: &Partition, producer: ProducerId) -> Failure {
    let image = services.metadata.image();
    let ahead = producer.get().saturating_sub(image.producer_next().get());
    // Even a current image may be a second old. Kafka's producers end at the final error.
    let may_be_new = image.brokers().len() > 1 && (0..IDS_AHEAD_MAX).contains(&ahead);
    if services.lease.is_current() && !may_be_new {
        let message = format!(
            "{partition}: producer {producer}: this id was never assigned in this cluster; request one with InitProducer"
        );
        return Failure::new(ErrorCode::UnknownProducer, message);
    }
    let message = format!(
        "{partition}: this broker does not know yet whether producer {producer} was given its id; try again"
    );
    Failure::new(ErrorCode::LeaderNotAvailable, message)
}

/// The error for a slow batch that was not checked in time.
fn not_checked(partition: &Partition, timeout: Duration) -> Failure {
    let message = format!(
        "{partition}: a compressed batch was not checked within {} ms; nothing was written",
        timeout.as_millis()
    );
    Failure::new(ErrorCode::TimedOut, message)
}

/// The error for a duplicate whose original is committed, but so old that its offset is not remembered.
fn forgotten(partition: &Partition) -> Failure {
    Failure::new(
        ErrorCode::DuplicateSequence,
        format!(
            "{partition}: stored already, before the last five batches of this producer; its offset is forgotten"
        ),
    )
}

/// Waits until all batches are committed, or until the deadline that they share.
async fn wait(
    mut response: Response,
    waiting: Vec<Uncommitted>,
    timeout: Duration,
) -> Result<Response, Failure> {
    let deadline = tokio::time::sleep(timeout);
    tokio::pin!(deadline);
    for Uncommitted { place, partition, commit } in waiting {
        let outcome = tokio::select! {
            biased;
            outcome = commit => outcome.unwrap_or(Outcome::Unknown),
            () = &mut deadline => {
                let reason = format!("not committed within {} ms", timeout.as_millis());
                fail(&mut response, place, &partition, ErrorCode::OutcomeUnknown, &reason);
                continue;
            }
        };
        if let Some((code, reason)) = outcome.failure() {
            fail(&mut response, place, &partition, code, reason);
        }
    }
    Ok(response)
}

fn fail(
    response: &mut Response,
    place: usize,
    partition: &Partition,
    code: ErrorCode,
    reason: &str,
) {
    if let Some((_, outcome)) = response.items.get_mut(place) {
        let message = format!("{partition}: written, but {reason}; send the same sequence again");
        *outcome = Err(Failure::new(code, message));
    }
}
