//! `clock.checkpoint`: the last trusted time, and a doubt about the clock that has not ended.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_foundation::MutexExt;
use thalweg_protocol::TimestampMs;
use thalweg_storage::LogDir;
use thalweg_storage::checkpoint::{self, CheckpointError, CheckpointFormat};

use crate::base::StoredClock;

const FILE: &str = "clock.checkpoint";
const FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"CLCK", version: 1, bytes_max: 256 };

pub(super) struct ClockFile {
    dir: Arc<LogDir>,
    /// The content of the file; `None` if it is missing or damaged.
    stored: Mutex<Option<StoredClock>>,
    /// Locked during a write.
    writing: Mutex<()>,
}

impl ClockFile {
    /// A file that cannot be read counts as missing.
    pub(super) fn open(dir: Arc<LogDir>) -> Self {
        let found = checkpoint::read(&**dir.fs(), &dir.path().join(FILE), &FORMAT);
        let found = found.unwrap_or_else(|error| {
            tracing::warn!(%error, "the stored state of the clock is ignored, and written again");
            None
        });
        let stored = Mutex::new(found.and_then(|found| decode(&found.content)));
        Self { dir, stored, writing: Mutex::default() }
    }

    pub(super) fn stored(&self) -> Option<StoredClock> {
        *self.stored.locked()
    }

    pub(super) fn is_outdated_by(&self, current: &StoredClock) -> bool {
        self.stored().is_none_or(|stored| stored.is_outdated_by(current))
    }

    /// Replaces the file if it is outdated. Calls `current` after an earlier write has ended.
    pub(super) fn update(
        &self,
        current: impl FnOnce() -> StoredClock,
    ) -> Result<(), CheckpointError> {
        let _writing = self.writing.locked();
        let current = current();
        if self.is_outdated_by(&current) {
            self.dir.write_checkpoint(&self.dir.path().join(FILE), &FORMAT, &encode(&current))?;
            *self.stored.locked() = Some(current);
        }
        Ok(())
    }
}

fn encode(clock: &StoredClock) -> Vec<u8> {
    let waited_ms = i64::try_from(clock.waited.as_millis()).unwrap_or(i64::MAX);
    [clock.reference.get(), clock.jump_ms, waited_ms].map(i64::to_be_bytes).concat()
}

fn decode(content: &[u8]) -> Option<StoredClock> {
    let (&[reference, jump_ms, waited_ms], []) = content.as_chunks::<8>() else { return None };
    Some(StoredClock {
        reference: TimestampMs::new(i64::from_be_bytes(reference)),
        jump_ms: i64::from_be_bytes(jump_ms),
        waited: Duration::from_millis(u64::try_from(i64::from_be_bytes(waited_ms)).ok()?),
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use thalweg_storage::fs::OsFileSystem;

    use super::*;

    #[test]
    fn golden_file_is_read_and_written() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(FILE);
        let golden = checkpoint::read(&OsFileSystem, &path, &FORMAT).unwrap().unwrap();
        let clock = StoredClock {
            reference: TimestampMs::new(1_800_000_000_000),
            jump_ms: -3_600_000,
            waited: Duration::from_mins(10),
        };
        assert_eq!(decode(&golden.content), Some(clock));
        assert_eq!((FORMAT.version, encode(&clock)), (golden.version, golden.content));
        assert_eq!(decode(&[0; 25]), None);
    }
}
