//! The trailer of an object: sections with a checksum each, and a footer. Unknown sections are
//! skipped.
//!
//! The trailer locates the blocks of batches and the key index, and lists the earlier objects, the
//! aborted transactions, and the [unknown outcomes](crate::producer::UnknownOutcome).

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{
    Offset, PartitionIndex, ProducerId, TimeRange, TimestampMs, TopicId, TopicPartition,
};

use super::keys::ObjectKeys;
use super::list::{ListEntry, ObjectList};
use super::reference::{ObjectRef, signed};
use crate::index::{KeyRun, RUN_HEADER_BYTES};
use crate::producer::{Abort, UnknownOutcome};
use crate::state::checkpoint::CheckpointDamage;

/// The last bytes of an object: the size of the trailer, the version and the tag.
pub const FOOTER_BYTES: usize = 14;
const TAG: [u8; 8] = *b"THALWOBJ";
const VERSION: u16 = 1;

/// The content of a block without records. No batch is so short.
pub(super) const LOST_BLOCK: [u8; 1] = [0];

const IDENTITY: u16 = 1;
const BLOCKS: u16 = 2;
const ABORTS: u16 = 3;
const LIST: u16 = 4;
const KEYS: u16 = 5;
const TIMES: u16 = 6;

/// Whole batches that are loaded and verified together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockEntry {
    pub offsets: Range<Offset>,
    /// The bytes of the object that the block occupies.
    pub range: Range<u64>,
    pub largest_timestamp: TimestampMs,
    /// The times of the records; all times if they are unknown.
    pub times: TimeRange,
    /// The checksum of a batch leaves out its offset and epoch; this CRC-32C covers them.
    pub(super) crc: u32,
}

