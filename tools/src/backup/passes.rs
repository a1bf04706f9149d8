//! Copies all partitions of a run, so that they fit each other and the offsets of the groups.
//!
//! The first *pass* copies the bulk. That is enough unless it meets transactions, or the topics of
//! Kafka Streams. Then a further pass reads the groups again, copies what has arrived meanwhile,
//! and chooses a [cut](super::cut). That pass is short, so the cluster seldom deletes a record that
//! the cut needs. If it has, the pass is repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::try_join_all;
use thalweg_client::{OffsetQuery, TopicId, TopicName};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_safeguards::MutexExt;

use super::bounds::LogBounds;
use super::commits::{Coordinators, ShardCommits, ShardOffsets};
use super::copy::{PartitionToCopy, Run};
use super::cut::{Cut, MarkerScan};
use super::deleted_topics::is_deleted;
use super::inventory::Inventory;
use super::manifest::{BackedUpPartition, BackedUpTopic, Manifest};
use super::queue_logs::list_offsets;
use super::verdict;

/// The most passes after the first.
const CUTS_MAX: usize = 8;

/// The number of topics whose ends are requested at a time.
const TOPICS_AT_ONCE: usize = 32;

type LogEnds = BTreeMap<TopicPartition, i64>;

/// The options of a run that its passes need.
pub(super) struct Passes<'a> {
    pub(super) run: &'a Run<'a>,
    pub(super) former: Option<&'a Manifest>,
    pub(super) names: &'a [TopicName],
    pub(super) is_without_remote: bool,
    pub(super) timeout: Duration,
    pub(super) started: Started,
}

/// The result of a pass. It lacks the topics that were deleted meanwhile.
#[derive(Default)]
struct Copies {
    partitions: BTreeMap<TopicPartition, BackedUpPartition>,
    scans: BTreeMap<TopicPartition, MarkerScan>,
}

/// The readings that a pass after the first needs.
struct Readings {
    windows: BTreeMap<TopicPartition, Range<i64>>,
    /// The ends of the copies.
    ends: LogEnds,
}

