//! The manifest of a backup: its topics, its groups, and its files with their checksums.
//!
//! The checksum of the manifest covers its values, not their spelling, so other line ends or
//! indents do no harm.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use thalweg_client::admin::ClusterId;
use thalweg_client::{PartitionIndex, TopicId, TopicName};
use thalweg_config::{SCHEMA_REGISTRY, TopicConfig, TopicOverrides};
use thalweg_operations::Failure;
use thalweg_operations::values::printable;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_protocol::mirror::MIRROR_FIRST_EPOCH;
use thalweg_protocol::streams::{is_repartition_name, is_repartition_name_of};

use super::copy_times::CopyTimes;

/// The format that every release reads.
const FIRST_FORMAT: u32 = 1;

/// The format with queues, tiered topics, mirrors or the registry's topic. Earlier releases refuse
/// it, since they would restore a queue as a consumer group, the local part of a tiered topic as
/// the whole topic, and `_schemas` without its protection. They would also ignore seals.
const SECOND_FORMAT: u32 = 2;

/// The format with the entries of queues. Earlier releases would find its checksum wrong.
const THIRD_FORMAT: u32 = 3;

/// The format with commits that a restore aborts, in any state. Earlier releases would find a
/// checksum wrong.
const FOURTH_FORMAT: u32 = 4;

/// The format with the numbers of erasures, in any state. Earlier releases would find a checksum
/// wrong.
const FIFTH_FORMAT: u32 = 5;

/// The remedy for a manifest that is damaged or lost.
pub(super) const REPLACE_HINT: &str =
    "take that file from a copy of the backup, or begin a new backup in an empty folder";

/// The content of the manifest's file.
#[derive(Serialize, Deserialize)]
struct Envelope<T, S, C> {
    format: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    claim: Option<RunMarker>,
    /// 0 without a backup.
    crc32c: u32,
    /// Only a file with a claim may lack it.
    backup: Option<T>,
    /// Outside of `backup` and its checksum, so that releases without earlier states still read the
    /// current state.
    #[serde(skip_serializing_if = "Option::is_none")]
    earlier: Option<StoredStates<S>>,
    /// Outside of `backup` for the same reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    copy_times: Option<StoredTimes<C>>,
}

#[derive(Serialize, Deserialize)]
struct StoredTimes<C> {
    crc32c: u32,
    partitions: C,
}

#[derive(Serialize, Deserialize)]
struct StoredStates<S> {
    crc32c: u32,
    states: S,
}

/// The backup as it was before an update that may have followed a mistake.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct EarlierState {
    /// The time of that update. Both times are in milliseconds since 1970.
    pub(super) replaced_at: i64,
    /// The first update from this time on drops the state.
    pub(super) expires_at: i64,
    /// The things that the update has lost, such as `records of orders`.
    pub(super) losses: Vec<String>,
    /// Has no earlier states itself.
    pub(super) backup: Manifest,
}

/// In a bucket, marks the run that has begun last, until that run stores its manifest.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct RunMarker {
    pub(super) run: u32,
    /// Tells two runs apart that claim the same number at once.
    random: u64,
}

/// The decoded content of the manifest's file.
#[derive(Default)]
pub(super) struct StoredManifest {
    /// `None` until the first run is complete.
    pub(super) manifest: Option<Manifest>,
    pub(super) claim: Option<RunMarker>,
}

