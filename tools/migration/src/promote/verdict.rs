//! The verdicts of a promotion. Does no I/O.
//!
//! A refusal before the promotion prevents it. A refusal afterwards tells of records or topics that
//! were left in the source, and only fails the command.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_client::{Offset, PartitionIndex};
use thalweg_operations::migration::{CopyState, MirrorStatus};
use thalweg_operations::values;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::table::{promote, verify};
use thalweg_verdicts::{Finding, Subject, Verdict, shortened_list};

use super::choosing::WantedTopics;
use super::evidence::{Evidence, NamedSourcePartition};
use crate::audit::{deleted_here, has_grown, skipped_offsets};
use crate::findings::{about_group, about_topic, is_difference, partition_subject};
use crate::inventory::{Inventory, InventoryAction};
use crate::plan::Readiness;
use crate::rounds::Shortfall;

/// The findings share one message, which has the first cause.
pub(super) fn unproven_ends(partitions: &[NamedSourcePartition], ends: &[Evidence]) -> Verdict {
    let causes =
        partitions.iter().zip(ends).filter_map(|(at, end)| Some((at, end.as_ref().err()?)));
    let causes: Vec<_> = causes.collect();
    let Some(((first_topic, first_partition), cause)) = causes.first() else {
        return Verdict::default();
    };
    let others = match causes.len() - 1 {
        0 => String::new(),
        count => format!(", like that of {}", values::count(count, "other partition")),
    };
    let mut verdict = Verdict::default();
    for ((topic, partition), _) in &causes {
        let finding = Finding::new(promote::UNPROVEN_END, partition_subject(topic, *partition))
            .with("topic", first_topic)
            .with("partition", first_partition);
        verdict.add(finding.with("others", &others).with("cause", cause));
    }
    verdict
}

/// The result of an audit, and the things that a promotion is meant to move.
pub(super) struct Audited<'a> {
    pub(super) wanted: &'a WantedTopics,
    /// The mirrors of this promotion.
    pub(super) topics: &'a [String],
    pub(super) inventory: &'a Inventory,
    pub(super) audit: &'a Verdict,
}

impl Audited<'_> {
    /// Refuses if a wanted topic or a group would be left behind.
    pub(super) fn before_promotion(&self) -> Verdict {
        let wanted = self.wanted;
        let mut verdict = self.topics_left();
        for finding in self.audit.findings() {
            verdict.extend(match &finding.subject {
                Subject::Group(_) if self.may_be_rehearsal(finding) => {
                    Some(finding.under(promote::IDLE_GROUP_AHEAD))
                }
                Subject::Group(_) => Some(finding.clone()),
                Subject::Topic(topic) => {
                    (wanted.has(topic) && !is_difference(finding)).then(|| finding.clone())
                }
                Subject::Partition { topic, .. } | Subject::Records { topic, .. } => {
                    (!wanted.has(topic)).then(|| as_warning(finding))
                }
                Subject::Everything if finding.code == verify::HIDDEN => Some(finding.clone()),
                Subject::Everything | Subject::Other(_) => {
                    wanted.is_all().then(|| as_warning(finding))
                }
            });
        }
        verdict
    }

    /// Whether the finding is about a group without members that is ahead in a mirror of this
    /// promotion. Afterwards the group could no longer get the source's offsets.
    fn may_be_rehearsal(&self, finding: &Finding) -> bool {
        finding.code == verify::GROUP_AHEAD
            && finding.detail("members") == Some("0")
            && self.topics.iter().any(|topic| finding.detail("topic") == Some(topic.as_str()))
    }

    /// The wanted topics of the source that this promotion leaves behind. They may have been
    /// created while the command has asked or waited.
    pub(super) fn topics_left(&self) -> Verdict {
        let topics: BTreeSet<_> = self.topics.iter().map(String::as_str).collect();
        let late = self.inventory.actions_where(|name, action| {
            matches!(action, InventoryAction::Follow(_))
                && self.wanted.has(name)
                && !topics.contains(name)
        });
        let late = late.iter().map(|(name, _)| about_topic(promote::LATE_MIRROR, name));
        let uncopied = self.audit.findings().iter().filter(|finding| {
            matches!(&finding.subject, Subject::Topic(topic) if self.wanted.has(topic))
                && is_difference(finding)
        });
        late.chain(uncopied.cloned()).collect()
    }

    /// The records that earlier promotions of wanted topics have left in the source.
    pub(super) fn records_left(&self) -> Verdict {
        let left = self.audit.findings().iter().filter(|finding| {
            matches!(
                &finding.subject,
                Subject::Partition { topic, .. } | Subject::Records { topic, .. }
                    if self.wanted.has(topic)
            )
        });
        left.cloned().collect()
    }
}

