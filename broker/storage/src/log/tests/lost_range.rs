//! A range that every replica has lost: reads fail there as on the damaged disk, also after
//! restarts and truncations.

use super::*;

/// Three records, a lost range from 3 to 9, three more records.
fn with_lost_range() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.append(3);
    fixture.log().append_lost_range(LeaderEpoch::FIRST, offset(9), NOW).unwrap();
    fixture.append(3);
    fixture
}

fn read(fixture: &Fixture, from: i64) -> Result<i64, (i64, i64)> {
    match fixture.reader().read(offset(from), usize::MAX, offset(i64::MAX), true) {
        Ok(read) => Ok(read.next().get()),
        Err(ReadError::Corrupt { from, next_good, .. }) => Err((from.get(), next_good.get())),
        Err(error) => panic!("{error}"),
    }
}

fn check(fixture: &Fixture) {
    assert_eq!(read(fixture, 0), Ok(3), "a read ends before the range");
    assert_eq!(read(fixture, 3), Err((3, 9)));
    assert_eq!(read(fixture, 8), Err((8, 9)));
    assert_eq!(read(fixture, 9), Ok(12));
}

#[test]
fn reads_fail_only_in_lost_range() {
    let mut fixture = with_lost_range();
    check(&fixture);
    let follower = fixture.reader().read_replica(offset(3), usize::MAX, true);
    assert!(
        matches!(follower, Err(ReadError::Corrupt { .. })),
        "it gets the error, too: {follower:?}"
    );
    for recovery_point in [0, 12] {
        let report = fixture.reopen(recovery_point);
        assert_eq!(report.truncated_bytes, 0, "{report:?}");
        check(&fixture);
    }
}

#[test]
fn start_finds_the_last_lost_range() {
    let mut fixture = Fixture::new();
    fixture.append(3);
    fixture.reopen(3);
    assert_eq!(fixture.reader().recovered_lost_end(), None);
    for next in [9, 1_000] {
        fixture.log().append_lost_range(LeaderEpoch::FIRST, offset(next), NOW).unwrap();
        // With an index, the walk of a start begins after the range.
        for _ in 0..200 {
            fixture.append(1);
        }
    }
    for recovery_point in [0, 1_200] {
        fixture.reopen(recovery_point);
        assert_eq!(fixture.reader().recovered_lost_end(), Some(offset(1_000)));
    }
}

#[test]
fn lost_range_longer_than_one_batch() {
    let mut fixture = Fixture::new();
    fixture.append(1);
    let next = 5_000_000_000;
    fixture.log().append_lost_range(LeaderEpoch::FIRST, offset(next), NOW).unwrap();
    fixture.append(1);
    let mut from = 1;
    let mut steps = 0;
    while let Err((_, good)) = read(&fixture, from) {
        from = good;
        steps += 1;
    }
    assert_eq!((from, steps), (next, 3));
}
