//! `clock.checkpoint`: the last trusted time, and the jumps of the clock that are still untrusted.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_protocol::TimestampMs;
use thalweg_runtime::{StoredClock, StoredStep, StoredStops};
use thalweg_safeguards::MutexExt;
use thalweg_storage::LogDir;
use thalweg_storage::checkpoint::{self, CheckpointError, CheckpointFormat};

const FILE: &str = "clock.checkpoint";
const FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"CLCK", version: 2, bytes_max: 1_024 };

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
        self.stored.locked().clone()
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
            let (format, content) = encode(&current);
            self.dir.write_checkpoint(&self.dir.path().join(FILE), &format, &content)?;
            *self.stored.locked() = Some(current);
        }
        Ok(())
    }
}

/// Version 1 lacks the earlier steps, and the stops, which take their place if there is no jump.
fn encode(clock: &StoredClock) -> (CheckpointFormat, Vec<u8>) {
    let mut steps = vec![StoredStep { jump_ms: clock.jump_ms, waited: clock.waited }];
    steps.extend(&clock.earlier_steps);
    let StoredStops { total_ms, longest_ms } = clock.stops;
    let waited = Duration::from_millis(longest_ms.unsigned_abs());
    steps.extend((total_ms > 0).then_some(StoredStep { jump_ms: total_ms, waited }));
    let mut content = clock.reference.get().to_be_bytes().to_vec();
    for step in &steps {
        content.extend(step.jump_ms.to_be_bytes());
        content.extend(i64::try_from(step.waited.as_millis()).unwrap_or(i64::MAX).to_be_bytes());
    }
    let version = if steps.len() == 1 { 1 } else { FORMAT.version };
    (CheckpointFormat { version, ..FORMAT }, content)
}

fn decode(content: &[u8]) -> Option<StoredClock> {
    let ([reference, steps @ ..], []) = content.as_chunks::<8>() else { return None };
    let ([newest, earlier @ ..], []) = steps.as_chunks::<2>() else { return None };
    let StoredStep { jump_ms, waited } = decode_step(newest)?;
    let (earlier, stops) = match earlier {
        [[total, longest]] if jump_ms == 0 => {
            let [total_ms, longest_ms] = [*total, *longest].map(i64::from_be_bytes);
            (&earlier[..0], StoredStops { total_ms, longest_ms })
        }
        _ => (earlier, StoredStops::default()),
    };
    Some(StoredClock {
        reference: TimestampMs::new(i64::from_be_bytes(*reference)),
        jump_ms,
        waited,
        earlier_steps: earlier.iter().map(decode_step).collect::<Option<_>>()?,
        stops,
    })
}

fn decode_step(&[jump_ms, waited_ms]: &[[u8; 8]; 2]) -> Option<StoredStep> {
    let waited = Duration::from_millis(u64::try_from(i64::from_be_bytes(waited_ms)).ok()?);
    Some(StoredStep { jump_ms: i64::from_be_bytes(jump_ms), waited })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use thalweg_storage::fs::OsFileSystem;

    use super::*;

    /// Compares the encoded clock with a golden file, and returns the file's clock.
    fn check_golden(file: &str, clock: &StoredClock) -> StoredClock {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(file);
        let golden = checkpoint::read(&OsFileSystem, &path, &FORMAT).unwrap().unwrap();
        let (format, content) = encode(clock);
        assert_eq!((format.version, &content), (golden.version, &golden.content));
        decode(&golden.content).unwrap()
    }

    #[test]
    fn golden_files_are_read_and_written() {
        let one_step = StoredClock {
            reference: TimestampMs::new(1_800_000_000_000),
            jump_ms: -3_600_000,
            waited: Duration::from_mins(10),
            earlier_steps: Vec::new(),
            stops: StoredStops::default(),
        };
        let earlier = StoredStep { jump_ms: -60_000, waited: Duration::from_hours(2) };
        let two_steps = StoredClock { earlier_steps: vec![earlier], ..one_step };
        assert_eq!(check_golden(FILE, &one_step), one_step);
        assert_eq!(check_golden("clock-steps.checkpoint", &two_steps), two_steps);
        let stops = StoredStops { total_ms: 1_209_600_000, longest_ms: 604_800_000 };
        let stopped = StoredClock { jump_ms: 0, stops, ..one_step };
        assert_eq!(check_golden("clock-stops.checkpoint", &stopped), stopped);
        assert_eq!(decode(&[0; 25]), None);
        assert_eq!(decode(&[0; 32]), None);
    }
}
