//! The zone map of a segment: the range of the timestamps in each of its zones.
//!
//! A *zone* is about 2 MiB of consecutive batches. The time index has only the largest timestamp so
//! far, which shows where a range of time begins. The zones show where it ends, even if timestamps
//! are out of order.
//!
//! ```text
//!     | zone 10:00..10:20 | zone 09:58..10:45 | zone 10:45..10:50 | unknown |
//!     0                                                           ^ end
//! ```
//!
//! Invariant: the zones cover the segment from its first byte on, without a gap.

use std::ops::Range;

use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{LeaderEpoch, Offset, TimeRange, TimestampMs};

use crate::state::checkpoint::{self, CheckpointFormat};

/// The suffix of the file, which is a companion of its segment.
pub const ZONE_MAP_SUFFIX: &str = ".zonemap";

/// A search for the end of a range of time reads about half a zone. A zone takes 24 bytes of
/// memory.
const ZONE_BYTES: u64 = 2 << 20;

const FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"ZONE", version: 1, bytes_max: 1 << 20 };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Zone {
    /// The offset after its last batch.
    end: Offset,
    times: TimeRange,
}

/// The last batch that a map covers. A file is used only if its segment has this batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ZoneAnchor {
    /// Its bytes in the segment.
    pub(crate) bytes: Range<u64>,
    pub(crate) next_offset: Offset,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) crc: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ZoneMap {
    zones: Vec<Zone>,
    /// The byte at which the last zone begins.
    zone_start: u64,
    /// `None` without zones.
    anchor: Option<ZoneAnchor>,
}

impl ZoneMap {
    pub(crate) const FILE_BYTES_MAX: usize = checkpoint::HEAD_BYTES + FORMAT.bytes_max;

    pub(crate) const fn anchor(&self) -> Option<&ZoneAnchor> {
        self.anchor.as_ref()
    }

    /// The byte of the segment after the last zone.
    pub(crate) fn end(&self) -> u64 {
        self.anchor.as_ref().map_or(0, |anchor| anchor.bytes.end)
    }

    /// Adds a batch, unless it does not begin at the end of the map.
    pub(crate) fn add(&mut self, batch: ZoneAnchor, times: TimeRange) {
        let start = batch.bytes.start;
        if start != self.end() {
            return;
        }
        let end = batch.next_offset;
        match self.zones.last_mut() {
            Some(zone) if start - self.zone_start < ZONE_BYTES => {
                *zone = Zone { end, times: zone.times.hull(times) };
            }
            _ => {
                self.zones.push(Zone { end, times });
                self.zone_start = start;
            }
        }
        self.anchor = Some(batch);
    }

    /// The newest consecutive offsets among `offsets` that may have a record within `times`. Empty
    /// and at the start of `offsets` if there are none.
    pub(crate) fn newest_candidates(
        &self,
        offsets: Range<Offset>,
        times: TimeRange,
    ) -> Range<Offset> {
        let is_ruled_out = |zone: &Zone| !zone.times.overlaps(times);
        let below = self.zones.partition_point(|zone| zone.end < offsets.end);
        // The zone with the last offset is missing if that offset lies behind the map.
        let mut newest = self.zones.get(below);
        let mut earlier = self.zones.iter().take(below).rev();
        let mut end = offsets.end;
        while newest.is_some_and(is_ruled_out) {
            newest = earlier.next();
            end = newest.map_or(offsets.start, |zone| zone.end.max(offsets.start));
        }
        let start = earlier.find(|zone| is_ruled_out(zone)).map_or(offsets.start, |zone| zone.end);
        start.max(offsets.start)..end
    }

    /// The file of the segment with this base offset; `None` without zones.
    pub(crate) fn encode(&self, segment: Offset) -> Option<Vec<u8>> {
        let anchor = self.anchor.as_ref()?;
        let mut writer = Writer::new();
        writer.put(&segment.get().to_be_bytes());
        for position in [self.zone_start, anchor.bytes.start, anchor.bytes.end] {
            writer.u64(position);
        }
        writer.put(&anchor.leader_epoch.get().to_be_bytes());
        writer.u32(anchor.crc);
        for Zone { end, times } in &self.zones {
            for number in [end.get(), times.start.get(), times.end.get()] {
                writer.put(&number.to_be_bytes());
            }
        }
        Some(checkpoint::encode(&FORMAT, &writer.into_bytes()))
    }

