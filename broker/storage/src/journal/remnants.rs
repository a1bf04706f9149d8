//! Decides when old frames are overwritten by zeros, so that deleted records leave the disk.
//!
//! A *remnant* is the part of a journal's file with frames that no replay needs: all frames of a
//! free file, or the old frames behind the new frames of a reused file. A busy journal overwrites
//! most remnants by itself, so a remnant is erased only after some ticks of the caller's clock,
//! or when an erasure of records waits for it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::files::FileNumber;
use super::frame::FrameNumber;

/// The ticks after which a remnant is erased, and after which the active file is closed.
pub(super) const TICKS_MAX: u8 = 2;

#[derive(Debug)]
struct Remnant {
    bytes: Range<usize>,
    /// It has no earlier frame.
    first: FrameNumber,
    /// The age of its oldest part.
    ticks: u8,
}

#[derive(Debug, Default)]
pub(super) struct Remnants(BTreeMap<FileNumber, Remnant>);

impl Remnants {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The oldest frame that any file may still have.
    pub(super) fn first_frame(&self) -> Option<FrameNumber> {
        self.0.values().map(|remnant| remnant.first).min()
    }

    pub(super) fn has_frame_below(&self, file: FileNumber, end: FrameNumber) -> bool {
        self.0.get(&file).is_some_and(|remnant| remnant.first < end)
    }

    /// No replay needs the first `bytes` of the file any more, which begin with the frame `first`.
    pub(super) fn add(&mut self, file: FileNumber, bytes: usize, first: FrameNumber) {
        let remnant = self.0.entry(file).or_insert(Remnant { bytes: 0..0, first, ticks: 0 });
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
    /// Frames below `awaited_end` are due at any age.
    pub(super) fn due(
        &self,
        active: Option<FileNumber>,
        awaited_end: FrameNumber,
    ) -> Option<(FileNumber, Range<usize>)> {
        let mut inactive = self.0.iter().filter(|(file, _)| Some(**file) != active);
        let (file, remnant) =
            inactive.find(|(_, it)| it.ticks >= TICKS_MAX || it.first < awaited_end)?;
        Some((*file, remnant.bytes.clone()))
    }
}
