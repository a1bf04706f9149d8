//! Turns the facts of a run into verdicts, whose codes are in [`backup`].
//!
//! Never reads the cluster or the backup. A run changes the backup only by replacing its manifest,
//! so a refusal at any stage leaves the former backup as it was.
//!
//! | stage | verdict |
//! |---|---|
//! | first | [`ClusterFacts`] |
//! | before any copy | [`InventoryFacts`] |
//! | before the copy of a partition | [`LogFacts`], and then [`ReuseFacts`] |
//! | during that copy | [`of_damage`], [`of_last_copies`], [`of_compacted_copy`], and `queue_logs.rs` |
//! | after a further pass | [`of_unfinished_commits`], [`of_cut`] |
//! | before the manifest is replaced | [`of_manifest`], [`of_deleted_topics`], and `losses.rs` |

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use thalweg_client::admin::{ClusterId, ProducerId};
use thalweg_client::{PartitionIndex, TopicId, TopicName};
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{count, printable};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::table::backup;
use thalweg_verdicts::{Code, Finding, Subject, Verdict};

use super::manifest::{BackedUpPartition, BackedUpSegment, BackedUpTopic, Manifest};

/// Fails with the refusals of the verdict, or passes each of its warnings to `note`, and returns
/// their codes.
pub(super) fn enforce(
    verdict: &Verdict,
    given_options: &[&str],
    note: impl Fn(&str),
) -> Result<BTreeSet<&'static str>, Failure> {
    let ruling = verdict.rule(given_options);
    if !ruling.refusals.is_empty() {
        return Err(Failure::failed(ruling.refusals.join("\n  ")).with_codes(ruling.codes));
    }
    for warning in ruling.warnings {
        note(&format!("warning: {warning}"));
    }
    Ok(ruling.codes)
}

/// A partition as the subject of findings.
#[derive(Clone, Copy)]
pub(super) struct PartitionName<'a> {
    topic: &'a BackedUpTopic,
    index: u32,
}

impl<'a> PartitionName<'a> {
    pub(super) fn new(topic: &'a BackedUpTopic, index: PartitionIndex) -> Self {
        Self { topic, index: index.get().unsigned_abs() }
    }

    pub(super) fn subject(self) -> Subject {
        Subject::Partition { topic: self.topic.name.to_string(), partition: self.index }
    }

    pub(super) fn subject_of(self, offsets: Range<i64>) -> Subject {
        Subject::Records { topic: self.topic.name.to_string(), partition: self.index, offsets }
    }

    /// A finding about these offsets, with the details `partition`, `first` and `last`.
    fn records(self, code: &'static Code, offsets: Range<i64>) -> Finding {
        Finding::new(code, self.subject_of(offsets.clone()))
            .with("partition", self.subject())
            .with("first", offsets.start)
            .with("last", offsets.end - 1)
    }
}

/// The facts that tell whether this cluster may be copied into the folder at all.
pub(super) struct ClusterFacts<'a> {
    pub(super) folder: String,
    pub(super) former: Option<&'a Manifest>,
    pub(super) cluster: ClusterId,
    pub(super) has_lost_metadata: Result<bool, String>,
    /// False if the user lacks the right for that check, or the release lacks the check.
    pub(super) can_check_metadata: bool,
}

impl ClusterFacts<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let mut verdict = Verdict::default();
        match self.former {
            Some(former) if former.cluster != self.cluster => verdict.add(
                Finding::new(backup::OTHER_CLUSTER, Subject::Everything)
                    .with("folder", &self.folder)
                    .with("former", former.cluster)
                    .with("cluster", self.cluster),
            ),
            Some(_) => {
                self.judge_metadata(&mut verdict, backup::LOST_METADATA, backup::UNCHECKED_UPDATE);
            }
            None if self.can_check_metadata => self.judge_metadata(
                &mut verdict,
                backup::OUTDATED_SETTINGS,
                backup::UNCHECKED_METADATA,
            ),
            // A first backup replaces nothing, so it does not need the check.
            None => {}
        }
        verdict
    }

    fn judge_metadata(&self, verdict: &mut Verdict, lost: &'static Code, unchecked: &'static Code) {
        let subject = || Subject::Other("the settings and groups".to_owned());
        if verdict.checked(unchecked, subject(), self.has_lost_metadata.as_ref()) == Some(&true) {
            verdict.add(Finding::new(lost, subject()));
        }
    }
}