impl BlockEntry {
    pub const fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }

    /// Whether it stands for records that the disks no longer had when the object was stored again.
    pub const fn is_lost(&self) -> bool {
        self.bytes() == LOST_BLOCK.len() as u64
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trailer {
    pub partition: TopicPartition,
    /// For administrators; nothing depends on the name.
    pub topic_name: String,
    pub object: ObjectRef,
    /// They cover all offsets of the object. A lost range has no blocks.
    pub blocks: Vec<BlockEntry>,
    pub keys: Option<ObjectKeys>,
    /// Ordered by first offset.
    pub(super) aborts: Vec<Abort>,
    pub(super) unknown_outcomes: Vec<UnknownOutcome>,
    pub(super) earlier: ObjectList,
}

impl Trailer {
    /// The earlier objects, followed by this object as an entry of its own.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = ListEntry> {
        self.earlier.entries().iter().copied().chain([self.own_entry()])
    }

    fn own_entry(&self) -> ListEntry {
        let times = self.blocks.iter().map(|block| block.times).reduce(TimeRange::hull);
        // The records of a lost range may have had any time.
        ListEntry { times: times.unwrap_or(TimeRange::ALL), ..ListEntry::single(self.object) }
    }

    /// The list that the next object gets.
    pub fn list(&self) -> ObjectList {
        self.earlier.clone().with_entry(self.own_entry())
    }

    /// The blocks from the block with `offset` on.
    pub fn blocks_from(&self, offset: Offset) -> &[BlockEntry] {
        self.blocks.split_at(self.blocks.partition_point(|it| it.offsets.end <= offset)).1
    }

    /// The size of the trailer that ends with these bytes.
    pub fn length(end: &[u8]) -> Result<u32, CheckpointDamage> {
        let Some(&[l0, l1, l2, l3, v0, v1, tag @ ..]) = end.last_chunk::<FOOTER_BYTES>() else {
            return Err(CheckpointDamage::Content(format!(
                "{} bytes are too few for an object",
                end.len()
            )));
        };
        if tag != TAG {
            return Err(CheckpointDamage::Content(
                "the object does not end with a trailer".to_owned(),
            ));
        }
        match u16::from_be_bytes([v0, v1]) {
            VERSION => Ok(u32::from_be_bytes([l0, l1, l2, l3])),
            found => Err(CheckpointDamage::Version { known: VERSION, found }),
        }
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut trailer = Writer::new();
        let mut section = |kind: u16, fill: &dyn Fn(&mut Writer)| {
            let mut content = Writer::new();
            fill(&mut content);
            let content = content.into_bytes();
            trailer.u16(kind);
            trailer.u32(checksum(kind, &content));
            trailer.bytes(&content);
        };
        section(IDENTITY, &|writer| {
            writer.put(self.partition.topic.as_bytes());
            writer.put(&self.partition.partition.get().to_be_bytes());
            self.object.encode(writer);
            writer.text(&self.topic_name);
        });
        section(BLOCKS, &|writer| {
            for block in &self.blocks {
                writer.put(&block.offsets.start.get().to_be_bytes());
                writer.u64(block.range.start);
                writer.put(&block.largest_timestamp.get().to_be_bytes());
                writer.u32(block.crc);
            }
        });
        section(ABORTS, &|writer| {
            let aborts = self
                .aborts
                .iter()
                .map(|abort| (abort.producer, abort.first_offset..abort.marker_offset));
            encode_spans(writer, aborts);
            encode_spans(
                writer,
                self.unknown_outcomes
                    .iter()
                    .map(|unknown| (unknown.producer, unknown.from..unknown.end)),
            );
        });
        section(LIST, &|writer| self.earlier.encode(writer));
        if let Some(keys) = &self.keys {
            section(KEYS, &|writer| {
                writer.u64(keys.position);
                writer.put(&keys.run.encode_header());
            });
        }
        section(TIMES, &|writer| {
            let of_blocks = self.blocks.iter().map(|block| block.times);
            for times in of_blocks.chain(self.earlier.entries().iter().map(|entry| entry.times)) {
                writer.put(&times.start.get().to_be_bytes());
                writer.put(&times.end.get().to_be_bytes());
            }
        });
        trailer.u32(self.object.trailer_bytes);
        trailer.u16(VERSION);
        trailer.put(&TAG);
        trailer.into_bytes()
    }

    /// Decodes exactly one trailer, with its footer.
    pub fn decode(bytes: &Bytes) -> Result<Self, CheckpointDamage> {
        let expected = Self::length(bytes)?;
        if expected as usize != bytes.len() {
            return Err(CheckpointDamage::Length { expected, found: bytes.len() });
        }
        let mut sections = Sections::split(bytes.slice(..bytes.len() - FOOTER_BYTES))?;
        let (partition, object, topic_name) = sections.required(IDENTITY, |reader| {
            let topic = TopicId::from_bytes(reader.array("topic id")?);
            let index = PartitionIndex::new(reader.u32("partition")?.cast_signed());
            Ok((
                TopicPartition::new(topic, index),
                ObjectRef::decode(reader)?,
                reader.text("topic")?,
            ))
        })?;
        let mut blocks = sections.required(BLOCKS, |reader| decode_blocks(reader, &object))?;
        let (aborts, unknown_outcomes) = sections.required(ABORTS, |reader| {
            let aborts = decode_spans(reader, |producer, first_offset, marker_offset| Abort {
                producer,
                first_offset,
                marker_offset,
            })?;
            Ok((
                aborts,
                decode_spans(reader, |producer, from, end| UnknownOutcome { producer, from, end })?,
            ))
        })?;
        let mut earlier = sections.required(LIST, ObjectList::decode)?;
        sections.optional(TIMES, |reader| {
            let of_blocks = blocks.iter_mut().map(|block| &mut block.times);
            for times in of_blocks.chain(earlier.times_mut()) {
                times.start = signed(reader, "start of the times")?;
                times.end = signed(reader, "end of the times")?;
            }
            Ok(())
        })?;
        let keys = sections.optional(KEYS, |reader| {
            Ok((reader.u64("position of the keys")?, reader.take(RUN_HEADER_BYTES, "run")?))
        })?;
        let keys = keys
            .map(|(position, run)| KeyRun::decode(&run).map(|run| ObjectKeys { position, run }));
        let keys = keys.transpose()?;
        let fits = object.trailer_bytes == expected
            && earlier.end().is_none_or(|end| end == object.name.first)
            && keys.is_none_or(|keys| keys.range().end <= object.bytes - u64::from(expected));
        if !fits {
            return Err(CheckpointDamage::Content("the sections contradict each other".to_owned()));
        }
        Ok(Self { partition, topic_name, object, blocks, keys, aborts, unknown_outcomes, earlier })
    }

    /// The producers whose aborted transactions begin before the end of this object, and end after
    /// it.
    pub fn aborted_at_end(&self) -> impl Iterator<Item = ProducerId> {
        let end = self.object.name.end;
        let open = self.aborts.iter().filter(move |abort| abort.marker_offset >= end);
        open.map(|abort| abort.producer)
    }

    /// The outcome of the producer's transaction that has no marker in this object; `None` if it is
    /// unknown.
    pub fn outcome_at_end(&self, id: ProducerId) -> Option<Marker> {
        let end = self.object.name.end;
        let has_unknown_outcome =
            self.unknown_outcomes.iter().any(|unknown| unknown.producer == id && unknown.end > end);
        let is_aborted =
            self.aborts.iter().any(|abort| abort.producer == id && abort.marker_offset >= end);
        (!has_unknown_outcome).then_some(if is_aborted { Marker::Abort } else { Marker::Commit })
    }
}

