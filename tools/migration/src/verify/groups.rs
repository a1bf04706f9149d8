//! Compares the groups and queues of the source (`theirs`) with their copies (`ours`).
//!
//! A group counts as equal only if its kind, all its offsets and their commit metadata are equal.
//! For a queue, the state of its jobs takes the place of the metadata, and the audit has compared
//! its settings. Every other group is a difference, or is named with the reason.

use std::collections::BTreeMap;

use bytes::Bytes;
use thalweg_client::{
    Admin, DescribedGroup, DescribedOffset, ErrorCode, LeaderEpoch, Offset, QueueEntries, TopicId,
};
use thalweg_operations::groups::is_queue;
use thalweg_operations::migration::{Finding, Subject};
use thalweg_operations::{Failure, values};

use super::result::Verified;
use crate::audit::{commit_in, export_ours, has_only_scanned};
use crate::inventory::{of_source, source_groups};
use crate::options::Scope;
use crate::rounds::digest;
use crate::source::{Group, GroupKind, GroupOffset, GroupOffsets, Source};

const OFFSETS_FOLLOW: &str = "repeat this after `migrate --once`, or while the copier runs: it \
    writes offsets after the records, and waits up to a minute for an open transaction";

const HAS_MOVED: &str =
    "with members or commits here (after a rehearsal, run `thalweg group delete-offsets`)";

/// The result for a group, or for a part of it. A group has the greatest result of its parts.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    Equal,
    /// With the reason, as words that follow "2 groups".
    Unknown(&'static str),
    Different(String),
}

pub(super) struct GroupComparison<'a> {
    pub(super) admin: &'a Admin,
    /// The mirrors whose records were compared.
    pub(super) mirrors: &'a BTreeMap<String, TopicId>,
    pub(super) findings: &'a [Finding],
}

impl GroupComparison<'_> {
    /// Returns the number of equal groups and the notes about the others, or the first difference.
    pub(super) async fn run(&self, source: &Source, scope: &Scope) -> Result<Verified, Failure> {
        let mut groups = source_groups(source).await.map_err(|error| of_source(&error))?;
        let mut unknown: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for group in groups.iter().filter(|group| scope.excludes_group(&group.name)) {
            unknown.entry("named by --exclude-group").or_default().push(group.name.clone());
        }
        groups.retain(|group| !scope.excludes_group(&group.name));
        let has_members = source.has_members(&groups).await;
        let offsets = source.group_offsets(&groups).await;
        let mut result = Verified::default();
        for ((group, has_members), theirs) in groups.iter().zip(has_members).zip(offsets) {
            let name = &group.name;
            let theirs = theirs.map_err(|error| of_source(&error))?;
            let likeness = if !theirs.offsets.iter().any(|it| self.is_mirrored(it)) {
                Likeness::Unknown("without a stable offset in the compared topics")
            } else if has_members.map_err(|error| of_source(&error))? {
                Likeness::Unknown("with members in the source")
            } else {
                Box::pin(self.group(group, &theirs)).await?
            };
            match likeness {
                Likeness::Equal => result.groups += 1,
                Likeness::Unknown(reason) => unknown.entry(reason).or_default().push(name.clone()),
                Likeness::Different(text) => {
                    result.difference = Some(text);
                    break;
                }
            }
        }
        for (reason, names) in unknown {
            let count = values::count(names.len(), "group");
            let names = values::names(names.into_iter());
            result.notes.push(format!("not compared: {count} {reason}: {names}"));
        }
        Ok(result)
    }

    fn is_mirrored(&self, offset: &GroupOffset) -> bool {
        self.mirrors.contains_key(&offset.topic)
    }

    async fn group(&self, group: &Group, theirs: &GroupOffsets) -> Result<Likeness, Failure> {
        let name = &group.name;
        let ours = match self.admin.describe_group(name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => {
                return Ok(Likeness::Different(format!(
                    "group {name} has no offsets in the target; {OFFSETS_FOLLOW}"
                )));
            }
            ours => ours?,
        };
        if !ours.members.is_empty() {
            return Ok(Likeness::Unknown(HAS_MOVED));
        }
        let exported = export_ours(self.admin, Some(&ours), theirs).await?;
        let mut likeness = Likeness::Equal;
        for there in &theirs.offsets {
            let Some(id) = self.mirrors.get(&there.topic) else { continue };
            let jobs =
                exported.iter().find(|jobs| jobs.topic == *id && jobs.partition == there.partition);
            likeness = likeness.max(compare_commit(group, there, commit_in(&ours, there), jobs));
        }
        if likeness == Likeness::Unknown(HAS_MOVED) {
            return Ok(likeness);
        }
        if is_queue(self.admin, name).await? != (group.kind == GroupKind::Share) {
            return Ok(Likeness::Different(format!(
                "group {name} is a queue in only one cluster; delete it here to get a new copy"
            )));
        }
        Ok(likeness.max(self.remainder(&ours, theirs)))
    }

    /// The result for the state besides the source's offsets in the mirrors.
    fn remainder(&self, ours: &DescribedGroup, theirs: &GroupOffsets) -> Likeness {
        let partitions = ours.offsets.iter().flat_map(|topic| &topic.partitions);
        let commits = partitions.filter(|it| it.committed != Offset::NONE).count();
        let is_named =
            |finding: &Finding| finding.subject == Subject::Group && finding.name == ours.group;
        if !theirs.unstable.is_empty() {
            Likeness::Unknown("with offsets in an open transaction")
        } else if !theirs.offsets.iter().all(|it| self.is_mirrored(it)) {
            Likeness::Unknown("with further offsets outside of the compared topics")
        } else if commits > theirs.offsets.len() {
            Likeness::Unknown("with offsets that only the target has")
        } else if self.findings.iter().any(is_named) {
            Likeness::Unknown("named in another note")
        } else {
            Likeness::Equal
        }
    }
}