/// The topics, groups, settings and users that a run is going to copy.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct InventoryFacts<'a> {
    pub(super) former: Option<&'a Manifest>,
    pub(super) partition_counts: BTreeMap<TopicId, usize>,
    /// The topics of the former run that the cluster has deleted.
    pub(super) deleted_topics: BTreeSet<TopicId>,
    pub(super) is_without_remote: bool,
    pub(super) has_access: bool,
    pub(super) has_settings: bool,
    /// The groups of the former run that this user may not see.
    pub(super) hidden_groups: Vec<String>,
    /// The number of topics that the run should copy, but that this user may not see.
    pub(super) hidden_topics: Result<usize, String>,
    /// The names and prefixes of the groups that this user may not see, or `*`.
    pub(super) denied_groups: Vec<String>,
    pub(super) may_read_schemas: bool,
    pub(super) mirror_with_transactions: Option<TopicName>,
    /// The producers whose commits still lack markers.
    pub(super) unfinished_commits: BTreeSet<ProducerId>,
    pub(super) inexact_queues: Vec<String>,
    pub(super) missing_dead_letter_topics: Vec<String>,
}

impl InventoryFacts<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let mut verdict = Verdict::default();
        if let Some(former) = self.former {
            self.judge_former_topics(former, &mut verdict);
            self.judge_former_metadata(former, &mut verdict);
        }
        verdict.extend(of_unfinished_commits(&self.unfinished_commits));
        verdict.extend(of_schemas(self.may_read_schemas));
        verdict.extend(of_mirror(self.mirror_with_transactions.as_ref()));
        for queue in &self.inexact_queues {
            verdict.add(Finding::new(backup::INEXACT_QUEUE, Subject::Group(printable(queue))));
        }
        for topic in &self.missing_dead_letter_topics {
            let subject = Subject::Topic(printable(topic));
            verdict.add(Finding::new(backup::MISSING_DEAD_LETTERS, subject));
        }
        let hidden = self.hidden_topics.as_ref().copied();
        let hidden = verdict.checked(backup::UNCOUNTED_TOPICS, Subject::Everything, hidden);
        if let Some(hidden @ 1..) = hidden {
            let finding = Finding::new(backup::HIDDEN_TOPICS, Subject::Everything);
            verdict.add(finding.with("topics", count(hidden, "topic")));
        }
        for name in &self.denied_groups {
            let groups = if name == "*" { "all groups".to_owned() } else { printable(name) };
            verdict.add(Finding::new(backup::UNCOUNTED_GROUPS, Subject::Other(groups)));
        }
        verdict
    }

    /// After a mistake in the cluster, the backup may have the only copy of a topic.
    fn judge_former_topics(&self, former: &Manifest, verdict: &mut Verdict) {
        let mut missing = Vec::new();
        let mut shortened = Vec::new();
        for topic in former.topics.iter().filter(|topic| !self.deleted_topics.contains(&topic.id)) {
            let Some(&copied) = self.partition_counts.get(&topic.id) else {
                missing.push(topic);
                continue;
            };
            for index in (0..).take(topic.partitions.len()).skip(copied) {
                let subject = PartitionName::new(topic, PartitionIndex::new(index)).subject();
                let finding = Finding::new(backup::MISSING_PARTITION, subject);
                verdict.add(finding.with("topic", &topic.name));
            }
            if self.is_without_remote && topic.is_tiered() && !topic.is_without_remote() {
                shortened.push(topic);
            }
        }
        verdict.extend(of_topics(backup::MISSING_TOPIC, &missing, "topic"));
        verdict.extend(of_topics(backup::DROPPED_HISTORY, &shortened, "tiered topic"));
    }

    fn judge_former_metadata(&self, former: &Manifest, verdict: &mut Verdict) {
        if former.access.is_some() && !self.has_access {
            let subject = Subject::Other("users, ACLs and quotas".to_owned());
            verdict.add(Finding::new(backup::MISSING_USERS, subject));
        }
        for group in &self.hidden_groups {
            let finding = Finding::new(backup::HIDDEN_GROUP, Subject::Group(printable(group)));
            verdict.add(finding.with("groups", count(self.hidden_groups.len(), "group")));
        }
        if !former.settings.is_empty() && !self.has_settings {
            let subject = Subject::Other("the cluster's settings".to_owned());
            verdict.add(Finding::new(backup::HIDDEN_SETTINGS, subject));
        }
    }
}

