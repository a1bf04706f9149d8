//! Undoes a migration: finds the offsets from which Kafka's MirrorMaker copies new records back to
//! the old cluster, checks its copies, and translates the offsets of groups.
//!
//! The *source* (`theirs`) is still the old cluster, although records now flow to it; *here*
//! (`ours`) is Thalweg. A topic was *promoted* when it changed from a read-only mirror to a
//! writable topic. *Rescued* records reached the source after that, and were appended here by
//! `migrate rescue`.
//!
//! ```text
//!     here:        |-- copied --| seal | a | b | aborted | c |
//!     the source:  |-- copied --| a | b | b | c |
//!                               ^ the end at the promotion
//! ```
//!
//! MirrorMaker appends the committed records in their order, and may repeat some. So each record is
//! looked up in the source, behind its predecessor. A group continues behind the first copy of the
//! last record that it has read. A *foreign* record is in the source, and nowhere in the log here.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, ErrorCode, Offset, OffsetQuery, PartitionIndex, QueueEntries};
use thalweg_operations::groups::is_queue;
use thalweg_operations::migration::STATE_TOPIC;
use thalweg_operations::{Failure, FailureKind, values};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_protocol::{TopicId, TopicPartition};

use super::logs::{BothLogs, Matches};
use crate::audit::{find_hidden, reach};
use crate::compare::Place;
use crate::inventory::{Action, Inventory, Role, of_source};
use crate::mirrors::partition;
use crate::options::NamePattern;
use crate::promote::Wanted;
use crate::settings::setting;
use crate::source::{Boundary, Source, SourceError};

/// The settings by which the source may remove records that are kept here.
const CLEANUP_SETTINGS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

/// A partition that may have been written here.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Returning {
    pub topic: String,
    pub partition: i32,
    /// The first offset that was written here.
    pub start: i64,
    /// The offset in the source from which MirrorMaker appends. Rescued records lie between both.
    #[serde(skip)]
    source_start: Offset,
}

impl Returning {
    const fn index(&self) -> PartitionIndex {
        PartitionIndex::new(self.partition)
    }

    /// The warning for a name that releases of MirrorMaker take for that of an internal topic.
    pub fn name_warning(&self) -> Option<String> {
        let topic = &self.topic;
        let is_internal = topic.starts_with("__")
            || topic.starts_with('.')
            || topic.strip_suffix("internal").is_some_and(|rest| rest.ends_with(['.', '-']));
        is_internal.then(|| {
            format!(
                "MirrorMaker may leave out topic {topic} as internal, without a message; then copy \
                 its new records with a consumer and a producer"
            )
        })
    }

    /// Warnings about the offsets that only one of both logs still covers.
    fn deletion_warnings(&self, ours: &Range<Offset>, theirs: &Range<Offset>) -> Vec<String> {
        let place = self.place();
        let start = Offset::new(self.start);
        let mut warnings = Vec::new();
        if ours.start > start {
            warnings.push(format!(
                "{place} has deleted its records below offset {}, so the source may lack them",
                ours.start
            ));
        }
        if theirs.end < self.source_start {
            warnings.push(format!(
                "{place}: the source has lost its records from offset {} on; delete the topic \
                 there before MirrorMaker gets its starts, so that all records go back",
                theirs.end
            ));
        }
        let our_start = ours.start.min(start);
        let their_start = theirs.start.min(start);
        if their_start < our_start {
            warnings.push(format!(
                "{place}: the source still has records below offset {our_start}, which are deleted here"
            ));
        } else if our_start < their_start {
            warnings.push(format!(
                "{place}: the source has deleted its records below offset {their_start}, and \
                 MirrorMaker does not bring them back"
            ));
        }
        warnings
    }

