//! Decodes the metadata log and its snapshot: entries with their checksums, and the kinds of their
//! records.

use thalweg_cluster::MetadataRecord;

/// The size of the file header: magic, format, two zero bytes, base index, CRC-32.
const LOG_HEAD_BYTES: usize = 24;

/// The first format in which an entry contains its time and the entry on which its change was
/// based, and in which a snapshot identifies its last entry.
const FORMAT_WITH_PLANS: u64 = 2;

/// One entry of the log, or a whole snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MetadataLogItem {
    /// The position of its first byte.
    pub(super) position: usize,
    pub(super) index: u64,
    pub(super) term: u64,
    /// The kinds of its records, in order.
    pub(super) records: Vec<String>,
}

/// The valid entries of a file, and the error in the bytes after them, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MetadataFileContent {
    pub(super) entries: Vec<MetadataLogItem>,
    pub(super) problem: Option<(usize, String)>,
}

/// Decodes big-endian numbers from the start of a slice.
struct Cursor<'a> {
    left: &'a [u8],
}

impl<'a> Cursor<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, left) = self.left.split_at_checked(count)?;
        self.left = left;
        Some(taken)
    }

    fn number(&mut self, bytes: usize) -> Option<u64> {
        Some(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn count(&mut self) -> Option<usize> {
        usize::try_from(self.number(4)?).ok()
    }

    /// The kinds of the next `count` records.
    fn records(&mut self, count: usize) -> Option<Vec<String>> {
        let mut kinds = Vec::new();
        for _ in 0..count {
            let kind = self.number(2)?;
            let version = self.number(2)?;
            let length = self.count()?;
            self.take(length)?;
            let name = u16::try_from(kind).ok().and_then(MetadataRecord::name_of_kind);
            kinds.push(
                name.map_or_else(
                    || format!("unknown kind {kind} version {version}"),
                    str::to_owned,
                ),
            );
        }
        Some(kinds)
    }
}

/// The entries of a metadata log.
pub(super) fn log(bytes: &[u8]) -> MetadataFileContent {
    let mut content = MetadataFileContent::default();
    let format = match log_head(bytes) {
        Ok(format) => format,
        Err(reason) => {
            content.problem = Some((0, reason));
            return content;
        }
    };
    let mut position = LOG_HEAD_BYTES;
    while position < bytes.len() {
        match entry(bytes.get(position..).unwrap_or_default(), position, format) {
            Ok((entry, length)) => {
                content.entries.push(entry);
                position += length;
            }
            Err(reason) => {
                content.problem = Some((position, reason.to_owned()));
                break;
            }
        }
    }
    content
}

/// The format that the file header names.
fn log_head(bytes: &[u8]) -> Result<u64, String> {
    let head = bytes.get(..LOG_HEAD_BYTES).ok_or("the head is truncated")?;
    let (covered, crc) = head.split_at(LOG_HEAD_BYTES - 4);
    if crc != crc32fast::hash(covered).to_be_bytes() {
        return Err("the head's checksum is wrong".to_owned());
    }
    let mut covered = Cursor { left: covered };
    covered
        .take(8)
        .and_then(|_magic| covered.number(2))
        .ok_or_else(|| "the head is truncated".to_owned())
}

/// Decodes one entry and returns its length.
fn entry(
    bytes: &[u8],
    position: usize,
    format: u64,
) -> Result<(MetadataLogItem, usize), &'static str> {
    let mut head = Cursor { left: bytes };
    let (length, crc) = head.count().zip(head.number(4)).ok_or("the entry's head is truncated")?;
    let body = head.take(length).ok_or("the entry is truncated")?;
    if u64::from(crc32fast::hash(body)) != crc {
        return Err("the entry's checksum is wrong");
    }
    let mut body = Cursor { left: body };
    let plan_bytes = if format < FORMAT_WITH_PLANS { 0 } else { 16 };
    let mut fields = || {
        let index = body.number(8)?;
        let term = body.number(8)?;
        body.take(plan_bytes)?;
        Some((index, term, body.count()?))
    };
    let (index, term, count) = fields().ok_or("the entry has no index")?;
    let records = body.records(count).ok_or("the entry's records are truncated")?;
    Ok((MetadataLogItem { position, index, term, records }, 8 + length))
}

/// Whether a valid entry follows after the invalid bytes. Then these were synced before, so they
/// are damage and not a torn write.
pub(super) fn continues_after(bytes: &[u8], position: usize) -> bool {
    let Ok(format) = log_head(bytes) else { return false };
    let is_good = |at: usize| entry(bytes.get(at..).unwrap_or_default(), at, format).is_ok();
    (position + 1..bytes.len()).any(is_good)
}

/// Decodes a snapshot as one entry.
pub(super) fn snapshot(bytes: &[u8]) -> MetadataFileContent {
    match snapshot_entry(bytes) {
        Ok(entry) => MetadataFileContent { entries: vec![entry], problem: None },
        Err(reason) => {
            MetadataFileContent { entries: Vec::new(), problem: Some((0, reason.to_owned())) }
        }
    }
}

fn snapshot_entry(bytes: &[u8]) -> Result<MetadataLogItem, &'static str> {
    let (covered, crc) = bytes.split_last_chunk::<4>().ok_or("the file is truncated")?;
    if *crc != crc32fast::hash(covered).to_be_bytes() {
        return Err("the file's checksum is wrong");
    }
    let mut cursor = Cursor { left: covered };
    let mut head = || {
        // Skips the magic, two zero bytes and, since format 2, the last entry's CRC-32 and the
        // index of the last change. `docs/formats/disk-format.md` has the layout.
        cursor.take(8)?;
        let format = cursor.number(2)?;
        cursor.take(2)?;
        let index = cursor.number(8)?;
        let term = cursor.number(8)?;
        cursor.take(if format < FORMAT_WITH_PLANS { 0 } else { 12 })?;
        Some((index, term, cursor.count()?))
    };
    let (index, term, count) = head().ok_or("the head is truncated")?;
    let position = covered.len() - cursor.left.len();
    let records = cursor.records(count).ok_or("the records are truncated")?;
    Ok(MetadataLogItem { position, index, term, records })
}
