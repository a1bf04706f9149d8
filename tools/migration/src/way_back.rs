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
//! last record that it has read.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{
    Admin, Client, Consumer, ErrorCode, Isolation, Offset, OffsetQuery, PartitionIndex, StartAt,
};
use thalweg_operations::migration::STATE_TOPIC;
use thalweg_operations::topics::count_hidden;
use thalweg_operations::{Failure, FailureKind, values};
use thalweg_protocol::{TopicId, TopicPartition};

use crate::inventory::{Action, Inventory, Role, of_source};
use crate::mirrors::partition;
use crate::plan::Side;
use crate::promote::Wanted;
use crate::source::{Boundary, Source};
use crate::verify::{Cursor, Logs, Place};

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
    pub warnings: Vec<String>,
}

impl Returned {
    /// The reason why the source is not ready for the applications.
    pub fn lack(&self) -> Option<String> {
        (self.missing > 0).then(|| {
            let missing = values::count(self.missing, "record");
            format!(
                "{} lacks {missing} in the source; let MirrorMaker run, and read its log",
                self.partition.place()
            )
        })
    }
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
                if is_internal || is_mirror || !self.wanted.has(name) {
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

    /// Fails if the source has records that the groups here have not got, and would skip there.
    /// Returns warnings.
    pub fn check_start<'b>(
        &'b self,
        partitions: &'b [Returning],
    ) -> LocalBoxFuture<'b, Result<Vec<String>, Failure>> {
        Box::pin(async move {
            let mut warnings = Vec::new();
            for returning in partitions {
                let place = returning.place();
                if self.source_end(returning).await? > returning.source_start {
                    let text = format!(
                        "the source has records that are not here, in {place}\n  hint: if MirrorMaker has run, it needs no new \
                         starts; otherwise run `thalweg migrate rescue {}`, or let the groups skip those records with --force",
                        returning.topic
                    );
                    return Err(Failure::new(FailureKind::Conflict, text));
                }
                let is_promoted = self.inventory.has_promoted_topic(&returning.topic);
                if is_promoted && returning.source_start.get() > returning.start {
                    warnings.push(format!(
                        "{place} has rescued records, which the source gets a second time"
                    ));
                }
            }
            Ok(warnings)
        })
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

    async fn source_end(&self, returning: &Returning) -> Result<Offset, Failure> {
        let theirs = self.inventory.sources.get(&returning.topic);
        if theirs.is_none_or(|topic| returning.index() >= partition(topic.partitions.len())) {
            return Ok(Offset::ZERO);
        }
        let end = self.source.offset(&returning.topic, returning.index(), Boundary::End).await;
        end.map_err(|error| of_source(&error))
    }

