//! The objects of tiered topics: the trailer, and the blocks and keys that it describes.

use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::Isolation;
use thalweg_storage::object::{Block, BlockRead, FOOTER_BYTES, Trailer};

use super::{Decoder, golden};

pub(super) fn all() -> Vec<Decoder> {
    let objects = golden::files("broker/storage/tests/golden", ".object");
    vec![Decoder::quick("object", objects, |bytes| mend(bytes).unwrap_or_default(), object)]
}

/// Sets the correct checksum in each section of the trailer, as far as the sections can be found.
fn mend(bytes: &mut [u8]) -> Option<()> {
    let mut section = bytes.len().checked_sub(Trailer::length(bytes).ok()? as usize)?;
    while section + FOOTER_BYTES < bytes.len() {
        let length = u32::from_be_bytes(*bytes.get(section + 6..)?.first_chunk()?) as usize;
        let content = bytes.get(section + 10..section + 10 + length)?;
        let crc = crc32fast::hash(&[&bytes[section..section + 2], content].concat());
        bytes[section + 2..section + 6].copy_from_slice(&crc.to_be_bytes());
        section += 10 + length;
    }
    Some(())
}

fn object(bytes: &[u8]) -> bool {
    let part = |range: &Range<u64>| {
        let range = usize::try_from(range.start).ok()?..usize::try_from(range.end).ok()?;
        bytes.get(range).map(Bytes::copy_from_slice)
    };
    let end = bytes.len() as u64;
    let trailer =
        Trailer::length(bytes).ok().and_then(|it| part(&(end.checked_sub(it.into())?..end)));
    let Some(Ok(trailer)) = trailer.map(|it| Trailer::decode(&it)) else { return false };
    assert_eq!(trailer.list().end(), Some(trailer.object.name.end));
    let has_keys = trailer
        .keys
        .is_none_or(|keys| part(&keys.range()).is_some_and(|run| keys.verify(&run).is_ok()));
    let has_blocks = trailer.blocks.iter().all(|entry| {
        let from = entry.offsets.start;
        let below = entry.offsets.end;
        let isolation = Isolation::ReadCommitted;
        let read = BlockRead { from, bytes_max: usize::MAX, below, at_least_one: true, isolation };
        let block = part(&entry.range).and_then(|it| Block::new(&trailer, entry, it).ok());
        block.is_some_and(|block| block.read(&read).is_ok())
    });
    has_keys && has_blocks
}
