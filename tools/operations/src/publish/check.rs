//! Finds the records that a topic would refuse, before any record is sent.
//!
//! A `Draft` is one parsed record, and the `LineFormat` has the options that apply to all records.

use thalweg_client::{Client, DescribedTopic, ErrorCode, TopicId};
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_protocol::codec::varint;

use super::draft::Draft;
use super::plain::PlainParts;
use super::shape::{Format, LineFormat};
use crate::remedy::PUBLISH_ANYWAY;
use crate::topics::{Demands, TopicLookup};
use crate::{Failure, FailureKind, values};

/// The bytes that a producer reserves in a batch for the lengths and deltas of a record, and of
/// each header.
const RECORD_OVERHEAD_BYTES: usize = 64;
const HEADER_OVERHEAD_BYTES: usize = 20;

/// The upper bound of a producer's options.
const PRODUCER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The value of a producer's `record_bytes_max` that admits every record that the topic takes. The
/// topic's limit applies after compression, and to the exact size, which the producer
/// overestimates.
pub fn record_bytes_max(topic: &DescribedTopic, is_compressed: bool) -> usize {
    const MARGIN_BYTES: usize = RECORD_OVERHEAD_BYTES + 200 * HEADER_OVERHEAD_BYTES;
    let limit = if is_compressed { usize::MAX } else { batch_bytes_max(topic) };
    limit.saturating_add(MARGIN_BYTES).min(PRODUCER_BYTES_MAX)
}

fn setting<'a>(topic: &'a DescribedTopic, key: &str) -> &'a str {
    topic.configs.iter().find(|it| it.key == key).map_or("", |it| it.value.as_str())
}

fn batch_bytes_max(topic: &DescribedTopic) -> usize {
    setting(topic, "max.message.bytes").parse().unwrap_or(usize::MAX)
}

/// The properties of a topic that decide whether it takes a record.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a topic")]
pub struct TopicRules {
    pub(super) id: TopicId,
    pub(super) partitions: usize,
    pub(super) is_replicated: bool,
    batch_bytes_max: usize,
    /// Whether the topic's validation stores invalid records.
    pub(super) counts_invalid: bool,
    /// False also if the user may not describe the settings.
    pub(super) is_compacted: bool,
    /// Whether the topic is compacted, and not known to be empty.
    pub(super) may_have_keys: bool,
    refused_parts: PlainParts,
}

impl TopicRules {
    /// The size of a record that will be compressed is left to the broker.
    pub fn new(topic: &DescribedTopic, is_compressed: bool) -> Self {
        let is_compacted = setting(topic, "cleanup.policy").contains("compact");
        let is_empty =
            topic.partitions.iter().all(|log| log.error.is_none() && log.log_end <= log.log_start);
        Self {
            id: topic.id,
            partitions: topic.partitions.len(),
            counts_invalid: Demands::of(topic).is_some_and(|demands| !demands.rejects),
            is_replicated: topic.partitions.iter().any(|it| it.replicas.len() > 1),
            batch_bytes_max: if is_compressed { usize::MAX } else { batch_bytes_max(topic) },
            is_compacted,
            may_have_keys: is_compacted && !is_empty,
            refused_parts: PlainParts::refused_by(topic),
        }
    }

    /// Whether a tombstone goes to all partitions that have its key. A partition that the user
    /// names or keeps is the only one: that is the way to delete an outdated copy of a key.
    pub(super) const fn routes_tombstones(&self, shape: &LineFormat) -> bool {
        let is_chosen = shape.partition.is_some() || shape.keeps_partitions;
        self.partitions > 1 && !is_chosen
    }

    /// Whether the topic's validation refuses a record whose `parts` name no schema.
    pub const fn refuses(&self, parts: PlainParts) -> bool {
        self.refused_parts.overlaps(parts)
    }

    /// Judges copies of values. Fails if the topic may have newer records of the same keys.
    pub(super) fn check_override(&self, shape: &LineFormat) -> Result<(), Failure> {
        if !self.may_have_keys || shape.is_confirmed {
            return Ok(());
        }
        let cause = format!(
            "topic {} is compacted, so these copies would override any newer values and \
             tombstones of their keys",
            shape.topic
        );
        Err(Failure::new(FailureKind::Conflict, cause)
            .with_hint("restore records to an empty topic")
            .with_hint(PUBLISH_ANYWAY))
    }

    /// Fails if the topic or the partition does not exist.
    pub(super) async fn fetch(client: &Client, shape: &LineFormat) -> Result<Self, Failure> {
        Self::new(&client.admin().describe_topic_metadata(&shape.topic).await?, false)
            .fitting(shape)
    }