pub(super) fn of_unfinished_commits(producers: &BTreeSet<ProducerId>) -> Verdict {
    let subjects = producers.iter().map(|id| Subject::Other(format!("producer {id}")));
    subjects.map(|subject| Finding::new(backup::UNFINISHED_COMMIT, subject)).collect()
}

pub(super) fn of_schemas(may_read_schemas: bool) -> Verdict {
    let mut verdict = Verdict::default();
    if !may_read_schemas {
        verdict.add(Finding::new(backup::HIDDEN_SCHEMAS, Subject::Topic(SCHEMAS_TOPIC.to_owned())));
    }
    verdict
}

/// The verdict on the last pass of a run, whose cut may have had a `problem`.
pub(super) fn of_cut(problem: Option<String>) -> Verdict {
    let remedy = "run the command again, or pause the applications during the run";
    problem.into_iter().map(|cause| partial_transactions(&cause, remedy)).collect()
}

/// The verdict on a backup that has this `mirror` with transactions. No cut can be chosen there: a
/// marker does not tell which partitions its transaction has yet to reach.
pub(super) fn of_mirror(mirror: Option<&TopicName>) -> Verdict {
    let remedy = "back up the source instead. A mirror is consistent only after it has caught up \
                  with a source whose applications are stopped";
    let cause = |topic| format!("mirror {topic} has transactions only as far as they have arrived");
    mirror.into_iter().map(|topic| partial_transactions(&cause(topic), remedy)).collect()
}

fn partial_transactions(cause: &str, remedy: &str) -> Finding {
    let finding = Finding::new(backup::PARTIAL_TRANSACTIONS, Subject::Everything);
    finding.with("cause", cause).with("remedy", remedy)
}

/// The verdict on giving up these topics of the former run.
pub(super) fn of_deleted_topics(deleted: &[&BackedUpTopic]) -> Verdict {
    of_topics(backup::DELETED_TOPIC, deleted, "topic")
}

/// A finding for each topic. Its detail `topics` counts the topics with this noun.
fn of_topics(code: &'static Code, topics: &[&BackedUpTopic], noun: &str) -> Verdict {
    let counted = count(topics.len(), noun);
    let subjects = topics.iter().map(|topic| Subject::Topic(topic.name.to_string()));
    subjects.map(|subject| Finding::new(code, subject).with("topics", &counted)).collect()
}

/// A log, and its copy from the former run.
pub(super) struct LogFacts<'a> {
    pub(super) name: PartitionName<'a>,
    pub(super) former: Option<&'a BackedUpPartition>,
    /// The offsets that the backup will have. With `--without-remote`, they begin at the local
    /// start.
    pub(super) wanted: Range<i64>,
    pub(super) is_without_remote: bool,
    /// Whether the log has other records in place of the former copy's last records.
    pub(super) is_replaced: bool,
}

impl LogFacts<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let mut verdict = Verdict::default();
        let Some(former) = self.former else { return verdict };
        if self.has_lost_records(former) {
            // The comparison does not tell where the two histories part.
            let possibly_lost = former.log_start.max(self.wanted.start)..former.log_end;
            verdict.add(self.name.records(backup::LOST_RECORDS, possibly_lost));
        }
        verdict
    }

    /// The part of the former copy that the log continues; `None` if the copy must begin anew.
    pub(super) fn kept(&self) -> Option<BackedUpPartition> {
        let former = self.former?;
        let start = self.wanted.start;
        if former.log_end <= start || self.has_lost_records(former) {
            return None;
        }
        let adds_history = former.remote_start.is_some() && !self.is_without_remote;
        // A copy without records cannot show that the log was replaced below the copy's start.
        let has_no_records = former.segments.iter().all(BackedUpSegment::is_gap);
        if start < former.log_start && (adds_history || has_no_records) {
            return None;
        }
        let mut kept =
            BackedUpPartition { log_start: start.max(former.log_start), ..former.clone() };
        // All their transactions are decided, so this run copies the rest of them.
        kept.later_commits.clear();
        kept.segments.retain(|segment| segment.end_offset > start);
        Some(kept)
    }

    fn has_lost_records(&self, former: &BackedUpPartition) -> bool {
        self.wanted.start < former.log_end && (self.wanted.end < former.log_end || self.is_replaced)
    }
}

