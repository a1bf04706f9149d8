use thalweg_protocol::LeaderEpoch;

use super::*;

type Numbers = Range<i64>;

const TIME: StartAt = StartAt::Time(TimestampMs::new(1));

fn at(offset: i64) -> StartAt {
    StartAt::Offset(Offset::new(offset))
}

/// A log from 10 to 20, with a transaction that is open from 17 on. A time is found at `found`.
fn range(from: StartAt, until: StartAt, found: i64) -> PartitionRange {
    let topic = TopicName::new("events").unwrap();
    let partition = PartitionIndex::new(0);
    let log = Offset::new(10)..Offset::new(20);
    let mut range = PartitionRange::whole(&topic, partition, log, Offset::new(17), from);
    let timestamp = TimestampMs::new(1);
    let leader_epoch = LeaderEpoch::UNCHECKED;
    let listed = ListedOffset { partition, offset: Offset::new(found), timestamp, leader_epoch };
    range.select(from.time().and(Some(&listed)), until, until.time().and(Some(&listed)));
    range
}

/// The deleted offsets, those that are read, and those that are held back.
fn parts(range: &PartitionRange) -> (Option<Numbers>, Numbers, Option<Numbers>) {
    let numbers = |range: Range<Offset>| range.start.get()..range.end.get();
    (range.deleted().map(numbers), numbers(range.offsets.clone()), range.held_back().map(numbers))
}

#[test]
fn each_requested_offset_is_read_or_accounted_for() {
    for (from, until, found, expected) in [
        (StartAt::Earliest, StartAt::Latest, 0, (None, 10..17, Some(17..20))),
        (at(4), at(15), 0, (Some(4..10), 10..15, None)),
        (at(4), at(6), 0, (Some(4..6), 10..10, None)),
        (StartAt::Earliest, at(6), 0, (Some(0..6), 10..10, None)),
        (at(18), at(19), 0, (None, 18..18, Some(18..19))),
        (at(99), StartAt::Latest, 0, (None, 20..20, None)),
        (TIME, StartAt::Latest, 12, (None, 12..17, Some(17..20))),
        (TIME, StartAt::Latest, -1, (None, 17..17, Some(17..20))),
        (StartAt::Earliest, TIME, 12, (None, 10..12, None)),
        // Only the search for late records shows whether the transaction has any of this time.
        (StartAt::Earliest, TIME, -1, (None, 10..17, None)),
    ] {
        assert_eq!(parts(&range(from, until, found)), expected, "{from:?} until {until:?}");
    }
}

#[test]
fn position_of_a_reader_replaces_the_bounds() {
    let mut range = range(StartAt::Earliest, StartAt::Latest, 0);
    range.start_at(Offset::new(8));
    range.stop_before(Offset::new(12));
    assert_eq!(parts(&range), (Some(8..10), 10..12, None));
}

#[test]
fn later_deletion_counts_unless_the_start_is_the_earliest() {
    for (from, expected) in [(at(11), Some(11..13)), (StartAt::Earliest, None)] {
        let mut range = range(from, StartAt::Latest, 0);
        range.raise_log_start(Offset::new(13));
        assert_eq!(parts(&range).0, expected);
    }
}
