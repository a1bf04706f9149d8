//! The sizes of a journal.

use crate::fs::BLOCK_BYTES;

/// A small journal has smaller files, so that it is freed in several steps.
const FILES_MIN: usize = 8;

/// Above this size, writing a tail twice costs more than the sync that it saves.
const TAIL_BYTES_MAX: usize = 128 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalLimits {
    /// The size of each file: a multiple of 4 KiB, and at most 4 MiB.
    pub file_bytes: usize,
    /// The journal grows to this many files as they are needed. With 0 there is no journal.
    pub files_max: usize,
    /// A larger tail is synced in place. At most a quarter of a file.
    pub tail_bytes_max: usize,
    /// The most logs that may wait for their write-back. Each of them keeps a file open.
    pub logs_max: usize,
}

impl JournalLimits {
    pub(super) const FILE_BYTES_MAX: usize = 4 << 20;

    /// The limits of a journal that takes at most `bytes_max` on its disk.
    pub fn new(bytes_max: u64, logs_max: usize) -> Self {
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let blocks = (bytes_max / FILES_MIN).min(Self::FILE_BYTES_MAX) / BLOCK_BYTES;
        let file_bytes = blocks * BLOCK_BYTES;
        let files_max = bytes_max.checked_div(file_bytes).unwrap_or(0);
        Self { file_bytes, files_max, tail_bytes_max: TAIL_BYTES_MAX.min(file_bytes / 4), logs_max }
    }
}
