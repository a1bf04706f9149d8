//! Searches files for a mark, without knowing their formats: in their bytes, and in the records of
//! whatever is an intact batch at any position.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use thalweg_protocol::batch::Batch;

const PAGE_BYTES: usize = 4096;

/// The position of the format's number in a batch, and that number.
const MAGIC_AT: usize = 16;
const MAGIC: u8 = 2;

/// The files below a folder that have the mark. A running broker may remove files at any time.
pub fn traces_below(folder: &Path, mark: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            found.extend(traces_below(&path, mark));
        } else if path.is_file() && std::fs::read(&path).is_ok_and(|it| has_trace(&it.into(), mark))
        {
            found.push(path);
        }
    }
    found
}

pub fn has_trace(content: &Bytes, mark: &str) -> bool {
    let mark = mark.as_bytes();
    // Preallocated files are mostly zeros.
    let pages = content.chunks(PAGE_BYTES).enumerate();
    let pages = pages.filter(|(_, page)| *page != &[0; PAGE_BYTES][..page.len()]);
    let mut bytes = pages.flat_map(|(index, page)| (index * PAGE_BYTES..).zip(page));
    bytes.any(|(position, byte)| {
        (*byte == mark[0] && content[position..].starts_with(mark))
            || (*byte == MAGIC
                && position >= MAGIC_AT
                && is_batch_with(&content.slice(position - MAGIC_AT..), mark))
    })
}

fn is_batch_with(bytes: &Bytes, mark: &[u8]) -> bool {
    let Ok(batch) = Batch::decode(bytes) else { return false };
    let Ok(records) = batch.verify_checksum().and_then(|()| batch.records()) else { return false };
    records.encoded().windows(mark.len()).any(|window| window == mark)
}

#[test]
fn mark_is_found_in_a_compressed_batch_among_other_bytes() {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::{BatchBuilder, Compression};

    let mark = "ab".repeat(50);
    for codec in Compression::ALL {
        let mut builder = BatchBuilder::new(codec, 1 << 20);
        builder.try_append(TimestampMs::new(0), None, Some(mark.as_bytes()), &[]).unwrap();
        let content = [&[0; 2 * PAGE_BYTES - 3][..], &builder.build_unsequenced(), b"end"].concat();
        let content = Bytes::from(content);
        assert!(has_trace(&content, &mark) && !has_trace(&content, "absent"), "{codec:?}");
    }
}
