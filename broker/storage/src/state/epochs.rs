//! The leader epoch of each offset of a log.
//!
//! ```text
//!     epoch 0        epoch 3     epoch 4
//!     |0 1 2 3 4 5 6|7 8 9 10 11|12 13 14      log end 15
//!      ^ start 0     ^ start 7   ^ start 12
//! ```
//!
//! Owns the table and its text file, which has Kafka's format. An epoch gets its entry with its
//! first batch, so the table can always be rebuilt from the batches. Touches no disk.
//! Invariant: epochs and start offsets both rise strictly from entry to entry.

use std::fmt::Write as _;
use std::ops::Range;

use thalweg_protocol::{LeaderEpoch, Offset};

/// The first offset of a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochStart {
    pub epoch: LeaderEpoch,
    /// The base offset of the epoch's first batch, or the log start if that is later.
    pub start: Offset,
}

/// The end of a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    /// The largest epoch of the log that is not above the requested one. If the log begins with a
    /// later epoch, the requested one.
    pub epoch: LeaderEpoch,
    /// The offset after the epoch's last record.
    pub end: Offset,
}

/// Why a batch or a file does not match the table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EpochError {
    /// A batch has an older epoch than the latest, or begins before the latest epoch does.
    #[error(
        "leader epoch {epoch} at offset {start} does not follow epoch {latest_epoch}, \
         which began at offset {latest_start}"
    )]
    Backwards {
        /// The batch's epoch.
        epoch: LeaderEpoch,
        /// The batch's base offset.
        start: Offset,
        latest_epoch: LeaderEpoch,
        /// The first offset of the latest epoch.
        latest_start: Offset,
    },
    #[error("leader-epoch-checkpoint: not valid UTF-8")]
    NotText,
    /// A line does not have the expected content.
    #[error("leader-epoch-checkpoint: line {line}: expected {expected}, found {found:?}")]
    Line {
        /// Counted from 1.
        line: usize,
        expected: &'static str,
        /// Empty if the line is missing.
        found: String,
    },
    /// The number of entries is not that in the second line.
    #[error("leader-epoch-checkpoint: expected {announced} entries, found {found}")]
    Count {
        /// The number in the second line.
        announced: usize,
        /// The number of entries that follow.
        found: usize,
    },
}

/// The leader epochs of one log with their first offsets, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EpochTable {
    entries: Vec<EpochStart>,
}

impl EpochTable {
    /// The maximum size of the file, in bytes: some 40,000 changes of leader within the retained
    /// log.
    pub const FILE_BYTES_MAX: usize = 1 << 20;

    pub fn new() -> Self {
        Self::default()
    }

    /// Oldest first.
    pub fn entries(&self) -> &[EpochStart] {
        &self.entries
    }