/// The one field that all formats have.
#[derive(Deserialize)]
struct Version {
    format: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    #[serde(with = "as_text")]
    pub(super) cluster: ClusterId,
    /// The number of the run that wrote the manifest, from 1.
    pub(super) run: u32,
    /// The backup has all records that were committed at this time, in milliseconds since 1970.
    pub(super) started_at: i64,
    pub(super) topics: Vec<BackedUpTopic>,
    pub(super) groups: Vec<BackedUpGroup>,
    /// The file with users, ACLs and quotas, if there is one.
    pub(super) access: Option<AccessFile>,
    /// The settings that were set for the whole cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) settings: BTreeMap<String, String>,
    /// The oldest state comes first.
    #[serde(skip)]
    pub(super) earlier: Vec<EarlierState>,
    #[serde(skip)]
    pub(super) copy_times: CopyTimes,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct BackedUpTopic {
    #[serde(with = "as_text")]
    pub(super) name: TopicName,
    #[serde(with = "as_text")]
    pub(super) id: TopicId,
    pub(super) replication_factor: u16,
    /// Whether the factor grows with the cluster.
    pub(super) is_automatic: bool,
    /// The settings that were set for the topic.
    pub(super) settings: BTreeMap<String, String>,
    /// The settings that it got from its cluster, and that another cluster might choose
    /// differently.
    pub(super) defaults: BTreeMap<String, String>,
    /// The position equals the index.
    pub(super) partitions: Vec<BackedUpPartition>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct BackedUpPartition {
    /// Only with `--without-remote`: the log start in the cluster. The records from there to
    /// `log_start` are only in its store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) remote_start: Option<i64>,
    pub(super) log_start: i64,
    pub(super) log_end: i64,
    /// The highest leader epoch that the partition is known to have had.
    pub(super) leader_epoch: i32,
    /// The leader epoch of the last batch, or -1.
    pub(super) last_epoch: i32,
    /// Each begins where the one before ends. The first may begin below the log start.
    pub(super) segments: Vec<BackedUpSegment>,
    /// The ascending offsets of the commit markers beyond the [cut](super::cut).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) later_commits: Vec<i64>,
    /// The number of the last erasure of records that had ended before the copy began, or 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) erasure: u64,
}

/// A file of record batches.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct BackedUpSegment {
    /// The run that wrote the file.
    pub(super) run: u32,
    pub(super) base_offset: i64,
    /// The offset after its last batch.
    pub(super) end_offset: i64,
    pub(super) bytes: u64,
    /// Covers the whole file, because the checksum of a batch leaves out its offset and leader
    /// epoch.
    pub(super) crc32c: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct BackedUpGroup {
    pub(super) name: String,
    /// For a queue, these are its start offsets.
    pub(super) offsets: Vec<GroupOffset>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) queue: Option<BackedUpQueue>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct BackedUpQueue {
    /// The settings that were set for the queue.
    pub(super) settings: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupOffset {
    #[serde(with = "as_text")]
    pub(super) topic: TopicName,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) leader_epoch: i32,
    pub(super) metadata: String,
    pub(super) commit_time: i64,
    /// For a queue, its exported entries in Base64, unless the start offset says all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) entries: Option<String>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct AccessFile {
    pub(super) crc32c: u32,
}

impl RunMarker {
    pub(super) fn new(run: u32) -> Self {
        // Every parser of JSON keeps 53 bits.
        Self { run, random: uuid::Uuid::new_v4().as_u64_pair().1 & ((1 << 53) - 1) }
    }

    /// The manifest's file with this claim and the `former` backup.
    pub(super) fn encode(self, former: Option<&Manifest>) -> String {
        encode(former, Some(self))
    }
}

impl StoredManifest {
    /// The failure's cause completes a sentence that begins with the file's name.
    pub(super) fn decode(text: &str) -> Result<Self, Failure> {
        let damaged = |error: serde_json::Error| {
            let error = printable(&error.to_string());
            Failure::failed(format!("is damaged, or no manifest of a backup: {error}"))
                .with_hint(REPLACE_HINT)
        };
        let Version { format } = serde_json::from_str(text).map_err(damaged)?;
        if !(FIRST_FORMAT..=FIFTH_FORMAT).contains(&format) {
            return Err(Failure::failed(format!(
                "has format {format}, and this release reads the formats {FIRST_FORMAT} to {FIFTH_FORMAT}: use the release that wrote the backup"
            )));
        }
        let envelope: Envelope<Manifest, Vec<EarlierState>, CopyTimes> =
            serde_json::from_str(text).map_err(damaged)?;
        let Envelope { claim, crc32c, backup, earlier, copy_times, .. } = envelope;
        let is_intact = match &backup {
            Some(backup) => checksum(backup) == crc32c,
            None => claim.is_some() && crc32c == 0,
        };
        if !is_intact || earlier.as_ref().is_some_and(|it| checksum(&it.states) != it.crc32c) {
            let cause = "is damaged, or was edited: its checksum does not match";
            return Err(Failure::failed(cause).with_hint(REPLACE_HINT));
        }
        let earlier = earlier.map_or_default(|earlier| earlier.states);
        // Without the times, updates only keep more earlier states. So damage stops no restore.
        let copy_times = copy_times.filter(|times| checksum(&times.partitions) == times.crc32c);
        let copy_times = copy_times.map_or_default(|times| times.partitions);
        let backup = backup.map(|backup| Manifest { earlier, copy_times, ..backup });
        let states = backup.iter().flat_map(Manifest::states);
        if let Some(PartitionRef { topic, topic_partition, .. }) =
            states.flat_map(Manifest::partitions).find(|it| !it.partition.is_gapless())
        {
            let name = &topic.name;
            let index = topic_partition.partition;
            let cause = format!("is damaged: the files of {name}:{index} leave out offsets");
            return Err(Failure::failed(cause));
        }
        Ok(Self { manifest: backup, claim })
    }
}

/// A partition, and its place in the manifest.
pub(super) struct PartitionRef<'a> {
    pub(super) topic: &'a BackedUpTopic,
    pub(super) topic_partition: TopicPartition,
    pub(super) partition: &'a BackedUpPartition,
}

/// A segment, and its place in the manifest.
pub(super) struct SegmentRef<'a> {
    pub(super) topic: &'a BackedUpTopic,
    pub(super) topic_partition: TopicPartition,
    pub(super) segment: &'a BackedUpSegment,
}

