//! The typed form of [`Process::run`].

use std::time::Duration;

use super::error::TopicError;
use super::topic::TypedTopic;
use crate::consumer::{ConsumedRecord, Consumer};
use crate::process::{HandlerError, Process, ProcessError};
use crate::queue::Worker;

/// The pause before a record is decoded again, while the registry is unavailable.
const REGISTRY_PAUSE: Duration = Duration::from_secs(2);

/// The argument that a handler takes for a value of the type `T`: either `T`, for which a tombstone
/// is a failure, or `Option<T>`, for which it is `None`.
pub trait FromValue<T>: Sized {
    /// `None` if this type cannot stand for a tombstone.
    fn from_value(value: Option<T>) -> Option<Self>;
}

impl<T> FromValue<T> for T {
    fn from_value(value: Option<T>) -> Option<Self> {
        value
    }
}

impl<T> FromValue<T> for Option<T> {
    fn from_value(value: Option<T>) -> Option<Self> {
        Some(value)
    }
}

impl Process<'_, Consumer> {
    /// Like [`Self::run`], but the handler also gets the record's value, [as `T` or as
    /// `Option<T>`](FromValue).
    ///
    /// A value that cannot be decoded is a failure of its record, with a [`TopicError`]. An
    /// unavailable registry is no failure: the record waits, and a warning is logged.
    ///
    /// A record of another topic fails, too, unless [`TypedTopic::also_in`] names that topic.
    pub async fn run_typed<T, V: FromValue<T>, F: Future<Output = Result<(), HandlerError>>>(
        self,
        topic: &TypedTopic<T>,
        handler: impl Fn(V, ConsumedRecord) -> F,
    ) -> Result<(), ProcessError> {
        self.run(|record| handle(topic, &handler, record)).await
    }
}

impl Process<'_, Worker> {
    /// Like [`Self::run`], but the handler also gets the job's value, as a consumer's does.
    pub async fn run_typed<T, V: FromValue<T>, F: Future<Output = Result<(), HandlerError>>>(
        self,
        topic: &TypedTopic<T>,
        handler: impl Fn(V, ConsumedRecord) -> F,
    ) -> Result<(), ProcessError> {
        self.run(|record| handle(topic, &handler, record)).await
    }
}

/// Waits for the registry here, because a failure could send a sound record to another topic.
async fn handle<T, V: FromValue<T>, F: Future<Output = Result<(), HandlerError>>>(
    topic: &TypedTopic<T>,
    handler: &impl Fn(V, ConsumedRecord) -> F,
    record: ConsumedRecord,
) -> Result<(), HandlerError> {
    if !topic.covers(record.topic.as_str()) {
        let name = topic.name();
        let cause = format!("the handler takes the type of topic {name}; see `also_in`");
        return Err(TopicError::decode(&record, cause).into());
    }
    let value = loop {
        match topic.decode(&record).await {
            Err(error) if error.is_temporary() => tracing::warn!(%error, "a record waits"),
            decoded => break decoded?,
        }
        tokio::time::sleep(REGISTRY_PAUSE).await;
    };
    let value = V::from_value(value).ok_or_else(|| TopicError::Tombstone {
        topic: record.topic.to_string(),
        partition: record.partition,
        offset: record.offset,
    })?;
    handler(value, record).await
}