/// A finding of the audit that does not concern the topics of this promotion.
fn as_warning(finding: &Finding) -> Finding {
    if !is_difference(finding) {
        return finding.clone();
    }
    Finding::new(promote::OTHER_DIFFERENCE, finding.subject.clone())
        .with("difference", finding.message())
}

/// The groups that do not continue exactly where they are. `None` if no group is copied.
pub(super) fn inexact_groups(groups: Option<&[(String, Shortfall)]>) -> Verdict {
    let Some(groups) = groups else {
        let subject = Subject::Other("all groups".to_owned());
        return Verdict::from_iter([Finding::new(promote::GROUPS_SKIPPED, subject)]);
    };
    let findings = groups.iter().map(|(group, shortfall)| match shortfall {
        Shortfall::NoMirror(topic) => {
            about_group(promote::GROUP_PARTLY_COPIED, group).with("topic", topic)
        }
        Shortfall::MirrorBehind(topic) => {
            about_group(promote::GROUP_OUTRUNS_MIRROR, group).with("topic", topic)
        }
        Shortfall::NoEntries => about_group(promote::JOBS_REPEATED, group),
    });
    findings.collect()
}

/// The records that only the mirror has deleted. `source_start` is read after `before`, and is
/// `None` if the source has not answered.
pub(super) fn deleted_in_mirror(
    (topic, partition): &NamedSourcePartition,
    before: &Readiness,
    source_start: Option<Offset>,
) -> Option<Finding> {
    // A log start only rises, so the copier's earlier reading hides no record.
    let source_start = source_start.unwrap_or(before.progress.source_start);
    deleted_here(topic, *partition, source_start, before.progress.mirror?.log_start)
}

/// One partition of the source, before and after its promotion.
pub(super) struct LastLook<'a> {
    pub(super) partition: &'a NamedSourcePartition,
    pub(super) before: &'a Readiness,
    pub(super) source_end: Evidence,
    /// `None` if the source has not answered.
    pub(super) source_start: Option<Offset>,
}

/// Names the records that the source has got during the promotion, and those that only the mirror
/// has deleted.
pub(super) fn after_promotion(looks: Vec<LastLook<'_>>) -> Verdict {
    let mut verdict = Verdict::default();
    let mut grown: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for LastLook { partition: at, before, source_end, source_start } in looks {
        let (topic, partition) = at;
        let subject = partition_subject(topic, *partition);
        if let Some(end) = verdict.checked(promote::GROWTH_UNCHECKED, subject, source_end)
            && end > before.source_end
        {
            grown.entry(topic).or_default().push((*partition, before.source_end..end));
        }
        verdict.extend(deleted_in_mirror(at, before, source_start));
    }
    for (topic, ranges) in grown {
        verdict.extend(has_grown(topic, &ranges));
    }
    verdict
}

/// The results of the steps that follow once the mirrors are writable.
#[derive(Default)]
pub(super) struct Aftermath {
    /// The reason why the promotion is not recorded.
    pub(super) unrecorded: Option<String>,
    /// The reason why the copier's reports are not deleted.
    pub(super) reports_kept: Option<String>,
    pub(super) registry_faults: Vec<String>,
    /// The queues whose topics for dead letters are still mirrors, with these topics.
    pub(super) letter_mirrors: Vec<(String, String)>,
    /// The reason why the search for those queues is incomplete.
    pub(super) letters_unchecked: Option<String>,
}

/// The consequences of any promotion of these mirrors.
pub(super) fn consequences(mirrors: &[MirrorStatus], aftermath: Aftermath) -> Verdict {
    let Aftermath { unrecorded, reports_kept, registry_faults, letter_mirrors, letters_unchecked } =
        aftermath;
    let general = |code| Finding::new(code, Subject::Everything);
    let mut verdict = Verdict::default();
    for mirror in mirrors.iter().filter(|mirror| mirror.skipped_records > 0) {
        verdict.add(skipped_offsets(&mirror.topic, mirror.skipped_records));
    }
    verdict.extend(unrecorded.map(|cause| general(promote::UNRECORDED).with("cause", cause)));
    if mirrors.iter().any(|mirror| mirror.topic == SCHEMAS_TOPIC) {
        verdict.add(about_topic(promote::REGISTRY_MOVED, SCHEMAS_TOPIC));
    }
    for fault in registry_faults {
        verdict.add(about_topic(promote::REGISTRY_FAULT, SCHEMAS_TOPIC).with("fault", fault));
    }
    verdict.extend(reports_kept.map(|cause| general(promote::REPORTS_KEPT).with("cause", cause)));
    for (queue, topic) in letter_mirrors {
        verdict.add(about_group(promote::LETTERS_READ_ONLY, &queue).with("topic", topic));
    }
    if let Some(cause) = letters_unchecked {
        let queues = Subject::Other("the queues".to_owned());
        verdict.add(Finding::new(promote::LETTERS_UNCHECKED, queues).with("cause", cause));
    }
    verdict
}

