//! Compares the groups and queues of the source (`theirs`) with their copies (`ours`).
//!
//! A group counts as equal only if its kind, all its offsets and their commit metadata are equal.
//! For a queue, the state of its jobs takes the place of the metadata, and the audit has compared
//! its settings. Every other group is a difference, or is named with the reason.

use std::collections::BTreeMap;

use bytes::Bytes;
use thalweg_client::admin::{DescribedGroup, DescribedOffset};
use thalweg_client::{Admin, ErrorCode, LeaderEpoch, Offset, TopicId};
use thalweg_operations::groups::is_queue;
use thalweg_operations::{Failure, values};
use thalweg_verdicts::table::verify;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::result::VerifiedPart;
use crate::audit::{Jobs, commit_in, export_ours, has_only_scanned};
use crate::findings::about_group;
use crate::inventory::{of_source, source_groups};
use crate::options::Scope;
use crate::rounds::digest;
use crate::source::{GroupKind, GroupOffset, GroupOffsets, Source, SourceGroup};

const HAS_MOVED: &str =
    "with members or commits here (after a rehearsal, run `thalweg group delete-offsets`)";

/// The result for a group, or for a part of it.
pub(super) enum Agreement {
    Equal,
    /// With the reason, as words that follow "2 groups".
    Unknown(&'static str),
    Different(Finding),
}

impl Agreement {
    /// The worse of both results.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Unknown(one), Self::Unknown(other)) => Self::Unknown(one.max(other)),
            (worse @ Self::Different(_), _) | (worse, Self::Equal) => worse,
            (Self::Equal | Self::Unknown(_), other) => other,
        }
    }
}

/// A group of the target.
pub(super) struct OurGroup {
    pub(super) described: DescribedGroup,
    pub(super) exported: Vec<Jobs>,
    pub(super) is_queue: bool,
}

/// `None` if the target lacks the group.
async fn read_ours(
    admin: &Admin,
    name: &str,
    theirs: &GroupOffsets,
) -> Result<Option<OurGroup>, Failure> {
    let described = match admin.describe_group(name).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => return Ok(None),
        details => details?.group,
    };
    let mut ours = OurGroup { described, exported: Vec::new(), is_queue: false };
    // A group with members is not compared.
    if ours.described.members.is_empty() {
        ours.exported = export_ours(admin, Some(&ours.described), theirs).await?;
        ours.is_queue = is_queue(admin, name).await?;
    }
    Ok(Some(ours))
}

/// Counts the equal groups, and names the others.
pub(super) fn judge_groups(agreements: Vec<(String, Agreement)>) -> VerifiedPart {
    let mut part = VerifiedPart::default();
    let mut unknown: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, agreement) in agreements {
        match agreement {
            Agreement::Equal => part.equal.groups += 1,
            Agreement::Unknown(reason) => unknown.entry(reason).or_default().push(name),
            Agreement::Different(difference) => part.verdict.add(difference),
        }
    }
    for (reason, names) in unknown {
        let count = values::count(names.len(), "group");
        for name in names {
            let finding = Finding::new(verify::GROUPS_UNCOMPARED, Subject::Group(name));
            part.verdict.add(finding.with("count", &count).with("reason", reason));
        }
    }
    part
}

pub(super) struct GroupComparison<'a> {
    /// The mirrors whose records were compared.
    pub(super) mirrors: &'a BTreeMap<String, TopicId>,
    /// The findings so far.
    pub(super) verdict: &'a Verdict,
}