    fn place(&self) -> String {
        format!("partition {} of topic {}", self.partition, self.topic)
    }
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Returned {
    #[serde(flatten)]
    pub partition: Returning,
    /// The committed records from `start` on.
    pub records: i64,
    /// The offsets that the source has got since the promotion.
    pub source_records: i64,
    /// The first record that the source lacks, and all later records; after a compaction, the
    /// keys that differ.
    pub missing: i64,
    /// The keys of a compacted topic whose last values differ, although no record is missing.
    pub differing_keys: Vec<String>,
    pub warnings: Vec<String>,
}

impl Returned {
    /// The reason why the source is not ready for the applications.
    pub fn lack(&self) -> Option<String> {
        let place = self.partition.place();
        if self.missing > 0 {
            let missing = values::count(self.missing, "record");
            return Some(format!(
                "{place} lacks {missing} in the source; let MirrorMaker run with this topic, and \
                 read its log"
            ));
        }
        if self.differing_keys.is_empty() {
            return None;
        }
        let keys = values::names(self.differing_keys.iter().map(|key| format!("{key:?}")));
        Some(format!(
            "{place} has keys that are deleted in one cluster only, or whose values differ: {keys}; \
             a tombstone has expired before it was copied, or a producer has written to the \
             source\n  hint: while MirrorMaker runs, write their values or tombstones to this \
             partition here; `thalweg migrate back check --output json` lists the keys; the \
             search ends after {} of them",
            values::grouped(super::logs::DIFFERING_MAX)
        ))
    }
}

/// The comparison of a partition, for one group.
struct Compared {
    returned: Returned,
    /// The offset at which the group continues in the source.
    position: Offset,
    /// The ways in which the group may skip or repeat records from that position.
    hazards: Vec<String>,
}

/// The offset at which a group continues in the source.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Position {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

type PositionsWithWarnings = (Vec<Position>, Vec<String>);

pub struct WayBack<'a> {
    admin: &'a Admin,
    source: &'a Source,
    wanted: Wanted,
    inventory: Inventory,
    read_bytes: AtomicU64,
}

