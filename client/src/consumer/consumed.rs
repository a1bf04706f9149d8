//! Records and batches as a consumer returns them.

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, HeaderRef, Headers, RecordIter, RecordRef, Records, Scratch};
use thalweg_protocol::{
    LeaderEpoch, Offset, PartitionIndex, TimeRange, TimestampMs, TopicName, TopicNameError,
};

use crate::error::{ConfigError, ConsumeError};

/// A record that was read. Key, value and headers share the memory of the whole fetch: copy what is
/// kept for long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The record's offset.
    pub offset: Offset,
    /// The epoch of the leader that wrote the record.
    pub leader_epoch: LeaderEpoch,
    /// The producer's time, or the broker's if the topic is configured for `LogAppendTime`.
    pub timestamp: TimestampMs,
    /// The key, if any.
    pub key: Option<Bytes>,
    /// The value; `None` deletes the key in a compacted topic.
    pub value: Option<Bytes>,
    /// The headers in order, including duplicates.
    pub headers: Headers,
}

impl ConsumedRecord {
    /// An empty record at offset 0 of partition 0, for the unit test of a handler.
    ///
    /// ```
    /// use thalweg_client::ConsumedRecord;
    ///
    /// let order = ConsumedRecord::new("orders")?.with_key("ann").with_header("tenant", "7");
    /// assert_eq!(order.headers.last("tenant"), Some(Some(&b"7"[..])));
    /// # Ok::<(), thalweg_client::TopicNameError>(())
    /// ```
    pub fn new(topic: &str) -> Result<Self, TopicNameError> {
        Ok(Self {
            topic: TopicName::new(topic)?,
            partition: PartitionIndex::new(0),
            offset: Offset::ZERO,
            leader_epoch: LeaderEpoch::FIRST,
            timestamp: TimestampMs::new(0),
            key: None,
            value: None,
            headers: Headers::default(),
        })
    }

    /// The record with this key.
    #[must_use]
    pub fn with_key(self, key: impl AsRef<[u8]>) -> Self {
        Self { key: Some(Bytes::copy_from_slice(key.as_ref())), ..self }
    }

    /// The record with this value.
    #[must_use]
    pub fn with_value(self, value: impl AsRef<[u8]>) -> Self {
        Self { value: Some(Bytes::copy_from_slice(value.as_ref())), ..self }
    }

    /// The record with one more header.
    #[must_use]
    pub fn with_header(self, name: &str, value: impl AsRef<[u8]>) -> Self {
        let added = HeaderRef { key: name.as_bytes(), value: Some(value.as_ref()) };
        let headers = self.headers.iter().chain([added]).collect();
        Self { headers, ..self }
    }

    pub(crate) fn borrowed(&self) -> RecordRef<'_> {
        RecordRef {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: self.headers.borrow(),
        }
    }

    /// Gives the record its own memory, so that it does not keep its whole fetch alive.
    pub(crate) fn detach(&mut self) {
        let copy = self.borrowed().to_record();
        self.key = copy.key;
        self.value = copy.value;
        self.headers = copy.headers;
    }
}

/// A batch that was read, its checksum verified: the fastest way to read many records.
#[derive(Clone, Debug)]
pub struct ConsumedBatch {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    pub(crate) batch: Batch,
    /// Records below this offset were returned before or were not requested.
    pub(crate) from: Offset,
    /// Records from this offset on are beyond the requested end.
    pub(crate) below: Offset,
    /// Records of other times were not requested.
    pub(crate) times: TimeRange,
    pub(crate) uncompressed_bytes_max: usize,
}

impl ConsumedBatch {
    /// The epoch of the leader that wrote the batch.
    pub const fn leader_epoch(&self) -> LeaderEpoch {
        self.batch.header.leader_epoch
    }

    /// The size of the batch as stored, in bytes.
    pub const fn stored_bytes(&self) -> usize {
        self.batch.bytes().len()
    }

    /// Returns the batch's records; decompresses them if necessary.
    pub fn records(&self) -> Result<BatchRecords, ConsumeError> {
        if let Ok(codec) = self.batch.header.attributes.compression() {
            ConfigError::check_codec(codec)?;
        }
        let mut scratch = Scratch::new();
        let records = self
            .batch
            .records_within(self.uncompressed_bytes_max, &mut scratch)
            .map_err(|error| self.corrupt(&error.to_string()))?;
        Ok(BatchRecords { batch: self.clone(), records })
    }

    fn corrupt(&self, message: &str) -> ConsumeError {
        ConsumeError::Corrupt {
            topic: self.topic.to_string(),
            partition: self.partition,
            offset: self.batch.header.base_offset,
            next_good: self.batch.header.next_offset(),
            message: message.to_owned(),
        }
    }
}

/// The records of one [`ConsumedBatch`].
#[derive(Clone, Debug)]
pub struct BatchRecords {
    batch: ConsumedBatch,
    records: Records,
}

impl BatchRecords {
    /// Iterates over the records in order. They are borrowed: nothing is copied or allocated.
    pub fn iter(&self) -> BatchRecordIter<'_> {
        BatchRecordIter { batch: &self.batch, records: self.records.iter() }
    }
}

impl<'a> IntoIterator for &'a BatchRecords {
    type Item = Result<RecordRef<'a>, ConsumeError>;
    type IntoIter = BatchRecordIter<'a>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// An iterator over the records of a batch. Ends after the first error.
#[derive(Clone, Debug)]
pub struct BatchRecordIter<'a> {
    batch: &'a ConsumedBatch,
    records: RecordIter<'a>,
}

impl<'a> Iterator for BatchRecordIter<'a> {
    type Item = Result<RecordRef<'a>, ConsumeError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.records.next()? {
                Ok(record) if record.offset < self.batch.from => {}
                Ok(record) if record.offset >= self.batch.below => return None,
                Ok(record) if !self.batch.times.contains(record.timestamp) => {}
                Ok(record) => return Some(Ok(record)),
                Err(error) => return Some(Err(self.batch.corrupt(&error.to_string()))),
            }
        }
    }
}

/// The lag of a consumer in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lag {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset of the next record to return.
    pub position: Offset,
    /// The high watermark, at most a few seconds old while the leader responds: consumers can read
    /// the records below. `None` before the first fetch.
    pub high_watermark: Option<Offset>,
    /// The number of offsets up to the high watermark, from the position or from the first record
    /// in progress; `None` before the first fetch.
    pub records: Option<i64>,
}