/// The answer of a mirror's leader.
pub(super) struct SealAnswer {
    pub(super) topic: String,
    pub(super) partition: PartitionIndex,
    /// The error is the reason why the leader has not told.
    pub(super) needs_seal: Result<bool, String>,
}

/// Names the partitions that get a seal. Missing answers share one message, with the first cause.
pub(super) fn seals(answers: Result<Vec<SealAnswer>, String>) -> Verdict {
    let mut verdict = Verdict::default();
    let mut first_cause = answers.as_ref().err().cloned();
    for SealAnswer { topic, partition, needs_seal } in answers.unwrap_or_default() {
        match needs_seal {
            Ok(true) => {
                verdict.add(Finding::new(promote::SEAL, partition_subject(&topic, partition)));
            }
            Ok(false) => {}
            Err(cause) => first_cause = first_cause.or(Some(cause)),
        }
    }
    if let Some(cause) = first_cause {
        verdict
            .add(Finding::new(promote::SEAL_UNCHECKED, Subject::Everything).with("cause", cause));
    }
    verdict
}

/// The losses of a failover, as far as the copier's reports tell them.
pub(super) fn failover(mirrors: &[MirrorStatus]) -> Verdict {
    let lag = describe_lag(mirrors);
    let mut verdict = Verdict::default();
    for MirrorStatus { topic, state, problem, .. } in mirrors {
        verdict
            .add(Finding::new(promote::FAILOVER, Subject::Topic(topic.clone())).with("lag", &lag));
        if let Some(problem) = problem {
            verdict.add(about_topic(promote::MIRROR_HAD_PROBLEM, topic).with("problem", problem));
        } else if *state == CopyState::Unverified {
            verdict.add(about_topic(promote::UNVERIFIED, topic));
        }
    }
    verdict
}

fn describe_lag(mirrors: &[MirrorStatus]) -> String {
    let ages_ms: Option<Vec<_>> = mirrors.iter().map(|mirror| mirror.report_age_ms).collect();
    let Some(age_ms) = ages_ms.and_then(|ages_ms| ages_ms.into_iter().max()) else {
        return "no copier has reported about some of the topics".to_owned();
    };
    let unknown =
        mirrors.iter().filter(|mirror| mirror.state.is_stopped() || mirror.lag_records.is_none());
    let unknown = shortened_list(unknown.map(|mirror| &mirror.topic));
    if !unknown.is_empty() {
        return format!("the number of missing records is unknown for {unknown}");
    }
    let age = values::age(Duration::from_millis(age_ms.unsigned_abs()));
    let lag: i64 = mirrors.iter().filter_map(|mirror| mirror.lag_records).sum();
    format!("{age} ago, the mirrors were {} behind", values::count(lag, "record"))
}

/// Repeats the messages of the copier's last audit, which a failover cannot make itself. Leaves out
/// the `known` messages, because the copier's reports may tell of the same loss.
pub(super) fn stored_findings(messages: Result<Vec<String>, String>, known: &Verdict) -> Verdict {
    let known: BTreeSet<_> = known.findings().iter().map(Finding::message).collect();
    let mut verdict = Verdict::default();
    let messages = verdict.checked(promote::FINDINGS_UNREAD, Subject::Everything, messages);
    for message in messages.into_iter().flatten().filter(|message| !known.contains(message)) {
        verdict.add(
            Finding::new(promote::STORED_FINDING, Subject::Everything).with("finding", message),
        );
    }
    verdict
}

/// The finding if the audit after the promotion has failed, or was not stored.
pub(super) fn last_audit(result: Result<(), String>) -> Verdict {
    let mut verdict = Verdict::default();
    verdict.checked(promote::STATUS_OUTDATED, Subject::Everything, result);
    verdict
}
