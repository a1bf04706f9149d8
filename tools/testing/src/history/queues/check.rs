//! Checks the history of a queue, record by record and key by key.

use std::collections::BTreeMap;
use std::time::Duration;

use super::anomaly::QueueAnomaly;
use super::attempt::Attempt;
use super::fate::Fate;
use super::history::QueueHistory;
use super::record::RecordAt;

/// Returns the anomalies in the history of a queue.
///
/// The queue needs a dead-letter topic, and must not be reset. The history ends when the workers
/// have had the time to finish every record.
///
/// ```
/// use thalweg_test::history::{
///     QueueHistory, QueuedRecord, RecordAt, RecordId, TopicPartition, check_queue,
/// };
///
/// let at = RecordAt::new(TopicPartition { topic: "jobs", partition: 0 }, 7);
/// let mut history = QueueHistory::new(false, 5);
/// history.records.push(QueuedRecord::new(at, RecordId { producer: 1, number: 1 }, None));
/// assert_eq!(
///     check_queue(&history)[0].to_string(),
///     "offset 7 of jobs:0 is neither accepted nor dead; deliveries: 0"
/// );
/// ```
pub fn check_queue(history: &QueueHistory) -> Vec<QueueAnomaly> {
    let mut found = Vec::new();
    let fates = fates(history, &mut found);
    let mut keys: BTreeMap<_, Vec<&Fate<'_>>> = BTreeMap::new();
    for (at, fate) in &fates {
        fate.check(history.attempts_max, &mut found);
        if let Some(key) = fate.record.key.as_ref().filter(|_| history.is_ordered) {
            keys.entry((at.partition, key)).or_default().push(fate);
        } else {
            check_locks(&[fate], &mut found);
            check_finished(&[fate], &mut found);
        }
    }
    for records in keys.values() {
        check_locks(records, &mut found);
        check_order(records, &mut found);
        check_finished(check_starvation(records, &mut found), &mut found);
    }
    found
}

/// Assigns the attempts and the letters to their records.
fn fates<'a>(
    history: &'a QueueHistory,
    found: &mut Vec<QueueAnomaly>,
) -> BTreeMap<RecordAt, Fate<'a>> {
    let records = history.records.iter();
    let mut fates: BTreeMap<_, _> = records
        .map(|record| (record.at, Fate { record, attempts: Vec::new(), dead: None }))
        .collect();
    let mut attempts: Vec<&Attempt> = history.attempts.iter().collect();
    attempts.sort_by_key(|attempt| (attempt.number, attempt.received));
    for attempt in attempts {
        match fates.get_mut(&attempt.at).filter(|fate| fate.record.id == attempt.id) {
            Some(fate) => fate.attempts.push(attempt),
            None => found.push(QueueAnomaly::NeverStored { at: attempt.at, id: attempt.id }),
        }
    }
    for letter in &history.dead_letters {
        if let Some(fate) = fates.get_mut(&letter.at) {
            fate.dead = Some(fate.dead.map_or(letter.written, |other| other.min(letter.written)));
        }
    }
    fates
}

/// At most one of these records is locked at a time.
fn check_locks(records: &[&Fate<'_>], found: &mut Vec<QueueAnomaly>) {
    let attempts = records.iter().flat_map(|fate| &fate.attempts);
    // A response that arrives after the end of its lock shows nothing.
    let mut locks: Vec<_> =
        attempts.filter(|attempt| attempt.received < attempt.held_until).collect();
    locks.sort_by_key(|attempt| attempt.received);
    let mut longest = (Duration::ZERO, 0);
    for attempt in locks {
        let Attempt { at, received, held_until, .. } = **attempt;
        if received < longest.0 {
            found.push(QueueAnomaly::LockedTwice { at, other: longest.1, received });
        }
        longest = longest.max((held_until, at.offset));
    }
}

/// A record of a key is delivered only after all earlier records may have been finished, and never
/// after a later record.
fn check_order(records: &[&Fate<'_>], found: &mut Vec<QueueAnomaly>) {
    // The time until which an earlier record was certainly unfinished, and its offset.
    let mut blocked = (Duration::ZERO, 0);
    for fate in records {
        let at = fate.record.at;
        let first = fate.attempts.iter().map(|attempt| attempt.received).min();
        if let Some(received) = first.filter(|received| *received < blocked.0) {
            found.push(QueueAnomaly::OutOfOrder { at, earlier: blocked.1, received });
        }
        let requests = fate.attempts.iter().map(|attempt| attempt.requested);
        let unfinished_until = requests.fold(fate.finished().unwrap_or(Duration::MAX), Ord::max);
        if unfinished_until > blocked.0 {
            blocked = (unfinished_until, at.offset);
        }
    }
}

/// Returns the records of a key up to the last that was delivered. The others are reported
/// together, or wait for these.
fn check_starvation<'a, 'b>(
    records: &'a [&'b Fate<'b>],
    found: &mut Vec<QueueAnomaly>,
) -> &'a [&'b Fate<'b>] {
    let last = records.iter().rposition(|fate| !fate.attempts.is_empty());
    let (begun, rest) = records.split_at(last.map_or(0, |index| index + 1));
    let mut waiting = rest.iter().filter(|fate| is_unfinished(fate));
    if let Some(first) = waiting.next().filter(|_| !begun.iter().any(|fate| is_unfinished(fate))) {
        found.push(QueueAnomaly::Starved { at: first.record.at, waiting: waiting.count() });
    }
    begun
}

fn check_finished(records: &[&Fate<'_>], found: &mut Vec<QueueAnomaly>) {
    found.extend(records.iter().filter(|fate| is_unfinished(fate)).map(|fate| {
        QueueAnomaly::Unfinished { at: fate.record.at, deliveries: fate.attempts.len() }
    }));
}

fn is_unfinished(fate: &Fate<'_>) -> bool {
    fate.finished().is_none()
}
