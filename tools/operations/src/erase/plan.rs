//! Finds what an erasure would remove, and whether the cluster would accept it. Changes nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use thalweg_client::admin::{ClusterId, ErasureRange};
use thalweg_client::{
    Admin, Client, DescribedPartition, DescribedTopic, ErrorCode, Offset, PartitionIndex,
    TimestampMs, TopicId,
};
use thalweg_config::{TopicConfig, TopicOverrides, is_protected};
use thalweg_protocol::native::ERASED_RANGES_MAX;
use thalweg_units::timestamp;
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::batches::{LocatedRecords, WantedRecords, count_records};
use super::elsewhere;
use super::matches::{self, MatchTally, PartitionMatches, TopicMatches};
use super::request::{ChosenRecords, ErasureRequest, PositionRange};
use super::verdict::{self, LARGE_SHARE_DIVISOR, TopicFacts};
use crate::clock::wall_clock;
use crate::find::FindProgress;
use crate::topics::ChosenTopics;
use crate::values::count;
use crate::{Failure, Fingerprint, Preview};

/// The partitions whose requests run at a time.
pub(super) const PARTITIONS_AT_ONCE: usize = 16;

pub(super) const PROTECTED: &str = "it is protected; first set deletion.protection=false";

/// The records that an erasure removes. Records that arrive later are not among them.
#[derive(Clone, Debug)]
pub struct ErasurePlan {
    pub(super) cluster: ClusterId,
    /// The time at which the search began.
    pub(super) searched_at: TimestampMs,
    /// It also chooses among the topics that are deleted.
    pub(super) chosen: ChosenTopics,
    pub(super) topics: Vec<PlannedTopic>,
    /// The refusals, the gaps of the search, and the copies outside of these topics.
    pub verdict: Verdict,
    /// The likely mistakes, if no record or not every key matches. They may quote the conditions.
    pub hints: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct PlannedTopic {
    pub(super) name: String,
    pub(super) id: TopicId,
    /// Whether tombstones and compaction remove the records, instead of an order with ranges.
    pub(super) is_compacted: bool,
    /// A mirror takes no tombstones.
    pub(super) is_mirror: bool,
    /// The partitions in which there is something to do.
    pub(super) partitions: Vec<PlannedPartition>,
}

#[derive(Clone, Debug)]
pub(super) struct PlannedPartition {
    pub(super) partition: PartitionIndex,
    pub(super) records: u64,
    times: Option<(TimestampMs, TimestampMs)>,
    /// The offsets of the records, unless the topic is compacted.
    pub(super) positions: Vec<PositionRange>,
    /// The same offsets with their leader epochs.
    pub(super) ranges: Vec<ErasureRange>,
    /// The keys that need a tombstone.
    pub(super) tombstones: Vec<Bytes>,
    /// In a compacted topic, the offset after the last hit, or zero.
    pub(super) hits_end: Offset,
}

impl ErasurePlan {
    /// Calls `on_progress` with the name of the topic that is being searched.
    pub fn search<'a>(
        client: &'a Client,
        request: &'a ErasureRequest,
        on_progress: &'a (dyn Fn(&str, FindProgress) + Sync),
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            if matches!(&request.records, ChosenRecords::Matching(it) if it.has_empty_condition()) {
                return Err(Failure::usage("a condition is empty, so nothing was erased")
                    .with_hint("a variable of the shell may be unset"));
            }
            let admin = client.admin();
            let mut plan = Self {
                cluster: admin.cluster_id().await?,
                searched_at: wall_clock(),
                chosen: request.topics.clone(),
                topics: Vec::new(),
                verdict: Verdict::default(),
                hints: Vec::new(),
            };
            let unreached = elsewhere::unreached(&admin, &request.topics).await;
            let names = elsewhere::live_names(&admin, &request.topics).await?;
            let mut tally = MatchTally::default();
            for name in &names {
                let found = match &request.records {
                    ChosenRecords::Matching(conditions) => {
                        matches::search(client, name, conditions, on_progress).await?
                    }
                    ChosenRecords::At(_) => TopicMatches::default(),
                };
                tally.add(&found);
                if let Some(summary) = &found.summary {
                    plan.hints.clone_from(&summary.hints);
                }
                if found.has_failed_sample && !request.has_no_schemas {
                    plan.verdict.add(verdict::of_failed_sample(name));
                }
                // After the search, so that the log starts cover all that it has missed.
                let described = admin.describe_topic(name).await?;
                if has_settings(&described) {
                    plan.add_topic(&admin, request, &described, found).await?;
                } else {
                    let topic = Subject::Topic(name.clone());
                    plan.verdict.add(Finding::new(erase::HIDDEN_SETTINGS, topic));
                }
            }
            if plan.records() > 0 {
                plan.hints.clear();
            }
            if let ChosenRecords::Matching(conditions) = &request.records {
                plan.hints.extend(tally.hint(conditions));
            }
            plan.verdict.extend(elsewhere::find(&admin, request, &names, unreached).await);
            Ok(plan)
        })
    }

    async fn add_topic(
        &mut self,
        admin: &Admin,
        request: &ErasureRequest,
        described: &DescribedTopic,
        found: TopicMatches,
    ) -> Result<(), Failure> {
        let config = config_of(described);
        let is_compacted = config.cleanup_policy.compacts();
        let has_hits = !found.partitions.is_empty();
        let mut partitions = if is_compacted {
            by_tombstones(described, &found.partitions)
        } else {
            let wanted = wanted_records(described, &request.records, found.partitions)?;
            self.by_ranges(admin, described, &wanted).await
        };
        let records: u64 = partitions.iter().map(|it| it.records).sum();
        let counted_records = if is_compacted {
            Some(count_records(admin, described, records.saturating_mul(LARGE_SHARE_DIVISOR)).await)
        } else {
            None
        };
        let refusal = if breaks_protection(described, &partitions) {
            Some((ErrorCode::TopicProtected, PROTECTED.to_owned()))
        } else {
            refusal(admin, described, &partitions).await
        };
        let facts = TopicFacts {
            name: described.name.clone(),
            records,
            counted_records,
            offsets: described.partitions.iter().map(offsets_of).sum(),
            needs_keys: is_compacted
                && match &request.records {
                    ChosenRecords::Matching(conditions) => has_hits && !conditions.has_only_keys(),
                    ChosenRecords::At(_) => true,
                },
            tombstone_time: (is_compacted && has_hits)
                .then(|| Duration::from_millis(config.delete_retention_ms.unsigned_abs())),
            has_minimum_lag: is_compacted && config.min_compaction_lag_ms > 0,
            is_tiered: config.remote_storage_enable,
            has_no_schemas: request.has_no_schemas,
            search: found.summary,
            refusal,
        };
        if facts.is_untouched() {
            partitions.clear();
        }
        self.verdict.extend(facts.verdict());
        let TopicFacts { name, .. } = facts;
        let is_mirror = config.is_mirror();
        self.topics.push(PlannedTopic {
            name,
            id: described.id,
            is_compacted,
            is_mirror,
            partitions,
        });
        Ok(())
    }

    /// A partition without wanted records still needs an order if it has removed records, whose
    /// bytes no search sees.
    async fn by_ranges(
        &mut self,
        admin: &Admin,
        topic: &DescribedTopic,
        wanted: &BTreeMap<PartitionIndex, WantedRecords>,
    ) -> Vec<PlannedPartition> {
        let mut reads = Vec::new();
        for described in &topic.partitions {
            reads.push(async move {
                let mut located = LocatedRecords::default();
                if let Some(wanted) = wanted.get(&described.partition) {
                    located = LocatedRecords::read(admin, topic, described.partition, wanted).await;
                }
                let needs_order = !located.ranges.is_empty()
                    || may_have_removed_records(admin, &topic.name, described).await;
                (located, needs_order)
            });
        }
        let reads = futures_util::stream::iter(reads).buffered(PARTITIONS_AT_ONCE).boxed();
        let mut planned = Vec::new();
        let reads: Vec<_> = reads.collect().await;
        for (described, (located, needs_order)) in topic.partitions.iter().zip(reads) {
            self.verdict.extend(verdict::of_located(&topic.name, described.partition, &located));
            if needs_order {
                planned.push(PlannedPartition::with_ranges(described, located));
            }
        }
        planned
    }

    /// False if a topic was replaced, its compaction was switched on or off, its keys are now
    /// protected, or its settings are hidden. New records change nothing, so a plan stays current
    /// while applications write.
    pub async fn is_current(&self, admin: &Admin) -> Result<bool, Failure> {
        for topic in self.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let described = admin.describe_topic_metadata(&topic.name).await?;
            let is_compacted = config_of(&described).cleanup_policy.compacts();
            if described.id != topic.id
                || !has_settings(&described)
                || is_compacted != topic.is_compacted
                || breaks_protection(&described, &topic.partitions)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn records(&self) -> u64 {
        self.topics.iter().map(PlannedTopic::records).sum()
    }

    /// Whether the erasure changes what consumers read.
    pub fn needs_consent(&self) -> bool {
        self.topics.iter().flat_map(|topic| &topic.partitions).any(PlannedPartition::has_records)
    }

    /// A sentence for each topic that has records to erase.
    pub fn sentences(&self) -> Vec<String> {
        self.topics.iter().filter_map(PlannedTopic::sentence).collect()
    }
}

