//! Collects the facts for the commands of the way back, and follows their verdicts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use thalweg_client::{Admin, ErrorCode, Offset, OffsetQuery, PartitionIndex};
use thalweg_operations::groups::is_queue;
use thalweg_operations::migration::STATE_TOPIC;
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::{Ruling, Verdict};

use super::facts::{LogComparison, OffsetsInBothClusters};
use super::logs::BothLogs;
use super::result::{Position, Returned, Returning};
use super::verdict::{
    Reset, checked_offsets, judge_copies, judge_deletion, judge_group, judge_lists, judge_queue,
    judge_reset, judge_setup, judge_start, old_offset,
};
use crate::audit::{Jobs, find_hidden};
use crate::compare::{ComparedPartition, Logs};
use crate::exposure::Exposure;
use crate::inventory::{Inventory, InventoryAction, TargetTopicRole, of_source};
use crate::mirrors::partition;
use crate::options::NamePattern;
use crate::promote::WantedTopics;
use crate::settings::setting;
use crate::source::{Boundary, Source, SourceError, SourceLeader};

type PositionsWithWarnings = (Vec<Position>, Ruling);

pub struct WayBack<'a> {
    admin: &'a Admin,
    source: &'a Source,
    wanted: WantedTopics,
    /// The codes and the options that accept findings.
    given: Vec<&'static str>,
    inventory: Inventory,
    read_bytes: AtomicU64,
}

