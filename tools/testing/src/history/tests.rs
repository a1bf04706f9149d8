use std::time::Duration;

use fastrand::Rng;

use super::*;

const READERS: &str = "readers";

/// Operations that follow each other. Each one ends before the next begins.
fn history(actions: impl IntoIterator<Item = Action>) -> Vec<Operation> {
    let operation = |(number, action)| Operation {
        partition: TopicPartition { topic: "events", partition: 0 },
        start: Duration::from_secs(2 * number),
        end: Duration::from_secs(2 * number + 1),
        action,
    };
    (0_u64..).zip(actions).map(operation).collect()
}

/// The kinds of the anomalies in this history.
fn found(actions: impl IntoIterator<Item = Action>) -> Vec<&'static str> {
    check(&history(actions)).iter().map(|anomaly| anomaly.evidence.name()).collect()
}

fn record(number: u32) -> RecordId {
    RecordId { producer: 1, number }
}

fn send(number: u32, outcome: Outcome<Option<i64>>) -> Action {
    Action::Send { record: record(number), outcome }
}

/// The record with this number is acknowledged at this offset.
fn stored(number: u32, offset: i64) -> Action {
    send(number, Outcome::Ok(Some(offset)))
}

fn reader(number: u32) -> Reader {
    Reader { group: None, number }
}

fn member(number: u32) -> Reader {
    Reader { group: Some(READERS), number }
}

/// Offsets and numbers of the records that a reader gets.
fn poll(reader: Reader, records: &[(i64, u32)]) -> Action {
    let records = records.iter().map(|(offset, number)| (*offset, record(*number))).collect();
    Action::Poll { reader, records }
}

fn commit(offset: i64) -> Action {
    Action::Commit { group: READERS, offset, outcome: Outcome::Ok(()) }
}

fn fetch_committed(offset: Option<i64>) -> Action {
    Action::FetchCommitted { group: READERS, offset }
}

/// Records 1 to 4 at offsets 0 to 3, read by reader 1.
fn four_records() -> Vec<Action> {
    let all = poll(reader(1), &[(0, 1), (1, 2), (2, 3), (3, 4)]);
    (0..4).map(|offset| stored(offset + 1, offset.into())).chain([all]).collect()
}

fn four_records_and(more: impl IntoIterator<Item = Action>) -> Vec<&'static str> {
    found(four_records().into_iter().chain(more))
}

#[test]
fn lost_record_is_found() {
    assert_eq!(found([stored(1, 0), stored(2, 1), poll(reader(1), &[(0, 1)])]), ["lost"]);
    let unclean = history([stored(1, 0), stored(2, 0), poll(reader(1), &[(0, 2)])]);
    assert_eq!(
        check(&unclean)[0].to_string(),
        "events:0: record 1/1 is lost: acknowledged after 1.000 s at offset 0, where readers got 1/2"
    );
}

#[test]
fn duplicated_record_is_found() {
    let again = [stored(1, 0), stored(2, 2), poll(reader(1), &[(0, 1), (1, 1), (2, 2)])];
    assert_eq!(found(again), ["duplicated"]);
    let again = [send(1, Outcome::Unknown), poll(reader(1), &[(0, 1), (1, 1)])];
    assert_eq!(found(again), ["duplicated"]);
}

#[test]
fn two_records_at_one_offset_are_found() {
    let sent = [stored(1, 0), send(2, Outcome::Unknown)];
    let read = [poll(reader(1), &[(0, 1)]), poll(reader(2), &[(0, 2)])];
    assert_eq!(found(sent.into_iter().chain(read)), ["offset shared"]);
}

#[test]
fn changed_offset_is_found() {
    let moved = [stored(1, 0), stored(2, 7), poll(reader(1), &[(0, 1), (1, 2)])];
    assert_eq!(found(moved), ["offset changed"]);
    let unnamed = [send(1, Outcome::Ok(None)), poll(reader(1), &[(5, 1)])];
    assert_eq!(found(unnamed), [""; 0]);
}

#[test]
fn reordered_records_are_found() {
    let mut swapped = history([stored(1, 1), stored(2, 0), poll(reader(1), &[(0, 2), (1, 1)])]);
    // Both were in flight at the same time, so only the producer's numbers show the order.
    swapped[0].end = swapped[1].end;
    assert_eq!(check(&swapped)[0].evidence.name(), "reordered");

    let other = RecordId { producer: 2, number: 0 };
    let sent = Action::Send { record: other, outcome: Outcome::Ok(Some(0)) };
    let read = Action::Poll { reader: reader(1), records: vec![(0, other), (1, record(1))] };
    assert_eq!(found([stored(1, 1), sent, read]), ["reordered"]);
}

