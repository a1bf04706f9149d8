//! Finds what an erasure still has to remove from a log. [`erase`](super::erase) removes it.
//!
//! Reads only the batches with named offsets, and verifies each of them: a damaged header could
//! hide its records.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::Batch;
use thalweg_protocol::erasure::{BatchThinner, ErasedOffsets};

use super::error::CompactionError;
use super::repair::{ERASURE_FILE, REPAIR_FILE};
use super::swap::SwapName;
use crate::read::{BatchChecks, LogReader};
use crate::segment::{BadRange, DamageStart, Lookup, Segment, WalkStep};
use crate::state::{FileKind, FileName};

/// A part of a log that may have erased records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unerased {
    /// The segment with this base offset has named records, or bytes that a truncation has left
    /// behind its end.
    Segment(Offset),
    /// These bytes cannot be read, so they cannot be thinned.
    Damage(BadRange),
}

impl LogReader {
    /// Makes repairs thin their batches. Call it before the log is checked for these offsets.
    pub fn set_erased(&self, erased: Option<Arc<ErasedOffsets>>) {
        self.shared.erased.store(erased);
    }

    /// The first part from the offset `from` on that may have erased records. `pace` gets the bytes
    /// that were read, and returns whether to go on. Blocks on the disk.
    pub fn find_unerased(
        &self,
        erased: &ErasedOffsets,
        from: Offset,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<Option<Unerased>, CompactionError> {
        let log_end = self.log_end();
        let segments = self.shared.segments.load_full();
        let mut search = Search { reader: self, erased, pace, thinner: BatchThinner::default() };
        let first = segments.place_of(from).unwrap_or(0);
        for (place, segment) in segments.as_slice().iter().enumerate().skip(first) {
            let offsets = from.max(segment.base_offset())..segments.end_of(place, log_end);
            let is_closed = place + 1 < segments.as_slice().len();
            match search.in_segment(segment, offsets, is_closed) {
                _ if segment.is_retired() => return Err(CompactionError::Interrupted),
                Ok(None) => {}
                found => return found,
            }
        }
        Ok(None)
    }

    /// The size of the segments that have named offsets from `from` on. Never touches the disk.
    pub fn bytes_to_erase(&self, erased: &ErasedOffsets, from: Offset) -> u64 {
        let log_end = self.log_end();
        let segments = self.shared.segments.load_full();
        let named = segments.as_slice().iter().enumerate().filter(|(place, segment)| {
            erased.overlaps(&(from.max(segment.base_offset())..segments.end_of(*place, log_end)))
        });
        named.map(|(_, segment)| segment.visible()).sum()
    }

    /// A file of the folder that has batches and is no segment: it was replaced or deleted, or is
    /// being written. Without one, the removal of all such files is on stable storage afterwards.
    pub fn find_old_file(&self) -> io::Result<Option<PathBuf>> {
        let fs = self.dir().fs();
        let mut files = fs.list(self.folder())?.into_iter();
        let found = files.find(|path| {
            path.file_name().and_then(|name| name.to_str()).is_some_and(is_copy_of_segment)
        });
        if found.is_none() {
            self.dir().sync_folder_or_fail(self.folder())?;
        }
        Ok(found)
    }
}

fn is_copy_of_segment(name: &str) -> bool {
    [REPAIR_FILE, ERASURE_FILE].contains(&name)
        || name.ends_with(".log.tmp")
        || SwapName::parse(name).is_some()
        || FileName::parse(name).is_some_and(|name| name.deleted && name.kind == FileKind::Log)
}

struct Search<'a> {
    reader: &'a LogReader,
    erased: &'a ErasedOffsets,
    pace: &'a mut dyn FnMut(u64) -> bool,
    thinner: BatchThinner,
}

impl Search<'_> {
    fn in_segment(
        &mut self,
        segment: &Segment,
        mut rest: Range<Offset>,
        is_closed: bool,
    ) -> Result<Option<Unerased>, CompactionError> {
        let failed = |error| CompactionError::io("read", &segment.log_path(), error);
        let whole = Some(Unerased::Segment(segment.base_offset()));
        if is_closed && segment.has_truncated_bytes().map_err(failed)? {
            return Ok(whole);
        }
        if !self.erased.overlaps(&rest) {
            return Ok(None);
        }
        let file = segment.file_to_read().map_err(failed)?;
        let end = segment.visible();
        let epochs = self.reader.epochs();
        let mut checks = BatchChecks::new(segment, &*file, &epochs);
        while let Some(named) = self.erased.first_of(&rest) {
            let (mut found, mut walk) =
                match segment.find(&*file, named, end, rest.end).map_err(failed)? {
                    Lookup::Batch(found, walk) => (found, walk),
                    Lookup::Bad(range) => return Ok(Some(Unerased::Damage(range))),
                    Lookup::End => break,
                };
            loop {
                let from = found.header.base_offset;
                // A foreign batch may pass the checks below, but no copy thins it.
                if let Some(range) = segment.bad().containing(from) {
                    return Ok(Some(Unerased::Damage(range)));
                }
                let mut bytes = Vec::new();
                if !checks.is_good(&found, &mut bytes).map_err(failed)? {
                    let damage = DamageStart { from, position: found.position };
                    let found = segment.quarantine_damage(&*file, damage, end, rest.end);
                    return Ok(Some(Unerased::Damage(found.map_err(failed)?.0)));
                }
                if self.has_named(segment, found.position, &bytes.into())? {
                    return Ok(whole);
                }
                rest.start = found.header.next_offset();
                // The offsets below the log start may be those of a million batches.
                let goes_on = self.erased.first_of(&rest) == Some(rest.start);
                match goes_on.then(|| walk.step()).transpose().map_err(failed)? {
                    Some(WalkStep::Batch(next)) => found = next,
                    _ => break,
                }
            }
        }
        Ok(None)
    }

    fn has_named(
        &mut self,
        segment: &Segment,
        position: u64,
        bytes: &Bytes,
    ) -> Result<bool, CompactionError> {
        if !(self.pace)(bytes.len() as u64) {
            return Err(CompactionError::Stopped);
        }
        let named = Batch::decode(bytes).and_then(|it| self.thinner.has_named(&it, self.erased));
        named.map_err(|error| CompactionError::undecodable(segment, position, &error))
    }
}
