//! The indexes of one segment: adding entries, searching them, and their files.

use std::io;
use std::path::PathBuf;

use thalweg_protocol::{Offset, TimestampMs};

use super::segment::Segment;
use super::walk::{LocatedBatch, Walk, WalkStep};
use super::zones::matches_segment;
use crate::fs::File;
use crate::index::{
    AbortedFile, ChecksumReader, IndexFile, IndexReader, IndexSearch, ListedBatch, OffsetEntry,
    TimeEntry, ZONE_MAP_SUFFIX, ZoneMap, search,
};
use crate::state::checkpoint::aside;
use crate::state::{FileKind, FileName, FileTag};

impl Segment {
    pub(crate) fn offset_file(&self) -> IndexFile<'_> {
        self.index_file(FileKind::OffsetIndex)
    }

    pub(crate) fn time_file(&self) -> IndexFile<'_> {
        self.index_file(FileKind::TimeIndex)
    }

    fn index_file(&self, kind: FileKind) -> IndexFile<'_> {
        let name = FileName::new(self.base_offset(), kind);
        IndexFile { fs: self.fs(), folder: self.folder(), name }
    }

    /// Adds the index entries for a batch.
    pub(crate) fn index(&self, batch: &LocatedBatch, newest: TimeEntry) {
        let relative = self.relative(batch.header.last_offset());
        let position = u32::try_from(batch.position).ok();
        let (Some(relative), Some(position)) = (relative, position) else { return };
        self.index_time(newest);
        self.index_offset(OffsetEntry { relative, position });
    }

    /// Adds an offset entry. If this writes a group of entries to the file, the time entries are
    /// written, too, so that both files cover about the same range after a crash.
    pub(crate) fn index_offset(&self, entry: OffsetEntry) {
        let wrote = self.offsets_mut().push(&self.offset_file(), entry);
        if wrote {
            self.times_mut().write_all(&self.time_file());
        }
    }

    /// Adds a time entry if its timestamp is larger than the last one.
    pub(crate) fn index_time(&self, newest: TimeEntry) {
        if !self.has_complete_times() {
            // An entry has the largest timestamp so far, which is unknown here.
            return;
        }
        let file = self.time_file();
        let mut times = self.times_mut();
        let rises = times.last(&file).is_none_or(|last| {
            last.timestamp < newest.timestamp && last.relative <= newest.relative
        });
        if rises && newest.timestamp != TimestampMs::NONE {
            times.push(&file, newest);
        }
    }

    /// The last offset entry for which `holds` is true. The index is locked only while its part in
    /// memory is searched, so that a slow disk never delays an append.
    pub(crate) fn last_entry_where(
        &self,
        holds: impl Fn(&OffsetEntry) -> bool,
    ) -> Option<OffsetEntry> {
        let looked = self.offsets().search_memory(&holds);
        match looked {
            IndexSearch::Found(entry) => Some(entry),
            IndexSearch::InFile(count) => search(&self.offset_file(), count, holds),
        }
    }

    /// Like [`last_entry_where`](Self::last_entry_where), for one of the searches of a read.
    pub(crate) fn last_entry_by(
        &self,
        index: &mut IndexReader<OffsetEntry>,
        holds: impl Fn(&OffsetEntry) -> bool,
    ) -> io::Result<Option<OffsetEntry>> {
        let looked = self.offsets().search_memory(&holds);
        match looked {
            IndexSearch::Found(entry) => Ok(Some(entry)),
            IndexSearch::InFile(count) => index.search(&self.offset_file(), count, holds),
        }
    }

    /// The last time entry for which `holds` is true.
    pub(crate) fn last_time_where(&self, holds: impl Fn(&TimeEntry) -> bool) -> Option<TimeEntry> {
        let looked = self.times().search_memory(&holds);
        match looked {
            IndexSearch::Found(entry) => Some(entry),
            IndexSearch::InFile(count) => search(&self.time_file(), count, holds),
        }
    }

    pub(crate) fn last_time(&self) -> Option<TimeEntry> {
        self.times_mut().last(&self.time_file())
    }

    /// Writes both index files and truncates them to their entries.
    pub(crate) fn flush_indexes(&self) {
        self.offsets_mut().flush(&self.offset_file());
        self.times_mut().flush(&self.time_file());
    }

    /// Takes the zone map from its file at the first call, if the file matches the segment.
    pub(crate) fn load_zones(&self) {
        self.zones().load(|| {
            let bytes = self.fs().read_small(&self.zones_path(), ZoneMap::FILE_BYTES_MAX).ok()?;
            let map = ZoneMap::decode(&bytes, self.base_offset)?;
            let file = self.file_to_read().ok()?;
            (map.end() <= self.visible() && matches_segment(&map, &*file)).then_some(map)
        });
    }

    /// Only for the writer of the log: no other segment can take the name meanwhile.
    pub(crate) fn save_zones(&self) {
        self.zones().save(self.base_offset, |bytes| {
            let path = self.zones_path();
            if self.fs().exists(&path) {
                self.fs().remove(&path)?;
            }
            self.fs().create(&path)?.write_at(0, &[bytes])
        });
    }

    fn zones_path(&self) -> PathBuf {
        self.log_path().with_extension(ZONE_MAP_SUFFIX.trim_start_matches('.'))
    }

    /// If this fails, the next start deletes the files.
    pub(crate) fn remove_indexes(&self) {
        for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
            drop(self.fs().remove(&self.path(kind)));
        }
    }

    /// Lists the batches in the first `end` bytes, which are synced and were just verified.
    pub(crate) fn complete_checksums(&self, file: &dyn File, end: u64) -> io::Result<()> {
        let list = self.checksums();
        let draft = list.draft(aside(&self.path(FileKind::Checksums)))?;
        let mut listed = ChecksumReader::new(list);
        let mut walk = Walk::new(file, 0, end, self.base_offset);
        loop {
            match walk.step()? {
                WalkStep::Batch(found) if listed.admits(&found.header)? => {
                    draft.add(ListedBatch::of(&found.header));
                }
                WalkStep::End => return list.replace_below(walk.expected(), &draft),
                // The next pass of the scrub records this damage.
                WalkStep::Batch(_) | WalkStep::Bad => return Ok(()),
            }
        }
    }

    /// Writes the aborted index if it is in memory. `end` is the offset after the segment's last
    /// batch.
    pub(crate) fn save_aborts(&self, end: Offset) {
        let path = self.path(FileKind::AbortedIndex);
        self.aborted().save(self.fs(), &path, self.tag(), end, self.visible());
    }

    /// The file of the aborted index, unless it is missing, damaged or from another segment. It may
    /// cover only a part of the segment.
    pub(crate) fn read_aborts(&self) -> Option<AbortedFile> {
        let path = self.path(FileKind::AbortedIndex);
        let bytes = self.fs().read_small(&path, AbortedFile::BYTES_MAX).ok()?;
        AbortedFile::decode(&bytes).ok().filter(|file| file.tag.is_none_or(|tag| tag == self.tag()))
    }

    fn tag(&self) -> FileTag {
        self.partition_dir.tag(self.base_offset)
    }

    /// Unlike the other indexes, an outdated aborted index changes what readers see. So remove it,
    /// and sync the folder, before other batches take the place of this segment's.
    pub(crate) fn remove_aborts(&self) -> io::Result<()> {
        let path = self.path(FileKind::AbortedIndex);
        if self.fs().exists(&path) { self.fs().remove(&path) } else { Ok(()) }
    }
}
