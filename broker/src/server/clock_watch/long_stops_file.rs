//! `long-stops.checkpoint`: the times in which a single broker did not run.

use thalweg_protocol::TimestampMs;
use thalweg_runtime::{LongStop, LongStops};
use thalweg_storage::LogDir;
use thalweg_storage::checkpoint::{self, CheckpointFormat};

const FILE: &str = "long-stops.checkpoint";
const FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"STOP", version: 1, bytes_max: LongStops::COUNT_MAX * 16 };

/// Adds the restart to the file, and returns all long stops. Blocks on the disk.
pub(super) fn add_restart(dir: &LogDir, stopped: TimestampMs, started: TimestampMs) -> LongStops {
    let path = dir.path().join(FILE);
    let found = checkpoint::read(&**dir.fs(), &path, &FORMAT).unwrap_or_else(|error| {
        tracing::warn!(%error, "the list of long stops cannot be read, so offsets may expire earlier");
        None
    });
    let earlier = found.map(|found| decode(&found.content)).unwrap_or_default();
    let stops = earlier.after_restart(stopped, started);
    if stops != earlier
        && let Err(error) = dir.write_checkpoint(&path, &FORMAT, &encode(&stops))
    {
        tracing::warn!(%error, "the list of long stops is not stored, so offsets may expire earlier");
    }
    stops
}

fn encode(stops: &LongStops) -> Vec<u8> {
    let times = stops.0.iter().flat_map(|stop| [stop.stopped, stop.started]);
    times.flat_map(|time| time.get().to_be_bytes()).collect()
}

fn decode(content: &[u8]) -> LongStops {
    let time = |bytes: [u8; 8]| TimestampMs::new(i64::from_be_bytes(bytes));
    let (times, _) = content.as_chunks::<8>();
    let (pairs, _) = times.as_chunks::<2>();
    let stop = |&[stopped, started]: &[[u8; 8]; 2]| LongStop::between(time(stopped), time(started));
    LongStops(pairs.iter().filter_map(stop).collect())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use thalweg_storage::fs::OsFileSystem;

    use super::*;

    #[test]
    fn golden_file_is_read_and_written() {
        let hour = |hour: i64| TimestampMs::new(1_800_000_000_000 + hour * 3_600_000);
        let stops = LongStops(vec![
            LongStop { stopped: hour(0), started: hour(216) },
            LongStop { stopped: hour(224), started: hour(240) },
        ]);
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(FILE);
        let golden = checkpoint::read(&OsFileSystem, &path, &FORMAT).unwrap().unwrap();
        assert_eq!(decode(&golden.content), stops);
        assert_eq!(encode(&stops), golden.content);
    }
}
