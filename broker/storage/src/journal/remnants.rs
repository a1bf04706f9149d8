//! Decides when old frames are overwritten by zeros, so that deleted records leave the disk.
//!
//! A *remnant* is the part of a journal's file with frames that no replay needs: all frames of a
//! free file, or the old frames behind the new frames of a reused file. A busy journal overwrites
//! most remnants by itself, so a remnant is erased only after some ticks of the caller's clock.

use std::collections::BTreeMap;
use std::ops::Range;

use super::files::FileNumber;

/// The ticks after which a remnant is erased, and after which the active file is closed.
pub(super) const TICKS_MAX: u8 = 2;

#[derive(Debug, Default)]
struct Remnant {
    bytes: Range<usize>,
    /// The age of its oldest part.
    ticks: u8,
}

#[derive(Debug, Default)]
pub(super) struct Remnants(BTreeMap<FileNumber, Remnant>);

impl Remnants {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// No replay needs the first `bytes` of the file any more.
    pub(super) fn add(&mut self, file: FileNumber, bytes: usize) {
        let remnant = self.0.entry(file).or_default();
        remnant.bytes = 0..remnant.bytes.end.max(bytes);
    }

    /// Frames or zeros have replaced these bytes of the file.
    pub(super) fn overwritten(&mut self, file: FileNumber, bytes: &Range<usize>) {
        let Some(remnant) = self.0.get_mut(&file) else { return };
        if bytes.contains(&remnant.bytes.start) {
            remnant.bytes.start = bytes.end;
        }
        if remnant.bytes.is_empty() {
            self.0.remove(&file);
        }
    }

    pub(super) fn tick(&mut self) {
        for remnant in self.0.values_mut() {
            remnant.ticks = remnant.ticks.saturating_add(1);
        }
    }

    /// The remnant to erase now. That of the `active` file has to wait, because frames go there.
    pub(super) fn due(&self, active: Option<FileNumber>) -> Option<(FileNumber, Range<usize>)> {
        let mut inactive = self.0.iter().filter(|(file, _)| Some(**file) != active);
        let (file, remnant) = inactive.find(|(_, remnant)| remnant.ticks >= TICKS_MAX)?;
        Some((*file, remnant.bytes.clone()))
    }
}
