//! The reaction to the failure of a handler, and dead letters.

use std::error::Error;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::OnceCell;

use super::calls::{HandlerPanic, HandlerResult};
use super::error::{HandlerError, ProcessError};
use crate::client::Client;
use crate::consumer::{ConsumedRecord, GroupPartition};
use crate::record::Record;

/// The bytes of an error's text that a dead letter keeps.
const MESSAGE_BYTES_MAX: usize = 1_024;

/// The most that a producer admits, so that only its topic limits the size of a dead letter.
const LETTER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The reaction to a handler that has returned an error or has panicked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnFailure {
    /// End the run in order, with [`ProcessError::Handler`]. The next run begins with this record.
    /// The default for consumers and transforms.
    Stop,
    /// Call the handler again, after a pause that doubles from 0.1 to 10 s. Later records of the
    /// same [`Order`](crate::Order) wait.
    ///
    /// The default for workers, which release the job: the queue's back-off and attempts apply.
    Retry,
    /// Copy the record to this topic, which must exist, and go on once the copy is stored. The
    /// headers `__dlq.errors.topic`, `.partition`, `.offset`, `.delivery.count` and `.message` say
    /// where it came from and why, as in a queue's dead letters.
    SendTo(String),
    /// Make the job a dead letter of its queue at once. Without a queue it means [`Self::Stop`].
    Reject,
}

impl OnFailure {
    /// [`Self::SendTo`] this topic.
    pub fn send_to(topic: impl Into<String>) -> Self {
        Self::SendTo(topic.into())
    }
}

/// A failed call of a handler, for [`Process::on_failure_with`](crate::Process::on_failure_with).
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct HandlerFailure<'a> {
    /// The record.
    pub record: &'a ConsumedRecord,
    /// The number of this attempt, from 1. Only a queue counts across restarts.
    pub attempt: u32,
    /// The handler's error; `is` and `downcast_ref` tell its type.
    pub error: &'a (dyn Error + Send + Sync + 'static),
    /// Whether the handler has panicked.
    pub is_panic: bool,
}

pub(super) struct FailurePolicy<'a> {
    pub(super) retries: u32,
    pub(super) choose: Box<dyn FnMut(&HandlerFailure<'_>) -> OnFailure + Send + 'a>,
}

impl FailurePolicy<'_> {
    /// Chooses the reaction, and logs it.
    pub(super) fn judge(&mut self, failed: &FailedAttempt<'_>) -> OnFailure {
        let FailedAttempt { record, attempt, .. } = *failed;
        let error = &*failed.error;
        let is_panic = error.is::<HandlerPanic>();
        let reaction = if attempt <= self.retries {
            OnFailure::Retry
        } else {
            (self.choose)(&HandlerFailure { record, attempt, error, is_panic })
        };
        let partition = partition_of(record);
        let offset = record.offset;
        tracing::warn!(%partition, %offset, attempt, %error, ?reaction, "a handler has failed");
        reaction
    }
}

pub(super) struct FailedAttempt<'a> {
    pub(super) record: &'a ConsumedRecord,
    pub(super) attempt: u32,
    pub(super) error: HandlerError,
}

impl FailedAttempt<'_> {
    pub(super) fn into_error(self) -> ProcessError {
        let Self { record, attempt, error: source } = self;
        let partition = partition_of(record);
        ProcessError::Handler { partition, offset: record.offset, attempt, source }
    }

    /// The record with the headers that describe this failure.
    pub(super) fn dead_letter(&self) -> ConsumedRecord {
        let record = self.record;
        let mut message = self.error.to_string();
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        let notes = [
            ("__dlq.errors.topic", record.topic.to_string()),
            ("__dlq.errors.partition", record.partition.to_string()),
            ("__dlq.errors.offset", record.offset.to_string()),
            ("__dlq.errors.delivery.count", self.attempt.to_string()),
            ("__dlq.errors.message", message),
        ];
        notes
            .into_iter()
            .fold(record.clone(), |letter, (name, text)| letter.with_header(name, text))
    }
}

/// The error of a run that could not send the dead letter of `record`.
pub(super) fn unsent_letter(record: &ConsumedRecord, source: HandlerError) -> ProcessError {
    ProcessError::DeadLetter { partition: partition_of(record), offset: record.offset, source }
}

fn partition_of(record: &ConsumedRecord) -> GroupPartition {
    GroupPartition { topic: record.topic.clone(), partition: record.partition }
}

/// Sends a dead letter to a topic.
pub(super) type SendLetter =
    Box<dyn Fn(String, ConsumedRecord) -> BoxFuture<'static, HandlerResult> + Send>;

/// Sends dead letters with a producer that starts at the first of them.
pub(super) fn letter_producer(client: Client) -> SendLetter {
    let producer = Arc::new(OnceCell::new());
    Box::new(move |topic, letter| {
        let client = client.clone();
        let producer = Arc::clone(&producer);
        Box::pin(async move {
            let start = || client.producer().record_bytes_max(LETTER_BYTES_MAX).build();
            let producer = producer.get_or_try_init(start).await?;
            producer.send(Record::copy_of(&letter).to(&topic)).await?.await?;
            Ok(())
        })
    })
}
