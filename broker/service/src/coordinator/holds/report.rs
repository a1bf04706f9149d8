//! Finds the holds that keep many bytes, or that are about to end, in the partitions that this
//! broker leads. Metrics and the list of problems show the result. Never touches a disk.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_cluster::{Image, OwnProblem};
use thalweg_partition::{HoldsByTopic, Partition, PartitionTable, TopicHold};
use thalweg_problems::ProblemKind;
use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_units::readable_size;

/// From here on, a queue keeps much on one broker. The alert `ThalwegQueueKeepsRecords` has the
/// same limit.
const MUCH_BYTES: u64 = 1 << 30;

/// The end of a hold is announced this long before, so that a weekend causes no alert.
const NOTICE: Duration = Duration::from_hours(4 * 24);

/// The most queues that a problem names.
const NAMED_MAX: usize = 5;

/// The holds that matter on this broker, by the name of their queue.
#[derive(Debug, Default)]
pub(crate) struct HoldReport {
    keeping: BTreeMap<String, KeepingHold>,
    pub(super) ending: BTreeMap<String, EndingHold>,
}

/// The records that would be gone without a queue. Those of a partition count for the queue that
/// is furthest behind.
#[derive(Debug, Default)]
pub(super) struct KeepingHold {
    pub(super) bytes: u64,
    partitions: Vec<TopicPartition>,
}

/// The hold of a queue without workers, on partitions with its unfinished jobs or dead letters.
#[derive(Debug, Default)]
pub(super) struct EndingHold {
    pub(super) ends_in: Duration,
    partitions: Vec<TopicPartition>,
}

impl HoldReport {
    pub(crate) fn of(holds: &HoldsByTopic, table: &PartitionTable, image: &Image) -> Self {
        let mut report = Self::default();
        for (topic, holds) in holds {
            let Some(topic) = image.live_topic(*topic) else { continue };
            for entry in topic.partitions.iter().filter(|entry| entry.leader == table.me()) {
                if let Ok(partition) = table.get(TopicPartition::new(topic.id, entry.index)) {
                    report.add(&partition, holds);
                }
            }
        }
        report
    }

    fn add(&mut self, partition: &Partition, holds: &[TopicHold]) {
        if !partition.settings().retention_waits() && !partition.is_compacted() {
            return;
        }
        let topic_partition = partition.topic_partition();
        let start = |hold: &&TopicHold| hold.start_in(topic_partition.partition);
        let has_records =
            |hold: &&TopicHold| start(hold).max(partition.log_start()) < partition.high_watermark();
        let holds = holds.iter().filter(has_records);
        if let Some(hold) = holds.clone().min_by_key(start)
            && let bytes @ 1.. = partition.held_bytes()
        {
            let keeping = self.keeping.entry(hold.queue.clone()).or_default();
            keeping.bytes += bytes;
            keeping.partitions.push(topic_partition);
        }
        for hold in holds {
            if let Some(ends_in) = hold.ends_in.filter(|time| *time <= NOTICE) {
                let ending = self.ending.entry(hold.queue.clone()).or_default();
                ending.ends_in = ends_in;
                ending.partitions.push(topic_partition);
            }
        }
    }

    /// The queues that keep records, those with the most bytes first.
    pub(super) fn largest(&self) -> Vec<(&str, &KeepingHold)> {
        let mut all: Vec<_> = self.keeping.iter().map(|(queue, it)| (queue.as_str(), it)).collect();
        all.sort_by_key(|(_, hold)| Reverse(hold.bytes));
        all
    }

    pub(crate) fn problems(&self, me: BrokerId) -> impl Iterator<Item = OwnProblem> + use<> {
        let much = self.largest().into_iter().filter(|(_, hold)| hold.bytes >= MUCH_BYTES);
        let keeping = much.map(|(queue, hold)| {
            (format!("queue {queue:?} keeps {}", readable_size(hold.bytes)), &hold.partitions)
        });
        let ending = self.ending.iter().map(|(queue, hold)| {
            let hours = hold.ends_in.as_secs() / 3_600;
            (format!("queue {queue:?} keeps them for {hours} more hours"), &hold.partitions)
        });
        let keeps = format!("queues keep many records on broker {me} from being removed");
        let ends =
            format!("queues without workers will soon lose jobs or dead letters on broker {me}");
        let keeping = problem(ProblemKind::QueueKeepsRecords, keeps, keeping);
        keeping.into_iter().chain(problem(ProblemKind::QueueHoldEnds, ends, ending))
    }
}

/// `None` without `queues`, each of which has a text and its partitions.
fn problem<'a>(
    kind: ProblemKind,
    summary: String,
    queues: impl Iterator<Item = (String, &'a Vec<TopicPartition>)>,
) -> Option<OwnProblem> {
    let (texts, partitions): (Vec<_>, Vec<_>) = queues.unzip();
    let detail = texts.chunks(NAMED_MAX).next()?.join(", ");
    let mut partitions: Vec<_> = partitions.into_iter().flatten().copied().collect();
    partitions.sort_unstable();
    partitions.dedup();
    Some(OwnProblem::new(kind, summary, &detail).with_partitions(partitions))
}