/// The verified contents of the sections, by kind.
struct Sections(BTreeMap<u16, Bytes>);

impl Sections {
    fn split(bytes: Bytes) -> Result<Self, CheckpointDamage> {
        let next = |reader: &mut Reader| -> Result<_, DecodeError> {
            Ok((reader.u16("section")?, reader.u32("section")?, reader.bytes("section")?))
        };
        let mut reader = Reader::new(bytes);
        let mut sections = BTreeMap::new();
        while reader.remaining() > 0 {
            let (kind, found, content) =
                next(&mut reader).map_err(|error| CheckpointDamage::Content(error.to_string()))?;
            let expected = checksum(kind, &content);
            if expected != found {
                return Err(CheckpointDamage::Checksum { expected, found });
            }
            sections.insert(kind, content);
        }
        Ok(Self(sections))
    }

    fn optional<T>(
        &mut self,
        kind: u16,
        decode: impl FnOnce(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, CheckpointDamage> {
        let decoded = self.0.remove(&kind).map(|content| {
            let mut reader = Reader::new(content);
            let value = decode(&mut reader)?;
            reader.finish("section").map(|()| value)
        });
        decoded
            .transpose()
            .map_err(|error| CheckpointDamage::Content(format!("section {kind}: {error}")))
    }

    fn required<T>(
        &mut self,
        kind: u16,
        decode: impl FnOnce(&mut Reader) -> Result<T, DecodeError>,
    ) -> Result<T, CheckpointDamage> {
        self.optional(kind, decode)?
            .ok_or_else(|| CheckpointDamage::Content(format!("section {kind} is missing")))
    }
}

fn checksum(kind: u16, content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&kind.to_be_bytes());
    hasher.update(content);
    hasher.finalize()
}

/// Each block ends where the next block begins, and the last block ends with the batches.
fn decode_blocks(reader: &mut Reader, object: &ObjectRef) -> Result<Vec<BlockEntry>, DecodeError> {
    let mut blocks: Vec<BlockEntry> = Vec::new();
    while reader.remaining() > 0 || (blocks.is_empty() && !object.is_lost()) {
        let first = signed(reader, "first offset")?;
        let position = reader.u64("position")?;
        let is_in_order = match blocks.last_mut() {
            Some(previous) => {
                previous.offsets.end = first;
                previous.range.end = position;
                previous.offsets.start < first && previous.range.start < position
            }
            None => (first, position) == (object.name.first, 0),
        };
        if !is_in_order || first >= object.name.end || position >= object.batch_bytes {
            return Err(DecodeError::Value { what: "start of a block", found: first.get() });
        }
        blocks.push(BlockEntry {
            offsets: first..object.name.end,
            range: position..object.batch_bytes,
            largest_timestamp: signed(reader, "largest timestamp")?,
            times: TimeRange::ALL,
            crc: reader.u32("checksum")?,
        });
    }
    Ok(blocks)
}

/// Aborts and unknown outcomes both consist of a producer and two offsets.
fn encode_spans(
    writer: &mut Writer,
    spans: impl ExactSizeIterator<Item = (ProducerId, Range<Offset>)>,
) {
    writer.count(spans.len());
    for (producer, offsets) in spans {
        for number in [producer.get(), offsets.start.get(), offsets.end.get()] {
            writer.put(&number.to_be_bytes());
        }
    }
}

fn decode_spans<T>(
    reader: &mut Reader,
    span: impl Fn(ProducerId, Offset, Offset) -> T,
) -> Result<Vec<T>, DecodeError> {
    let count = reader.count(24, "transactions")?;
    let next = |_| {
        let producer = ProducerId::new(signed(reader, "producer")?);
        Ok(span(producer, signed(reader, "offset")?, signed(reader, "offset")?))
    };
    (0..count).map(next).collect()
}