impl Manifest {
    pub(super) fn encode(&self) -> String {
        encode(Some(self), None)
    }

    pub(super) fn format(&self) -> u32 {
        let partitions = || self.states().flat_map(Self::partitions);
        if partitions().any(|it| it.partition.erasure != 0) {
            return FIFTH_FORMAT;
        }
        if partitions().any(|it| !it.partition.later_commits.is_empty()) {
            return FOURTH_FORMAT;
        }
        if self.groups.iter().flat_map(|group| &group.offsets).any(|it| it.entries.is_some()) {
            return THIRD_FORMAT;
        }
        let is_newer = self.queues().next().is_some()
            || self.topics.iter().any(|topic| {
                topic.is_tiered() || topic.is_of_registry() || topic.began_as_mirror()
            });
        if is_newer { SECOND_FORMAT } else { FIRST_FORMAT }
    }

    /// The earlier states, and then the current state.
    pub(super) fn states(&self) -> impl Iterator<Item = &Self> {
        self.earlier.iter().map(|state| &state.backup).chain([self])
    }

    /// The groups that are queues.
    pub(super) fn queues(&self) -> impl Iterator<Item = (&BackedUpGroup, &BackedUpQueue)> {
        self.groups.iter().filter_map(|group| Some((group, group.queue.as_ref()?)))
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = PartitionRef<'_>> {
        self.topics.iter().flat_map(|topic| {
            let topic_partition = |index| TopicPartition::new(topic.id, PartitionIndex::new(index));
            (0..).zip(&topic.partitions).map(move |(index, partition)| PartitionRef {
                topic,
                topic_partition: topic_partition(index),
                partition,
            })
        })
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = SegmentRef<'_>> {
        self.partitions().flat_map(|PartitionRef { topic, topic_partition, partition }| {
            partition.segments.iter().map(move |segment| SegmentRef {
                topic,
                topic_partition,
                segment,
            })
        })
    }

    /// Whether Kafka Streams has deleted the records below the log start of a partition, after it
    /// had processed them. Then nothing is lost.
    pub(super) fn is_emptied_by_streams(&self, entry: &PartitionRef<'_>) -> bool {
        let processed =
            processed_end(&self.groups, &entry.topic.name, entry.topic_partition.partition);
        processed.is_some_and(|end| end >= entry.partition.cluster_start())
    }

    /// Notes that the backup has all its records by `now`. Only an age limit needs that time.
    pub(super) fn note_copy_times(&mut self, former: Option<&Self>, now: i64) {
        let former = former.map(|former| &former.copy_times);
        for topic in &self.topics {
            let Some(retention_ms) = topic.config().retention_limits().ms else { continue };
            for (index, copy) in (0..).zip(&topic.partitions) {
                let partition = TopicPartition::new(topic.id, PartitionIndex::new(index));
                let offsets = copy.log_start..copy.log_end;
                self.copy_times.add(former, partition, offsets, retention_ms, now);
            }
        }
    }

    /// The size of all segments.
    pub(super) fn bytes(&self) -> u64 {
        self.segments().map(|it| it.segment.bytes).fold(0, u64::saturating_add)
    }
}

impl BackedUpTopic {
    pub(super) fn config(&self) -> TopicConfig {
        TopicConfig::resolve(&TopicOverrides::stored(self.defaults.clone()), &self.settings)
    }

    /// Also counts the records that `--without-remote` has left in the store.
    pub(super) fn has_records(&self) -> bool {
        self.partitions.iter().any(|it| it.cluster_start() < it.log_end)
    }

    pub(super) fn is_tiered(&self) -> bool {
        self.config().remote_storage_enable
    }

    fn began_as_mirror(&self) -> bool {
        self.settings.contains_key(MIRROR_FIRST_EPOCH)
    }

