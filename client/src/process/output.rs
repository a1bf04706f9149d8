//! The records that the handler of a transform publishes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use thalweg_protocol::batch::Headers;
use thalweg_protocol::{PartitionIndex, TimestampMs};

use crate::record::Record;

/// Collects the output of one call of a [transform's](crate::TransactionalProducer::transform)
/// handler. The records join the transaction when the handler succeeds, and are discarded if it
/// fails. So send them before it returns.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TransformOutput(Arc<Mutex<Vec<OutputRecord>>>);

impl TransformOutput {
    /// Adds a copy of the record.
    pub fn send(&self, record: Record<'_>) {
        self.records().push(OutputRecord {
            topic: record.topic.to_owned(),
            partition: record.partition,
            timestamp: record.timestamp,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: record.headers.into_iter().collect(),
        });
    }

    pub(super) fn records(&self) -> MutexGuard<'_, Vec<OutputRecord>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn take(&self) -> Vec<OutputRecord> {
        std::mem::take(&mut self.records())
    }
}

/// A [`Record`] that owns its data.
#[derive(Debug)]
pub(super) struct OutputRecord {
    topic: String,
    partition: Option<PartitionIndex>,
    timestamp: Option<TimestampMs>,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Headers,
}

impl OutputRecord {
    pub(super) fn borrowed(&self) -> Record<'_> {
        Record {
            topic: &self.topic,
            partition: self.partition,
            timestamp: self.timestamp,
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: self.headers.iter().collect(),
        }
    }
}