impl<'a> WayBack<'a> {
    pub fn new(
        admin: &'a Admin,
        source: &'a Source,
        wanted: Wanted,
    ) -> LocalBoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let inventory = Inventory::take(admin, source).await?;
            check_rights(admin, &inventory, &wanted).await?;
            Ok(Self { admin, source, wanted, inventory, read_bytes: AtomicU64::new(0) })
        })
    }

    /// Fails if a cluster may hide anything from its user, unless forced. Returns warnings.
    pub fn check_lists(&self, is_forced: bool) -> LocalBoxFuture<'_, Result<Vec<String>, Failure>> {
        Box::pin(async move {
            let hidden = find_hidden(self.admin, self.source).await?;
            if is_forced || hidden.is_empty() {
                return Ok(hidden);
            }
            Err(conflict(format!("{}\n  hint: --force accepts this", hidden.join("\n  "))))
        })
    }

    /// The partitions of the wanted topics that are no mirrors. A topic that began here starts
    /// at 0.
    pub fn partitions(&self) -> LocalBoxFuture<'_, Result<Vec<Returning>, Failure>> {
        Box::pin(async move {
            let mut partitions = Vec::new();
            for topic in self.admin.list_topics().await? {
                let name = &topic.name;
                let is_of_mirror_maker = name.starts_with("mm2-") && name.ends_with(".internal");
                let is_mirror = matches!(self.inventory.action(name), Action::Follow(_));
                let is_internal = topic.internal || name == STATE_TOPIC || is_of_mirror_maker;
                if is_internal || is_mirror || !goes_back(&self.wanted, name) {
                    continue;
                }
                let promoted = self.inventory.promoted.get(name);
                // A source that has lost the topic needs all records.
                let both = promoted.zip(self.inventory.sources.get(name));
                for index in 0..topic.partitions {
                    // A topic that was created again here has only new records.
                    let start = both
                        .filter(|(promoted, _)| promoted.is_about(topic.id))
                        .map(|(promoted, theirs)| promoted.copied.in_source(theirs, index));
                    let source_start =
                        both.map(|(promoted, theirs)| promoted.left_from(theirs, index));
                    partitions.push(Returning {
                        topic: name.clone(),
                        partition: partition(index).get(),
                        start: start.unwrap_or(Offset::ZERO).get(),
                        source_start: source_start.unwrap_or(Offset::ZERO),
                    });
                }
            }
            Ok(partitions)
        })
    }

    /// Warnings about topics that are deleted here, or set up differently in the source.
    pub fn topic_warnings<'b>(
        &'b self,
        partitions: &'b [Returning],
    ) -> LocalBoxFuture<'b, Result<Vec<String>, Failure>> {
        Box::pin(async move {
            let Inventory { sources, targets, promoted, .. } = &self.inventory;
            let returning: BTreeSet<_> = partitions.iter().map(|it| it.topic.as_str()).collect();
            let mut warnings = Vec::new();
            for (name, theirs) in sources.iter().filter(|(name, _)| goes_back(&self.wanted, name)) {
                if let Some(entry) = promoted.get(name)
                    && entry.copied.belong_to(theirs)
                    && targets.get(name).is_none_or(|(id, _)| !entry.is_about(*id))
                {
                    warnings.push(format!(
                        "topic {name} was deleted here after its promotion, but the source keeps \
                         its old records; to drop them, delete it there before MirrorMaker starts"
                    ));
                }
                if returning.contains(name.as_str()) {
                    self.compare_setup(name, theirs.partitions.len(), &mut warnings).await?;
                }
            }
            Ok(warnings)
        })
    }

    async fn compare_setup(
        &self,
        name: &str,
        source_partitions: usize,
        warnings: &mut Vec<String>,
    ) -> Result<(), Failure> {
        let ours = self.admin.describe_topic_metadata(name).await?;
        if source_partitions > ours.partitions.len() {
            warnings.push(format!(
                "topic {name} has more partitions in the source; these are not compared, and \
                 groups get no positions in them"
            ));
        }
        let names = [name.to_owned()];
        let described = self.source.topic_settings(&names).await;
        let theirs = described.and_then(|mut results| results.remove(0)).unwrap_or_else(|error| {
            warnings.push(error.to_string());
            Vec::new()
        });
        for there in theirs.iter().filter(|entry| CLEANUP_SETTINGS.contains(&entry.name.as_str())) {
            let parts: BTreeSet<_> = there.value.split(',').collect();
            if let Some(here) = setting(&ours, &there.name)
                && here.split(',').collect::<BTreeSet<_>>() != parts
            {
                warnings.push(format!(
                    "topic {name}: {} is {here} here and {} in the source, so the clusters keep \
                     different records",
                    there.name, there.value
                ));
            }
        }
        Ok(())
    }

    /// Fails if the source has records that the groups here have not got, and would skip there.
    /// Returns warnings.
    pub fn check_start<'b>(
        &'b self,
        partitions: &'b [Returning],
        is_forced: bool,
    ) -> LocalBoxFuture<'b, Result<Vec<String>, Failure>> {
        Box::pin(async move {
            let mut warnings = self.topic_warnings(partitions).await?;
            for returning in partitions {
                let logs = self.open(returning).await?;
                if logs.theirs.end > returning.source_start && !is_forced {
                    let topic = &returning.topic;
                    let remedy =
                        if self.inventory.has_promoted_topic(topic) && topic != SCHEMAS_TOPIC {
                            format!("run `thalweg migrate rescue {topic}`")
                        } else {
                            format!("leave the topic out with --exclude {topic}")
                        };
                    return Err(conflict(format!(
                        "the source has records that are not here, in {}\n  hint: if MirrorMaker \
                         has run, it needs no new starts; otherwise {remedy}, or let the groups \
                         skip those records with --force",
                        returning.place()
                    )));
                }
                warnings.extend(self.offset_warnings(returning, &logs));
            }
            Ok(warnings)
        })
    }

    /// The warnings that follow from the starts and ends of both logs.
    fn offset_warnings(&self, returning: &Returning, logs: &BothLogs<'_>) -> Vec<String> {
        let place = returning.place();
        let mut warnings = returning.deletion_warnings(&logs.ours, &logs.theirs);
        if self.inventory.has_promoted_topic(&returning.topic) && logs.source_start > logs.start {
            warnings.push(format!(
                "{place} has rescued records, which the source gets a second time; groups that are \
                 behind the promotion read them twice"
            ));
        }
        warnings
    }

    /// Stores that these topics go back, so that nobody takes MirrorMaker's records for those of a
    /// forgotten producer.
    pub fn begin<'b>(
        &'b mut self,
        partitions: &'b [Returning],
    ) -> LocalBoxFuture<'b, Result<(), Failure>> {
        Box::pin(async move {
            for returning in partitions {
                if let Some(promoted) = self.inventory.promoted.get_mut(&returning.topic) {
                    promoted.is_going_back = true;
                }
            }
            self.inventory.store_promotions(self.admin).await
        })
    }

    /// `None` if the source lacks the partition.
    fn in_source(&self, topic: &str, index: PartitionIndex) -> Option<Place> {
        let theirs = self.inventory.sources.get(topic)?;
        let leader = *theirs.partitions.get(usize::try_from(index.get()).ok()?)?;
        let at = TopicPartition::new(TopicId::NONE, index);
        Some(Place { name: theirs.name.clone(), at, source_id: theirs.id, leader })
    }

    async fn source_bounds(
        &self,
        topic: &str,
        index: PartitionIndex,
    ) -> Result<Range<Offset>, Failure> {
        if self.in_source(topic, index).is_none() {
            return Ok(Offset::ZERO..Offset::ZERO);
        }
        let start = self.source.offset(topic, index, Boundary::Start).await;
        let start = start.map_err(|error| of_source(&error))?;
        let end = self.source.offset(topic, index, Boundary::End).await;
        Ok(start..end.map_err(|error| of_source(&error))?)
    }

    async fn open<'b>(&'b self, returning: &'b Returning) -> Result<BothLogs<'b>, Failure> {
        let topic = returning.topic.as_str();
        let index = returning.index();
        // The source first, so that a running MirrorMaker adds no copies beyond our end.
        let theirs = self.source_bounds(topic, index).await?;
        let log_start = self.admin.list_offset(topic, index, OffsetQuery::Earliest).await?.offset;
        let end = self.admin.list_offset(topic, index, OffsetQuery::Latest).await?.offset;
        Ok(BothLogs {
            admin: self.admin,
            source: self.source,
            read_bytes: &self.read_bytes,
            topic,
            partition: index,
            place: self.in_source(topic, index),
            ours: log_start..end,
            theirs,
            start: Offset::new(returning.start),
            source_start: returning.source_start,
        })
    }

    /// Looks up each record that was written here in the source.
    pub fn compare(&self, returning: Returning) -> LocalBoxFuture<'_, Result<Returned, Failure>> {
        Box::pin(async move { Ok(self.compare_for(&returning, Offset::ZERO).await?.returned) })
    }

    /// Fails while a record here, or its copy in the source, may still be aborted.
    async fn require_stable(&self, logs: &BothLogs<'_>, place: &str) -> Result<(), Failure> {
        if self.admin.last_stable_offset(logs.topic, logs.partition).await? < logs.ours.end {
            return Err(conflict(format!(
                "{place} has an open transaction; stop its producer, and wait for its end"
            )));
        }
        if logs.place.is_none() {
            return Ok(());
        }
        let stable = self.source.offset(logs.topic, logs.partition, Boundary::LastStable).await;
        if stable.map_err(|error| of_source(&error))? < logs.theirs.end {
            return Err(conflict(format!(
                "{place} has an open transaction in the source; repeat this once it has ended"
            )));
        }
        Ok(())
    }

    /// Compares for a group that has read all records below `committed`.
    async fn compare_for(
        &self,
        returning: &Returning,
        committed: Offset,
    ) -> Result<Compared, Failure> {
        let place = returning.place();
        let logs = self.open(returning).await?;
        Box::pin(self.require_stable(&logs, &place)).await?;
        let described = self.admin.describe_topic_metadata(logs.topic).await?;
        let policy = setting(&described, "cleanup.policy").unwrap_or_default();
        let is_compacted = policy.contains("compact");
        let found = Box::pin(logs.find_copies(committed)).await?;
        let first = if committed < logs.start { committed } else { logs.source_start };
        let mut position = found.position.unwrap_or(first);
        let mut returned = Returned {
            partition: returning.clone(),
            records: found.records,
            source_records: logs.theirs.end.since(logs.source_start).max(0),
            missing: found.missing,
            differing_keys: Vec::new(),
            warnings: self.offset_warnings(returning, &logs),
        };
        returned.warnings.extend(returning.name_warning());
        let may_be_removed = found.has_gaps && found.missing > 0;
        if may_be_removed && !is_compacted {
            returned.warnings.push(format!(
                "the source has removed records of {place}; if it lacks only those, and nobody \
                 needs them, remove them here with `thalweg topic delete-records`"
            ));
        } else if may_be_removed {
            // A match may be a later record with the same content. Each record that the group has
            // read takes at least one offset in the source, so this bound skips no unread copy.
            position = position.min(logs.source_start.plus(found.read));
            returned.missing = Box::pin(logs.missing_values()).await?;
            returned.warnings.push(format!(
                "the source has removed records of {place}, so only the last values of the keys are compared, and groups may repeat records"
            ));
        }
        if returned.missing > 0 {
            return Ok(Compared { returned, position, hazards: Vec::new() });
        }
        if is_compacted {
            returned.differing_keys =
                Box::pin(logs.differing_keys(policy.contains("delete"))).await?;
        }
        let foreign = Box::pin(logs.foreign(&found.surplus)).await?;
        let removed_max = if is_compacted {
            logs.ours.end.since(logs.start) - found.records
        } else {
            logs.ours.start.since(logs.start)
        };
        let may_be_copies = i64::try_from(foreign.len()).is_ok_and(|count| count <= removed_max);
        warn_of_surplus(&mut returned, &found, &foreign, may_be_copies);
        let mut hazards = skipping_hazards(&place, position, &foreign, found.overflow);
        if committed < logs.start && logs.source_start > logs.start {
            hazards.push(format!("{place}: the group would read the rescued records twice"));
        }
        Ok(Compared { returned, position, hazards })
    }

    /// The positions of a group, and warnings. Fails while the group runs, or the source lacks its
    /// records; unless forced, also if the group may skip or repeat records.
    pub fn positions<'b>(
        &'b self,
        group: &'b str,
        is_forced: bool,
    ) -> LocalBoxFuture<'b, Result<PositionsWithWarnings, Failure>> {
        Box::pin(async move {
            let described = self.admin.describe_group(group).await?;
            if !described.members.is_empty() {
                return Err(conflict(format!("group {group} has members here; stop them first")));
            }
            let partitions = self.partitions().await?.into_iter();
            let mut partitions: BTreeMap<_, _> = partitions
                .map(|returning| ((returning.topic.clone(), returning.partition), returning))
                .collect();
            let mut positions = Vec::new();
            let mut warnings = Vec::new();
            let mut hazards = Vec::new();
            hazards.extend(Box::pin(self.queue_hazard(group)).await?);
            let theirs = Box::pin(self.source_offsets(group)).await.unwrap_or_else(|error| {
                hazards.push(error.to_string());
                BTreeMap::new()
            });
            let offsets = self.admin.group_offsets(group).await?;
            for committed in offsets.iter().filter(|offset| self.wanted.has(offset.topic.as_str()))
            {
                let topic = committed.topic.to_string();
                let partition = committed.partition.get();
                let key = (topic.clone(), partition);
                let mut offset = committed.offset;
                if let Some(returning) = partitions.remove(&key) {
                    let compared = Box::pin(self.compare_for(&returning, offset)).await?;
                    compared.returned.lack().map_or(Ok(()), |lack| Err(conflict(lack)))?;
                    hazards.extend(compared.hazards);
                    offset = compared.position;
                    warnings.extend(compared.returned.warnings);
                }
                let log_start = self.source_bounds(&topic, committed.partition).await?.start;
                let position = Position { topic, partition, offset: offset.get() };
                hazards.extend(position_hazards(&position, log_start, theirs.get(&key).copied()));
                positions.push(position);
            }
            for (key, returning) in &partitions {
                if let Some(offset) = theirs.get(key) {
                    warnings.push(format!(
                        "{}: the group has no offset here, so it keeps its old offset {offset} in \
                         the source",
                        returning.place()
                    ));
                }
            }
            let is_refused = !is_forced && !hazards.is_empty();
            hazards.append(&mut warnings);
            if is_refused {
                return Err(conflict(format!(
                    "group {group} gets no positions:\n  {}\n  hint: --force prints them anyway",
                    hazards.join("\n  ")
                )));
            }
            Ok((positions, hazards))
        })
    }

    /// `None` unless the group is a queue that may have finished jobs beyond its start offsets.
    async fn queue_hazard(&self, group: &str) -> Result<Option<String>, Failure> {
        if !Box::pin(is_queue(self.admin, group)).await? {
            return Ok(None);
        }
        let exported = self.admin.export_queue(group).await.map_err(Failure::from);
        Ok(export_hazard(group, exported))
    }

    /// The offsets that a group has in the source, by topic and partition.
    async fn source_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<(String, i32), Offset>, SourceError> {
        let mut groups = self.source.groups().await?;
        groups.retain(|listed| listed.name == group);
        let mut offsets = BTreeMap::new();
        for result in self.source.group_offsets(&groups).await {
            for theirs in result?.offsets {
                offsets.insert((theirs.topic, theirs.partition.get()), theirs.offset);
            }
        }
        Ok(offsets)
    }
}