    /// Looks up each record that was written here in the source.
    pub fn compare(&self, returning: Returning) -> LocalBoxFuture<'_, Result<Returned, Failure>> {
        Box::pin(async move { Ok(self.compare_for(returning, Offset::ZERO).await?.0) })
    }

    /// Also returns the source's offset for a group that has read all records below `committed`.
    async fn compare_for(
        &self,
        returning: Returning,
        committed: Offset,
    ) -> Result<(Returned, Offset), Failure> {
        let place = returning.place();
        let mut warnings: Vec<_> = returning.name_warning().into_iter().collect();
        let mut ours = self.read_ours(&returning, &mut warnings).await?;
        let source_records =
            self.source_end(&returning).await?.since(returning.source_start).max(0);
        let mut theirs = SourceRecords::new(self, &returning, source_records);
        let mut position =
            if committed.get() < returning.start { committed } else { returning.source_start };
        let mut records = 0;
        let mut missing = 0;
        let mut read = 0;
        while let Some(record) = ours.next().await {
            let record = record?;
            records += 1;
            read += i64::from(record.offset < committed);
            match theirs.find(Digest::of(record.key.as_deref(), record.value.as_deref())).await? {
                Some(found) if record.offset < committed => position = found.next(),
                Some(_) => {}
                None => missing += 1,
            }
        }
        if missing > 0 && theirs.has_gaps() {
            missing = self.differing_keys(&returning, source_records).await?;
            // A match may be a later record with the same content. Each record that the group has
            // read takes at least one offset in the source, so this bound skips no unread record.
            position = position.min(returning.source_start.plus(read));
            warnings.push(format!(
                "the source has removed records of {place}, so only the last values of the keys are compared, and groups may repeat records"
            ));
        } else if let more @ 1.. = source_records - (records - missing) {
            let more = values::count(more, "offset");
            warnings.push(format!("the source has {more} in {place} that are no copies, or repeated copies; groups may repeat records"));
        }
        Ok((
            Returned { partition: returning, records, source_records, missing, warnings },
            position,
        ))
    }

    /// The number of keys whose last value since the promotion is not the source's, and of records
    /// without a key.
    async fn differing_keys(
        &self,
        returning: &Returning,
        source_records: i64,
    ) -> Result<i64, Failure> {
        let mut ours = self.read_ours(returning, &mut Vec::new()).await?;
        // For each key, the digest of its last record here, and whether the source ends with the
        // same record.
        let mut keys = HashMap::new();
        let mut without_key = 0;
        while let Some(record) = ours.next().await {
            let record = record?;
            let digest = Digest::of(record.key.as_deref(), record.value.as_deref());
            without_key += usize::from(record.key.is_none());
            keys.insert(digest.key, (digest, false));
        }
        let mut theirs = SourceRecords::new(self, returning, source_records);
        while let Some((_, digest)) = theirs.next().await? {
            keys.entry(digest.key).and_modify(|(ours, is_same)| *is_same = *ours == digest);
        }
        let differing = keys.values().filter(|(_, is_same)| !is_same).count();
        Ok(i64::try_from(differing + without_key).unwrap_or(i64::MAX))
    }

    /// A reader of the committed records since the promotion.
    async fn read_ours(
        &self,
        returning: &Returning,
        warnings: &mut Vec<String>,
    ) -> Result<Consumer, Failure> {
        let admin = self.admin;
        let topic = returning.topic.as_str();
        let index = returning.index();
        let end = admin.list_offset(topic, index, OffsetQuery::Latest).await?.offset;
        if admin.last_stable_offset(topic, index).await? < end {
            let text = format!(
                "{} has an open transaction; stop its producer, and wait for its end",
                returning.place()
            );
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        let log_start = admin.list_offset(topic, index, OffsetQuery::Earliest).await?.offset;
        if log_start.get() > returning.start {
            warnings.push(format!(
                "{} has deleted its records below offset {log_start}, so the source may lack them",
                returning.place()
            ));
        }
        let start = StartAt::Offset(log_start.max(Offset::new(returning.start)));
        let consumer = Client::from(admin).consumer().assign([(topic, index, start)]);
        Ok(consumer
            .isolation(Isolation::ReadCommitted)
            .stop_before(StartAt::Offset(end))
            .build()
            .await?)
    }

    /// The positions of a group, and warnings. Fails while the group runs, or the source lacks its
    /// records.
    pub fn positions<'b>(
        &'b self,
        group: &'b str,
    ) -> LocalBoxFuture<'b, Result<PositionsWithWarnings, Failure>> {
        Box::pin(async move {
            let conflict = |text| Failure::new(FailureKind::Conflict, text);
            if !self.admin.describe_group(group).await?.members.is_empty() {
                return Err(conflict(format!("group {group} has members here; stop them first")));
            }
            let partitions = self.partitions().await?.into_iter();
            let mut partitions: BTreeMap<_, _> = partitions
                .map(|returning| ((returning.topic.clone(), returning.partition), returning))
                .collect();
            let mut positions = Vec::new();
            let mut warnings = Vec::new();
            let offsets = self.admin.group_offsets(group).await?;
            for committed in offsets.iter().filter(|offset| self.wanted.has(offset.topic.as_str()))
            {
                let topic = committed.topic.to_string();
                let partition = committed.partition.get();
                let mut offset = committed.offset;
                if let Some(returning) = partitions.remove(&(topic.clone(), partition)) {
                    let (returned, position) = self.compare_for(returning, offset).await?;
                    returned.lack().map_or(Ok(()), |lack| Err(conflict(lack)))?;
                    warnings.extend(returned.warnings);
                    offset = position;
                }
                positions.push(Position { topic, partition, offset: offset.get() });
            }
            Ok((positions, warnings))
        })
    }
}