impl Passes<'_> {
    /// Returns the topics that still exist. May replace `inventory` by a newer inventory.
    pub(super) fn copy_all(
        &self,
        inventory: &mut Inventory,
        take_inventory: impl Fn() -> Result<Inventory, Failure>,
    ) -> Result<Vec<BackedUpTopic>, Failure> {
        let mut copies = self.copy_topics(inventory, &Copies::default(), None)?;
        let has_commits = copies.scans.values().any(MarkerScan::has_commits);
        if has_commits || inventory.processed_ends().next().is_some() {
            let mut problem = None;
            for _ in 0..CUTS_MAX {
                let starts = self.ask_shards(&ShardOffsets::new())?.ends;
                *inventory = take_inventory()?;
                problem = self.copy_to_cut(inventory, &mut copies, &starts)?;
                if problem.is_none() {
                    break;
                }
            }
            self.run.enforce(&verdict::of_cut(problem))?;
        }
        let topics = inventory.topics.iter().filter_map(|(topic, described)| {
            let partitions = described.partitions.iter().map(|described| {
                copies.partitions.remove(&TopicPartition::new(topic.id, described.partition))
            });
            Some(BackedUpTopic { partitions: partitions.collect::<Option<_>>()?, ..topic.clone() })
        });
        Ok(topics.collect())
    }

    /// Continues `copies` up to a cut, and gives the groups their offsets of that cut. `starts` are
    /// the ends of the shards before `inventory` was taken. Returns why the cut is unusable, if so.
    fn copy_to_cut(
        &self,
        inventory: &mut Inventory,
        copies: &mut Copies,
        starts: &ShardOffsets,
    ) -> Result<Option<String>, Failure> {
        let Run { runtime, admin, .. } = self.run;
        let first = self.log_ends(inventory)?;
        let first_of_shards = self.ask_shards(&ShardOffsets::new())?.ends;
        let second = self.log_ends(inventory)?;
        let second_of_shards = self.ask_shards(&ShardOffsets::new())?.ends;
        let unfinished = runtime.block_on(self.coordinators().await_markers())?;
        self.run.enforce(&verdict::of_unfinished_commits(&unfinished))?;
        let from = second_of_shards.keys().map(|it| (*it, starts.get(it).copied().unwrap_or(0)));
        let shards = self.ask_shards(&from.collect())?;
        // A transaction of the cut may have written to a topic or a partition that is brand new.
        runtime.block_on(inventory.add_new_partitions(admin, self.names))?;
        let readings =
            Readings { windows: windows(&first, &second), ends: self.log_ends(inventory)? };

        let later = self.copy_topics(inventory, copies, Some(&readings))?;
        let earlier = std::mem::replace(copies, later);
        let shard_windows = windows(&first_of_shards, &second_of_shards);
        let cut = Cut::choose(&copies.scans, &shards.offsets, &shard_windows);
        inventory.set_offsets(shards.offsets.iter().filter(|it| cut.has(it.producer, it.number)));
        for (topic_partition, copy) in &mut copies.partitions {
            let scan = copies.scans.get(topic_partition);
            copy.later_commits = scan.map_or_default(|scan| cut.later_commits(scan));
        }
        Ok(problem_of_cut(inventory, &earlier, copies, &shards))
    }

    fn coordinators(&self) -> Coordinators<'_> {
        Coordinators { admin: &self.run.admin, timeout: self.timeout }
    }

    fn ask_shards(&self, from: &ShardOffsets) -> Result<ShardCommits, Failure> {
        self.run.runtime.block_on(self.coordinators().ask(from))
    }

    /// Leaves out `_schemas`, whose copy must end later than all others.
    fn log_ends(&self, inventory: &Inventory) -> Result<LogEnds, Failure> {
        let topics = inventory.topics.iter().map(|(topic, _)| topic);
        let topics: Vec<_> = topics.filter(|topic| topic.name.as_str() != SCHEMAS_TOPIC).collect();
        let mut ends = LogEnds::new();
        for topics in topics.chunks(TOPICS_AT_ONCE) {
            let requests = topics.iter().map(|topic| {
                list_offsets(&self.run.admin, topic.name.as_str(), OffsetQuery::Latest)
            });
            let listed = self.run.runtime.block_on(try_join_all(requests))?;
            for (topic, listed) in topics.iter().zip(listed) {
                for end in listed {
                    ends.insert(TopicPartition::new(topic.id, end.partition), end.offset.get());
                }
            }
        }
        Ok(ends)
    }

    /// One pass. Copies `_schemas` after all other topics.
    fn copy_topics(
        &self,
        inventory: &mut Inventory,
        earlier: &Copies,
        readings: Option<&Readings>,
    ) -> Result<Copies, Failure> {
        let deleted = Mutex::default();
        let copy = |inventory: &Inventory, of_schemas: bool| {
            let mut sources = inventory.sources(self.former, self.is_without_remote);
            sources.retain(|source| (source.topic.name.as_str() == SCHEMAS_TOPIC) == of_schemas);
            let bounds = self.bounds_of_new(&sources, earlier);
            self.run.progress.each(&sources, |source| {
                self.unless_deleted(source, &deleted, || {
                    let (copy, scan) = self.copy_partition(source, earlier, readings, &bounds)?;
                    if let Some(log) = inventory.queue_logs.get(&source.topic_partition()) {
                        log.check(self.run, source, &copy)?;
                    }
                    Ok((source.topic_partition(), copy, scan, source.topic.config().is_mirror()))
                })
            })
        };
        let mut copied = copy(inventory, false)?;
        // The first schema may have been registered meanwhile.
        self.run.runtime.block_on(inventory.add_schemas(&self.run.admin))?;
        copied.extend(copy(inventory, true)?);

        let deleted = std::mem::take(&mut *deleted.locked());
        let mut copies = Copies::default();
        for (topic_partition, copy, scan, is_mirror) in copied.into_iter().flatten() {
            inventory
                .topics_with_commits
                .extend(scan.has_commits().then_some(topic_partition.topic));
            if !deleted.contains(&topic_partition.topic) {
                copies.partitions.insert(topic_partition, copy);
                // The markers of a mirror belong to the producers of another cluster.
                copies.scans.extend((!is_mirror).then_some((topic_partition, scan)));
            }
        }
        inventory.remove_deleted(deleted);
        Ok(copies)
    }

    /// The bounds of the logs that no earlier pass has copied.
    fn bounds_of_new(&self, sources: &[PartitionToCopy<'_>], earlier: &Copies) -> LogBounds {
        let new =
            sources.iter().filter(|it| !earlier.partitions.contains_key(&it.topic_partition()));
        let mut names: Vec<_> = new.map(|source| source.topic.name.clone()).collect();
        names.dedup();
        self.run.runtime.block_on(LogBounds::fetch(&self.run.admin, &names))
    }

    fn copy_partition(
        &self,
        source: &PartitionToCopy<'_>,
        earlier: &Copies,
        readings: Option<&Readings>,
        bounds: &LogBounds,
    ) -> Result<(BackedUpPartition, MarkerScan), Failure> {
        let topic_partition = source.topic_partition();
        // The markers of the first pass precede the windows, and those of a new partition follow.
        let window = readings.map_or(i64::MAX..i64::MAX, |readings| {
            readings.windows.get(&topic_partition).cloned().unwrap_or_default()
        });
        let mut scan = MarkerScan::new(window);
        let copy = if let Some(copy) = earlier.partitions.get(&topic_partition) {
            let end = readings.and_then(|readings| readings.ends.get(&topic_partition)).copied();
            self.run.continue_copy(source, copy.clone(), end, self.started, &mut scan)?
        } else {
            self.run.copy(source, bounds.of(topic_partition), &mut scan)?
        };
        Ok((copy, scan))
    }

    /// `None` if the topic is deleted during the run, which `deleted` then remembers.
    fn unless_deleted<T>(
        &self,
        source: &PartitionToCopy<'_>,
        deleted: &Mutex<BTreeSet<TopicId>>,
        copy: impl FnOnce() -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        if deleted.locked().contains(&source.topic.id) {
            return Ok(None);
        }
        let copied = copy();
        let Run { runtime, admin, progress, .. } = self.run;
        // A run that another partition has ended must not wait for one more request.
        let is_explained = || {
            progress.check().is_ok()
                && matches!(runtime.block_on(is_deleted(admin, source.topic)), Ok(true))
        };
        if copied.is_err() && is_explained() {
            deleted.locked().insert(source.topic.id);
            return Ok(None);
        }
        copied.map(Some)
    }
}