impl<'a> WayBack<'a> {
    pub fn new(
        admin: &'a Admin,
        source: &'a Source,
        wanted: WantedTopics,
        given: Vec<&'static str>,
    ) -> LocalBoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let inventory = Inventory::take(admin, source).await?;
            check_rights(admin, &inventory, &wanted).await?;
            Ok(Self { admin, source, wanted, given, inventory, read_bytes: AtomicU64::new(0) })
        })
    }

    /// Fails if a cluster may hide anything from its user. Returns warnings.
    pub fn check_lists(&self) -> LocalBoxFuture<'_, Result<Ruling, Failure>> {
        Box::pin(async move {
            let hidden = find_hidden(self.admin, self.source).await?;
            accept(&judge_lists(&hidden), &self.given)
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
                let is_mirror = matches!(self.inventory.action(name), InventoryAction::Follow(_));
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

    /// The ruling on topics that are deleted here, or set up differently in the source.
    pub fn rule_on_topics<'b>(
        &'b self,
        partitions: &'b [Returning],
    ) -> LocalBoxFuture<'b, Result<Ruling, Failure>> {
        Box::pin(async move { Ok(self.judge_topics(partitions).await?.rule(&self.given)) })
    }

    async fn judge_topics(&self, partitions: &[Returning]) -> Result<Verdict, Failure> {
        let returning: BTreeSet<_> = partitions.iter().map(|it| it.topic.as_str()).collect();
        let mut verdict = Verdict::default();
        for (name, theirs) in &self.inventory.sources {
            if goes_back(&self.wanted, name) {
                verdict.extend(judge_deletion(&self.inventory, theirs));
            }
            if returning.contains(name.as_str()) {
                let ours = self.admin.describe_topic_metadata(name).await?;
                let described = self.source.topic_settings(std::slice::from_ref(name)).await;
                let settings = described.and_then(|mut results| results.remove(0));
                verdict.extend(judge_setup(theirs, settings, &ours));
            }
        }
        Ok(verdict)
    }

    /// Fails if the source would lose or expose records, or has records that the groups here have
    /// not got, and would skip there. Returns warnings.
    pub fn check_start<'b>(
        &'b self,
        partitions: &'b [Returning],
    ) -> LocalBoxFuture<'b, Result<Ruling, Failure>> {
        Box::pin(async move {
            let mut verdict = self.judge_topics(partitions).await?;
            verdict.extend(Exposure::read(self.admin, self.source).await?.of_way_back());
            for returning in partitions {
                verdict.extend(judge_start(&self.bounds(returning).await?));
            }
            accept(&verdict, &self.given)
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

    /// `None` if the source lacks the partition.
    fn source_leader(&self, topic: &str, index: PartitionIndex) -> Option<SourceLeader> {
        let theirs = self.inventory.sources.get(topic)?;
        theirs.partitions.get(usize::try_from(index.get()).ok()?).copied()
    }

    async fn source_bounds(
        &self,
        topic: &str,
        index: PartitionIndex,
    ) -> Result<Range<Offset>, Failure> {
        if self.source_leader(topic, index).is_none() {
            return Ok(Offset::ZERO..Offset::ZERO);
        }
        let start = self.source.offset(topic, index, Boundary::Start).await;
        let start = start.map_err(|error| of_source(&error))?;
        let end = self.source.offset(topic, index, Boundary::End).await;
        Ok(start..end.map_err(|error| of_source(&error))?)
    }

    async fn bounds(&self, returning: &Returning) -> Result<OffsetsInBothClusters, Failure> {
        let topic = returning.topic.as_str();
        let index = PartitionIndex::new(returning.partition);
        // The source first, so that a running MirrorMaker adds no copies beyond our end.
        let theirs = self.source_bounds(topic, index).await?;
        let log_start = self.admin.list_offset(topic, index, OffsetQuery::Earliest).await?.offset;
        let end = self.admin.list_offset(topic, index, OffsetQuery::Latest).await?.offset;
        Ok(OffsetsInBothClusters {
            topic: topic.to_owned(),
            partition: index,
            is_promoted: self.inventory.has_promoted_topic(topic),
            ours: log_start..end,
            theirs,
            start: Offset::new(returning.start),
            source_start: returning.source_start,
        })
    }

    /// Looks up each record that was written here in the source.
    pub fn compare(&self, returning: Returning) -> LocalBoxFuture<'_, Result<Returned, Failure>> {
        Box::pin(async move {
            let bounds = self.bounds(&returning).await?;
            let comparison = self.compare_for(&bounds, Offset::ZERO).await?;
            let Ruling { refusals, warnings, codes } =
                judge_copies(&bounds, &comparison).rule(&self.given);
            Ok(Returned {
                partition: returning,
                records: comparison.found.records,
                source_records: bounds.source_offsets(),
                missing: comparison.missing,
                differing_keys: comparison.differing_keys,
                warnings,
                lack: refusals.into_iter().next(),
                codes,
            })
        })
    }

    /// Fails while a record here, or its copy in the source, may still be aborted.
    async fn require_stable(&self, bounds: &OffsetsInBothClusters) -> Result<(), Failure> {
        let topic = bounds.topic.as_str();
        let index = bounds.partition;
        let place = format!("partition {index} of topic {topic}");
        if self.admin.last_stable_offset(topic, index).await? < bounds.ours.end {
            return Err(conflict(format!(
                "{place} has an open transaction; stop its producer, and wait for its end"
            )));
        }
        if self.source_leader(topic, index).is_none() {
            return Ok(());
        }
        let stable = self.source.offset(topic, index, Boundary::LastStable).await;
        if stable.map_err(|error| of_source(&error))? < bounds.theirs.end {
            return Err(conflict(format!(
                "{place} has an open transaction in the source; repeat this once it has ended"
            )));
        }
        Ok(())
    }

    /// Compares for a group that has read all records below `committed`.
    async fn compare_for(
        &self,
        bounds: &OffsetsInBothClusters,
        committed: Offset,
    ) -> Result<LogComparison, Failure> {
        Box::pin(self.require_stable(bounds)).await?;
        let topic = bounds.topic.as_str();
        let described = self.admin.describe_topic_metadata(topic).await?;
        // A partition that the source lacks has no offsets there, so it is never fetched.
        let leader = self.source_leader(topic, bounds.partition);
        let place = ComparedPartition {
            name: topic.to_owned(),
            topic_partition: TopicPartition::new(described.id, bounds.partition),
            source_id: self.inventory.sources.get(topic).and_then(|theirs| theirs.id),
            leader: leader.unwrap_or(SourceLeader { broker: None, epoch: None }),
        };
        let logs = Logs::new(self.admin, self.source, &self.read_bytes);
        let mut both = BothLogs { logs, place, bounds };
        both.compare(committed, setting(&described, "cleanup.policy").unwrap_or_default()).await
    }

    /// The positions of a group, and warnings. Fails while the group runs, or the source lacks its
    /// records; unless that is accepted, also if the group may skip or repeat records.
    pub fn positions<'b>(
        &'b self,
        group: &'b str,
    ) -> LocalBoxFuture<'b, Result<PositionsWithWarnings, Failure>> {
        Box::pin(async move {
            let described = self.admin.describe_group(group).await?.group;
            if !described.members.is_empty() {
                return Err(conflict(format!("group {group} has members here; stop them first")));
            }
            let (positions, verdict) = Box::pin(self.find_positions(group)).await?;
            let ruling = verdict.rule(&self.given);
            if ruling.refusals.is_empty() {
                return Ok((positions, ruling));
            }
            Err(conflict(format!(
                "group {group} gets no positions:\n  {}",
                [ruling.refusals, ruling.warnings].concat().join("\n  ")
            ))
            .with_hint("--accept CODE accepts the refusal with that code in brackets")
            .with_codes(ruling.codes))
        })
    }

    /// Fails at the first partition whose records the source lacks.
    async fn find_positions(&self, group: &str) -> Result<(Vec<Position>, Verdict), Failure> {
        let partitions = self.partitions().await?.into_iter();
        let mut partitions: BTreeMap<_, _> = partitions
            .map(|returning| ((returning.topic.clone(), returning.partition), returning))
            .collect();
        let mut verdict = Box::pin(self.judge_jobs(group)).await?;
        let theirs = Box::pin(self.source_offsets(group)).await;
        let theirs = checked_offsets(group, theirs, &mut verdict);
        let mut positions = Vec::new();
        let offsets = self.admin.group_offsets(group).await?;
        for ours in offsets.iter().filter(|offset| self.wanted.has(offset.topic.as_str())) {
            let topic = ours.topic.as_str();
            let key = (topic.to_owned(), ours.partition.get());
            let mut position = ours.offset;
            if let Some(returning) = partitions.remove(&key) {
                let bounds = self.bounds(&returning).await?;
                let comparison = Box::pin(self.compare_for(&bounds, ours.offset)).await?;
                let copies = judge_copies(&bounds, &comparison);
                drop(accept(&copies, &self.given)?);
                verdict.extend(judge_group(&bounds, &comparison));
                verdict.extend(copies);
                position = comparison.position(&bounds);
            }
            let log_start = self.source_bounds(topic, ours.partition).await?.start;
            verdict.extend(judge_reset(&Reset {
                topic,
                partition: ours.partition,
                position,
                log_start,
                committed: theirs.get(&key).copied(),
            }));
            positions.push(Position { topic: key.0, partition: key.1, offset: position.get() });
        }
        for (key, offset) in &theirs {
            if partitions.contains_key(key) {
                verdict.add(old_offset(&key.0, PartitionIndex::new(key.1), *offset));
            }
        }
        Ok((positions, verdict))
    }

    async fn judge_jobs(&self, group: &str) -> Result<Verdict, Failure> {
        if !Box::pin(is_queue(self.admin, group)).await? {
            return Ok(Verdict::default());
        }
        let exported = self.admin.export_queue(group).await;
        let exported = exported.map_err(|error| Failure::from(error).into_text());
        Ok(judge_queue(group, exported.map(|all| all.into_iter().map(Jobs::from).collect())))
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

/// Returns the warnings, or fails with the refusals.
fn accept(verdict: &Verdict, given: &[&str]) -> Result<Ruling, Failure> {
    let ruling = verdict.rule(given);
    if ruling.refusals.is_empty() {
        Ok(ruling)
    } else {
        Err(conflict(ruling.refusals.join("\n  ")).with_codes(ruling.codes))
    }
}

/// Only an exclusion leaves out the schemas, because the records of any topic may need them.
fn goes_back(wanted: &WantedTopics, topic: &str) -> bool {
    wanted.has(topic)
        || (topic == SCHEMAS_TOPIC && !NamePattern::any_matches(&wanted.excluded, topic))
}

/// Fails unless the user may read the migration's state, and the settings of the listed topics.
async fn check_rights(
    admin: &Admin,
    inventory: &Inventory,
    wanted: &WantedTopics,
) -> Result<(), Failure> {
    let refusal = |things: &str| {
        let text =
            format!("you may not see {things} here, so the way back could lose or repeat records");
        let hint = "it needs the rights read and describe-configs on all topics";
        Failure::new(FailureKind::Refused(ErrorCode::NotAuthorized), text).with_hint(hint)
    };
    inventory.state.require_readable()?;
    // Without its settings, a mirror looks like a topic that began here.
    for (name, (_, role)) in &inventory.targets {
        if *role == TargetTopicRole::Own
            && goes_back(wanted, name)
            && admin.describe_topic_metadata(name).await?.configs.is_empty()
        {
            return Err(refusal(&format!("the settings of topic {name}")));
        }
    }
    Ok(())
}