    fn is_of_registry(&self) -> bool {
        self.settings
            .get(SCHEMA_REGISTRY)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Whether the backup has only the records that were on the disks.
    pub(super) fn is_without_remote(&self) -> bool {
        self.partitions.iter().any(|it| it.remote_start.is_some())
    }
}

impl BackedUpPartition {
    /// A partition without records, whose log begins and ends at `offset`.
    pub(super) const fn empty(offset: i64, leader_epoch: i32) -> Self {
        Self {
            remote_start: None,
            log_start: offset,
            log_end: offset,
            leader_epoch,
            last_epoch: -1,
            segments: Vec::new(),
            later_commits: Vec::new(),
            erasure: 0,
        }
    }

    /// The log start in the cluster.
    pub(super) fn cluster_start(&self) -> i64 {
        self.remote_start.unwrap_or(self.log_start)
    }

    /// The number of offsets that `--without-remote` has left out.
    pub(super) fn remote_offsets(&self) -> u64 {
        self.remote_start.map_or(0, |start| self.log_start.abs_diff(start))
    }

    /// Whether the segments cover all offsets from the log start to the log end.
    fn is_gapless(&self) -> bool {
        let base = self.segments.first().map_or(self.log_start, |first| first.base_offset);
        let follow =
            |end, next: &BackedUpSegment| (next.base_offset == end).then_some(next.end_offset);
        let end = self.segments.iter().try_fold(base, follow);
        end == Some(self.log_end) && base >= 0 && (base..=self.log_end).contains(&self.log_start)
    }
}

impl BackedUpSegment {
    /// Whether the file is one batch without records. A lost range gets such a file, so that an
    /// update finds the range without reading the other files.
    pub(super) const fn is_gap(&self) -> bool {
        self.bytes == HEADER_BYTES as u64
    }
}

/// In a repartition topic of Kafka Streams, the offset that its application has committed. A name
/// alone proves nothing, so this is `None` unless the application's group reads the partition.
pub(super) fn processed_end(
    groups: &[BackedUpGroup],
    topic: &TopicName,
    partition: PartitionIndex,
) -> Option<i64> {
    if !is_repartition_name(topic.as_str()) {
        return None;
    }
    let applications = groups.iter().filter(|group| {
        group.queue.is_none() && is_repartition_name_of(&group.name, topic.as_str())
    });
    let offsets = applications.flat_map(|group| &group.offsets);
    let own = offsets.filter(|it| it.topic == *topic && it.partition == partition.get());
    own.map(|it| it.offset).max()
}

/// The number of the last complete run, or 0.
pub(super) fn last_run(manifest: Option<&Manifest>) -> u32 {
    manifest.map_or(0, |it| it.run)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(super) const fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn checksum(value: &impl Serialize) -> u32 {
    crc_fast::crc32_iscsi(&serde_json::to_vec(value).expect("all keys are texts"))
}

fn encode(backup: Option<&Manifest>, claim: Option<RunMarker>) -> String {
    let (format, crc32c) =
        backup.map_or((SECOND_FORMAT, 0), |backup| (backup.format(), checksum(backup)));
    let states = backup.map(|backup| &backup.earlier).filter(|states| !states.is_empty());
    let earlier = states.map(|states| StoredStates { crc32c: checksum(states), states });
    let times = backup.map(|backup| &backup.copy_times).filter(|times| !times.is_empty());
    let copy_times =
        times.map(|partitions| StoredTimes { crc32c: checksum(partitions), partitions });
    let envelope = Envelope { format, claim, crc32c, backup, earlier, copy_times };
    serde_json::to_string_pretty(&envelope).expect("all keys are texts") + "\n"
}

/// Ids and names, in the form in which they are printed.
pub(super) mod as_text {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(in crate::backup) fn serialize<S: Serializer>(
        value: &impl Display,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_str(value)
    }

    pub(in crate::backup) fn deserialize<'de, D, T>(from: D) -> Result<T, D::Error>
    where
        D: Deserializer<'de>,
        T: FromStr<Err: Display>,
    {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file was written from `docs/formats/disk-format.md`, not by this code.
    const GOLDEN: &str = include_str!("../../tests/golden/manifest-with-copy-times.json");

    #[test]
    fn copy_times_are_golden_and_ignored_after_damage() {
        let decode = |text: &str| StoredManifest::decode(text).unwrap().manifest.unwrap();
        let manifest = decode(GOLDEN);
        let partition = manifest.partitions().next().unwrap().topic_partition;
        assert_eq!(manifest.copy_times.copied_by(partition, 3), Some(1_799_030_438_760));
        assert_eq!(manifest.encode(), GOLDEN);
        assert!(decode(&GOLDEN.replace("1799030438760", "1")).copy_times.is_empty());
    }
}
