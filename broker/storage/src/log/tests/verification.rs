//! No read returns a damaged byte, unless it is fresh: written by this process, and in the page
//! cache since.

use super::*;

const BATCHES: i64 = 12;

/// A synced log of batches with two records each, and its bytes. Every second batch has an index
/// entry, so that reads skip headers.
fn filled() -> (Fixture, Bytes) {
    let mut it = Fixture::with(LogOptions { index_interval_bytes: 400, ..LogOptions::default() });
    (0..BATCHES).for_each(|_| _ = it.append(2));
    it.reader().sync().unwrap();
    let written = it.read(0).unwrap();
    (it, written)
}

/// Everything that can be read, and the number of offsets that cannot.
fn read_around_damage(it: &Fixture) -> (Vec<u8>, i64) {
    let reader = it.reader();
    let mut at = offset(0);
    let mut bytes = Vec::new();
    let mut skipped = 0;
    while at < reader.log_end() {
        let next = match reader.read(at, usize::MAX, reader.log_end(), true) {
            Ok(read) => {
                bytes.extend_from_slice(read.bytes());
                read.next()
            }
            Err(ReadError::Corrupt { next_good, .. }) => {
                skipped += next_good.since(at);
                next_good
            }
            Err(error) => panic!("{error}"),
        };
        assert!(next > at, "no progress at {at}");
        at = next;
    }
    (bytes, skipped)
}

fn flip_a_value(it: &Fixture) {
    it.disk.flip_bit(&it.path(0, FileKind::Log), 100, 0).unwrap();
}

#[test]
fn any_flipped_header_bit_costs_one_batch() {
    for batch in [0, 3, 4, 11] {
        for bit in 0..64 * 8 {
            let (mut it, written) = filled();
            it.reopen(2 * BATCHES);
            let size = written.len() / 12;
            let byte = batch * size + bit / 8;
            let bit = u8::try_from(bit % 8).unwrap();
            it.disk.flip_bit(&it.path(0, FileKind::Log), byte, bit).unwrap();
            let intact = [&written[..batch * size], &written[(batch + 1) * size..]].concat();
            assert!(read_around_damage(&it) == (intact, 2), "bit {bit} of byte {byte}");
        }
    }
}

/// The damaged header claims the offsets of the next batch, and was returned to a reader that asked
/// for them.
#[test]
fn read_after_a_damaged_last_offset_skips_it() {
    let (it, written) = filled();
    it.disk.flip_bit(&it.path(0, FileKind::Log), 26, 1).unwrap();
    (0..2).for_each(|_| it.reader().expire_freshness());
    assert_eq!(it.read(2).unwrap(), written.slice(written.len() / 12..));
}

#[test]
fn followers_get_no_damaged_bytes() {
    let (mut it, _) = filled();
    it.reopen(2 * BATCHES);
    flip_a_value(&it);
    let read = it.reader().read_replica(offset(0), usize::MAX, true);
    assert!(matches!(read, Err(ReadError::Corrupt { .. })), "{read:?}");
}

#[test]
fn fresh_bytes_are_not_verified_until_they_expire() {
    let (it, _) = filled();
    flip_a_value(&it);
    it.reader().expire_freshness();
    assert!(it.read(0).is_ok(), "fresh bytes cost no checksum");
    it.reader().expire_freshness();
    assert!(matches!(it.read(0), Err(ReadError::Corrupt { .. })));
    assert_eq!(it.reader().take_new_bad_ranges().len(), 1);
    assert_eq!(it.reader().take_new_bad_ranges(), [], "damage is reported once");
}

/// The kernel reads ahead, so the damaged bytes may be in the page cache again when they are asked
/// for.
#[test]
fn one_miss_of_the_page_cache_ends_freshness() {
    let (it, _) = filled();
    flip_a_value(&it);
    let reader = it.reader();
    reader.segments().as_slice()[0].slot().close();
    it.disk.set_cold(true);
    assert!(reader.read(offset(20), usize::MAX, offset(24), true).unwrap().was_cold());
    it.disk.set_cold(false);
    assert!(matches!(it.read(0), Err(ReadError::Corrupt { .. })));
}

