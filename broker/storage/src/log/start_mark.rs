//! The recorded log start: an empty file in the partition's folder, with the offset in its name.
//!
//! The mark tells deleted segments from lost segments. It rises by a rename, which needs no space
//! on a full disk, and costs the same however many partitions the directory has.
//!
//! Invariants: the epochs below the mark are on stable storage before it rises; the mark is on
//! stable storage before a segment below it is removed.

use std::io;
use std::sync::atomic::Ordering;

use thalweg_protocol::Offset;

use super::log::Log;
use crate::fs::is_full;
use crate::read::LogReader;
use crate::segment::BadRange;
use crate::state::StartMark;

impl Log {
    /// Moves the mark to `to`, without a sync. A disk that is too full for a name leaves the log
    /// without a mark, because only deletions can free it.
    pub(crate) fn mark_start(&mut self, to: Offset) -> io::Result<()> {
        let mark = StartMark(to);
        if self.start_mark == Some(mark) {
            return Ok(());
        }
        let fs = &self.shared.partition_dir.fs;
        let folder = &self.shared.partition_dir.path;
        let path = mark.path(folder);
        let earlier = self.start_mark.map(|it| it.path(folder)).filter(|it| fs.exists(it));
        let marked = self.shared.dir.with_reserve(is_full, || match &earlier {
            Some(earlier) => fs.rename(earlier, &path),
            None => fs.create(&path).map(drop),
        });
        self.start_mark = match marked {
            Ok(()) => Some(mark),
            Err(error) if is_full(&error) => {
                earlier.iter().try_for_each(|earlier| fs.remove(earlier))?;
                None
            }
            Err(error) => return Err(error),
        };
        self.shared.has_unexplained_gap.store(false, Ordering::Release);
        Ok(())
    }
}

impl LogReader {
    /// The missing records at the start of a log that had no mark. Releases up to 0.3.0 deleted
    /// segments before they stored the log start, so these records may be deleted or lost. They
    /// count as damaged until the leader has decided.
    pub fn unexplained_gap(&self) -> Option<BadRange> {
        if !self.shared.has_unexplained_gap.load(Ordering::Acquire) {
            return None;
        }
        let segments = self.segments();
        // A repair replaces the empty segment.
        segments.get(0).filter(|first| first.visible() == 0)?.bad().containing(self.local_start())
    }
}
