//! The newest batches in memory. The disk is cold, so a read that must not block succeeds only from
//! memory.

use super::*;

fn with_budget(bytes: usize) -> (Fixture, Arc<RecentBudget>) {
    let it = Fixture::with(LogOptions::default());
    let budget = RecentBudget::new(bytes);
    it.dir.allow_recent_batches(&budget);
    (it, budget)
}

/// The offset after the batches that a read from `from` finds in memory.
fn in_memory(it: &Fixture, from: i64) -> Option<i64> {
    let reader = it.reader();
    it.disk.set_cold(true);
    let read = reader.read_nonblocking(offset(from), usize::MAX, reader.log_end(), true).unwrap();
    it.disk.set_cold(false);
    read.map(|read| read.next().get())
}

#[test]
fn reads_from_memory_equal_reads_from_the_file() {
    let (mut cached, _) = with_budget(1 << 20);
    let mut plain = Fixture::with(LogOptions::default());
    for records in [1, 3, 1, 2] {
        cached.append(records);
        plain.append(records);
    }
    for (from, below) in (0..7).flat_map(|from| (0..=7).map(move |below| (from, below))) {
        for (bytes_max, at_least_one) in
            [(0, true), (0, false), (300, true), (700, false), (9_999, true)]
        {
            let [cached, plain] = [&cached, &plain].map(|it| {
                let read = it.reader().read(offset(from), bytes_max, offset(below), at_least_one);
                read.map(|read| (read.next(), read.span(), read.into_bytes())).unwrap()
            });
            assert_eq!(cached, plain, "from {from} below {below} in {bytes_max} bytes");
        }
    }
    assert_eq!((in_memory(&cached, 2), in_memory(&plain, 2)), (Some(7), None));
}

#[test]
fn second_expiry_frees_the_memory() {
    let (mut it, budget) = with_budget(1 << 20);
    it.append(1);
    it.reader().expire_recent_batches();
    it.append(1);
    assert_eq!(in_memory(&it, 0), Some(2));
    it.reader().expire_recent_batches();
    assert_eq!(in_memory(&it, 1), Some(2));
    it.reader().expire_recent_batches();
    assert_eq!((in_memory(&it, 1), budget.used_bytes()), (None, 0));
}

#[test]
fn memory_stays_within_its_limits() {
    for (bytes_max, used_max) in [(0, 0), (5_000, 5_000), (1 << 30, 64 << 10)] {
        let (mut it, budget) = with_budget(bytes_max);
        let used = (0..500).map(|_| (it.append(1), budget.used_bytes()).1).max().unwrap();
        assert!((used_max * 9 / 10..=used_max).contains(&used), "{used} of {used_max}");
        it.log = None;
        assert_eq!(budget.used_bytes(), 0);
    }
}

#[test]
fn large_batch_is_not_kept_or_skipped() {
    let (mut it, _) = with_budget(1 << 20);
    for records in [1, 100, 1] {
        it.append(records);
    }
    assert_eq!((in_memory(&it, 101), in_memory(&it, 0)), (Some(102), None));
}

#[test]
fn damage_is_not_hidden() {
    let (mut it, _) = with_budget(1 << 20);
    it.append(1);
    it.disk.flip_bit(&it.path(0, FileKind::Log), 100, 1).unwrap();
    it.reader().check_batch(offset(0)).unwrap();
    assert!(matches!(it.read(0), Err(ReadError::Corrupt { .. })));
}