    /// `None` if the file is damaged, or belongs to a segment with another base offset.
    pub(crate) fn decode(file: &[u8], segment: Offset) -> Option<Self> {
        let content = checkpoint::decode(&FORMAT, file).ok()?.content;
        let (base, map) = Self::decode_content(&mut Reader::new(content.into())).ok()?;
        let is_ordered = map.zones.is_sorted_by(|zone, next| zone.end < next.end);
        (base == segment && is_ordered && map.zone_start < map.end()).then_some(map)
    }

    fn decode_content(reader: &mut Reader) -> Result<(Offset, Self), DecodeError> {
        let signed = |reader: &mut Reader| reader.u64("zone map").map(u64::cast_signed);
        let base = Offset::new(signed(reader)?);
        let zone_start = reader.u64("start of the last zone")?;
        let bytes = reader.u64("start of the last batch")?..reader.u64("end of the last batch")?;
        let leader_epoch = LeaderEpoch::new(reader.u32("leader epoch")?.cast_signed());
        let crc = reader.u32("checksum")?;
        let mut zones = Vec::new();
        while reader.remaining() > 0 {
            let end = Offset::new(signed(reader)?);
            let oldest = TimestampMs::new(signed(reader)?);
            let times = TimeRange::new(Some(oldest), Some(TimestampMs::new(signed(reader)?)));
            zones.push(Zone { end, times });
        }
        let anchor =
            zones.last().map(|zone| ZoneAnchor { bytes, next_offset: zone.end, leader_epoch, crc });
        Ok((base, Self { zones, zone_start, anchor }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOLDEN: &[u8] =
        include_bytes!("../../tests/golden/zone_map/00000000000000000000.zonemap");

    /// A zone of ten offsets for each time.
    fn map(times: &[i64]) -> ZoneMap {
        let mut map = ZoneMap::default();
        for (index, time) in (0..).zip(times) {
            let bytes = map.end()..map.end() + ZONE_BYTES;
            let next_offset = Offset::new(10 * index + 10);
            let batch =
                ZoneAnchor { bytes, next_offset, leader_epoch: LeaderEpoch::new(3), crc: 7 };
            map.add(batch, TimeRange::at(TimestampMs::new(*time)));
        }
        map
    }

    #[test]
    fn candidates_are_matching_zones_and_unknown_offsets() {
        let map = map(&[1, 5, 5, 2, 5, 3]);
        for (offsets, time, expected) in [
            (0..60, 5, 40..50),
            (0..40, 5, 10..30),
            (15..25, 5, 15..25),
            (0..60, 1, 0..10),
            (12..60, 1, 12..12),
            (0..60, 9, 0..0),
            (0..70, 9, 60..70),
            (0..70, 3, 50..70),
        ] {
            let wanted = Offset::new(offsets.start)..Offset::new(offsets.end);
            let found = map.newest_candidates(wanted, TimeRange::at(TimestampMs::new(time)));
            assert_eq!(found.start.get()..found.end.get(), expected, "{offsets:?} at {time}");
        }
    }

    #[test]
    fn file_matches_the_golden_file() {
        let map = map(&[1_000, 500]);
        assert_eq!(map.encode(Offset::ZERO).unwrap(), GOLDEN);
        assert_eq!(ZoneMap::decode(GOLDEN, Offset::ZERO), Some(map));
        assert_eq!(ZoneMap::decode(GOLDEN, Offset::new(1)), None);
        for position in 0..GOLDEN.len() {
            let mut bytes = GOLDEN.to_vec();
            bytes[position] ^= 1;
            assert_eq!(ZoneMap::decode(&bytes, Offset::ZERO), None, "byte {position}");
        }
    }
}
