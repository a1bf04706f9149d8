//! Turns the facts of an attach into its verdict. Reads neither a disk nor the store.

use std::collections::BTreeMap;
use std::ops::Range;

use thalweg_cluster::{Attachment, ReplacedRange};
use thalweg_protocol::native::ReplacedRecords;
use thalweg_protocol::{Offset, TopicName, TopicPartition};
use thalweg_verdicts::table::attach as codes;
use thalweg_verdicts::{Code, Finding, Verdict};

use super::adoption::judge_adoption;
use super::facts::{Facts, Unfinished, partition_subject, records_subject};
use crate::tiering::{HiddenRange, Hiding, PartitionFacts};

/// The most ranges from its listing that the response names for one partition.
const RANGES_MAX: usize = 100;

/// The verdict, and its ranges in the form in which programs get them.
pub(super) struct Assessment {
    pub(super) verdict: Verdict,
    pub(super) replaced: Vec<ReplacedRecords>,
    pub(super) hidden: Vec<HiddenRange>,
}

/// A range of replaced records, with the facts of its partition if the catalog has a head for it.
struct Replacement<'a> {
    range: ReplacedRange,
    partition: Option<&'a PartitionFacts>,
}

pub(super) fn assess(facts: &Facts) -> Assessment {
    let replacements = replacements(facts);
    let replaced = replacements.iter().map(|replacement| replacement.range.clone()).collect();
    let mut verdict = Attachment { replaced, ..facts.plan.clone() }.verdict(facts.take_over);
    let hidden = hidden_ranges(facts, &mut verdict);
    verdict.extend(hidden.iter().filter_map(hidden_finding));
    for partition in &facts.partitions {
        let PartitionFacts { topic, topic_partition, unread, .. } = partition;
        verdict.extend(unread_finding(topic, *topic_partition, unread));
        if facts.plan.is_adopted {
            verdict.extend(about_records(codes::GAP, topic, *topic_partition, &partition.gap()));
        }
        if partition.passes_cut {
            let subject = partition_subject(topic, topic_partition.partition);
            verdict.add(Finding::new(codes::PARTIAL_TRANSACTIONS, subject));
        }
    }
    if !facts.are_producers_stopped {
        add_writable(&mut verdict, &facts.plan);
    }
    for replacement in &replacements {
        replacement.add_findings(&mut verdict);
    }
    verdict.extend(judge_adoption(&facts.adoption));
    let replaced = replacements.iter().map(Replacement::records).collect();
    Assessment { verdict, replaced, hidden }
}

pub(super) fn unread_finding(
    topic: &TopicName,
    topic_partition: TopicPartition,
    unread: &Range<Offset>,
) -> Option<Finding> {
    about_records(codes::UNREAD, topic, topic_partition, unread)
}

/// Corrects the controller's estimates by the comparisons of records.
fn replacements(facts: &Facts) -> Vec<Replacement<'_>> {
    let planned = facts.plan.replaced.iter().map(|range| ((&range.topic, range.partition), range));
    let mut planned: BTreeMap<_, _> = planned.collect();
    let mut replacements = Vec::new();
    for partition in facts.partitions.iter().filter(|_| facts.plan.is_adopted) {
        let topic = &partition.topic;
        let index = partition.topic_partition.partition;
        let estimate = planned.remove(&(topic, index)).map(|range| range.start..range.end);
        if let Some(Range { start, end }) = partition.replaced(estimate) {
            let range = ReplacedRange { topic: topic.clone(), partition: index, start, end };
            replacements.push(Replacement { range, partition: Some(partition) });
        }
    }
    for range in planned.into_values() {
        replacements.push(Replacement { range: range.clone(), partition: None });
    }
    replacements
}