/// Fails unless the user sees all that decides which records go back.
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
    if let hidden @ 1.. = count_hidden(admin).await? {
        return Err(refusal(&values::count(hidden, "topic")));
    }
    // Without its settings, a mirror looks like a topic that began here.
    for (name, (_, role)) in &inventory.targets {
        if *role == Role::Own
            && wanted.has(name)
            && admin.describe_topic_metadata(name).await?.configs.is_empty()
        {
            return Err(refusal(&format!("the settings of topic {name}")));
        }
    }
    Ok(())
}

/// The hashes of a record. They leave out the timestamp, which the source may replace.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Digest {
    key: u64,
    record: u64,
}

impl Digest {
    fn of(key: Option<&[u8]>, value: Option<&[u8]>) -> Self {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        let key = hasher.finish();
        value.hash(&mut hasher);
        Self { key, record: hasher.finish() }
    }
}

/// The source's records since the promotion, which are read once.
struct SourceRecords<'a> {
    logs: Logs<'a>,
    /// `None` if the source lacks the partition.
    place: Option<Place>,
    cursor: Cursor,
    start: Offset,
    /// The offsets and digests of the current batch.
    unread: VecDeque<(Offset, Digest)>,
    /// The number of records and markers that were read.
    count: i64,
}

impl<'a> SourceRecords<'a> {
    fn new(way_back: &'a WayBack<'_>, returning: &Returning, offsets: i64) -> Self {
        let place = way_back.inventory.sources.get(&returning.topic).and_then(|topic| {
            let leader = *topic.partitions.get(usize::try_from(returning.partition).ok()?)?;
            let at = TopicPartition::new(TopicId::NONE, returning.index());
            Some(Place { name: topic.name.clone(), at, source_id: topic.id, leader })
        });
        let start = returning.source_start;
        Self {
            logs: Logs::new(way_back.admin, way_back.source, &way_back.read_bytes),
            place,
            cursor: Cursor::new(Side::Source, start, start.plus(offsets)),
            start,
            unread: VecDeque::new(),
            count: 0,
        }
    }

    /// The offset of the next record with this digest.
    async fn find(&mut self, wanted: Digest) -> Result<Option<Offset>, Failure> {
        while let Some((offset, digest)) = self.next().await? {
            if digest == wanted {
                return Ok(Some(offset));
            }
        }
        Ok(None)
    }

    async fn next(&mut self) -> Result<Option<(Offset, Digest)>, Failure> {
        while self.unread.is_empty()
            && let Some(place) = &mut self.place
            && let Some(batch) = self.logs.next(place, &mut self.cursor).await?
        {
            for record in &batch.records().map_err(Failure::from_error)? {
                let record = record.map_err(Failure::from_error)?;
                if record.offset >= self.cursor.start {
                    self.count += 1;
                    self.unread.push_back((record.offset, Digest::of(record.key, record.value)));
                }
            }
        }
        Ok(self.unread.pop_front())
    }

    /// Whether the source has removed records. Valid only after a read to the end, as when `find`
    /// has found nothing.
    fn has_gaps(&self) -> bool {
        self.count < self.cursor.end.since(self.start)
    }
}