/// A log that only the second reading has was empty at the first.
fn windows<K: Copy + Ord>(
    first: &BTreeMap<K, i64>,
    second: &BTreeMap<K, i64>,
) -> BTreeMap<K, Range<i64>> {
    second.iter().map(|(log, end)| (*log, first.get(log).copied().unwrap_or(0)..*end)).collect()
}

/// Finds a record or an offset that the cut needs, and that the `later` pass may lack.
fn problem_of_cut(
    inventory: &Inventory,
    earlier: &Copies,
    later: &Copies,
    shards: &ShardCommits,
) -> Option<String> {
    for (topic, topic_partition, processed_end) in inventory.processed_ends() {
        let log_start =
            |copies: &Copies| copies.partitions.get(&topic_partition).map(|it| it.log_start);
        if log_start(later) > log_start(earlier).max(Some(processed_end)) {
            return Some(format!("Kafka Streams has deleted records of {topic} before their copy"));
        }
    }
    for (topic, described) in &inventory.topics {
        let is_displaced = described.partitions.iter().any(|described| {
            let topic_partition = TopicPartition::new(topic.id, described.partition);
            let copy = later.partitions.get(&topic_partition);
            later.scans.get(&topic_partition).is_some_and(|scan| scan.is_compacted)
                && copy.is_some_and(|copy| !copy.later_commits.is_empty())
        });
        if is_displaced {
            return Some(format!("topic {} was compacted before its copy", topic.name));
        }
    }
    let has_groups = inventory.groups.iter().any(|group| group.queue.is_none());
    let has_commits = later.scans.values().any(MarkerScan::has_commits);
    shards.gap.filter(|_| has_groups && has_commits).map(str::to_owned)
}