impl Preview for ErasurePlan {
    fn fingerprint(&self) -> Fingerprint {
        let topics = self.topics.iter().map(|it| (it.id, it.is_compacted, it.records()));
        Fingerprint::of(&topics.collect::<Vec<_>>())
    }
}

impl PlannedTopic {
    pub(super) fn records(&self) -> u64 {
        self.partitions.iter().map(|partition| partition.records).sum()
    }

    fn sentence(&self) -> Option<String> {
        let partitions = self.partitions.iter().filter(|it| it.has_records()).count();
        let times = self.partitions.iter().filter_map(|partition| partition.times);
        let details = match times.reduce(|all, next| (all.0.min(next.0), all.1.max(next.1))) {
            Some((oldest, newest)) => {
                format!(", from {} to {}", timestamp::print(oldest), timestamp::print(newest))
            }
            None if self.is_compacted => {
                ". It will be compacted, and consumers will see a deletion of each key".to_owned()
            }
            None => String::new(),
        };
        let records = count(self.records(), "record");
        let place = count(partitions, "partition");
        (partitions > 0).then(|| format!("Topic {} has {records} in {place}{details}.", self.name))
    }
}

impl PlannedPartition {
    const fn empty(described: &DescribedPartition) -> Self {
        Self {
            partition: described.partition,
            records: 0,
            times: None,
            positions: Vec::new(),
            ranges: Vec::new(),
            tombstones: Vec::new(),
            hits_end: Offset::ZERO,
        }
    }