/// Compares the state of a group in one partition. `jobs` is the target's export of a queue.
fn compare_commit(
    group: &Group,
    theirs: &GroupOffset,
    ours: Option<&DescribedOffset>,
    jobs: Option<&QueueEntries>,
) -> Likeness {
    let GroupOffset { topic, partition, offset, .. } = theirs;
    let name = &group.name;
    let different = |text: &str| {
        Likeness::Different(format!(
            "group {name}, topic {topic}, partition {partition}: {text}; {OFFSETS_FOLLOW}"
        ))
    };
    let Some(ours) = ours else {
        return different(&format!("the offset is {offset} in the source, and none in the target"));
    };
    // The audit has judged the offsets that a consumer has committed in the target.
    if ours.leader_epoch != LeaderEpoch::COPIED {
        return Likeness::Unknown(HAS_MOVED);
    }
    let here = ours.committed;
    if here < *offset && here == ours.high_watermark {
        return Likeness::Unknown("with offsets beyond the end of a mirror");
    }
    if here != *offset {
        return different(&format!(
            "the offset is {offset} in the source, and {here} in the target"
        ));
    }
    if group.kind != GroupKind::Share {
        let is_equal = ours.metadata == theirs.metadata;
        return if is_equal { Likeness::Equal } else { different("the commit metadata differs") };
    }
    let our_entries = jobs.and_then(|jobs| jobs.entries.as_ref());
    let Some((their_entries, our_entries)) = theirs.entries.as_ref().zip(our_entries) else {
        return Likeness::Unknown("with jobs whose state a cluster does not export");
    };
    if is_copy(their_entries, our_entries, &ours.metadata) {
        Likeness::Equal
    } else if has_only_scanned(here, our_entries, their_entries) {
        Likeness::Unknown("with new jobs since the last copy")
    } else {
        different("the state of the jobs differs, so a failover could repeat or omit some")
    }
}

/// An import may change the bytes of the entries, so the digest in the commit `metadata` also
/// proves a copy. A target below metadata version 6 has stored that digest without the entries.
fn is_copy(theirs: &Bytes, ours: &Bytes, metadata: &str) -> bool {
    ours == theirs || (!ours.is_empty() && !theirs.is_empty() && metadata == digest(theirs))
}
