//! Retention over objects and local records, with and without the list of objects.

use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};
use thalweg_safeguards::invariants::panic_on_this_thread;
use thalweg_storage::object::{ObjectName, ObjectRef};
use thalweg_storage::{Head, RetentionLimits, SegmentAge, Suspicion};
use thalweg_tiering::{Chain, Oldest};

use super::{LogStarts, RetentionFacts};

const AT: TopicPartition =
    TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));

/// Ten offsets and 100 bytes. Its time is its end.
fn object(first: i64) -> ObjectRef {
    let time = TimestampMs::new(first + 10);
    let epoch = LeaderEpoch::FIRST;
    let end = Offset::new(first + 10);
    let first = Offset::new(first);
    ObjectRef {
        name: ObjectName { first, end, epoch, random: 7 },
        bytes: 300,
        batch_bytes: 100,
        trailer_bytes: 200,
        largest_timestamp: time,
        last_append: time,
        last_epoch: epoch,
    }
}

/// Three such objects up to offset 30, and a segment like them up to 40. The disk has all records.
fn facts(ms: Option<i64>, bytes: Option<u64>) -> RetentionFacts {
    let head = Head {
        remote_end: Offset::new(30),
        last: Some(object(20)),
        newest: TimestampMs::new(30),
        uploaded_bytes: 300,
        ..Head::at(Offset::ZERO)
    };
    let local: SegmentAge = object(30).age();
    RetentionFacts {
        partition: AT,
        epoch: LeaderEpoch::FIRST,
        head: Some(head),
        local_start: Offset::ZERO,
        high_watermark: local.end,
        age_end: local.end,
        limits: RetentionLimits { ms, bytes },
        local: vec![local],
    }
}

/// The log start that a round asks for, and the number of lists that it reads.
fn round(starts: &mut LogStarts, facts: &RetentionFacts, now: i64) -> (Option<i64>, usize) {
    let now = Some(TimestampMs::new(now));
    let round = starts.round(std::slice::from_ref(facts), now, now);
    starts.check_invariants().unwrap();
    (round.raises.first().map(|raise| raise.log_start.get()), round.reads.len())
}

/// A planner that has asked for the list, and has got these objects.
fn with_list(facts: &RetentionFacts, objects: Option<Vec<ObjectRef>>) -> LogStarts {
    let mut starts = LogStarts::default();
    let now = Some(TimestampMs::new(0));
    let chain = starts.round(std::slice::from_ref(facts), now, now).reads[0];
    starts.check_invariants().unwrap();
    starts.list_read(&chain, objects.map(|objects| Oldest { objects, ..Oldest::default() }));
    starts.check_invariants().unwrap();
    starts
}

fn with_all_objects(facts: &RetentionFacts) -> LogStarts {
    with_list(facts, Some([0, 10, 20].map(object).into()))
}

#[test]
fn first_head_begins_at_the_local_start() {
    let facts = RetentionFacts { head: None, local_start: Offset::new(7), ..facts(None, None) };
    assert_eq!(round(&mut LogStarts::default(), &facts, 0), (Some(7), 0));
}

#[test]
fn bytes_in_both_tiers_count_once() {
    for (limit, expected) in [(301, None), (300, Some(10)), (200, Some(20)), (100, Some(30))] {
        let facts = facts(None, Some(limit));
        assert_eq!(round(&mut with_all_objects(&facts), &facts, 0), (expected, 0), "{limit}");
    }
}

#[test]
fn objects_expire_one_by_one() {
    let facts = facts(Some(100), None);
    for (now, expected) in [(110, None), (111, Some(10)), (121, Some(20)), (141, Some(40))] {
        assert_eq!(round(&mut with_all_objects(&facts), &facts, now), (expected, 0), "{now}");
    }
}

#[test]
fn only_sizes_count_without_a_time() {
    let facts = facts(Some(0), Some(300));
    let raises = with_all_objects(&facts).round(std::slice::from_ref(&facts), None, None).raises;
    assert_eq!(raises[0].log_start, Offset::new(10));
}

#[test]
fn append_in_the_future_counts_from_the_first_round() {
    let last_append = TimestampMs::new(1_000_000);
    let mut facts = facts(Some(100), None);
    facts.head = facts.head.map(|head| Head { newest: last_append, ..head });
    let objects = vec![ObjectRef { last_append, ..object(0) }];
    for (now, expected) in [(110, None), (111, Some(10))] {
        assert_eq!(round(&mut with_list(&facts, Some(objects.clone())), &facts, now).0, expected);
    }
}

#[test]
fn untrusted_clock_makes_no_object_older() {
    let mut facts = facts(Some(100), None);
    facts.head = facts.head.map(|head| Head { newest: TimestampMs::new(1_000), ..head });
    let objects = vec![ObjectRef { last_append: TimestampMs::new(1_000), ..object(0) }];
    let mut starts = LogStarts::default();
    let untrusted = starts.round(std::slice::from_ref(&facts), Some(TimestampMs::new(0)), None);
    starts.list_read(&untrusted.reads[0], Some(Oldest { objects, ..Oldest::default() }));
    assert_eq!(round(&mut starts, &facts, 1_000).0, None);
}