    fn with_ranges(described: &DescribedPartition, located: LocatedRecords) -> Self {
        let LocatedRecords { records, times, .. } = located;
        let mut planned = Self { records, times, ..Self::empty(described) };
        for (offsets, epoch) in located.ranges {
            planned.ranges.push(ErasureRange::new(offsets.clone(), Some(epoch)));
            planned.positions.push(PositionRange { partition: described.partition.get(), offsets });
        }
        planned
    }

    pub(super) const fn has_records(&self) -> bool {
        self.records > 0 || !self.ranges.is_empty()
    }
}

/// A description has every setting, or none if the user may not read them.
const fn has_settings(topic: &DescribedTopic) -> bool {
    !topic.configs.is_empty()
}

fn config_of(topic: &DescribedTopic) -> TopicConfig {
    TopicConfig::resolve(&TopicOverrides::default(), &settings_of(topic))
}

fn settings_of(topic: &DescribedTopic) -> BTreeMap<String, String> {
    topic.configs.iter().map(|it| (it.key.clone(), it.value.clone())).collect()
}

/// Whether a protected topic would get tombstones, or a compaction of all its records. The brokers
/// refuse only ranges there.
pub(super) fn breaks_protection(topic: &DescribedTopic, partitions: &[PlannedPartition]) -> bool {
    partitions.iter().any(|it| it.hits_end != Offset::ZERO) && is_protected(&settings_of(topic))
}