impl GroupComparison<'_> {
    /// Ends at the first difference.
    pub(super) async fn run(
        &self,
        admin: &Admin,
        source: &Source,
        scope: &Scope,
    ) -> Result<VerifiedPart, Failure> {
        let groups = source_groups(source).await.map_err(|error| of_source(&error))?;
        let (excluded, groups): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|group| scope.excludes_group(&group.name));
        let mut agreements = Vec::new();
        for group in excluded {
            agreements.push((group.name, Agreement::Unknown("named by --exclude-group")));
        }
        let has_members = source.has_members(&groups).await;
        let offsets = source.group_offsets(&groups).await;
        for ((group, has_members), theirs) in groups.iter().zip(has_members).zip(offsets) {
            let theirs = theirs.map_err(|error| of_source(&error))?;
            let agreement = if !theirs.offsets.iter().any(|it| self.is_mirrored(it)) {
                Agreement::Unknown("without a stable offset in the compared topics")
            } else if has_members.map_err(|error| of_source(&error))? {
                Agreement::Unknown("with members in the source")
            } else {
                let ours = Box::pin(read_ours(admin, &group.name, &theirs)).await?;
                self.compare(group, &theirs, ours.as_ref())
            };
            let is_different = matches!(agreement, Agreement::Different(_));
            agreements.push((group.name.clone(), agreement));
            if is_different {
                break;
            }
        }
        Ok(judge_groups(agreements))
    }

    fn is_mirrored(&self, offset: &GroupOffset) -> bool {
        self.mirrors.contains_key(&offset.topic)
    }

    /// Compares a group that has no members in the source.
    pub(super) fn compare(
        &self,
        group: &SourceGroup,
        theirs: &GroupOffsets,
        ours: Option<&OurGroup>,
    ) -> Agreement {
        let Some(OurGroup { described, exported, is_queue }) = ours else {
            return Agreement::Different(about_group(verify::GROUP_MISSING, &group.name));
        };
        if !described.members.is_empty() {
            return Agreement::Unknown(HAS_MOVED);
        }
        let mut agreement = Agreement::Equal;
        for there in &theirs.offsets {
            let Some(id) = self.mirrors.get(&there.topic) else { continue };
            let jobs =
                exported.iter().find(|jobs| jobs.topic == *id && jobs.partition == there.partition);
            let here = commit_in(described, there);
            agreement = agreement.and(compare_commit(group, there, here, jobs));
        }
        if matches!(agreement, Agreement::Unknown(HAS_MOVED)) {
            return agreement;
        }
        if *is_queue != (group.kind == GroupKind::Share) {
            return Agreement::Different(about_group(verify::GROUP_KIND_DIFFERS, &group.name));
        }
        agreement.and(self.remainder(described, theirs))
    }

    /// The result for the state besides the source's offsets in the mirrors.
    fn remainder(&self, ours: &DescribedGroup, theirs: &GroupOffsets) -> Agreement {
        let partitions = ours.offsets.iter().flat_map(|topic| &topic.partitions);
        let commits = partitions.filter(|it| it.committed != Offset::NONE).count();
        let subject = Subject::Group(ours.group.clone());
        if !theirs.unstable.is_empty() {
            Agreement::Unknown("with offsets in an open transaction")
        } else if !theirs.offsets.iter().all(|it| self.is_mirrored(it)) {
            Agreement::Unknown("with further offsets outside of the compared topics")
        } else if commits > theirs.offsets.len() {
            Agreement::Unknown("with offsets that only the target has")
        } else if self.verdict.findings().iter().any(|finding| finding.subject == subject) {
            Agreement::Unknown("named in another note")
        } else {
            Agreement::Equal
        }
    }
}

/// Compares the state of a group in one partition. `jobs` is the target's export of a queue.
fn compare_commit(
    group: &SourceGroup,
    theirs: &GroupOffset,
    ours: Option<&DescribedOffset>,
    jobs: Option<&Jobs>,
) -> Agreement {
    let GroupOffset { topic, partition, offset, .. } = theirs;
    let different = |difference: &str| {
        let finding = about_group(verify::COMMIT_DIFFERS, &group.name).with("topic", topic);
        Agreement::Different(finding.with("partition", partition).with("difference", difference))
    };
    let Some(ours) = ours else {
        return different(&format!("the offset is {offset} in the source, and none in the target"));
    };
    // The audit has judged the offsets that a consumer has committed in the target.
    if ours.leader_epoch != LeaderEpoch::COPIED {
        return Agreement::Unknown(HAS_MOVED);
    }
    let here = ours.committed;
    if here < *offset && here == ours.high_watermark {
        return Agreement::Unknown("with offsets beyond the end of a mirror");
    }
    if here != *offset {
        return different(&format!(
            "the offset is {offset} in the source, and {here} in the target"
        ));
    }
    if group.kind != GroupKind::Share {
        let is_equal = ours.metadata == theirs.metadata;
        return if is_equal { Agreement::Equal } else { different("the commit metadata differs") };
    }
    let our_entries = jobs.and_then(|jobs| jobs.entries.as_ref());
    let Some((their_entries, our_entries)) = theirs.entries.as_ref().zip(our_entries) else {
        return Agreement::Unknown("with jobs whose state a cluster does not export");
    };
    if is_copy(their_entries, our_entries, &ours.metadata) {
        Agreement::Equal
    } else if has_only_scanned(here, our_entries, their_entries) {
        Agreement::Unknown("with new jobs since the last copy")
    } else {
        different("the state of the jobs differs, so a failover could repeat or omit some")
    }
}

/// An import may change the bytes of the entries, so the digest in the commit `metadata` also
/// proves a copy. A target below metadata version 6 has stored that digest without the entries.
fn is_copy(theirs: &Bytes, ours: &Bytes, metadata: &str) -> bool {
    ours == theirs || (!ours.is_empty() && !theirs.is_empty() && metadata == digest(theirs))
}
