//! Asks the leaders of partitions for the ends of their logs.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all};
use thalweg_cluster::{Image, MetadataHandle};
use thalweg_groups::{LogRange, LogRanges};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::{BrokerId, Isolation, LeaderEpoch, Offset, TopicPartition};
use tokio::time::{Instant, sleep, timeout};

use super::log_ends::{AskLogEnds, LogEnd};

/// The time for which a member's offsets wait for the leaders. Its other partitions wait, too.
const RANGES_WAIT_MAX: Duration = Duration::from_secs(2);

/// The pause before a leader is asked again. A new leader needs a moment to open its log.
const RANGES_RETRY: Duration = Duration::from_millis(100);

/// The offsets of the leaders, on this broker and on others. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct LeaderOffsets {
    pub(super) table: Arc<PartitionTable>,
    pub(super) leaders: Arc<dyn AskLogEnds>,
}

/// An end of a log, and the way to read it from a local replica.
type Wanted = (LogEnd, fn(&Partition) -> Option<Offset>);

impl LeaderOffsets {
    /// The ends up to which readers with this isolation get records. Leaves out a partition if its
    /// leader does not respond within `wait_max`, or does not lead in the epoch that `image` names.
    pub(crate) async fn in_epochs_of(
        &self,
        image: &Image,
        partitions: BTreeSet<TopicPartition>,
        isolation: Isolation,
        wait_max: Duration,
    ) -> HashMap<TopicPartition, Offset> {
        let wanted: Wanted = if isolation == Isolation::ReadCommitted {
            (LogEnd::LastStable, |it| Some(it.reader().last_stable_offset(it.high_watermark())))
        } else {
            (LogEnd::HighWatermark, |it| Some(it.high_watermark()))
        };
        self.ask(image, &partitions, wanted, wait_max).await
    }

    /// Leaves out the partitions whose leaders do not respond in time.
    pub(crate) fn log_ranges(
        &self,
        metadata: MetadataHandle,
        partitions: Vec<TopicPartition>,
    ) -> BoxFuture<'static, LogRanges> {
        let this = self.clone();
        let start: Wanted = (LogEnd::Start, |it| Some(it.log_start()));
        // The high watermark of a new leader may be too low, so that a log would look empty.
        let end: Wanted =
            (LogEnd::HighWatermark, |it| it.knows_high_watermark().then(|| it.high_watermark()));
        Box::pin(async move {
            let deadline = Instant::now() + RANGES_WAIT_MAX;
            let mut missing = BTreeSet::from_iter(partitions);
            let mut ranges = LogRanges::new();
            loop {
                let image = metadata.image();
                let wait_max = deadline.saturating_duration_since(Instant::now());
                let ask = |wanted| this.ask(&image, &missing, wanted, wait_max);
                let (starts, ends) = join(ask(start), ask(end)).await;
                ranges.extend(starts.into_iter().filter_map(|(topic_partition, log_start)| {
                    let high_watermark = *ends.get(&topic_partition)?;
                    Some((topic_partition, LogRange { log_start, high_watermark }))
                }));
                missing.retain(|it| !ranges.contains_key(it) && image.partition(*it).is_some());
                if missing.is_empty() || Instant::now() + RANGES_RETRY >= deadline {
                    return ranges;
                }
                sleep(RANGES_RETRY).await;
            }
        })
    }

    async fn ask(
        &self,
        image: &Image,
        partitions: &BTreeSet<TopicPartition>,
        wanted: Wanted,
        wait_max: Duration,
    ) -> HashMap<TopicPartition, Offset> {
        let mut by_leader: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for topic_partition in partitions.iter().copied() {
            if let Some(entry) = image.partition(topic_partition)
                && entry.leader != BrokerId::NONE
            {
                by_leader
                    .entry(entry.leader)
                    .or_default()
                    .push((topic_partition, entry.leader_epoch));
            }
        }
        let asked = by_leader.into_iter().map(|(leader, led)| async move {
            timeout(wait_max, self.of_leader(leader, led, wanted)).await.unwrap_or_default()
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    async fn of_leader(
        &self,
        leader: BrokerId,
        led: Vec<(TopicPartition, LeaderEpoch)>,
        (end, read): Wanted,
    ) -> Vec<(TopicPartition, Offset)> {
        if leader != self.table.me() {
            return self.leaders.log_ends(leader, led, end).await.unwrap_or_default();
        }
        let local = led.into_iter().filter_map(|(topic_partition, epoch)| {
            let partition = self.table.get(topic_partition).ok()?;
            let offset = read(&partition)?;
            partition.check_leads(epoch).is_ok().then_some((topic_partition, offset))
        });
        local.collect()
    }
}
