//! Keeps the offsets and digests of rows in a temporary file, with 24 bytes for each row.
//!
//! A *window* is a range of offsets in one partition whose rows fit into memory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use crate::rows::StoredRow;

const WINDOW_OFFSETS: i64 = 1 << 20;

/// The rows are written once so many have been added.
const PENDING_MAX: usize = 1 << 19;

const ROW_BYTES: usize = 24;

/// The offset, the digest and the schema's id of a row.
pub(super) type RowDigest = (i64, u64, Option<u32>);

pub(super) struct RowWindows {
    file: File,
    file_bytes: u64,
    pending: Vec<StoredRow>,
    /// The position and the size of each part of the file, by partition and window.
    parts: BTreeMap<(i32, i64), Vec<(u64, usize)>>,
}

impl RowWindows {
    pub(super) fn new() -> io::Result<Self> {
        let file = tempfile::tempfile()?;
        Ok(Self { file, file_bytes: 0, pending: Vec::new(), parts: BTreeMap::new() })
    }

    pub(super) fn add(&mut self, row: StoredRow) -> io::Result<()> {
        self.pending.push(row);
        if self.pending.len() < PENDING_MAX { Ok(()) } else { self.flush() }
    }

    /// The sorted rows of offsets that lie in one window.
    pub(super) fn rows(
        &mut self,
        partition: i32,
        offsets: &Range<i64>,
    ) -> io::Result<Vec<RowDigest>> {
        self.flush()?;
        let mut rows = Vec::new();
        let parts = self.parts.get(&(partition, offsets.start / WINDOW_OFFSETS));
        for &(position, size) in parts.into_iter().flatten() {
            let mut bytes = vec![0; size];
            self.file.read_exact_at(&mut bytes, position)?;
            let triples = bytes.as_chunks().0.as_chunks().0.iter();
            rows.extend(triples.map(|&[offset, digest, id]| {
                let id = u32::try_from(i64::from_le_bytes(id)).ok();
                (i64::from_le_bytes(offset), u64::from_le_bytes(digest), id)
            }));
        }
        rows.retain(|(offset, ..)| offsets.contains(offset));
        rows.sort_unstable();
        Ok(rows)
    }

    fn flush(&mut self) -> io::Result<()> {
        let window = |row: &StoredRow| (row.partition, row.offset / WINDOW_OFFSETS);
        self.pending.sort_unstable_by_key(window);
        for rows in self.pending.chunk_by(|row, next| window(row) == window(next)) {
            let mut bytes = Vec::with_capacity(rows.len() * ROW_BYTES);
            for row in rows {
                bytes.extend(row.offset.to_le_bytes());
                bytes.extend(row.digest.to_le_bytes());
                bytes.extend(row.schema_id.map_or(-1, i64::from).to_le_bytes());
            }
            self.file.write_all(&bytes)?;
            self.parts.entry(window(&rows[0])).or_default().push((self.file_bytes, bytes.len()));
            self.file_bytes += bytes.len() as u64;
        }
        self.pending.clear();
        Ok(())
    }
}

/// Splits offsets at the borders of windows.
pub(super) fn windows(offsets: Range<i64>) -> impl Iterator<Item = Range<i64>> {
    let numbers = offsets.start / WINDOW_OFFSETS..=offsets.end / WINDOW_OFFSETS;
    let window = move |number: i64| {
        let start = number * WINDOW_OFFSETS;
        offsets.start.max(start)..offsets.end.min(start.saturating_add(WINDOW_OFFSETS))
    };
    numbers.map(window).filter(|window| !window.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_return_sorted_by_their_windows() {
        let border = WINDOW_OFFSETS;
        let mut stored = RowWindows::new().unwrap();
        for (partition, offset) in [(0, border + 1), (1, border), (0, 7), (0, border), (0, 2)] {
            stored
                .add(StoredRow { history: 0, partition, offset, digest: 9, schema_id: None })
                .unwrap();
            stored.flush().unwrap();
        }
        let rows: Vec<_> =
            windows(5..2 * border).map(|window| stored.rows(0, &window).unwrap()).collect();
        assert_eq!(rows, [vec![(7, 9, None)], vec![(border, 9, None), (border + 1, 9, None)]]);
    }
}
