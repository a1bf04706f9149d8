//! The scrub must find and report every flipped bit of the synced records, and nothing else.

use super::*;

/// A log with five closed segments and an active one, all synced.
fn fixture() -> Fixture {
    let mut it = Fixture::with(LogOptions { segment_bytes: 2_000, ..LogOptions::default() });
    while it.reader().segment_count() < 6 {
        it.append(2);
    }
    it.reader().sync().unwrap();
    it
}

impl Fixture {
    /// One complete scrub in pieces of `bytes_max`. Returns the number of bytes and the damaged
    /// ranges.
    fn scrub(&self, bytes_max: u64) -> (u64, Vec<BadRange>) {
        let mut bytes = 0;
        let mut found = Vec::new();
        let mut place = None;
        loop {
            let done = self.reader().scrub(place, bytes_max).unwrap();
            bytes += done.bytes;
            found.extend(done.found);
            let Some(next) = done.next else { return (bytes, found) };
            assert!(place != Some(next), "the scrub stands still");
            place = Some(next);
        }
    }

    /// The base offsets and lengths of the segments.
    fn lengths(&self) -> Vec<(i64, usize)> {
        let segments = self.reader().shared.segments.load_full();
        let length = |segment: &Arc<segment::Segment>| {
            (segment.base_offset().get(), usize::try_from(segment.visible()).unwrap())
        };
        segments.as_slice().iter().map(length).collect()
    }
}

#[test]
fn scrub_checks_every_byte_once() {
    let it = fixture();
    let total: usize = it.lengths().iter().map(|(_, bytes)| bytes).sum();
    for bytes_max in [1, 500, 2_000, 1 << 20] {
        assert_eq!(it.scrub(bytes_max), (u64::try_from(total).unwrap(), Vec::new()), "{bytes_max}");
    }
}

#[test]
fn scrub_records_damage_and_continues() {
    let it = fixture();
    // In the middle of the second batch, where only its checksum reveals it.
    it.disk.flip_bit(&it.path(0, FileKind::Log), 450, 3).unwrap();
    assert!(it.read(0).is_ok(), "vacuous: the read found it by itself");
    let range = BadRange { from: offset(2), next_good: offset(4) };
    assert_eq!(it.scrub(1 << 20).1, [range]);
    let error = it.read(2).unwrap_err();
    assert!(
        matches!(error, ReadError::Corrupt { next_good, .. } if next_good == offset(4)),
        "{error}"
    );
    assert!(it.read(0).is_ok() && it.read(4).is_ok());
    assert_eq!(it.reader().bad_ranges(), [range]);
    assert_eq!(it.scrub(1 << 20).1, [], "what is known is not found again");
}

#[test]
fn scrub_finds_every_flipped_bit() {
    let mut random = fastrand::Rng::with_seed(7);
    for _ in 0..300 {
        let it = fixture();
        let (base, bytes) = *random.choice(&it.lengths()).unwrap();
        let position = random.usize(0..bytes);
        let bit = random.u8(0..8);
        it.disk.flip_bit(&it.path(base, FileKind::Log), position, bit).unwrap();
        let (_, found) = it.scrub(700);
        let what = format!("bit {bit} of byte {position} in segment {base}: {found:?}");
        let [range] = found[..] else { panic!("{what}") };
        assert!(range.from.get() >= base && range.next_good > range.from, "{what}");
        assert!(range.next_good.since(range.from) <= 4, "more than two batches: {what}");
    }
}

#[test]
fn scrub_ends_at_the_synced_end() {
    let mut it = Fixture::new();
    it.append(2);
    assert_eq!(it.scrub(1_000), (0, Vec::new()));
    it.reader().sync().unwrap();
    let synced = it.reader().bytes_on_disk();
    it.append(2);
    assert_eq!(it.scrub(1_000), (synced, Vec::new()));
}

/// The position of the last piece may lie inside a batch of the segment that has the same name now.
#[test]
fn scrub_starts_a_replaced_segment_anew() {
    let mut it = fixture();
    let first = it.reader().scrub(None, 100).unwrap();
    it.log().truncate(offset(0), NOW).unwrap();
    it.append(7);
    it.reader().sync().unwrap();
    let done = it.reader().scrub(first.next, 1 << 20).unwrap();
    assert_eq!((done.bytes, done.found), (it.reader().bytes_on_disk(), Vec::new()));
}

#[test]
fn scrub_continues_after_deleted_segments() {
    let mut it = fixture();
    let first = it.reader().scrub(None, 100).unwrap();
    let (last, bytes) = *it.lengths().last().unwrap();
    it.log().delete_below(offset(last)).unwrap();
    let done = it.reader().scrub(first.next, 1 << 20).unwrap();
    assert_eq!(done.bytes, u64::try_from(bytes).unwrap());
}
