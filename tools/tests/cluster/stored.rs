//! Checks that the topics of the load contain every acknowledged record once, unchanged, in order,
//! and at its acknowledged offset, unless compaction may remove the record.

use std::collections::{HashMap, HashSet};

use thalweg_client::Client;
use thalweg_harness::say;
use thalweg_test::history::ViolationKind::{Anomaly, Gap, Overtaken};
use thalweg_test::history::{
    Action, Evidence, Journal, Operation, Outcome, RecordId, TopicPartition, assert_none,
    check_strictly,
};

use super::workload::{COMPACTED, key, value};

/// Reads the leaders' copies of the topics, and compares them with the history of the load. Returns
/// the number of records.
pub async fn check(client: &Client, sent: &Journal) -> usize {
    let (count, history) = read(client, sent).await;
    judge(&history);
    count
}

/// The same for a restored backup, whose partitions have these ends.
pub async fn check_below(client: &Client, sent: &Journal, end: impl Fn(TopicPartition) -> i64) {
    let (_, mut history) = read(client, sent).await;
    history.retain_mut(|operation| match &mut operation.action {
        Action::Send { outcome: Outcome::Ok(Some(offset)), .. } => {
            *offset < end(operation.partition)
        }
        // Without an offset, the record may lie on either side of the end.
        Action::Send { outcome, .. } => {
            *outcome = Outcome::Unknown;
            true
        }
        _ => true,
    });
    judge(&history);
}

async fn read(client: &Client, sent: &Journal) -> (usize, Vec<Operation>) {
    // Each copy is judged by itself, because each broker compacts at its own times.
    let journal = sent.fork();
    let count = journal.read_to_end(client).await;
    say(&format!("{count} records are stored"));
    (count, journal.finish())
}

fn judge(history: &[Operation]) {
    let required = required_after_compaction(history);
    let mut found = check_strictly(history);
    found.retain(|it| match (it.partition.topic, &it.kind) {
        (COMPACTED, Anomaly(Evidence::Lost { record, .. })) => required.contains(record),
        (COMPACTED, Gap(_) | Overtaken(_)) => false,
        _ => true,
    });
    assert_none(&found);
}

/// The last record of each key. A tombstone may have been removed, but only together with all
/// records of its key.
fn required_after_compaction(history: &[Operation]) -> HashSet<RecordId> {
    let mut last = HashMap::new();
    let mut stored = HashSet::new();
    for operation in history.iter().filter(|it| it.partition.topic == COMPACTED) {
        match &operation.action {
            Action::Send { record, .. } => {
                // The history has the order of the results, not that of the calls.
                let newest = last.entry(key(*record)).or_insert(*record);
                *newest = RecordId::max(*newest, *record);
            }
            Action::Poll { records, .. } => stored.extend(records.iter().map(|it| key(it.1))),
            _ => {}
        }
    }
    last.retain(|key, id| value(*id).is_some() || stored.contains(key));
    last.into_values().collect()
}