/// The faults in the files of earlier runs that the copy of a partition would use again.
#[derive(Default)]
pub(super) struct ReuseFacts {
    /// The reason why the end of these files could not be compared with the log.
    pub(super) comparison_failure: Option<String>,
    pub(super) has_damaged_file: bool,
    pub(super) lost_ranges: Vec<Range<i64>>,
}

impl ReuseFacts {
    pub(super) fn verdict(&self, name: PartitionName<'_>) -> Verdict {
        let mut verdict = of_lost_ranges(name, &self.lost_ranges);
        let comparison = self.comparison_failure.as_ref().map_or(Ok(()), Err);
        verdict.checked(backup::UNCOMPARED_RECORDS, name.subject(), comparison);
        if self.has_damaged_file {
            verdict.add(Finding::new(backup::DAMAGED_FILE, name.subject()));
        }
        verdict
    }
}

pub(super) fn of_lost_ranges(name: PartitionName<'_>, ranges: &[Range<i64>]) -> Verdict {
    ranges.iter().map(|range| name.records(backup::LOST_RANGE, range.clone())).collect()
}

/// The verdict on copying a lost range in place of records that are `damaged` in the cluster.
pub(super) fn of_damage(
    name: PartitionName<'_>,
    former: Option<&BackedUpPartition>,
    damaged: Range<i64>,
) -> Verdict {
    let mut verdict = Verdict::default();
    verdict.add(name.records(backup::DAMAGED_RECORDS, damaged.clone()));
    if let Some(former) = former {
        verdict.extend(of_last_copies(name, former, std::slice::from_ref(&damaged)));
    }
    verdict.add(name.records(backup::LOST_RANGE, damaged));
    verdict
}

/// The verdict on replacing the `former` copy by one that has these `lost` ranges.
pub(super) fn of_last_copies(
    name: PartitionName<'_>,
    former: &BackedUpPartition,
    lost: &[Range<i64>],
) -> Verdict {
    let mut verdict = Verdict::default();
    for range in lost {
        let copied = range.start.max(former.log_start)..range.end.min(former.log_end);
        let has_them = |file: &BackedUpSegment| {
            !file.is_gap() && file.base_offset < copied.end && copied.start < file.end_offset
        };
        if !copied.is_empty() && former.segments.iter().any(has_them) {
            verdict.add(name.records(backup::LAST_COPY, copied));
        }
    }
    verdict
}

/// The verdict on a copy that has met compacted batches, and has taken `elapsed_ms`.
pub(super) fn of_compacted_copy(
    name: PartitionName<'_>,
    elapsed_ms: i64,
    delete_retention_ms: i64,
) -> Verdict {
    let mut verdict = Verdict::default();
    if elapsed_ms > delete_retention_ms {
        verdict.add(Finding::new(backup::SLOW_COPY, name.subject()));
    }
    verdict
}

/// Names the records that the new manifest leaves out on purpose, and those that were written and
/// deleted since the `former` run.
pub(super) fn of_manifest(manifest: &Manifest, former: Option<&Manifest>) -> Verdict {
    let mut verdict = Verdict::default();
    let former = former.into_iter().flat_map(Manifest::partitions);
    let ends: BTreeMap<_, _> =
        former.map(|it| (it.topic_partition, it.partition.log_end)).collect();
    for current in manifest.partitions() {
        let Some(&former_end) = ends.get(&current.topic_partition) else { continue };
        let uncopied = former_end..current.partition.cluster_start();
        if !uncopied.is_empty() && !manifest.is_emptied_by_streams(&current) {
            let name = PartitionName::new(current.topic, current.topic_partition.partition);
            verdict.add(name.records(backup::UNCOPIED_RECORDS, uncopied));
        }
    }
    for topic in manifest.topics.iter().filter(|topic| topic.is_without_remote()) {
        verdict.add(Finding::new(backup::ONLY_IN_STORE, Subject::Topic(topic.name.to_string())));
    }
    verdict
}

#[cfg(test)]
pub(super) mod tests;