#[test]
fn record_that_was_not_written_is_found() {
    assert_eq!(four_records_and([poll(reader(1), &[(4, 9)])]), ["never written"]);
    let failed = [send(5, Outcome::Failed), poll(reader(1), &[(4, 5)])];
    assert_eq!(four_records_and(failed), ["never written"]);
    let mut elsewhere = history([stored(1, 0), poll(reader(1), &[(0, 1)])]);
    elsewhere[1].partition.partition = 1;
    let names: Vec<_> = check(&elsewhere).iter().map(|it| it.evidence.name()).collect();
    assert_eq!(names, ["lost", "never written"]);
}

#[test]
fn skipped_records_are_found() {
    let within = poll(reader(2), &[(0, 1), (3, 4)]);
    assert_eq!(four_records_and([within]), ["skipped within a poll"]);
    let between = [poll(reader(2), &[(0, 1)]), poll(reader(2), &[(2, 3)])];
    assert_eq!(four_records_and(between), ["skipped between polls"]);
    let begin = Action::Begin { reader: reader(2), offset: 0 };
    assert_eq!(four_records_and([begin, poll(reader(2), &[(1, 2)])]), ["skipped between polls"]);
}

#[test]
fn shorter_copy_of_the_log_is_found() {
    let end = || Action::ReachEnd { reader: reader(2) };
    assert_eq!(four_records_and([poll(reader(2), &[(0, 1)]), end()]), ["skipped between polls"]);
    assert_eq!(four_records_and([end()]), ["skipped between polls"]);

    // A record that is still in flight may be missing.
    let read = [poll(reader(2), &[(0, 1), (1, 2), (2, 3)]), end()];
    let mut in_flight = history(four_records().into_iter().chain(read));
    in_flight[3].end = in_flight[6].end;
    assert_eq!(check(&in_flight), []);
}

#[test]
fn reader_that_moves_back_is_found() {
    let within = poll(reader(2), &[(0, 1), (1, 2), (1, 2), (2, 3)]);
    assert_eq!(four_records_and([within]), ["back within a poll"]);
    let again = || [poll(reader(2), &[(0, 1), (1, 2)]), poll(reader(2), &[(0, 1)])];
    assert_eq!(four_records_and(again()), ["back between polls"]);

    let [first, second] = again();
    let begin = Action::Begin { reader: reader(2), offset: 0 };
    assert_eq!(four_records_and([first, begin, second]), [""; 0]);
}

#[test]
fn committed_offset_that_moves_back_is_found() {
    let all = || poll(member(1), &[(0, 1), (1, 2), (2, 3), (3, 4)]);
    let fetched = [all(), commit(3), fetch_committed(Some(2)), fetch_committed(Some(2)), commit(4)];
    assert_eq!(four_records_and(fetched), ["commit moved back"]);
    assert_eq!(four_records_and([all(), commit(3), fetch_committed(None)]), ["commit moved back"]);
    assert_eq!(four_records_and([all(), commit(3), commit(2)]), ["commit moved back"]);

    let unknown = Action::Commit { group: READERS, offset: 4, outcome: Outcome::Unknown };
    assert_eq!(four_records_and([all(), commit(3), unknown, fetch_committed(Some(3))]), [""; 0]);

    // An offset may be fetched before a commit that ends earlier.
    let mut concurrent = history([commit(0), fetch_committed(None)]);
    concurrent[1].start = Duration::ZERO;
    assert_eq!(check(&concurrent), []);
}

#[test]
fn unread_committed_records_are_found() {
    let gap = [
        poll(member(1), &[(0, 1)]),
        Action::Begin { reader: member(2), offset: 3 },
        poll(member(2), &[(3, 4)]),
        commit(4),
    ];
    let gap = check(&history(four_records().into_iter().chain(gap)));
    let evidence =
        Evidence::CommittedUnread { group: READERS, committed: 4, first: (1, record(2)), count: 2 };
    assert_eq!(gap.iter().map(|anomaly| &anomaly.evidence).collect::<Vec<_>>(), [&evidence]);

    let shared = [poll(member(2), &[(2, 3), (3, 4)]), poll(member(1), &[(0, 1), (1, 2)])];
    assert_eq!(four_records_and(shared.into_iter().chain([commit(4)])), [""; 0]);
    assert_eq!(four_records_and([commit(4)]), ["committed unread"]);
}

/// The violations of the strict rules alone.
fn strictly(actions: impl IntoIterator<Item = Action>) -> Vec<ViolationKind> {
    let kinds = check_strictly(&history(actions)).into_iter().map(|it| it.kind);
    kinds.filter(|kind| !matches!(kind, ViolationKind::Anomaly(_))).collect()
}

