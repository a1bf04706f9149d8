//! One uninterrupted pass over a partition of the source: first the overlap, then new batches.
//!
//! The [overlap](super::overlap) is fetched again to check that the source still has the same log.
//! The batches behind it become [pieces](super::planner), which the planner appends. A *gap* is a
//! range of offsets that the source has deleted or compacted away.
//!
//! Checks headers and checksums, and decodes only the records of the overlap. No checksum covers a
//! base offset, and a raised one looks like a gap. So the batch behind a gap needs a witness: the
//! header of the next batch, or else a fetch at its own last offset, which must find it again.
//!
//! ```text
//!     mirror   | 40 41 | 42 43 |
//!     source   | 40 41 | 42 43 | 44 45 |  gap  | 50 51 |
//!                      ^ overlap       piece 1         piece 2
//! ```

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader, HEADER_BYTES, MAGIC, cut_below};

use super::messages::{SourceAnswer, SourceRequest};
use super::overlap::{Agreement, Overlap};
use super::stop::CopyStop;

/// The position of the format's number, in the batches of all releases of Kafka.
const MAGIC_POSITION: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Reading {
    /// The next offset to fetch.
    position: Offset,
    /// The mirror's end once all pieces are appended.
    end: Offset,
    /// `None` once the source has confirmed it.
    overlap: Option<Overlap>,
    source_start: Offset,
    /// The source's end in the last lookup. No batch spans it, whereas the high watermark of a new
    /// leader may be a log start inside a batch.
    looked_up_end: Offset,
    /// The last batch that a probe has found at its last offset.
    confirmed: Option<ProbedBatch>,
    /// The last batch that a probe has not found there.
    contradicted: Option<ProbedBatch>,
    next: Next,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Fetch,
    /// The source's high watermark is below the mirror's end. Only a fetch at that end tells a
    /// truncated log from a new leader.
    ProbeEnd,
    /// A response has ended with this batch, which lies behind a gap.
    ProbeGap(ProbedBatch),
    /// The source has called this offset out of range, or seems to be empty beyond it.
    Bounds(Offset),
}

/// The checksum tells a batch with a raised offset from the batch that belongs there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ProbedBatch {
    last_offset: Offset,
    crc: u32,
}

impl ProbedBatch {
    fn of(header: &BatchHeader) -> Self {
        Self { last_offset: header.last_offset(), crc: header.crc }
    }
}

/// Whole batches that continue the mirror, with the gaps before them.
#[derive(Clone, Debug, Default)]
pub(super) struct MirrorBatches {
    pub(super) expected_end: Offset,
    pub(super) end: Offset,
    pub(super) batches: Bytes,
    pub(super) records: u64,
    /// Whether the source has deleted beyond the expected end.
    pub(super) is_overtaken: bool,
    /// Offsets that the source has deleted before they were copied.
    pub(super) skipped: u64,
    /// The gaps above the source's log start.
    pub(super) gaps: u64,
}

/// The result of a fetch that has passed the overlap.
#[derive(Debug)]
pub(super) struct Taken {
    /// Present if this fetch has ended the comparison.
    pub(super) agreement: Option<Agreement>,
    pub(super) piece: Option<MirrorBatches>,
    pub(super) source_start: Offset,
    pub(super) source_end: Offset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadingFault {
    /// The source may have another history now.
    HistoryMayDiffer,
    Stop(CopyStop),
}

impl From<CopyStop> for ReadingFault {
    fn from(stop: CopyStop) -> Self {
        Self::Stop(stop)
    }
}

impl Reading {
    pub(super) fn new(mirror_end: Offset, overlap: Overlap) -> Self {
        Self {
            position: overlap.first_offset().unwrap_or(mirror_end),
            end: mirror_end,
            overlap: Some(overlap),
            source_start: Offset::ZERO,
            looked_up_end: Offset::ZERO,
            confirmed: None,
            contradicted: None,
            next: Next::Fetch,
        }
    }

    pub(super) const fn is_comparing(&self) -> bool {
        self.overlap.is_some()
    }

    pub(super) const fn position(&self) -> Offset {
        self.position
    }

    pub(super) const fn end(&self) -> Offset {
        self.end
    }

    /// Begins the comparison again. Returns false if it has ended, so that the overlap is outdated.
    pub(super) fn rewind(&mut self) -> bool {
        let Some(mut overlap) = self.overlap.take() else { return false };
        overlap.rewind();
        *self = Self::new(self.end, overlap);
        true
    }

