//! A record to publish.

use thalweg_protocol::batch::HeaderRef;
use thalweg_protocol::{PartitionIndex, TimestampMs};

/// A record to publish. It borrows its data: [`Producer::send`](crate::Producer::send) copies it
/// directly into the partition's open batch, without an allocation except for the list of headers,
/// if any.
///
/// ```
/// use thalweg_client::Record;
///
/// let record = Record::to("events").key("net-7").value(b"{}").header("trace", b"4711");
/// ```
#[derive(Clone, Debug)]
#[must_use = "`Producer::send` sends the record"]
pub struct Record<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partition: Option<PartitionIndex>,
    pub(crate) timestamp: Option<TimestampMs>,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: Vec<HeaderRef<'a>>,
}

#[expect(clippy::inline_always, reason = "each call would copy the whole record")]
impl<'a> Record<'a> {
    /// An empty record for `topic`, without key, value and headers. In a compacted topic, a record
    /// without a value deletes its key. The timestamp defaults to the time of sending.
    #[inline(always)]
    pub fn to(topic: &'a (impl AsRef<str> + ?Sized)) -> Self {
        Self {
            topic: topic.as_ref(),
            partition: None,
            timestamp: None,
            key: None,
            value: None,
            headers: Vec::new(),
        }
    }

    /// Sets the key. Records with the same key go to the same partition (murmur2, as in Kafka's
    /// Java client).
    #[inline(always)]
    pub fn key(mut self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        self.key = Some(key.as_ref());
        self
    }

    /// Sets the value.
    #[inline(always)]
    pub fn value(mut self, value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        self.value = Some(value.as_ref());
        self
    }

    /// Adds a header. Order and duplicates are preserved.
    pub fn header(mut self, name: &'a str, value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        self.headers.push(HeaderRef { key: name.as_bytes(), value: Some(value.as_ref()) });
        self
    }

    /// Adds a header without a value.
    pub fn header_null(mut self, name: &'a str) -> Self {
        self.headers.push(HeaderRef { key: name.as_bytes(), value: None });
        self
    }

    /// Sets the time of the event: a `SystemTime`, or milliseconds since 1970 (UTC).
    #[inline(always)]
    pub fn timestamp(mut self, timestamp: impl Into<TimestampMs>) -> Self {
        self.timestamp = Some(timestamp.into());
        self
    }

    /// Sets the partition, regardless of the key.
    #[inline(always)]
    pub fn partition(mut self, partition: impl Into<Partition>) -> Self {
        self.partition = Some(partition.into().0);
        self
    }
}

/// A partition's number, given as a literal or as [`PartitionIndex`].
#[derive(Clone, Copy, Debug)]
pub struct Partition(pub(crate) PartitionIndex);

impl From<i32> for Partition {
    #[inline]
    fn from(number: i32) -> Self {
        Self(PartitionIndex::new(number))
    }
}

impl From<PartitionIndex> for Partition {
    #[inline]
    fn from(partition: PartitionIndex) -> Self {
        Self(partition)
    }
}