    /// Like [`Self::fetch`], without a request if an earlier description is enough.
    pub(super) async fn look_up(topics: &TopicLookup, shape: &LineFormat) -> Result<Self, Failure> {
        let known = topics.known(&shape.topic).map(|topic| Self::new(&topic, false));
        let rules = match known.filter(|rules| !rules.need_current_offsets(shape)) {
            Some(rules) => rules,
            None => Self::new(&*topics.describe(&shape.topic).await?, false),
        };
        rules.fitting(shape)
    }

    /// A compacted topic may have got its first key, or lost its last key. The first enables the
    /// checks of keys, and the second admits copies.
    fn need_current_offsets(&self, shape: &LineFormat) -> bool {
        self.is_compacted && (!self.may_have_keys || shape.format == Format::Json)
    }

    fn fitting(self, shape: &LineFormat) -> Result<Self, Failure> {
        if let Some(partition) = shape.partition {
            self.check_partition(shape, partition)?;
        }
        Ok(self)
    }

    fn check_partition(&self, shape: &LineFormat, partition: i32) -> Result<(), Failure> {
        if usize::try_from(partition).is_ok_and(|index| index < self.partitions) {
            return Ok(());
        }
        Err(Failure::no_partition(&shape.topic, partition, self.partitions))
    }

    /// The partition that a line names, if the shape keeps partitions. Fails if the topic lacks
    /// that partition.
    pub fn kept_partition(&self, shape: &LineFormat, line: &[u8]) -> Result<Option<i32>, Failure> {
        let kept = shape.kept_partition(line);
        let kept = kept.map_err(|problem| Failure::new(FailureKind::Invalid, problem))?;
        if let Some(partition) = kept {
            let advise = |text| format!("{text}; add partitions, or leave out `--keep-partitions`");
            self.check_partition(shape, partition).map_err(|it| it.map_text(advise))?;
        }
        Ok(kept)
    }

    /// Returns the size that a producer reserves for a batch with only this record.
    pub fn check(&self, shape: &LineFormat, draft: &Draft<'_>) -> Result<usize, Failure> {
        let topic = &shape.topic;
        if self.is_compacted && draft.key.is_none() {
            return Err(Failure::new(
                FailureKind::Invalid,
                format!("the record has no key, and topic {topic} is compacted"),
            ));
        }
        let bytes = batch_bytes(shape, draft);
        if bytes > self.batch_bytes_max {
            return Err(too_large(format!(
                "the record needs a batch of {} bytes, but max.message.bytes of topic {topic} is {}",
                values::grouped(bytes),
                values::grouped(self.batch_bytes_max),
            )));
        }
        let headers = draft.headers.len() + shape.headers.len();
        Ok(bytes + RECORD_OVERHEAD_BYTES + headers * HEADER_OVERHEAD_BYTES)
    }
}

pub(super) fn too_large(text: String) -> Failure {
    Failure::new(FailureKind::Refused(ErrorCode::BatchTooLarge), text)
}

/// The exact size of a batch with only this record, so that a copy of the largest record that a
/// topic holds is not refused.
pub(super) fn batch_bytes(shape: &LineFormat, draft: &Draft<'_>) -> usize {
    /// The attributes, and the deltas of timestamp and offset.
    const FIXED_BYTES: usize = 3;
    let prefix = |count: usize| varint::i64_bytes(i64::try_from(count).unwrap_or(i64::MAX));
    let sized = |length: usize| prefix(length) + length;
    let field = |field: Option<&[u8]>| sized(field.map_or(0, <[u8]>::len));
    let own = draft.headers.iter().map(|(name, value)| sized(name.len()) + field(value.as_deref()));
    let common = shape.headers.iter().map(|(name, value)| sized(name.len()) + sized(value.len()));
    let headers =
        prefix(draft.headers.len() + shape.headers.len()) + own.chain(common).sum::<usize>();
    HEADER_BYTES
        + sized(FIXED_BYTES + field(draft.key.as_deref()) + field(draft.value.as_deref()) + headers)
}

/// Tells a loop over a large body when to let the other tasks of its thread run.
#[derive(Debug, Default)]
pub(super) struct YieldPace {
    bytes: usize,
}

impl YieldPace {
    const INTERVAL_BYTES: usize = 256 * 1024;

    pub(super) const fn is_due(&mut self, line_bytes: usize) -> bool {
        self.bytes += line_bytes + RECORD_OVERHEAD_BYTES;
        let is_due = self.bytes >= Self::INTERVAL_BYTES;
        if is_due {
            self.bytes = 0;
        }
        is_due
    }
}