#[test]
fn without_the_store_only_all_objects_expire() {
    let facts = facts(Some(100), Some(200));
    let mut starts = with_list(&facts, None);
    assert_eq!(round(&mut starts, &facts, 130), (None, 1), "a failed read is repeated");
    assert_eq!(round(&mut starts, &facts, 131), (Some(30), 0), "one read is under way");
    assert_eq!(starts.remote_bytes(AT, facts.epoch, &facts.head.unwrap()), None);
}

#[test]
fn queue_holds_objects_against_age_but_not_size() {
    let age_end = Offset::new(15);
    let by_age = RetentionFacts { age_end, ..facts(Some(100), None) };
    assert_eq!(round(&mut with_all_objects(&by_age), &by_age, 1_000), (Some(10), 0));
    let by_size = RetentionFacts { age_end, ..facts(Some(100), Some(100)) };
    assert_eq!(round(&mut with_all_objects(&by_size), &by_size, 1_000), (Some(30), 0));

    let held = RetentionFacts { age_end: Offset::ZERO, ..by_age };
    let now = Some(TimestampMs::new(120));
    let round = with_all_objects(&held).round(std::slice::from_ref(&held), now, now);
    assert_eq!(round.held_bytes, [(AT, 150)], "half of the time in the store is overdue");
}

#[test]
fn uncommitted_records_never_expire() {
    let facts = RetentionFacts { high_watermark: Offset::new(39), ..facts(Some(100), None) };
    assert_eq!(round(&mut with_all_objects(&facts), &facts, 1_000), (Some(30), 0));
}

#[test]
fn later_uploads_count_without_another_read() {
    let mut facts = facts(None, Some(400));
    let mut starts = with_all_objects(&facts);
    assert_eq!(round(&mut starts, &facts, 0), (None, 0));
    let last = Some(object(30));
    let remote_end = Offset::new(40);
    let head = Head { remote_end, last, uploaded_bytes: 400, ..facts.head.unwrap() };
    facts.head = Some(head);
    facts.local = vec![object(40).age()];
    assert_eq!(starts.remote_bytes(AT, facts.epoch, &head), Some(400));
    assert_eq!(round(&mut starts, &facts, 0), (Some(10), 0));
}

#[test]
fn list_is_read_again_for_a_new_start_or_epoch() {
    let old = facts(None, None);
    let raised = old.head.unwrap().raised(Offset::new(10));
    let new_start = RetentionFacts { head: Some(raised), ..old.clone() };
    for new in [&new_start, &RetentionFacts { epoch: old.epoch.next(), ..old.clone() }] {
        assert_eq!(round(&mut with_all_objects(&old), new, 0), (None, 1));
    }
    let starts = with_list(&new_start, Some([10, 20].map(object).into()));
    assert_eq!(starts.remote_bytes(AT, old.epoch, &raised), Some(200));
}

#[test]
fn size_stays_known_while_suspicions_come_and_go() {
    let trusted = facts(None, None);
    let head = trusted.head.unwrap();
    let suspicion = Some(Suspicion { number: 1, reads_records: false, has_own_epoch: false });
    let suspected = RetentionFacts { head: Some(Head { suspicion, ..head }), ..trusted.clone() };
    let mut starts = with_all_objects(&trusted);
    assert_eq!(round(&mut starts, &suspected, 0), (None, 1));
    for facts in [&trusted, &suspected] {
        assert_eq!(round(&mut starts, facts, 0), (None, 0), "the read goes on");
        assert_eq!(starts.remote_bytes(AT, trusted.epoch, &head), Some(300));
    }
    let oldest = Oldest { objects: [10, 20].map(object).into(), ..Oldest::default() };
    starts.list_read(&Chain::of(AT, &head).unwrap(), Some(oldest));
    starts.check_invariants().unwrap();
    assert_eq!(round(&mut starts, &suspected, 0), (None, 1), "objects may have been mended");
    assert_eq!(starts.remote_bytes(AT, trusted.epoch, &head), Some(200));
}

#[test]
fn gap_expires_only_as_the_oldest_object() {
    let none = TimestampMs::NONE;
    let gap = |first| ObjectRef {
        batch_bytes: 0,
        largest_timestamp: none,
        last_append: none,
        ..object(first)
    };
    assert!(gap(0).is_gap());
    let facts = facts(None, None);
    let mut starts = with_list(&facts, Some(vec![gap(0), object(10), object(20)]));
    assert_eq!(round(&mut starts, &facts, 0), (Some(10), 0));
    let mut starts = with_list(&facts, Some(vec![object(0), gap(10), object(20)]));
    assert_eq!(round(&mut starts, &facts, 0), (None, 0));
}

#[test]
#[should_panic(expected = "a failed read leaves no size")]
fn size_without_a_list_is_a_violation() {
    panic_on_this_thread();
    let mut starts = with_list(&facts(None, None), None);
    starts.known.get_mut(&AT).unwrap().expired_bytes = Some(0);
    starts.check_invariants().unwrap();
}