/// Whether a deletion or an earlier compaction may have left bytes in a journal or in the store.
async fn may_have_removed_records(
    admin: &Admin,
    topic: &str,
    described: &DescribedPartition,
) -> bool {
    if described.log_start != Offset::ZERO {
        return true;
    }
    // Only a log that was never compacted has no such status.
    let status = admin.compaction_status(topic, described.partition).await;
    !status.is_err_and(|error| error.code() == Some(ErrorCode::InvalidConfig))
}

fn offsets_of(partition: &DescribedPartition) -> u64 {
    u64::try_from(partition.high_watermark.since(partition.log_start)).unwrap_or(0)
}

/// All partitions are compacted, because a follower may still have a value that its leader has
/// dropped.
fn by_tombstones(
    topic: &DescribedTopic,
    found: &BTreeMap<PartitionIndex, PartitionMatches>,
) -> Vec<PlannedPartition> {
    let plan = |described: &DescribedPartition| {
        let mut planned = PlannedPartition::empty(described);
        if let Some(matches) = found.get(&described.partition) {
            let keys = matches.keys.iter();
            let keys = keys.filter(|(_, it)| it.needs_tombstone(described.may_have_markers));
            planned.tombstones = keys.map(|(key, _)| key.clone()).collect();
            planned.records = matches.values;
            planned.hits_end =
                matches.records.last_key_value().map_or(Offset::ZERO, |(last, _)| last.next());
        }
        planned
    };
    topic.partitions.iter().filter(|it| it.high_watermark != Offset::ZERO).map(plan).collect()
}

fn wanted_records(
    topic: &DescribedTopic,
    chosen: &ChosenRecords,
    found: BTreeMap<PartitionIndex, PartitionMatches>,
) -> Result<BTreeMap<PartitionIndex, WantedRecords>, Failure> {
    let ChosenRecords::At(positions) = chosen else {
        let hits =
            |(partition, it): (_, PartitionMatches)| (partition, WantedRecords::Hits(it.records));
        return Ok(found.into_iter().map(hits).collect());
    };
    let mut ranges = BTreeMap::<_, Vec<_>>::new();
    for position in positions {
        let PositionRange { partition, offsets } = position;
        let described = topic.partitions.iter().find(|it| it.partition.get() == *partition);
        let described = described
            .ok_or_else(|| Failure::no_partition(&topic.name, partition, topic.partitions.len()))?;
        let end = described.high_watermark;
        if Offset::ZERO <= end && end < offsets.end {
            let name = &topic.name;
            return Err(Failure::failed(format!(
                "{name}:{partition} ends before offset {end}, so it has no position {position}; \
                 nothing was erased"
            )));
        }
        ranges.entry(described.partition).or_default().push(offsets.clone());
    }
    for ranges in ranges.values_mut() {
        ranges.sort_by_key(|range| range.start);
    }
    Ok(ranges.into_iter().map(|(index, it)| (index, WantedRecords::Positions(it))).collect())
}

/// The answer of one leader holds for its whole topic. A leader that does not answer refuses
/// nothing here, and is asked again before any change.
async fn refusal(
    admin: &Admin,
    topic: &DescribedTopic,
    partitions: &[PlannedPartition],
) -> Option<(ErrorCode, String)> {
    let planned = partitions.iter().max_by_key(|planned| planned.records)?;
    let ranges = planned.ranges.chunks(ERASED_RANGES_MAX).next().unwrap_or_default();
    let error =
        admin.validate_erasure(&topic.name, topic.id, planned.partition, ranges).await.err()?;
    let code = error.code().filter(|code| !code.is_retriable())?;
    Some((code, error.to_string()))
}
