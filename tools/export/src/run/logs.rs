//! Collects the facts about the logs of a topic.

use futures_util::future::try_join_all;
use thalweg_client::{Client, DescribedTopic, Isolation, LeaderEpoch, PartitionRange, StartAt};
use thalweg_operations::{Failure, FailureKind};
use thalweg_verdicts::{Finding, Verdict};

use super::round::PartitionLog;
use crate::positions::Positions;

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