fn conflict(text: String) -> Failure {
    Failure::new(FailureKind::Conflict, text)
}

/// Only an exclusion leaves out the schemas, because the records of any topic may need them.
fn goes_back(wanted: &Wanted, topic: &str) -> bool {
    wanted.has(topic)
        || (topic == SCHEMAS_TOPIC && !NamePattern::any_matches(&wanted.excluded, topic))
}

/// Such as "2 records (offsets 3 to 7)". `None` without offsets.
fn describe_records(offsets: &[Offset]) -> Option<String> {
    let records = values::count(offsets.len(), "record");
    match offsets {
        [] => None,
        [only] => Some(format!("{records} (offset {only})")),
        [first, .., last] => Some(format!("{records} (offsets {first} to {last})")),
    }
}

/// Accounts for the source's offsets that hold no first copy.
fn warn_of_surplus(
    returned: &mut Returned,
    found: &Matches,
    foreign: &[Offset],
    may_be_copies: bool,
) {
    let place = returned.partition.place();
    if let Some(records) = describe_records(foreign) {
        let doubt = if may_be_copies {
            "if they are copies of records that were removed here, groups may repeat records; otherwise "
        } else {
            ""
        };
        returned.warnings.push(format!(
            "{place}: only the source has {records}; {doubt}a producer has written there, and \
             groups with a later position skip them"
        ));
    }
    // After a missing record, first copies count as surplus, too.
    if found.missing > 0 {
        return;
    }
    let surplus = found.surplus.iter().map(|(offset, _)| *offset);
    let repeated: Vec<_> =
        surplus.filter(|offset| foreign.binary_search(offset).is_err()).collect();
    if let Some(records) = describe_records(&repeated) {
        returned.warnings.push(format!(
            "{place}: the source repeats keys and values in {records}, so groups may repeat \
             records; if a producer has written them there, groups with a later position skip them"
        ));
    }
    let compared = found.records + i64::try_from(found.surplus.len()).unwrap_or(0);
    if let rest @ 1.. = returned.source_records - compared {
        let rest = values::count(rest, "offset");
        returned.warnings.push(format!(
            "{place}: the comparison leaves out {rest} of the source (markers, aborted or removed \
             records, or too many repetitions); groups may repeat records, or skip those of a \
             producer that has written there"
        ));
    }
}

