//! Taking a segment out of use: rename, replace and remove its files while readers keep their data.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use super::segment::Segment;
use crate::state::checkpoint::aside;

impl Segment {
    /// Renames the data file and removes the indexes. Readers keep the file that they have open.
    pub(crate) fn retire(&self) -> io::Result<()> {
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.slot.rename(&deleted(&self.log_path()))?;
        self.remove_indexes();
        self.checksums().remove()?;
        self.remove_aborts()
    }

    /// Replaces this segment by an empty one of the same name. Readers keep the old file: its
    /// descriptor and map stay open while this segment is referenced.
    pub(crate) fn replace(&self, map_bytes: u64) -> io::Result<Self> {
        self.slot.pin();
        let path = self.log_path();
        let aside = aside(&path);
        let replace = || {
            self.slot.file()?;
            self.slot.map()?;
            if self.fs().exists(&aside) {
                self.fs().remove(&aside)?;
            }
            drop(self.fs().create(&aside)?);
            self.fs().rename(&aside, &path)
        };
        if let Err(error) = replace() {
            drop(self.fs().remove(&aside));
            self.slot.unpin();
            return Err(error);
        }
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.remove_indexes();
        self.checksums().remove()?;
        let empty = Self::existing(&self.partition_dir, self.base_offset, 0, map_bytes)?;
        // The new name is not synced yet.
        empty.mark_dirty(0);
        Ok(empty)
    }

    /// Whether the segment is out of use. Errors of its files are then expected, and no failure of
    /// the disk.
    pub(crate) fn is_retired(&self) -> bool {
        self.retired.load(Ordering::Acquire)
    }

    /// Deletes the retired data file and closes it. Its bytes stay readable for readers that hold
    /// them.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.close_file();
        self.fs().remove(&deleted(&self.log_path()))
    }

    /// Takes the segment out of use without touching its files, because the whole folder is about
    /// to be deleted.
    pub(crate) fn discard(&self) {
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.checksums().close();
        self.close_file();
    }

    /// Closes the file and counts the space that readers still occupy.
    fn close_file(&self) {
        let maps = self.slot.maps_made();
        self.slot.close();
        self.partition_dir.deleted.add(self.visible(), maps);
    }
}

/// The name of a retired data file.
fn deleted(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".deleted");
    name.into()
}
