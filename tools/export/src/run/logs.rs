//! Collects the facts about the logs of a topic.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use thalweg_client::{Client, DescribedTopic, Isolation, LeaderEpoch, PartitionRange, StartAt};
use thalweg_operations::{Failure, FailureKind};
use thalweg_verdicts::{Finding, Verdict};
use tokio::time::sleep;

use super::round::{PartitionLog, ends_early};
use crate::positions::Positions;

/// A replaced leader may report its old high watermark for a second.
const FORMER_LEADER_PAUSE: Duration = Duration::from_secs(2);

/// The committed offsets of each partition, from `from` on.
pub(crate) async fn partition_ranges(
    client: &Client,
    topic: &DescribedTopic,
    from: StartAt,
) -> Result<Vec<PartitionRange>, Failure> {
    let partitions: Vec<_> = topic.partitions.iter().map(|it| it.partition).collect();
    let isolation = Isolation::ReadCommitted;
    Ok(client.ranges(&topic.name, &partitions, from, StartAt::Latest, isolation).await?)
}

/// The committed offsets of each partition, for a table with these positions.
pub(super) async fn ranges_for_table(
    client: &Client,
    topic: &DescribedTopic,
    positions: &Positions,
) -> Result<Vec<PartitionRange>, Failure> {
    let id = topic.id.to_string();
    let is_too_low = |ranges: &Vec<PartitionRange>| {
        let ends = high_watermarks(ranges);
        id == positions.topic_id && ends_early(&topic.name, &id, positions, &ends).is_some()
    };
    ask_again_if(is_too_low, || partition_ranges(client, topic, StartAt::Earliest)).await
}

pub(crate) fn high_watermarks(ranges: &[PartitionRange]) -> BTreeMap<i32, i64> {
    ranges.iter().map(|range| (range.partition.get(), range.log.end.get())).collect()
}

/// Repeats a question once, when no former leader can give the same answer any more.
async fn ask_again_if<T, F: Future<Output = Result<T, Failure>>>(
    is_too_low: impl FnOnce(&T) -> bool,
    mut ask: impl FnMut() -> F,
) -> Result<T, Failure> {
    let answer = ask().await?;
    if !is_too_low(&answer) {
        return Ok(answer);
    }
    sleep(FORMER_LEADER_PAUSE).await;
    ask().await
}

/// The positions of an export that begins at `from`.
pub(super) async fn first_positions(
    client: &Client,
    topic: &DescribedTopic,
    from: StartAt,
) -> Result<Positions, Failure> {
    let start = |range: &PartitionRange| {
        // The user has asked for these offsets, so they become a gap.
        let deleted = range.deleted().filter(|_| matches!(from, StartAt::Offset(_)));
        (range.partition.get(), deleted.map_or(range.offsets.start, |it| it.start).get())
    };
    let ranges = partition_ranges(client, topic, from).await?;
    Ok(Positions::new(topic.id.to_string(), ranges.iter().map(start)))
}

/// Adds the ends of epochs to the ranges. Unless `checks_all`, only the partitions with new offsets
/// need them.
pub(super) async fn partition_logs(
    client: &Client,
    topic: &DescribedTopic,
    ranges: &[PartitionRange],
    positions: &Positions,
    checks_all: bool,
) -> Result<Vec<PartitionLog>, Failure> {
    let mut logs = Vec::new();
    for (range, described) in ranges.iter().zip(&topic.partitions) {
        logs.push(async move {
            let partition = range.partition.get();
            let position = positions.position(partition);
            let offsets = range.log.start.get()..range.log.end.get();
            let stop = range.offsets.end.get();
            let epoch_end = match position.last.filter(|_| checks_all || stop > position.next) {
                Some(last) if last.epoch == described.leader_epoch.get() => {
                    Some((last.epoch, offsets.end))
                }
                Some(last) => {
                    let epoch = LeaderEpoch::new(last.epoch);
                    let found = client.admin().epoch_end(&topic.name, range.partition, epoch).await;
                    found?.map(|found| (found.epoch.get(), found.end.get()))
                }
                None => None,
            };
            Ok::<_, Failure>(PartitionLog { partition, offsets, stop, epoch_end })
        });
    }
    try_join_all(logs).await
}

/// The failure for findings that stop a table.
pub(crate) fn refusal(findings: impl IntoIterator<Item = Finding>) -> Failure {
    let ruling = findings.into_iter().collect::<Verdict>().rule(&[]);
    Failure::new(FailureKind::Conflict, ruling.refusals.join("\n")).with_codes(ruling.codes)
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tokio::time::Instant;

    use super::*;

    /// The table ends at offset 12, and a former leader answers during the first second.
    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_low_high_watermark_counts() {
        for (former, current, is_delayed) in [(12, 12, false), (9, 12, true), (9, 10, true)] {
            let began = Instant::now();
            let is_replaced = || began.elapsed() > Duration::from_secs(1);
            let ask = || ready(Ok(if is_replaced() { current } else { former }));
            let end = ask_again_if(|end: &i64| *end < 12, ask).await.ok();
            assert_eq!((end, is_replaced()), (Some(current), is_delayed));
        }
    }
}