impl Replacement<'_> {
    fn add_findings(&self, verdict: &mut Verdict) {
        verdict.add(Finding::new(codes::SKIPPING_CONSUMERS, self.range.subject()));
        let Some(partition) = self.partition else { return };
        let topic = &partition.topic;
        if let Some(offsets) = partition.conflict() {
            verdict.extend(about_records(
                codes::CONFLICT,
                topic,
                partition.topic_partition,
                &offsets,
            ));
        }
        if partition.stored.last.is_some() && partition.own.in_sync_replica().is_none() {
            let subject = partition_subject(topic, partition.topic_partition.partition);
            verdict.add(Finding::new(codes::UNCOMPARED, subject));
        }
    }

    fn records(&self) -> ReplacedRecords {
        let ReplacedRange { partition, start, end, .. } = self.range;
        let is_proven = self.partition.is_some_and(|facts| facts.parts_at(start));
        ReplacedRecords { topic: self.range.topic.to_string(), partition, start, end, is_proven }
    }
}

/// The controller refuses its own estimate even if the comparison has found no loss. The finding is
/// needless if the user must accept replaced records anyway.
fn add_writable(verdict: &mut Verdict, plan: &Attachment) {
    if verdict.has(codes::REPLACED) {
        return;
    }
    for range in &plan.replaced {
        let subject = partition_subject(&range.topic, range.partition);
        verdict.add(Finding::new(codes::WRITABLE, subject));
    }
}

/// Also adds a finding for each partition whose ranges are incomplete.
fn hidden_ranges(facts: &Facts, verdict: &mut Verdict) -> Vec<HiddenRange> {
    let mut hidden = facts.abandoned.clone();
    // The store keeps the objects of skipped topics.
    hidden.retain(|range| !facts.plan.skipped.contains(&range.topic));
    for partition in &facts.partitions {
        hidden.extend(partition.below_log_start.clone());
        hidden.extend(partition.dropped());
    }
    for listing in &facts.listings {
        let ranges = verdict.checked(codes::UNLISTED, listing.subject(), listing.result.as_ref());
        let Some(ranges) = ranges else { continue };
        hidden.extend(ranges.iter().take(RANGES_MAX).cloned());
        if ranges.len() > RANGES_MAX {
            let finding = Finding::new(codes::UNLISTED, listing.subject());
            verdict.add(finding.with("cause", Unfinished::TooLong));
        }
    }
    // A cluster that only reads the store gives no object up.
    hidden.retain(|range| facts.take_over || range.cause != Hiding::Abandoned);
    join_ranges(&mut hidden);
    hidden
}

/// Several checks may show the same range.
fn join_ranges(hidden: &mut Vec<HiddenRange>) {
    // Ranges with another cause may begin between two ranges that belong together.
    hidden.sort_by_key(|range| (range.partition, range.cause.code(), range.offsets.start));
    hidden.dedup_by(|next, kept| {
        let is_same = (next.partition, next.cause) == (kept.partition, kept.cause);
        let overlaps = is_same && next.offsets.start <= kept.offsets.end;
        if overlaps {
            kept.offsets.end = kept.offsets.end.max(next.offsets.end);
        }
        overlaps
    });
    hidden.sort_by_key(|range| (range.topic.clone(), range.partition, range.offsets.start));
}

fn hidden_finding(range: &HiddenRange) -> Option<Finding> {
    let code = match range.cause {
        Hiding::Deleted => codes::DELETED,
        Hiding::Dropped => codes::DROPPED,
        Hiding::Missing => codes::MISSING,
        Hiding::Abandoned => codes::ABANDONED,
        // Retention deletes these records with or without the attach.
        Hiding::Expired => return None,
    };
    about_records(code, &range.topic, range.partition, &range.offsets)
}

/// `None` if there are no `offsets`.
fn about_records(
    code: &'static Code,
    topic: &TopicName,
    topic_partition: TopicPartition,
    offsets: &Range<Offset>,
) -> Option<Finding> {
    (!offsets.is_empty())
        .then(|| Finding::new(code, records_subject(topic, topic_partition.partition, offsets)))
}
