//! Flips a bit in a committed batch on the disk of a stopped broker, and sees that the batch is
//! repaired.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use fastrand::Rng;
use thalweg_test::history::TopicPartition;

/// The bytes of a batch up to the end of its length field.
const PREFIX_BYTES: usize = 12;

/// The batches of a log among which one is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Among {
    All,
    /// The last one, which is most likely above the recovery point.
    Newest,
}

/// A batch with a flipped bit.
pub struct Flip {
    pub partition: TopicPartition,
    pub offset: i64,
    /// The byte of the batch that was changed.
    pub byte: usize,
    folder: PathBuf,
    original: Vec<u8>,
}

/// The position of a batch in a segment.
struct Batch {
    segment: usize,
    position: usize,
    bytes: usize,
    offset: i64,
}

impl Flip {
    /// Flips a bit in a batch that begins below `committed_end`. Returns `None` if the replica has
    /// no such batch.
    pub fn make(
        data: &Path,
        partition: TopicPartition,
        (among, committed_end): (Among, i64),
        random: &mut Rng,
    ) -> Option<Self> {
        let folder = folder_of(data, partition)?;
        let segments = segments(&folder);
        let each = segments.iter().enumerate().flat_map(|(segment, it)| batches(segment, &it.1));
        let committed: Vec<_> = each.filter(|batch| batch.offset < committed_end).collect();
        let batch =
            if among == Among::Newest { committed.last() } else { random.choice(&committed) }?;
        let (path, content) = &segments[batch.segment];
        let original = content[batch.position..][..batch.bytes].to_vec();
        let byte = random.usize(..original.len());
        let flipped = [original[byte] ^ (1 << random.u8(..8))];
        let file = File::options().write(true).open(path).unwrap();
        file.write_all_at(&flipped, (batch.position + byte) as u64).unwrap();
        Some(Self { partition, offset: batch.offset, byte, folder, original })
    }

    /// Whether the replica has the original batch again, or its local retention has deleted the
    /// batch.
    pub fn is_repaired(&self) -> bool {
        let has_original = |content: &[u8]| {
            let is_original = |it: Batch| content[it.position..][..it.bytes] == self.original;
            batches(0, content).into_iter().any(is_original)
        };
        let segments = segments(&self.folder);
        let first = segments.first().and_then(|(path, _)| path.file_stem()?.to_str());
        let local_start = first.and_then(|name| name.parse::<i64>().ok());
        local_start > Some(self.offset) || segments.iter().any(|(_, it)| has_original(it))
    }
}

fn folder_of(data: &Path, partition: TopicPartition) -> Option<PathBuf> {
    let ending = format!("-{}", partition.partition);
    let line = format!("topic: {}", partition.topic);
    let is_wanted = |folder: &PathBuf| {
        let metadata = std::fs::read_to_string(folder.join("partition.metadata"));
        folder.to_string_lossy().ends_with(&ending)
            && metadata.is_ok_and(|text| text.lines().any(|it| it == line))
    };
    std::fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path()).find(is_wanted)
}

/// The segments of a log with their contents, in order. A running broker may remove files at any
/// time.
fn segments(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path());
    let paths = paths.filter(|path| path.extension().is_some_and(|ending| ending == "log"));
    let read = |path: PathBuf| std::fs::read(&path).ok().map(|content| (path, content));
    let mut segments: Vec<_> = paths.filter_map(read).collect();
    segments.sort();
    segments
}

/// The complete batches of a segment.
fn batches(segment: usize, content: &[u8]) -> Vec<Batch> {
    let mut batches = Vec::new();
    let mut position = 0;
    while let Some(prefix) = content.get(position..position + PREFIX_BYTES) {
        let offset = i64::from_be_bytes(prefix[..8].try_into().unwrap());
        let length = u32::from_be_bytes(prefix[8..].try_into().unwrap());
        let bytes = PREFIX_BYTES + usize::try_from(length).unwrap();
        if position + bytes > content.len() {
            break;
        }
        batches.push(Batch { segment, position, bytes, offset });
        position += bytes;
    }
    batches
}