/// An election compares the last batches, a search by time reads some, and an append loads the last
/// page.
#[test]
fn other_loads_of_pages_end_freshness_too() {
    let loads: [fn(&mut Fixture); 3] = [
        |it| _ = it.reader().checksum_before(offset(2 * BATCHES)).unwrap(),
        |it| _ = it.reader().offset_at_time(NOW, offset(0)..offset(0)).unwrap(),
        |it| _ = it.append(1),
    ];
    for (number, load) in loads.into_iter().enumerate() {
        let (mut it, _) = filled();
        flip_a_value(&it);
        it.reader().segments().as_slice()[0].slot().close();
        it.disk.set_cold(true);
        load(&mut it);
        it.disk.set_cold(false);
        assert!(matches!(it.read(0), Err(ReadError::Corrupt { .. })), "load {number}");
    }
}

#[test]
fn nonblocking_read_verifies_only_few_bytes() {
    let mut it = Fixture::with(LogOptions::default());
    (0..4).for_each(|_| _ = it.log().append(&batch(1, 600_000), LeaderEpoch::FIRST, NOW).unwrap());
    it.append(1_000);
    let reader = it.reader();
    let is_read = |from, bytes_max, is_first| {
        let read = reader.read_nonblocking(offset(from), bytes_max, reader.log_end(), is_first);
        read.unwrap().is_some_and(|read| !read.bytes().is_empty())
    };
    assert!(is_read(0, usize::MAX, false));
    (0..2).for_each(|_| reader.expire_freshness());
    assert!(!is_read(0, usize::MAX, true));
    assert!(!is_read(0, 1 << 20, false));
    assert!(is_read(4, usize::MAX, false));
    assert!(is_read(0, 1 << 20, true), "the first read of a response may verify more");
    assert!(!reader.read(offset(0), usize::MAX, reader.log_end(), true).unwrap().was_cold());
}

#[test]
fn damaged_checksum_is_not_compared() {
    let (it, _) = filled();
    it.disk.flip_bit(&it.path(0, FileKind::Log), 18, 0).unwrap();
    assert_eq!(it.reader().checksum_before(offset(2)).unwrap(), None);
}

/// Three batches of two records, whose largest timestamps are 2, 4 and `last_ms` after `NOW`.
/// Damage has lowered that of the second batch to `NOW`, which is plausible.
fn with_lowered_timestamp(last_ms: i64) -> Fixture {
    /// The byte of a batch that has the lowest bits of its largest timestamp.
    const TIMESTAMP_BYTE: usize = 42;
    let mut it = Fixture::with(LogOptions { index_interval_bytes: 1, ..LogOptions::default() });
    for ms in [2, 4, last_ms] {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        for time in [NOW, NOW.plus(ms)] {
            builder.try_append(time, None, None, NO_HEADERS).unwrap();
        }
        let bytes = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        let batch = CheckedBatch::new(Batch::decode(&bytes).unwrap().header, bytes);
        _ = it.log().append(&batch, LeaderEpoch::FIRST, NOW).unwrap().appended().unwrap();
    }
    it.reader().sync().unwrap();
    let size = it.read(0).unwrap().len() / 3;
    it.disk.flip_bit(&it.path(0, FileKind::Log), size + TIMESTAMP_BYTE, 2).unwrap();
    it
}

#[test]
fn lookups_by_time_notice_a_lowered_timestamp() {
    let damaged = [BadRange { from: offset(2), next_good: offset(4) }];
    // The first lookup passes over the batch, and the second begins at its index entry.
    for ms in [4, 5] {
        let it = with_lowered_timestamp(8);
        let found = it.reader().offset_at_time(NOW.plus(ms), offset(0)..offset(6)).unwrap();
        assert_eq!(found.unwrap().offset, offset(5));
        assert_eq!(it.reader().bad_ranges(), damaged, "{ms} ms");
    }
    let it = with_lowered_timestamp(1);
    let found = it.reader().max_timestamp(offset(0)..offset(6)).unwrap();
    assert_eq!(found.unwrap().offset, offset(1));
    assert_eq!(it.reader().bad_ranges(), damaged);
}