    pub(super) const fn request(&self) -> SourceRequest {
        match self.next {
            Next::Fetch => SourceRequest::Fetch { offset: self.position },
            Next::ProbeEnd => SourceRequest::Fetch { offset: self.end },
            Next::ProbeGap(probed) => SourceRequest::Fetch { offset: probed.last_offset },
            Next::Bounds(_) => SourceRequest::Bounds,
        }
    }

    /// Takes the answer to `request`. Returns `None` unless it is a fetch that has passed the
    /// overlap.
    pub(super) fn take(&mut self, answer: SourceAnswer) -> Result<Option<Taken>, ReadingFault> {
        match (std::mem::replace(&mut self.next, Next::Fetch), answer) {
            (Next::Fetch, SourceAnswer::Fetched { batches, log_start, high_watermark }) => {
                self.source_start = self.source_start.max(log_start);
                return Ok(self.take_batches(batches, high_watermark)?);
            }
            (
                Next::ProbeGap(probed),
                SourceAnswer::Fetched { batches, log_start, high_watermark },
            ) => {
                self.source_start = self.source_start.max(log_start);
                return Ok(self.take_probe(probed, batches, high_watermark)?);
            }
            (Next::Fetch | Next::ProbeGap(_), SourceAnswer::Damaged) => {
                return Err(CopyStop::Damaged { offset: self.position }.into());
            }
            (Next::ProbeEnd, SourceAnswer::Fetched { .. } | SourceAnswer::Damaged)
            | (Next::ProbeGap(_), SourceAnswer::OutOfRange) => {}
            (Next::Fetch, SourceAnswer::OutOfRange) => self.next = Next::Bounds(self.position),
            (Next::ProbeEnd, SourceAnswer::OutOfRange) => self.next = Next::Bounds(self.end),
            (Next::Bounds(refused), SourceAnswer::Bounds { log_start, high_watermark }) => {
                self.take_bounds(refused, log_start, high_watermark)?;
            }
            _ => return Err(ReadingFault::HistoryMayDiffer),
        }
        Ok(None)
    }

    /// Handles an offset that was out of range: skips to the source's log start if the offset is
    /// deleted, and stops if the source is shorter than the mirror.
    fn take_bounds(
        &mut self,
        refused: Offset,
        start: Offset,
        end: Offset,
    ) -> Result<(), ReadingFault> {
        if refused < start {
            self.position = start;
            self.source_start = start;
            self.looked_up_end = end;
            return Ok(());
        }
        if self.is_comparing() && end < refused && refused <= self.end {
            return Err(CopyStop::Shorter { source_end: end, mirror_end: self.end }.into());
        }
        Err(ReadingFault::HistoryMayDiffer)
    }

    /// Takes the response to a fetch at the last offset of the `probed` batch. A healthy log
    /// responds with that batch and the later ones, so the probe replaces the next fetch.
    fn take_probe(
        &mut self,
        probed: ProbedBatch,
        batches: Bytes,
        watermark: Offset,
    ) -> Result<Option<Taken>, CopyStop> {
        if batches.len() < HEADER_BYTES {
            // Other partitions have filled the response.
            self.next = Next::ProbeGap(probed);
            return Ok(None);
        }
        if BatchHeader::decode(&batches).is_ok_and(|first| ProbedBatch::of(&first) == probed) {
            self.confirmed = Some(probed);
            return self.take_batches(batches, watermark);
        }
        // Compaction may have changed the batch, but then the next fetch does not find it either.
        if self.contradicted.replace(probed) == Some(probed) {
            return Err(CopyStop::Damaged { offset: self.position });
        }
        Ok(None)
    }

    fn take_batches(
        &mut self,
        batches: Bytes,
        watermark: Offset,
    ) -> Result<Option<Taken>, CopyStop> {
        let fetched_at = self.position;
        let batches = self.take_overlap(batches)?;
        // Compaction merges empty batches, so the first batch may cover offsets of the mirror.
        let batches = cut_below(self.position.max(self.end), batches);
        let piece = match self.take_piece(&batches, watermark) {
            Ok(piece) => piece,
            Err(stop) if stop.is_divergence() || self.position == fetched_at => return Err(stop),
            // The next fetch begins at that batch.
            Err(_) => None,
        };
        if self.position < self.end {
            if watermark < self.end {
                self.next = Next::ProbeEnd;
            }
            return Ok(None);
        }
        Ok(Some(Taken {
            agreement: self.overlap.take().map(|overlap| overlap.agreement(self.source_start)),
            piece,
            source_start: self.source_start,
            source_end: watermark.max(self.position),
        }))
    }