/// `None` if the export shows that the queue has delivered no job beyond its start offsets.
fn export_hazard(queue: &str, exported: Result<Vec<QueueEntries>, Failure>) -> Option<String> {
    let unknown = |cause: &str| {
        format!("the jobs of queue {queue} cannot be read, so finished jobs may run again: {cause}")
    };
    let partitions = match exported {
        Ok(partitions) => partitions,
        Err(failure) => return Some(unknown(&failure.into_text())),
    };
    partitions.iter().find_map(|ours| {
        let Some(entries) = &ours.entries else {
            return Some(unknown("you may not read its topics, or its state exceeds 32 MiB"));
        };
        let Some(end) = reach(ours.start, entries) else {
            return Some(unknown("its state has the format of another release"));
        };
        (end > ours.start).then(|| {
            format!(
                "{queue} is a queue: its positions are its first unfinished jobs, so later jobs \
                 that have finished run again; let its workers finish all jobs here"
            )
        })
    })
}

/// The source's records from `overflow` on were not searched for `foreign` records.
fn skipping_hazards(
    place: &str,
    position: Offset,
    foreign: &[Offset],
    overflow: Option<Offset>,
) -> Vec<String> {
    let mut hazards = Vec::new();
    let skipped = foreign.partition_point(|offset| *offset < position);
    if let Some(records) = describe_records(&foreign[..skipped]) {
        hazards.push(format!(
            "{place}: the group would skip {records} that only the source has; unless it has read \
             them here, publish them again in the source, or lower the position to the first"
        ));
    }
    if let Some(offset) = overflow.filter(|offset| *offset < position) {
        hazards.push(format!(
            "{place}: the source has too many additional records to compare those from offset \
             {offset} on, so the group may skip records"
        ));
    }
    hazards
}

