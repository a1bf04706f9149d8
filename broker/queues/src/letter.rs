//! Dead letters, and the batches that the leader of the dead-letter topic makes of them.

use std::borrow::Cow;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchBuilder, Compression, Record};
use thalweg_protocol::native::Wire;
use thalweg_protocol::{Offset, PartitionIndex, TimestampMs, encode_struct};

/// The note in a letter that lacks the value of its record, although the queue copies records.
pub(crate) const TOO_LARGE: &str = " (the record is too large to copy)";
pub(crate) const REMOVED: &str = " (the record is no longer in its topic)";

/// The letters of one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letters {
    pub group: String,
    /// The topic of the records.
    pub topic: String,
    pub partition: PartitionIndex,
    pub letters: Vec<Letter>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    pub offset: Offset,
    pub attempts: u16,
    pub message: String,
    /// An uncompressed batch with only the record, if the letter copies it.
    pub record: Option<Bytes>,
}

encode_struct! {
    Wire:
    Letters { group: String, topic: String, partition: PartitionIndex, letters: Vec<Letter> }
    Letter { offset: Offset, attempts: u16, message: String, record: Option<Bytes> }
}

impl Letters {
    /// One batch for each letter. A letter that would exceed `bytes_max` loses its value, and then all of its record.
    pub fn batches(&self, now: TimestampMs, bytes_max: usize) -> impl Iterator<Item = Bytes> {
        self.letters.iter().map(move |letter| {
            let record = letter.record.as_ref().and_then(only_record);
            let whole = self.batch(letter, record.as_ref(), "", now);
            let Some(record) = record.filter(|_| whole.len() > bytes_max) else { return whole };
            let keyed = self.batch(letter, Some(&Record { value: None, ..record }), TOO_LARGE, now);
            if keyed.len() <= bytes_max { keyed } else { self.batch(letter, None, TOO_LARGE, now) }
        })
    }

    fn batch(
        &self,
        letter: &Letter,
        record: Option<&Record>,
        note: &str,
        now: TimestampMs,
    ) -> Bytes {
        let own = [
            ("__dlq.errors.topic", self.topic.clone()),
            ("__dlq.errors.partition", self.partition.to_string()),
            ("__dlq.errors.offset", letter.offset.to_string()),
            ("__dlq.errors.group", self.group.clone()),
            ("__dlq.errors.delivery.count", letter.attempts.to_string()),
            ("__dlq.errors.message", format!("{}{note}", letter.message)),
        ];
        let copied = record.iter().flat_map(|it| &it.headers).map(|it| (it.key_text(), it.value));
        let own = own.iter().map(|(key, value)| (Cow::Borrowed(*key), Some(value.as_bytes())));
        let headers: Vec<_> = copied.chain(own).collect();
        let (key, value) =
            record.map_or((None, None), |it| (it.key.as_deref(), it.value.as_deref()));
        let mut builder = BatchBuilder::new(Compression::None, 0);
        builder.try_append_with(now, key, value, &headers);
        builder.build_unsequenced()
    }
}

fn only_record(batch: &Bytes) -> Option<Record> {
    Batch::decode(batch).ok()?.records().ok()?.into_iter().next()?.ok()
}
