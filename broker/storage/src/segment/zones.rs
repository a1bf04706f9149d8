//! The [zone map](crate::index::zone_map) of one segment, shared by appends, the indexer and
//! searches. A segment that replaces another one begins without it.
//!
//! Appends extend the map while it reaches up to them, and they know their times. The indexer adds
//! the other batches. The file is a hint: it is never synced, and searches scan what no map covers.

use std::io;
use std::ops::Range;
use std::sync::Mutex;

use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES};
use thalweg_protocol::{Offset, TimeRange};
use thalweg_safeguards::MutexExt;

use super::walk::LocatedBatch;
use crate::fs::File;
use crate::index::{ZoneAnchor, ZoneMap};

/// A smaller segment gets no file, because a scan is as fast.
const SAVED_BYTES_MIN: u64 = 64 << 10;

/// How far the map of a segment has got.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ZoneProgress {
    /// The byte after the last zone.
    pub(crate) end: u64,
    /// The offset after the last zone; `None` without zones.
    pub(crate) next_offset: Option<Offset>,
    /// The bytes that only the map in memory covers.
    pub(crate) unsaved_bytes: u64,
    /// Whether the batch at `end` is damaged, so that the map cannot grow.
    pub(crate) is_blocked: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Zones(Mutex<KnownZones>);

#[derive(Debug, Default)]
struct KnownZones {
    map: ZoneMap,
    saved_end: u64,
    has_tried_file: bool,
    is_blocked: bool,
}

impl Zones {
    pub(crate) fn add(&self, batch: &LocatedBatch, times: TimeRange) {
        self.0.locked().map.add(anchor_of(batch), times);
    }

    pub(crate) fn block(&self) {
        self.0.locked().is_blocked = true;
    }

    pub(crate) fn progress(&self) -> ZoneProgress {
        let known = self.0.locked();
        ZoneProgress {
            end: known.map.end(),
            next_offset: known.map.anchor().map(|anchor| anchor.next_offset),
            unsaved_bytes: known.map.end() - known.saved_end,
            is_blocked: known.is_blocked,
        }
    }

    /// See [`ZoneMap::newest_candidates`].
    pub(crate) fn newest_candidates(
        &self,
        offsets: Range<Offset>,
        times: TimeRange,
    ) -> Range<Offset> {
        self.0.locked().map.newest_candidates(offsets, times)
    }

    /// Takes the map that `read` returns, unless there are zones already or it was called before.
    /// Holds no lock meanwhile, so that a slow disk never delays an append.
    pub(super) fn load(&self, read: impl FnOnce() -> Option<ZoneMap>) {
        let is_needed = |known: &KnownZones| !known.has_tried_file && known.map.end() == 0;
        if !is_needed(&self.0.locked()) {
            return;
        }
        let map = read();
        let mut known = self.0.locked();
        if let Some(map) = map.filter(|_| is_needed(&known)) {
            known.saved_end = map.end();
            known.map = map;
        }
        known.has_tried_file = true;
    }

    /// Passes the file of the segment with this base offset to `write`, if the map has grown. A
    /// failure is not repeated: it only costs time after the next start.
    pub(crate) fn save(&self, segment: Offset, write: impl FnOnce(&[u8]) -> io::Result<()>) {
        let file = {
            let mut known = self.0.locked();
            let end = known.map.end();
            let has_grown = std::mem::replace(&mut known.saved_end, end) < end;
            (has_grown && end >= SAVED_BYTES_MIN).then(|| known.map.encode(segment)).flatten()
        };
        drop(file.map(|file| write(&file)));
    }
}

fn anchor_of(batch: &LocatedBatch) -> ZoneAnchor {
    ZoneAnchor {
        bytes: batch.position..batch.end(),
        next_offset: batch.header.next_offset(),
        leader_epoch: batch.header.leader_epoch,
        crc: batch.header.crc,
    }
}

/// Whether the segment's `file` has the last batch of the map where the map expects it.
pub(super) fn matches_segment(map: &ZoneMap, file: &dyn File) -> bool {
    map.anchor().is_some_and(|anchor| {
        let position = anchor.bytes.start;
        let mut bytes = [0; HEADER_BYTES];
        let header = file.read_at(position, &mut bytes).ok().and(BatchHeader::decode(&bytes).ok());
        header.is_some_and(|header| anchor_of(&LocatedBatch { position, header }) == *anchor)
    })
}