#[test]
fn violations_of_strict_rules_are_found() {
    use ViolationKind::{Gap, OffsetReused, Overtaken, Vanished};
    let unknown = || send(1, Outcome::Unknown);
    let first = || poll(reader(1), &[(0, 1)]);
    let end = || Action::ReachEnd { reader: reader(2) };
    assert_eq!(check_strictly(&history(four_records())), []);
    assert_eq!(strictly([stored(1, 2), poll(reader(1), &[(2, 1)])]), [Gap(0..2)]);
    assert_eq!(strictly([unknown(), first(), end()]), [Vanished(0, record(1))]);
    assert_eq!(strictly([unknown(), end(), first()]), []);
    let second = || [stored(2, 0), poll(reader(1), &[(0, 2)])];
    assert_eq!(strictly([unknown()].into_iter().chain(second())), [Overtaken(record(1))]);
    assert_eq!(strictly([send(1, Outcome::Failed)].into_iter().chain(second())), []);
    assert_eq!(strictly([stored(1, 0), stored(2, 0)]), [OffsetReused(0, [record(1), record(2)])]);
}

#[test]
fn changed_value_is_not_identified() {
    let value = record(7).value(20..30).into_bytes();
    assert_eq!(RecordId::of(Some(&value)), record(7));
    for index in 0..value.len() {
        let mut changed = value.clone();
        changed[index] ^= 1;
        assert_eq!(RecordId::of(Some(&changed)), RecordId::UNKNOWN);
        assert_eq!(RecordId::of(Some(&value[..index])), RecordId::UNKNOWN);
    }
}

/// After a kill, partitions can move again: the second member may leave before it has reread
/// everything, and a third member reads the rest.
#[test]
fn several_members_may_reread_after_a_kill() {
    let read = |number, offsets: std::ops::Range<i64>| {
        let records: Vec<_> = offsets.map(|offset| (offset, 0)).collect();
        poll(member(number), &records)
    };
    let polls = [read(3, 417..600), read(1, 0..500), read(2, 271..417), poll(reader(4), &[(0, 0)])];
    let Coverage { records, repeated, overlaps } = coverage(&history(polls), READERS);
    assert_eq!((records, repeated), (600, 229));
    let overlaps: Vec<_> = overlaps.into_iter().map(|it| (it.offsets, it.readers)).collect();
    assert_eq!(overlaps, [(271..417, [member(1), member(2)]), (417..500, [member(1), member(3)])]);
    assert_eq!(coverage(&history([read(1, 0..60), read(2, 61..100)]), READERS).records, 99);
}

/// A correct log: three producers whose records overlap in time, a fifth of them with an unknown or
/// failed result; a reader, and a group whose two members take turns.
fn correct(random: &mut Rng, records: u32) -> Vec<Operation> {
    let mut log = Vec::new();
    let mut actions = Vec::new();
    let mut offset = 0;
    let mut committed = 0;
    let mut numbers = [0; 3];
    for sent in 1..=records {
        let producer = random.usize(..3);
        numbers[producer] += 1;
        let record = RecordId { producer: producer.try_into().unwrap(), number: numbers[producer] };
        let (is_stored, outcome) = match random.u8(..20) {
            0 => (false, Outcome::Failed),
            1 => (false, Outcome::Unknown),
            2 => (true, Outcome::Unknown),
            3 => (true, Outcome::Ok(None)),
            _ => (true, Outcome::Ok(Some(offset))),
        };
        actions.push(Action::Send { record, outcome });
        if is_stored {
            log.push((offset, record));
            // Offsets without a record, as after a compaction.
            offset += if random.u8(..50) == 0 { 3 } else { 1 };
        }
        if sent.is_multiple_of(100) || sent == records {
            let member = member(random.u32(1..3));
            let records = std::mem::take(&mut log);
            actions.push(Action::Poll { reader: reader(1), records: records.clone() });
            actions.push(fetch_committed((committed > 0).then_some(committed)));
            actions.push(Action::Begin { reader: member, offset: committed });
            actions.push(Action::Poll { reader: member, records });
            committed = offset;
            actions.push(commit(committed));
        }
    }
    actions.push(Action::ReachEnd { reader: reader(1) });
    let mut history = history(actions);
    for operation in &mut history {
        if matches!(operation.action, Action::Send { .. }) {
            operation.end += Duration::from_secs(random.u64(..20));
        }
    }
    history
}

#[test]
fn correct_history_with_unknown_results_passes() {
    for seed in 0..100 {
        let history = correct(&mut Rng::with_seed(seed), 1_000);
        assert_eq!(check(&history), [], "seed {seed}");
    }
}

/// With quadratic time, this would take many minutes.
#[test]
fn long_history_is_checked_in_linear_time() {
    let history = correct(&mut Rng::with_seed(1), 300_000);
    assert_eq!(check(&history), []);
}