    /// Compares the batches that lie below the mirror's end, and returns the other batches.
    fn take_overlap(&mut self, mut batches: Bytes) -> Result<Bytes, CopyStop> {
        while let Ok(batch) = Batch::decode(&batches)
            && batch.header.next_offset() <= self.end
            && batch.header.next_offset() > self.position
        {
            check(&batch, self.position)?;
            if let Some(overlap) = &mut self.overlap {
                overlap.compare(&batch)?;
            }
            self.position = batch.header.next_offset();
            batches = batches.slice(batch.bytes().len()..);
        }
        Ok(batches)
    }

    /// Takes the batches before the first batch that is partial or faulty, or needs a probe. Fails
    /// if there are none before a faulty batch.
    fn take_piece(
        &mut self,
        batches: &Bytes,
        watermark: Offset,
    ) -> Result<Option<MirrorBatches>, CopyStop> {
        let mut piece =
            MirrorBatches { expected_end: self.end, end: self.end, ..MirrorBatches::default() };
        let mut reader = BatchReader::new(batches.clone());
        let mut length = 0;
        let mut first = None;
        loop {
            let batch = match self.next_batch(&mut reader, piece.end, watermark) {
                Ok(Some(batch)) => batch,
                Err(stop) if length == 0 => return Err(stop),
                Ok(None) | Err(_) => break,
            };
            let header = &batch.header;
            if header.base_offset > piece.end.max(self.source_start) {
                let probed = ProbedBatch::of(header);
                let is_last = BatchHeader::decode(reader.rest()).is_err();
                if is_last && self.confirmed != Some(probed) {
                    self.next = Next::ProbeGap(probed);
                    break;
                }
                piece.gaps += 1;
            }
            first.get_or_insert(header.base_offset);
            length += batch.bytes().len();
            piece.end = header.next_offset();
            piece.records += u64::from(header.record_count.unsigned_abs());
        }
        // A gap needs the batch behind it, because the log start may lie inside that batch. If the
        // source seems to have no batch left, a lookup must first confirm that it ends at its
        // start.
        let is_all_deleted = watermark <= self.source_start && self.end < self.source_start;
        if first.is_none() && is_all_deleted && self.looked_up_end != self.source_start {
            self.next = Next::Bounds(self.end);
            return Ok(None);
        }
        let Some(first) = first.or(is_all_deleted.then_some(self.source_start)) else {
            return Ok(None);
        };
        piece.end = piece.end.max(first);
        piece.batches = batches.slice(..length);
        piece.is_overtaken = self.end < self.source_start;
        // A new mirror begins where the source begins, and has missed nothing.
        if piece.is_overtaken && self.end > Offset::ZERO {
            piece.skipped = piece.end.min(self.source_start).since(self.end).unsigned_abs();
        }
        self.position = piece.end;
        self.end = piece.end;
        Ok(Some(piece))
    }

    /// The next whole batch, which must begin at `end` or later.
    fn next_batch(
        &self,
        reader: &mut BatchReader,
        end: Offset,
        watermark: Offset,
    ) -> Result<Option<Batch>, CopyStop> {
        let offset = self.position.max(end);
        if is_ancient(reader.rest()) {
            return Err(CopyStop::Ancient { offset });
        }
        let Some(batch) = reader.next() else { return Ok(None) };
        let batch = batch.map_err(|_| CopyStop::Damaged { offset })?;
        check(&batch, offset)?;
        // The checksum does not cover the base offset.
        let header = &batch.header;
        if header.next_offset() <= offset || header.base_offset > watermark.max(offset) {
            return Err(CopyStop::Damaged { offset });
        }
        if header.base_offset < end {
            return Err(CopyStop::Straddles { mirror_end: end });
        }
        // A raised base offset looks like a gap, but its batch reaches into the next batch, which
        // may be partial, or beyond the high watermark.
        if header.base_offset > offset {
            let next = BatchHeader::decode(reader.rest());
            if header.next_offset() > next.map_or(watermark, |next| next.base_offset) {
                return Err(CopyStop::Damaged { offset });
            }
        }
        Ok(Some(batch))
    }
}

/// Whether the first batch has a format from before Kafka 0.11.
pub(crate) fn is_ancient(batches: &[u8]) -> bool {
    batches.get(MAGIC_POSITION).is_some_and(|magic| *magic < MAGIC)
}

fn check(batch: &Batch, offset: Offset) -> Result<(), CopyStop> {
    let header = &batch.header;
    let has_shape = header.last_offset_delta >= 0 && header.record_count >= 0;
    if has_shape && batch.verify_checksum().is_ok() {
        Ok(())
    } else {
        Err(CopyStop::Damaged { offset })
    }
}