/// `log_start` and `committed` are those of the source.
fn position_hazards(
    position: &Position,
    log_start: Offset,
    committed: Option<Offset>,
) -> Vec<String> {
    let Position { topic, partition, offset } = position;
    let subject = format!("partition {partition} of topic {topic}: the position is {offset}");
    let mut hazards = Vec::new();
    if log_start.get() > *offset {
        hazards.push(format!(
            "{subject}, but the source begins at offset {log_start}; the group misses any unread records between"
        ));
    }
    if let Some(committed) = committed.filter(|committed| committed.get() > *offset) {
        hazards.push(format!(
            "{subject}, but the group has reached offset {committed} in the source; a reset repeats records"
        ));
    }
    hazards
}

/// Fails unless the user may read the migration's state, and the settings of the listed topics.
async fn check_rights(
    admin: &Admin,
    inventory: &Inventory,
    wanted: &Wanted,
) -> Result<(), Failure> {
    let refusal = |things: &str| {
        let text = format!(
            "you may not see {things} here, so the way back could lose or repeat records\n  hint: \
             it needs the rights read and describe-configs on all topics"
        );
        Failure::new(FailureKind::Refused(ErrorCode::NotAuthorized), text)
    };
    inventory.state.require_readable()?;
    // Without its settings, a mirror looks like a topic that began here.
    for (name, (_, role)) in &inventory.targets {
        if *role == Role::Own
            && goes_back(wanted, name)
            && admin.describe_topic_metadata(name).await?.configs.is_empty()
        {
            return Err(refusal(&format!("the settings of topic {name}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_export_is_not_taken_for_unfinished_jobs() {
        assert_eq!(export_hazard("mail", Ok(Vec::new())), None);
        let hazard = export_hazard("mail", Err(Failure::failed("no coordinator"))).unwrap();
        assert!(hazard.ends_with("no coordinator") && !hazard.contains("unfinished"), "{hazard}");
    }

    #[test]
    fn source_that_ends_before_the_promotion_is_named() {
        let source_start = Offset::new(5);
        let returning = Returning { topic: "a".to_owned(), partition: 0, start: 5, source_start };
        let log = |end| Offset::ZERO..Offset::new(end);
        assert!(returning.deletion_warnings(&log(9), &log(5)).is_empty());
        let warnings = returning.deletion_warnings(&log(9), &log(3));
        assert!(warnings[0].contains("has lost its records from offset 3 on"), "{warnings:?}");
    }
}