    /// The leader epoch of the last batch; `None` in an empty log.
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|entry| entry.epoch)
    }

    /// Records a batch. Returns true if it begins a new epoch, so that the file has to be written.
    pub fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> Result<bool, EpochError> {
        if let Some(latest) = self.entries.last() {
            if epoch < latest.epoch || start < latest.start {
                return Err(EpochError::Backwards {
                    epoch,
                    start,
                    latest_epoch: latest.epoch,
                    latest_start: latest.start,
                });
            }
            if epoch == latest.epoch {
                return Ok(false);
            }
            if start == latest.start {
                // A truncation removed all records of the latest epoch. There must not be two
                // entries with the same offset.
                self.entries.pop();
            }
        }
        self.entries.push(EpochStart { epoch, start });
        Ok(true)
    }

    /// A copy in which the records at `offsets` have `epoch`, in a log that ends at `log_end`.
    pub(crate) fn with_epoch(
        &self,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
        log_end: Offset,
    ) -> Result<Self, EpochError> {
        let mut table = self.clone();
        table.truncate_to(offsets.start);
        table.assign(epoch, offsets.start)?;
        if let Some(next) = self.epoch_at(offsets.end).filter(|_| offsets.end < log_end) {
            table.assign(next, offsets.end)?;
        }
        for later in self.entries.iter().filter(|entry| entry.start > offsets.end) {
            table.assign(later.epoch, later.start)?;
        }
        Ok(table)
    }

    /// Adds the entries of `later` that can follow those of this table.
    pub(crate) fn extend(&mut self, later: &Self) {
        for entry in &later.entries {
            drop(self.assign(entry.epoch, entry.start));
        }
    }

    /// The epoch of the record at `offset`, which must be below the log end; `None` before the
    /// first entry.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.start <= offset);
        Some(self.entries.get(after.checked_sub(1)?)?.epoch)
    }

    /// Where the history of a replica whose last epoch is `wanted` may diverge from this log: the
    /// largest epoch not above `wanted`, and its end. `None` if the log has no batch: then the
    /// histories share nothing but the log end.
    ///
    /// If the log begins with a later epoch, because older ones are below the log start, the end is
    /// the start of the first entry. Anything that the other replica has above it is not part of
    /// this log.
    pub fn epoch_end(&self, wanted: LeaderEpoch, log_end: Offset) -> Option<EpochEnd> {
        let after = self.entries.partition_point(|entry| entry.epoch <= wanted);
        let end = self.entries.get(after).map_or(log_end, |next| next.start);
        match after.checked_sub(1).and_then(|at| self.entries.get(at)) {
            Some(entry) => Some(EpochEnd { epoch: entry.epoch, end }),
            None if self.entries.is_empty() => None,
            None => Some(EpochEnd { epoch: wanted, end }),
        }
    }

    /// Removes epochs that begin at or above `end`, the new log end. Returns whether there were
    /// any.
    pub fn truncate_to(&mut self, end: Offset) -> bool {
        let keep = self.entries.partition_point(|entry| entry.start < end);
        let changed = keep < self.entries.len();
        self.entries.truncate(keep);
        changed
    }

    /// Removes epochs that end at or below `log_start`, and moves the start of the epoch that
    /// contains it. Returns whether anything changed.
    ///
    /// The last epoch stays even if all records are deleted, because followers still compare it.
    pub fn trim_below(&mut self, log_start: Offset) -> bool {
        let after = self.entries.partition_point(|entry| entry.start <= log_start);
        let Some(covering) = after.checked_sub(1) else { return false };
        self.entries.drain(..covering);
        match self.entries.first_mut() {
            Some(first) if first.start < log_start => {
                first.start = log_start;
                true
            }
            _ => covering > 0,
        }
    }

    /// The content of `leader-epoch-checkpoint`: version, count, then lines of `epoch start`.
    pub fn encode(&self) -> String {
        let mut text = format!("0\n{}\n", self.entries.len());
        for entry in &self.entries {
            let written = writeln!(text, "{} {}", entry.epoch, entry.start);
            debug_assert!(written.is_ok(), "writing into a String cannot fail");
        }
        text
    }

    /// Parses the content of `leader-epoch-checkpoint`.
    pub fn decode(bytes: &[u8]) -> Result<Self, EpochError> {
        let text = std::str::from_utf8(bytes).map_err(|_| EpochError::NotText)?;
        let mut lines = text.lines();
        let version = lines.next().unwrap_or_default();
        if version != "0" {
            return Err(line_error(1, "version 0", version));
        }
        let count = lines.next().unwrap_or_default();
        let announced: usize =
            count.parse().map_err(|_| line_error(2, "the number of entries", count))?;
        let mut table = Self::new();
        for (at, line) in lines.enumerate() {
            let entry = entry(line)
                .ok_or_else(|| line_error(at + 3, "an epoch and its start offset", line))?;
            let EpochStart { epoch, start } = entry;
            if let Some(latest) = table.entries.last()
                && (epoch <= latest.epoch || start <= latest.start)
            {
                return Err(line_error(at + 3, "a later epoch with a larger offset", line));
            }
            table.entries.push(entry);
        }
        match table.entries.len() {
            found if found == announced => Ok(table),
            found => Err(EpochError::Count { announced, found }),
        }
    }
}

fn line_error(line: usize, expected: &'static str, found: &str) -> EpochError {
    // A damaged file may consist of one line of a megabyte.
    EpochError::Line { line, expected, found: found.chars().take(80).collect() }
}

/// Parses `epoch start`; both must be non-negative.
fn entry(line: &str) -> Option<EpochStart> {
    let (epoch, start) = line.split_once(' ')?;
    let epoch: i32 = epoch.parse().ok()?;
    let start: i64 = start.parse().ok()?;
    (epoch >= 0 && start >= 0)
        .then(|| EpochStart { epoch: LeaderEpoch::new(epoch), start: Offset::new(start) })
}

#[cfg(test)]
mod tests;
